"""An `expect` line may state the count of release 0.4.0, in which some constant tests took a step."""

import pytest

from dsmc import Limits, Options, check, load
from dsmc.analyses.prove import prove
from dsmc.checker.comparison.earlier_counts import accept_earlier_counts
from dsmc.checker.results import Surprise
from dsmc.cli.suite.update import find_updates

SPEC = """const N = 3
fun is_big(): bool = N > 2
role P {
  var n: 0..3 = 0
  process { n := 1; if is_big() { n := 2 }; while is_big() and n < 3 { n += 1 } }
}
invariant small { P.n < 3 }
reachable two { P.n == 2 }
model counted { LINES }
"""


@pytest.fixture
def load_expecting(spec):
    return lambda *lines: load(spec(SPEC.replace("LINES", "; ".join(lines))))[0]


@pytest.mark.parametrize(
    ("line", "present", "earlier"),
    [
        ("expect states {}", 6, 7),
        ("expect transitions {}", 5, 6),
        ("expect depth {}", 6, 7),
        ("expect small violated in {} steps", 4, 5),
        ("expect two reachable in {} steps", 2, 3),
    ],
)
def test_only_the_counts_of_the_releases_pass(load_expecting, line, present, earlier):
    for number in range(present - 1, earlier + 2):
        report = check(load_expecting(line.format(number)))
        assert (not report.surprises) == (number in (present, earlier))
        assert any("0.4.0" in note for note in report.notes) == (number == earlier)


def test_a_wrong_verdict_is_not_excused(load_expecting):
    (surprise,) = check(load_expecting("expect small holds", "expect states 7")).surprises
    assert surprise.property == "small"


def test_a_limit_leaves_the_comparison_unknown(load_expecting):
    job, counted = load_expecting("expect states 7"), Surprise("states 7", "6")
    (surprise,) = accept_earlier_counts(job, [counted], Options(limits=Limits(3))).surprises
    assert surprise.unknown


def test_an_update_writes_the_present_counts(load_expecting):
    report = check(load_expecting("expect states 7", "expect small violated in 9 steps"))
    assert [update.number for update in find_updates(report)] == [6, 4]


def test_a_proof_accepts_the_earlier_length(load_expecting):
    for steps, is_met in ((5, True), (6, False)):
        job = load_expecting(f"expect small violated in {steps} steps")
        assert all(one.property != "small" for one in prove(job, most=6).surprises) == is_met
