"""Temporal properties are checked one independent subsystem at a time."""

import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.ir.system import Fairness, Temporal
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.plan import Generation, Reductions, at_once, only
from dsmc.reduce.subsystems import focus_on_one
from tests.support.common import ROOT, system_of, words

ALONE = at_once(only("subsystems"))
COUNTERS = "role C[3] { var n: 0..2; fair action count when n < 2 { n += 1 } }\n"
ALL_END = "eventually p { forall c in C: c.n == 2 }"
SHARED_TIMEOUT = """symbols C[2]
role S { var odd: map<C, bool>; var done: map<C, bool>
  timeout serve(c in C) { odd[c] := not odd[c]; done[c] := true } }
eventually p { forall c in C: S.done[c] }"""


def run(path, reductions=ALONE):
    options = Options(("p",), engine="c", compiler="tcc", threads=1, minimise=False)
    return check(load(path)[0], replace(options, reductions=reductions))


def focus(system):
    return focus_on_one(system, [p for p in system.properties if isinstance(p, Temporal)])


@pytest.mark.parametrize(
    "prop",
    [
        ALL_END,
        "always eventually p { forall c in C: c.n > 0 }",
        "ltl p { forall c in C: always (c.n == 1 implies eventually c.n == 2) }",
        "ltl p { forall c in C: c.n < 2 until c.n == 2 }",
    ],
)
def test_states_add_up(spec, prop):
    report = run(spec(COUNTERS + prop))
    assert (words(report)["p"], report.statistics.states) == ("holds", 3 * 3)


def test_an_older_checkpoint_gets_the_product(spec):
    report = run(spec(COUNTERS + ALL_END), ALONE.revert(Generation.RELEASE_C78C0539))
    assert report.statistics.states == 3**3


def test_a_goal_that_does_not_last_is_proved_without_the_reduction(spec):
    assert words(run(spec(COUNTERS + "eventually p { forall c in C: c.n == 0 }")))["p"] == "holds"


def test_an_unselected_guarantee_does_not_tie_retrying_orders_together():
    job = load(ROOT / "bench/designs/reach/saga.dsm", Overrides(("ORDERS=3",)))[0]
    reductions = Reductions(after=0, partial_order=False)
    options = Options(("ends",), limits=Limits(states=20_000), reductions=reductions, hunt=False)
    report = check(job, replace(options, threads=1), on_smaller=None)
    assert words(report)["ends"] == "holds"
    assert "subsystems" in report.statistics.applied


VIOLATED = {
    "shared timeout": SHARED_TIMEOUT,
    "goals in turn": COUNTERS + "eventually p { forall c in C: c.n == 1 }",
    "two members": COUNTERS + "ltl p { always (C.1.n == 1 implies eventually C.2.n == 0) }",
    "next": COUNTERS + "ltl p { next C.1.n == 1 }",
    "last member": COUNTERS + "ltl p { always (C.3.n == 1 implies eventually C.3.n == 0) }",
    "change of an idle member": """enum C { a, b }
        var done: bool; var marked: map<C, bool>
        action mark { marked[b] := true }
        fair action go when not done { either { done := true } or { marked := [c: false for c in C] } }
        eventually p { done or marked[a] }""",
}


@pytest.mark.parametrize("name", VIOLATED)
def test_violations_stay(spec, name):
    assert words(run(spec(VIOLATED[name])))["p"] == "violated"


def test_shared_fairness_is_declined_at_its_line():
    with collect_declined() as declined:
        assert focus(system_of(SHARED_TIMEOUT)) is None
    (refusal,) = declined
    assert "they share the fairness of `" in refusal.reason
    assert refusal.line == 3
    assert focus(system_of(SHARED_TIMEOUT.replace("timeout", "fair action")))


def test_two_actions_with_one_constraint_need_one_owner():
    system = system_of("""enum C { a, b }; var odd: map<C, bool>
        fair action first { odd[a] := not odd[a] }
        fair action second { odd[b] := not odd[b] }
        eventually p { odd[a] }""")
    together = tuple(replace(action, owed="first") for action in system.actions)
    assert focus(system)
    assert focus(replace(system, actions=together)) is None


def test_no_fair_step_needs_a_shared_budget():
    system = system_of(COUNTERS + ALL_END + "\nfaults { crash C at most 1 between steps }")
    forced = tuple(
        replace(a, fairness=Fairness.WEAK, key=(a.params[0].name,)) for a in system.actions
    )
    assert focus(system)
    assert focus(replace(system, actions=forced)) is None
