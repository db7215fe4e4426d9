"""The symbolic engine decides the formulas that are invariants, even if runs are endless."""

from random import Random

import pytest

from dsmc.checker.api import Options, check, load
from tests.support.common import words
from tests.support.generator.shapes.timing import write_deadline_cycles

RENEWAL = """const SECOND = %d
role Holder {
  timer lease: 0..3 * SECOND = 3 * SECOND
  timer period: 0..2 * SECOND = 2 * SECOND
  var odd: bool
  deadline renew when period == 0 { lease := 3 * SECOND; period := 2 * SECOND; odd := not odd }
}
ltl covered { always (Holder.lease > 0) }
ltl never_lapses { not eventually (Holder.lease == 0) }
ltl both { (always (Holder.lease > 0)) and (always (Holder.lease > Holder.period)) }
ltl ample { always (Holder.lease > SECOND) }
"""
VERDICTS = {"covered": "holds", "never_lapses": "holds", "both": "holds", "ample": "violated"}


@pytest.mark.not_in_ci("100000000")
@pytest.mark.parametrize(
    ("second", "options"),
    [
        (1, Options(engine="python")),
        (100, Options(engine="symbolic")),
        (10**8, Options()),
        (10**8, Options(engine="symbolic", fair=False)),
    ],
)
def test_the_verdicts_are_those_of_an_explicit_search(spec, second, options):
    found = words(check(*load(spec(RENEWAL % second)), options))
    assert {name: found[name] for name in VERDICTS} == VERDICTS


def test_other_formulas_are_not_taken_for_invariants(spec):
    text = (
        RENEWAL % 100
        + "ltl at_first { false until not Holder.odd }\nltl again { always eventually Holder.odd }"
    )
    found = words(check(*load(spec(text)), Options(engine="symbolic")))
    assert (found["covered"], found["at_first"], found["again"]) == ("holds", "unknown", "unknown")


def test_wide_choices(spec):
    text = """var cents: 0..10**9 = 0
    action set_price(c in 0..10**9) when c != 777 { cents := c }
    ltl avoided { always (cents != 777) }
    ltl met { always (cents != 778_000) }"""
    assert words(check(*load(spec(text)))) == {"avoided": "holds", "met": "violated"}


def test_a_run_that_cannot_be_completed_names_the_remedy(spec):
    text = """var cents: 0..10**9 = 0; var n: 0..1500 = 0
    action pay(c in 1..10**9) when cents == 0 { cents := c }
    fair action count when cents > 0 { n := (n + 1) mod 1500 }
    ltl unpaid { always (cents == 0) }"""
    result = check(*load(spec(text))).result("unpaid")
    assert result.word == "unknown"
    assert "write it as an `invariant`" in result.note


def test_the_cycle_takes_a_strongly_fair_step_in_the_middle_of_a_wait(spec):
    text = """role A { timer left: 0..100 = 100; var odd: bool
      deadline renew when left == 0 { left := 100 }
      strong fair action flip when left == 77 { odd := not odd } }
    ltl running { always (A.left > 0) }"""
    assert words(check(*load(spec(text)), Options(engine="symbolic")))["running"] == "violated"


@pytest.mark.not_in_ci(but=["1-0", "1-2", "1-4", "100000-1"])
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("longest", [1, 100_000])
def test_a_formula_has_the_verdict_of_its_invariant(spec, seed, longest):
    text = write_deadline_cycles(Random(seed)).replace("Client[2]", "Client[1]")
    text = text.replace("patience: 0..1", f"patience: 0..{longest}")
    text = text.replace("patience := 1", f"patience := {longest}")
    conditions = ("Client.tries < 2", "Client.waiting implies Client.patience > 0")
    for number, condition in enumerate(conditions):
        text += f"invariant state{number} {{ {condition} }}\n"
        text += f"ltl run{number} {{ always ({condition}) }}\n"
    found = words(check(*load(spec(text)), Options(engine="symbolic")))
    assert (found["run0"], found["run1"]) == (found["state0"], found["state1"])
