"""Every reduction has a check in the audit, which runs, passes, and fails if the reduction is corrupted."""

import functools

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.audit.reductions import audit_reductions
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.history import INITIAL
from dsmc.reduce import passes, quiescence
from dsmc.reduce.interface import Goal, list_names, list_switches
from dsmc.reduce.plan import SWITCHES, Check, Reductions, at_once
from tests.support.common import system_of
from tests.support.reduced import allow, apply_reductions
from tests.support.specs.reductions import SPECS

STEPS = 10_000
ENDING = """var n: 0..3 = 0
var m: 0..3 = 0
fair action up when n < 3 and m != 2 { n += 1 }
action other when m < 3 { m += 1 }
eventually full { n == 3 }
"""
FAVOURITE = """role Peer[3] { var n: 0..3; action up when n < 3 and self != Peer.2 { n += 1 } }
invariant small { forall p in Peer: p.n <= 3 }
"""


def make_goal(system, allowed):
    names = list_names(system.properties)
    return Goal(names, names, allowed)


def reduce(text, allowed):
    system = system_of(text)
    return apply_reductions(system, make_goal(system, allowed))


def restate(text):
    system = system_of(text)
    return quiescence.restate_as_quiescence(system, make_goal(system, Reductions()))


@functools.cache
def apply_alone(switch):
    """Return a system to which a reduction has been applied."""
    if switch == "quiescence":
        return restate(ENDING)
    text = next(text for text, switches in SPECS.values() if switch in switches.split())
    parts = reduce(text, allow(switch))
    return next(part for part in parts if switch in list_switches(part.applied))


def list_corruptions(switch, part):
    """Yield versions of a reduced system that lose some runs."""
    system, check = part.system, SWITCHES[switch].check
    if check is Check.STUBBORN_SETS:
        sets = replace(part.hints.stubborn, targets=())
        yield replace(part, hints=replace(part.hints, stubborn=sets))
    elif check is Check.PERMUTATIONS:
        yield from reduce(FAVOURITE, allow(switch))
    elif part.settled:
        records = tuple(replace(record, settled=part.names) for record in part.applied)
        yield replace(part, applied=records)
    else:
        for action in system.actions:
            actions = tuple(other for other in system.actions if other is not action)
            yield replace(part, system=replace(system, actions=actions))


@pytest.mark.not_in_ci(but=["nonblocking", "quiescence", "slices", "tallies"])
@pytest.mark.parametrize("switch", SWITCHES)
def test_every_reduction_is_tested(switch):
    tested = audit_reductions([apply_alone(switch)], STEPS)
    assert not tested.failure
    assert tested.by_switch[switch] >= 5


@pytest.mark.parametrize("switch", SWITCHES)
def test_a_corrupted_reduction_fails_its_test(switch, monkeypatch):
    part = apply_alone(switch)
    monkeypatch.setattr(passes, "find_group", lambda system: system.roles)
    corrupted = list_corruptions(switch, part)
    assert any(switch in audit_reductions([one], STEPS).suspects for one in corrupted)


@pytest.mark.not_in_ci(but=["leases", "letters", "locks"])
@pytest.mark.parametrize("name", SPECS)
def test_reductions_pass_in_combination(name):
    allowed = at_once(Reductions()).without(["nonblocking"])
    tested = audit_reductions(reduce(SPECS[name][0], allowed), STEPS)
    assert not tested.failure
    assert tested.passed > tested.inconclusive


def test_sorting_by_round_may_reorder_the_changes_of_an_unbounded_variable():
    (part,) = reduce(
        """message Ask(t: 0..2)
        role C[2] {
          stable term: 0..2 = 0
          stable log: seq<bool> = []
          action ask when term < 2 { term += 1; send Ask(term) to S.1 }
          action note when term > 0 and log == [] { log += true }
        }
        role S { stable term: 0..2 = 0; on Ask(t) { if t > term { term := t } } }
        invariant known { S.1.term <= 2 }""",
        allow("rounds"),
    )
    tested = audit_reductions([part], STEPS)
    assert not tested.failure
    assert tested.by_switch["rounds"]


