"""Proofs by a learnt invariant: what they cover, what they decline, and that nothing false is proved."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, enforce
from dsmc.checker.run.invariants import find_invariant
from dsmc.reduce.plan import Reductions
from dsmc.search.invariants.api import learn_invariant
from dsmc.search.invariants.atoms import Test as AtomTest
from dsmc.search.invariants.rounds import RejectedError
from tests.support.common import compile_once, small_jobs, system_of
from tests.support.invariants import (
    confirm_again,
    learn,
    list_proved,
    make_task,
)
from tests.support.proofs import LATE, LOCK, assert_true, prove

MORE = """
quiescent free { Server.holder == none or exists c in Client: c.inside }
quiescent held { Server.holder != none or forall c in Client: not c.asked }
transition once { forall c in Client: old(c.asked) implies c.asked }
reachable entered { exists c in Client: c.inside }
reachable unasked { exists c in Client: c.inside and not c.asked }
"""


@pytest.mark.parametrize("network", ["", "network fifo\n"])
def test_each_kind_of_property(network):
    system = system_of(LOCK + MORE + network)
    learnt = learn(system)
    assert list_proved(system, learnt) == {"exclusive", "free", "once", "unasked", "no_range_error"}
    assert {system.properties[n].name for n in learnt.decided} == {"held", "entered"}
    assert_true(system, learnt)


def test_the_result_is_repeatable():
    first, second = (learn(system_of(LOCK)) for _ in range(2))
    assert first.invariant.orbits == second.invariant.orbits
    assert (first.samples, first.tried) == (second.samples, second.tried)


def test_symmetry_saves_lemmas_and_can_be_turned_off():
    system = system_of(LOCK)
    task = replace(make_task(system), allowed=Reductions(symmetry=False))
    symmetric, plain = learn(system).certificate, learn_invariant(system, task).certificate
    assert (symmetric.reductions, plain.reductions) == (("symmetry",), ())
    assert symmetric.lemmas < plain.lemmas


def test_renamed_lemmas_hold():
    system = system_of(LOCK)
    learnt = learn(system)
    assert "exclusive" in list_proved(system, learnt)
    assert max(map(len, learnt.invariant.orbits)) == 6
    assert_true(system, learnt)


def test_a_node_that_the_steps_single_out_is_not_renamed():
    text = LOCK.replace("when not asked", "when not asked and self.index != 2")
    proved, _ = prove(text + "invariant last { not Client[2].inside }\n")
    assert proved == {"exclusive", "last", "no_range_error"}


def test_an_assertion_need_not_be_wanted():
    system = system_of(LOCK.replace("on Grant { ", "on Grant { assert inside; "))
    numbers = {prop.name: number for number, prop in enumerate(system.properties)}
    task = replace(make_task(system), wanted=frozenset({numbers["exclusive"]}))
    learnt = find_invariant(PythonMachine(system), task)
    assert (list_proved(system, learnt), learnt.reasons) == ({"exclusive", "no_range_error"}, {})


def test_a_duplicate_is_not_overlooked():
    proved, reasons = prove(LOCK + "faults { duplicate at most 1 }\n")
    assert proved == {"no_range_error"}
    assert reasons == {"exclusive": "a random run seems to violate it"}


def test_a_request_does_not_prevent_rest():
    """A request is always enabled, and always changes the state."""
    text = """spec s
    role Peer { var lit: bool = false
      action toggle { lit := not lit } }
    var t: 0..250 = 0
    fair action wait when t < 250 { t += 1 }
    quiescent early { t < 250 }
    """
    assert prove(text)[0] == {"no_range_error"}


def test_the_bound_of_a_sequence_is_proved():
    text = """var q: seq<bool> = []
    action add when t == 250 and q.len < 3 { q := q + [true] }
    invariant short { q.len < 3 }
    """
    proved, reasons = prove(LATE + text)
    assert proved == {"no_range_error"}
    assert reasons == {"short": "a random run seems to violate it"}


@pytest.mark.parametrize(("rounds", "is_proved"), [(4, True), (9, False)])
def test_the_bound_of_a_loop_is_proved(rounds, is_proved):
    text = f"""var n: 0..9 = 0
    action count when t == 250 {{ while n < {rounds} {{ n += 1 }} }}
    invariant few {{ n < 9 }}
    """
    assert ("few" in prove(LATE + text)[0]) == is_proved


def test_nothing_is_proved_beside_a_range_error():
    proved, reasons = prove(LATE.replace(" when t < 250", "") + "invariant fine { t >= 0 }\n")
    assert not proved
    assert "range error" in reasons["fine"]


@pytest.mark.parametrize(
    ("declaration", "reason"),
    [
        (
            "var n: 0..1000 = 0\naction up when n < 1000 { n += 1 }",
            "`n` has an integer with more than 256 values",
        ),
        ("var m: map<0..99, set<0..99>> = [k: {} for k in 0..99]", "most of all `m`"),
        ("var q: seq<bool> = []\naction add { q := q + [true] }", "grows beyond 12 elements"),
    ],
)
def test_a_large_encoding_is_declined_before_it_is_built(declaration, reason, monkeypatch):
    monkeypatch.setattr("dsmc.search.invariants.rounds.Encoding", None)
    proved, reasons = prove(f"spec s\n{declaration}\ninvariant fine {{ true }}\n")
    assert not proved
    assert reason in reasons["fine"]


def test_the_budget_ends_it():
    learnt = learn(system_of(LOCK), work=0.02)
    assert learnt.certificate is None
    assert set(learnt.reasons.values()) <= {
        "the learner's budget ran out",
        "the encoding of the steps is too large",
    }


def test_a_limit_passes():
    with pytest.raises(LimitReached), enforce(1, spent=100):  # noqa: PT012
        system = system_of(LOCK)
        while learn(system):
            pass


# ---------------------------------------------------------------- the confirmation


def submit(change):
    """Give Z3 the invariant of the lock, after a function of its orbits and atoms has changed it."""
    invariant = learn(system_of(LOCK)).invariant
    confirm_again(invariant, change(list(invariant.orbits), invariant.vocabulary.atoms))


def test_z3_confirms_the_learnt_invariant():
    submit(lambda orbits, _: orbits)


def test_z3_rejects_lemmas_that_exclude_every_state():
    with pytest.raises(RejectedError, match="it is not initially true"):
        submit(lambda *_: [[(1,)], [(-1,)]])


def test_z3_rejects_a_lemma_that_a_step_breaks():
    def add_nobody_inside(orbits, atoms):
        return [*orbits, [(n,) for n, atom in atoms.items() if "inside" in atom.variable]]

    with pytest.raises(RejectedError, match="a step does not preserve it"):
        submit(add_nobody_inside)


def test_z3_remembers_a_message_after_its_receipt():
    def add_never_received(orbits, atoms):
        sent = (n for n, atom in atoms.items() if atom.test is AtomTest.WAS_SENT)
        return [*orbits, *([(n, -atoms[n].siblings[0])] for n in sent if atoms[n].path)]

    with pytest.raises(RejectedError, match="a step does not preserve it"):
        submit(add_never_received)


def test_z3_rejects_lemmas_that_imply_too_little():
    with pytest.raises(RejectedError, match="it does not imply `exclusive`"):
        submit(lambda *_: [])


# ---------------------------------------------------------------- shipped models


@pytest.mark.not_in_ci(
    but=["as_written_reply_lost", "consensus", "heartbeat", "peterson", "saga", "write_skew"]
)
@pytest.mark.parametrize("job", small_jobs(25))
def test_small_models(job):
    system = compile_once(job)
    learnt = learn(system)
    if learnt.invariant:
        assert_true(system, learnt)
    else:
        assert all(learnt.reasons.values())
