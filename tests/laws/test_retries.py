"""A brute-force search confirms the temporal verdicts of generated retry loops."""

from random import Random

import pytest

from tests.support.common import system_of
from tests.support.generator import load_text
from tests.support.generator.shapes.retries import write_retries_with_goal
from tests.support.laws.law import AGREES
from tests.support.laws.retries import WAYS, compare_with_brute_force, decide
from tests.support.laws.trial import try_source

#: Each seed, by some text that its spec has. In the last two, dead messages starve a live one.
SEEDS = {
    "role Relay": 44,
    "Client[2]": 45,
    "restart": 56,
    "process": 59,
    "chat": 63,
    "duplicate Ask": 429,
}


def compare(feature, ways):
    text = write_retries_with_goal(Random(SEEDS[feature]))
    assert feature in text
    assert list(compare_with_brute_force(load_text(text), ways)) == [AGREES] * len(ways), text


@pytest.mark.not_in_ci("Client[2]", "chat", "process", "role Relay")
@pytest.mark.parametrize("feature", SEEDS)
def test_the_reduced_abstraction_agrees(feature):
    compare(feature, ["all reductions"])


@pytest.mark.not_in_ci("Client[2]", "chat", "process", "role Relay")
@pytest.mark.parametrize("feature", SEEDS)
def test_the_other_ways_agree(feature):
    compare(feature, [way for way in WAYS if way not in ("all reductions", "threads")])


@pytest.mark.usefixtures("second_worker")
def test_threads_agree():
    for feature in SEEDS:
        compare(feature, ["threads"])


def test_the_corpus_has_specs_for_the_law():
    (trial,) = try_source(23, ["endless-retries"], 23)
    assert trial.outcomes["endless-retries"] == [AGREES] * 3


@pytest.mark.parametrize(
    ("extra", "faults", "verdict"),
    [
        ("", "lose at most 1", "holds"),
        ("", "duplicate Ack", "holds"),
        ("", "lose", "violated"),
        ("", "duplicate Chunk", "violated"),
        ("action nag { send Chunk(1) to Store }", "", "violated"),
    ],
)
def test_the_brute_force_search_decides_stop_and_wait(extra, faults, verdict):
    system = system_of(f"""message Chunk(n: 1..2); message Ack(n: 1..2)
        role Client {{
          var acked: 0..2
          timeout resend when acked < 2 {{ send Chunk(acked + 1) to Store }}
          on Ack(n) {{ acked := max(acked, n) }}
          {extra}
        }}
        role Store {{ on Chunk(n) {{ reply Ack(n) }} }}
        faults {{ {faults} }}
        eventually p {{ Client.acked == 2 }}""")
    (prop,) = (prop for prop in system.properties if prop.name == "p")
    assert decide(system, prop) == verdict
