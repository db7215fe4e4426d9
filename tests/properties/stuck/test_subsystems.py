"""Independent subsystems are proved never stuck one at a time, and that hides no stuck state."""

import random

import pytest

from dsmc import Options, Overrides, load
from dsmc.checker.api import check
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import Reductions
from tests.support.common import ROOT
from tests.support.laws.stuck import decide_by_interpreter

AT_ONCE = {"engine": "python", "reductions": Reductions(after=0)}
STUCK = {
    "in turn": """var phase: bool
fair action flip { phase := not phase }
role Worker[2] {
  var likes: bool
  var chosen: bool
  action prefer(side in bool) when not chosen { atomic { likes := side; chosen := true } }
}
never stuck content { forall n in Worker: n.likes == phase }
""",
    # A node that has failed stands still, and the other one keeps the system busy.
    "one idle": """role Worker[2] {
  var failed: bool
  var beat: bool
  action give_up when self == Worker.1 { failed := true }
  fair action pulse when not failed { beat := not beat }
}
never stuck content { forall n in Worker: not n.failed }
""",
}
DEEP = """role Worker[2] {
  var n: 0..400
  var beat: bool
  action count when n < 400 { n += 1 }
  fair action pulse { beat := not beat }
}
never stuck low { forall node in Worker: node.n < 400 }
"""
SAGA = (ROOT / "tests/data/retries/saga.dsm").read_text().split("eventually ends")[0]
UNDO = "  on Undo(x) from o {\n"
REFUND_IS_REFUSED = SAGA.replace(UNDO, UNDO + "    if x == reserve { return }\n")
REPEAT_GETS_NO_REPLY = SAGA.replace(UNDO, UNDO + "    if status[o] == closed { return }\n")


@pytest.fixture
def run(spec):
    def check_text(text, *constants, **options):
        (job,) = load(spec(text), Overrides(constants))
        return check(job, Options(threads=1, minimise=False, **options))

    return check_text


def list_methods(report):
    return [entry.description for entry in report.attempts if entry.reason == "stuck"]


@pytest.mark.parametrize("name", STUCK)
def test_a_stuck_state_is_still_found(run, name):
    report = run(STUCK[name], **AT_ONCE)
    assert report.result("content").word == "violated"
    assert "state graph of one subsystem" in list_methods(report)


def test_a_partial_graph_proves_nothing(run, monkeypatch):
    small = Limits(states=100)
    monkeypatch.setattr(
        "dsmc.checker.strategies.stuck.graphs.GraphSearch._limit_states", lambda *_: small
    )
    report = run(DEEP, **AT_ONCE)
    assert report.result("low").word == "unknown"
    assert "state graph of one subsystem" in list_methods(report)


def write_machines(rng):
    """Return a spec with two random state machines that read a shared phase."""
    lines = ["var phase: bool", "fair action flip { phase := not phase }", "role Worker[2] {"]
    lines.append("var at: 0..2")
    for number in range(5):
        kind = rng.choice(["fair action", "fair action", "action"])
        source, target = rng.sample(range(3), 2)
        guard = rng.choice(["true", "phase", "not phase"])
        lines.append(f"{kind} move{number} when at == {source} and {guard} {{ at := {target} }}")
    goal = rng.choice(["n.at == 2", "n.at != 1", "(n.at == 1) == phase", "n.at != 0 or phase"])
    return "\n".join([*lines, "}", f"never stuck goal {{ forall n in Worker: ({goal}) }}", ""])


def test_random_subsystems_agree_with_the_interpreter(run, spec):
    seen = set()
    for seed in range(30):
        text = write_machines(random.Random(seed))
        report = run(text, **AT_ONCE)
        assert report.result("goal").word == decide_by_interpreter(spec(text))["goal"], text
        seen.add((report.result("goal").word, list_methods(report)[-1]))
    assert seen >= {("holds", "state graph of one subsystem"), ("violated", "state graph")}


@pytest.mark.not_in_ci("False")
@pytest.mark.parametrize("is_strict", [False, True])
def test_many_correct_sagas_are_proved_one_at_a_time(run, is_strict):
    # The limit rules out decision diagrams, which would come first.
    report = run(SAGA, "ORDERS=5", fail_on_caveats=is_strict, limits=Limits(states=10**7))
    result = report.result("all_or_compensated_at_rest")
    assert (result.word, result.excuses, result.excuse_doubt) == ("holds", (), "")
    assert list_methods(report)[-1] == "state graph of one subsystem"


def test_many_broken_sagas_are_reported(run):
    report = run(REFUND_IS_REFUSED, "ORDERS=5")
    assert report.result("all_or_compensated_at_rest").word == "violated"


@pytest.mark.not_in_ci("unknown")
@pytest.mark.parametrize(("orders", "word"), [(1, "violated"), (5, "unknown")])
def test_a_stuck_saga_never_holds_even_if_the_whole_graph_is_too_large(run, orders, word):
    report = run(REPEAT_GETS_NO_REPLY, f"ORDERS={orders}", limits=Limits(states=200_000))
    assert report.result("all_or_compensated").word == "holds"
    assert report.result("all_or_compensated_at_rest").word == word
