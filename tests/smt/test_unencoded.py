"""Code without an encoding is arbitrary at every evaluation."""

from pathlib import Path

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.reduce.plan import Reductions, at_once
from dsmc.smt.abstraction import Prover
from tests.support.common import system_of, words

CASES = Path(__file__).parents[1] / "data" / "unencoded"
COLLECTION = """spec collection
var items: {type} = {empty}
action add {{ items += 1 }}
invariant empty {{ items == {empty} }}
"""
LOOP = """spec scanning
var i: 0..3 = 0
var some_set: bool = false
var maybe: option<bool> = none
action scan { i := 0; while i < 3 { i += 1 } }
invariant at_start { i == 0 }
invariant flagged { some_set }
invariant unwrapped { maybe? }
"""


@pytest.mark.parametrize(
    ("of", "empty"),
    [("bag<0..1>", "[]"), ("seq<0..1>", "[]"), ("set<0..999>", "{}"), ("set<0..99999>", "{}")],
)
def test_a_step_that_writes_only_a_collection_can_falsify_a_condition(of, empty):
    system = system_of(COLLECTION.format(type=of, empty=empty))
    is_empty, step = system.properties[0].expr, system.actions[0].body
    prover = Prover(system)
    assert not prover.proves_after(is_empty, [step], is_empty)
    assert not prover.stable_region(is_empty, [is_empty], [step])


def test_a_claim_at_a_loop_covers_every_test_of_its_condition():
    system = system_of(LOOP)
    at_start, flagged, _ = (prop.expr for prop in system.properties[:3])
    step = (s.Require(flagged), *system.actions[0].body)
    loop = next(st for st in step if isinstance(st, s.While))
    prover = Prover(system)
    assert not prover.proves_within(step, [(loop, at_start)])
    assert prover.proves_within(step, [(loop, flagged)])
    assert not prover.proves_within(step, [(loop, at_start), (loop, flagged)])


def test_a_condition_that_may_be_undefined_is_not_stable():
    system = system_of(LOOP)
    _, flagged, unwrapped = (prop.expr for prop in system.properties[:3])
    prover, steps = Prover(system), [system.actions[0].body]
    assert prover.proves_stable(flagged, steps)
    assert not prover.proves_stable(unwrapped, steps)
    assert prover.stable_region(flagged, [unwrapped, flagged], steps) == [{1: True}]
    assert prover.stable_region(unwrapped, [unwrapped], steps) == []


def test_steps_that_are_enabled_in_different_states_are_not_equivalent():
    system = system_of(LOOP)
    prover, guarded = Prover(system), (s.Require(system.properties[1].expr),)
    assert prover.proves_equivalent(guarded, guarded)
    assert not prover.proves_equivalent(guarded, (s.Require(x.TRUE),))


@pytest.mark.parametrize(
    ("case", "violated"),
    [
        ("tally_guard_reads_bag", "commits_only_when_idle"),
        ("tally_guard_on_sequence", "good"),
        ("byzantine_history_in_seq", "honest_after_alarm"),
        ("byzantine_kept_sequence", "no_secret_on_a_traitor"),
    ],
)
def test_reductions_keep_violations_that_depend_on_unencoded_code(case, violated):
    (job,) = load(CASES / f"{case}.dsm")
    options = Options(
        properties=(violated,), reductions=at_once(Reductions()), threads=1, minimise=False
    )
    assert words(check(job, options))[violated] == "violated"