def test_the_tests_are_repeatable_and_follow_their_effort():
    short, again, long = (
        audit_reductions([apply_alone("quorums")], n) for n in (4000, 4000, 16000)
    )
    assert short == again
    assert long.passed > 2 * short.passed


def test_a_fault_is_found_where_no_real_run_goes():
    """It takes 90,000 steps to enable `jump`, and no property is violated then."""
    (part,) = reduce(
        """var n: 0..90000 = 0
        var m: 0..1 = 0
        var unread: bool
        action up when n < 90000 { n += 1; unread := true }
        action jump when n == 90000 { m := 1 }
        invariant small { m <= n }""",
        allow("slices"),
    )
    corrupted = replace(part, system=replace(part.system, actions=part.system.actions[:1]))
    assert audit_reductions([corrupted], STEPS).suspects == ("slices",)


def test_a_wrong_proof_of_termination_is_found(monkeypatch):
    monkeypatch.setattr(quiescence, "prove_termination", lambda _: True)
    part = restate(f"{ENDING}fair action back when m == 3 {{ m := 0 }}")
    assert "has a cycle" in audit_reductions([part], STEPS).failure


@pytest.mark.parametrize("is_restated", [True, False])
@pytest.mark.parametrize("code", ["q := 1 div d", "assert d == 1"])
def test_a_slice_for_liveness_may_drop_failures_that_are_already_decided(code, is_restated):
    system = system_of(f"{ENDING}var d: 0..1 = 1\nvar q: 0..1\naction a when q == 0 {{ {code} }}")
    allowed = allow("slices")
    goal = replace(make_goal(system, allowed), undecided=frozenset({"full"}), temporal=True)
    if is_restated:
        part = quiescence.restate_as_quiescence(system, goal)
    else:
        (part,) = passes.reduce_system(system, goal)
    assert "q" not in {variable.name for variable in part.system.variables}
    assert part.proves == {"full"}
    assert not audit_reductions([part], STEPS).failure


def test_a_wrong_restatement_is_found():
    part = apply_alone("quiescence")
    weaker = tuple(y.map_property(prop, lambda _: x.TRUE) for prop in part.system.properties)
    corrupted = replace(part, system=replace(part.system, properties=weaker))
    assert "verdict on `full`" in audit_reductions([corrupted], STEPS).failure


def test_a_probe_of_an_observer_is_no_claim_of_its_monitor():
    system = system_of(SPECS["sessions"][0])
    variable = system.variable(system.observers[0].variable)
    state = x.Global(variable.name, variable.type)
    probe = y.Reachable("probe", x.equal(state, x.Lit(INITIAL, variable.type)))
    system = replace(system, properties=(*system.properties, probe))
    parts = passes.reduce_system(system, make_goal(system, allow("monitors")))
    tested = audit_reductions(parts, STEPS)
    assert (tested.failure, bool(tested.by_switch["monitors"])) == ("", True)


DRAINING = """role Peer[2] {
  var buffer: set<0..39> = {}
  var n: 0..3 = 0
  action put when n < 3 { buffer += n; n += 1 }
  action drain { while buffer != {} { pick m in buffer; buffer -= m }; require n > 0 and n mod 2 == 0 }
}
invariant small { forall p in Peer: 7 not in p.buffer or p.n == 0 }
"""


def test_a_loop_through_an_invented_buffer_ends_only_its_own_test():
    parts = reduce(DRAINING, allow("symmetry"))
    tested = audit_reductions(parts, 4 * STEPS)
    assert tested.inconclusive > 1
    assert tested.passed
    assert not tested.failure


def test_a_merged_send_after_a_postponed_fault_is_no_mismatch():
    """Without merging, both threads can count before a message in flight gets the state pruned."""
    text = """message Put
        var last: 0..2 = 0
        role Replica[2] { on Put { skip } }
        role Client { process w[2] { last += 1; send Put to Replica[w] } }
        faults { partition {Replica.1} | {Replica.2} at most 1 }
        quiescent both { last == 2 }"""
    (part,) = reduce(text, allow("unobserved_faults", "local_steps"))
    assert set(list_switches(part.applied)) == {"unobserved_faults", "local_steps"}
    assert audit_reductions([part], STEPS).doubt is None
