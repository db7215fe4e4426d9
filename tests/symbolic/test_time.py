"""Time and `enabled` ask whether some value of a wide choice lets a step run."""

from random import Random

import pytest

from dsmc.checker.api import Options, check, load
from tests.support.common import is_many_profile, words
from tests.support.engines import run_engine
from tests.support.generator.shapes.amounts import write_timed_amounts
from tests.support.symbolic.cases import assert_no_difference
from tests.support.symbolic.trial import run_trial

TILL = """const TOP = {top}
type Money = 0..TOP
record Order {{ cents: Money, rush: bool }}
fun fee(cents: Money): Money = (cents * 3 + 50) div 100
role Till[{nodes}] {{
  var balance: Money in {start}
  var paid: bool = false
  ghost timer day: 0..2 = 2
  {step}
}}
invariant enough {{ forall t in Till: t.day > 0 or t.paid or t.balance < {least} }}
invariant too_little {{ forall t in Till: t.day > 0 or t.paid or t.balance < {least} - 1 }}
"""
#: A step that time waits for, and the least balance that lets it run.
STEPS = {
    "unread": ("deadline pay(c in 1..TOP) when not paid and balance > 0 { paid := true }", 1),
    "guard": ("deadline pay(c in 7..TOP) when not paid and c <= balance { paid := true }", 7),
    "fee": (
        "deadline pay(c in 41..TOP) when not paid and c mod 10 == 0 and c + fee(c) <= balance"
        " { paid := true }",
        52,
    ),
    "record": (
        "deadline pay(o in Order) when not paid and o.cents > 8 and o.cents < balance"
        " { paid := true }",
        10,
    ),
    "bounds": ("punctual process { sleep 1; pick c in 3..balance; paid := true }", 3),
    "where": (
        "punctual process { sleep 1; pick c in 5..TOP where 2 * c < balance; paid := true }",
        11,
    ),
}


@pytest.mark.not_in_ci(but=["unread"])
@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize(("top", "way"), [(70, "python"), (10**6, "symbolic"), (2**64, "auto")])
def test_time_waits_while_some_amount_lets_a_step_run(spec, step, top, way):
    code, least = STEPS[step]
    (job,) = load(spec(TILL.format(top=top, nodes=1, start="Money", step=code, least=least)))
    report = check(job, Options(threads=1)) if way == "auto" else run_engine(job, way)
    assert (words(report)["enough"], words(report)["too_little"]) == ("holds", "violated")
    assert f"balance = {least - 1}" in report.result("too_little").trace.render("text")


def test_a_deadline_may_choose_among_more_values_than_a_set_can_have(spec):
    (job,) = load(
        spec("""var total: 0..1000000 = 0
        role Till {
          timer day: 0..1 = 1
          deadline pay(c in 0..total + 1) when total == 0 and c > 0 { total := c }
        }
        invariant paid { Till.1.day == 1 or total == 1 }""")
    )
    assert set(words(run_engine(job, "c")).values()) == {"holds"}


def test_each_node_of_a_role_can_pick_after_a_sleep(spec):
    step = "punctual process { sleep 1; pick c in 1..TOP; await balance > 0; paid := true }"
    (job,) = load(spec(TILL.format(top=10**9, nodes=2, start="{0, 1}", step=step, least=1)))
    verdicts = words(run_engine(job, "symbolic"))
    assert (verdicts["enough"], verdicts["too_little"]) == ("holds", "violated")


def test_enabled_is_decided_and_explained(spec):
    (job,) = load(
        spec("""var balance: 0..1000000000 in 0..1000000000
        action take(cents in 1..1000000000) when cents <= balance { balance -= cents }
        invariant five { enabled(take(5)) == (balance >= 5) }
        invariant always_able { enabled(take) }""")
    )
    report = run_engine(job, "symbolic")
    assert (words(report)["five"], words(report)["always_able"]) == ("holds", "violated")
    text = report.result("always_able").trace.render("text")
    assert "with cents = 1:" in text
    assert "it is false for any other values too" in text


def test_a_guard_without_test_points_does_not_stall_the_warnings(spec):
    step = "deadline pay(c in 1..TOP) when not paid and c div 3 + c div 5 < 0 { paid := true }"
    (job,) = load(spec(TILL.format(top=10**12, nodes=1, start="{0}", step=step, least=1)))
    result = check(job, Options(threads=1), on_smaller=None).result("enough")
    assert "a test whether a step is enabled" in result.note


def test_generated_specs():
    seeds = range(500 if is_many_profile() else 20)
    assert_no_difference({n: run_trial(n, write_timed_amounts(Random(n))) for n in seeds})


@pytest.mark.parametrize("top", [10**9, 2**64])
def test_the_hunt_among_boundary_values_uses_test_points(spec, top):
    """The symbolic engine cannot divide by `parts`."""
    (job,) = load(
        spec(f"""role Till {{
          var balance: 0..{top} in 0..{top}
          var share: 0..{top} = 1
          var paid: bool = false
          timer day: 0..1 = 1
          deadline pay(c in 1..{top}) when not paid and c mod 2 == 1 and c <= balance {{ paid := true }}
          action split(parts in 1..{top}) when day == 0 and paid {{ share := balance div parts }}
        }}
        invariant shared {{ Till.1.share > 0 }}""")
    )
    assert words(check(job, Options(threads=1), on_smaller=None))["shared"] == "violated"
