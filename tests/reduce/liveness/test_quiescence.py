"""Termination proofs, and temporal properties that are decided on quiescent states."""

import pytest

from dsmc import Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.termination import prove_termination
from tests.support.common import system_of, words

OPTIONS = Options(compiler="tcc", threads=1, minimise=False)
RELAY = """message Hop(n: 0..2)
role R[3] {{ start {{ send Hop(0) to R.1 }}; on Hop(n) {{ {} }} }}
"""
TURNING = """enum Way {{ up, down }}
var way: Way = up
var place: 0..2
action step_up when way == up and place < 2 {{ place += 1 }}
action step_down when way == down and place > 0 {{ place -= 1 }}
action turn when {} {{ way := if way == up then down else up }}
"""
LOOPS = """role P {{ var i: 0..2; var j: 0..2
process {{ while i < 2 {{ j := 0; while j < 2 {{ j += 1 }}; {} }} }} }}
"""


@pytest.mark.parametrize(
    ("text", "culprit"),
    [
        (RELAY.format("if n < 2 { broadcast Hop(n + 1) to R }"), ""),
        (RELAY.format("if self.index < 2 { send Hop(n) to R[self.index + 1] }"), ""),
        (RELAY.format("send Hop(n) to R[(self.index + 1) mod 3]"), "on Hop"),
        (RELAY.format("if n < 2 { send Hop(n) to self }"), "on Hop"),
        (RELAY.format("skip") + "network fifo\nfaults { duplicate at most 1; lose }", ""),
        (RELAY.format("skip") + "network fifo\nfaults { reorder }", "reorder"),
        (RELAY.format("skip") + "faults { restart R at most 2 }", ""),
        (RELAY.format("skip") + "faults { restart R }", "crash"),
        (TURNING.format("way == up"), ""),
        (TURNING.format("true"), "step_up"),
        (LOOPS.format("i += 1"), ""),
        (LOOPS.format("i := 1"), "while i < 2"),
        ("var b: (0..1, 0..1)\naction a(c in 0..1, d in 0..1) when c > b.0 { b := (c, d) }", ""),
        ("var log: seq<bool, 2>\naction a(v in bool) when log.len < 2 { log += v }", ""),
        ("var log: seq<bool, 2>\naction a(v in bool) { log := [v] }", "a"),
    ],
)
def test_termination(text, culprit):
    with collect_declined() as declined:
        assert prove_termination(Network(system_of(f"spec s\n{text}"))) == (not culprit)
    assert [one.reason.split("`")[1] for one in declined] == [culprit] * bool(culprit)
    assert all(one.line > 1 for one in declined)


STEPS = """spec s
var n: 0..3 = 0
fair action first when n == 0 {{ either {{ n := 1 }} or {{ n := 3 }} }}
{} action second when n == 1 {{ n := 2 }}
"""


def check_both(path, **options):
    (job,) = load(path)
    report = check(job, replace(OPTIONS, reductions=Reductions(after=0), **options))
    assert words(report) == words(check(job, replace(OPTIONS, reductions=NO_REDUCTIONS, **options)))
    return report


@pytest.mark.parametrize(
    ("fairness", "prop", "word", "is_enough"),
    [
        ("fair", "eventually always p { n > 1 }", "holds", True),
        ("", "eventually always p { n > 1 }", "violated", True),
        # The trigger and the goal are over when the run ends.
        ("fair", "p: n == 1 leads to n == 3", "violated", True),
        ("fair", "p: n == 0 leads to n == 1 or n == 3", "holds", True),
        ("fair", "eventually p { n == 1 or n == 3 }", "holds", True),
        ("fair", "eventually p { n == 1 }", "violated", True),
        ("fair", "always eventually p { 1 div (n mod 3) < 2 }", "violated", True),
        # Its last state says too little, so the first answer is spurious.
        ("fair", "ltl p { (eventually n == 1) or (eventually n == 3) }", "holds", False),
        ("fair", "ltl p { n < 2 until n > 1 }", "holds", False),
    ],
)
def test_verdicts_and_lassos(spec, fairness, prop, word, is_enough):
    report = check_both(spec(STEPS.format(fairness) + prop))
    (result,) = (result for result in report.results if result.name == "p")
    assert result.word == word
    assert (result.trace is not None) == (word == "violated")
    assert any("in which a run can end" in note for note in report.notes) == is_enough


def test_without_fairness_a_run_may_end_anywhere(spec):
    report = check_both(spec(STEPS.format("fair") + "eventually p { n > 0 }"), fair=False)
    assert words(report)["p"] == "violated"


def test_a_range_error_leaves_the_property_unknown(spec):
    text = STEPS.format("fair") + "action third when n == 3 { n += 1 }\neventually p { n > 0 }"
    assert words(check_both(spec(text)))["no_range_error"] == "violated"


def test_a_property_of_each_node_keeps_symmetry(spec):
    text = """spec s
    role P[4] { var n: 0..2; fair action go when n < 2 { n += 1 } }
    p: forall q in P: q.n == 0 leads to q.n == 1
    """
    (job,) = load(spec(text))
    report = check(job, replace(OPTIONS, reductions=Reductions(after=10, subsystems=False)))
    assert words(report)["p"] == "holds"
    assert report.statistics.states == 15


def test_an_unfair_action_between_fair_ones_does_not_keep_a_run_going(spec):
    text = """var stage: 0..3
    fair action first when stage == 0 { stage := 1 }
    action second when stage == 1 { stage := 2 }
    fair action third when stage == 2 { stage := 3 }
    role R[2] { var lit: bool; action flip when not lit { lit := true } }
    eventually passes { stage >= 2 and (exists r in R: r.lit) }"""
    report = check(load(spec(text))[0], replace(OPTIONS, reductions=Reductions(after=0)))
    assert words(report) == {"passes": "violated"}
    assert {"quiescence", "symmetry"} <= set(report.statistics.applied)


def test_a_crash_inside_a_step_can_leave_an_obligation_open(spec):
    """Only the ghost variable's update reads `x`, after the crash."""
    text = """message M
    role A { var got: bool; on start { send M to self }; on M { got := true } }
    role B { stable x: 0..3; timeout t when x < 2 { x := 1; x := 2 } }
    faults { crash B at most 1 }
    ltl p { always (B.1.x != 1 or eventually B.1.x == 3) }
    eventually arrives { A.1.got }"""
    report = check_both(spec(text))
    assert words(report)["p"] == "violated"
    assert "quiescence" in report.statistics.applied
