"""Sampled bounds, stated invariants and patterns: what they prove, and that planted faults prove nothing."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.audit.lemmas import audit_invariant
from dsmc.checker.run.invariants import find_invariant
from dsmc.engine.doubts import ReductionError
from dsmc.search.invariants.api import enter_workspace
from dsmc.search.invariants.atoms import Vocabulary
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.judging import weigh_property
from dsmc.search.invariants.rounds import RejectedError, confirm
from dsmc.search.invariants.stated import StatedInvariants
from tests.support.common import system_of
from tests.support.invariants import (
    bound_hastily,
    confirm_again,
    learn,
    list_proved,
    make_task,
)
from tests.support.proofs import LATE, LOCK, assert_true, claim, prove

# ---------------------------------------------------------------- bounds

#: What happens only after the first random runs, and an invariant that it violates.
EXCESSES = [
    "var n: -999..999 = 0\naction a when t == 250 { n := 3 }\ninvariant i { n == 0 }",
    "var n: option<-999..999> = some(0)\naction a when t == 250 { n := some(-1) }\ninvariant i { n? == 0 }",
    "var q: seq<bool> = []\naction a when t == 250 { q := [true, true] }\ninvariant i { q.len < 2 }",
    """message M(n: -999..999)
    role R { var got: bool = false
      action a when t == 250 { send M(7) to self }
      on M(7) { got := true } }
    invariant i { not R.got }""",
]


@pytest.mark.parametrize("text", EXCESSES)
def test_z3_rejects_a_bound_that_a_step_exceeds(text):
    assert claim(LATE + text) == {"Z3 rejected the invariant: it does not imply `no_range_error`"}


@pytest.mark.not_in_ci("a when t == 250", "var n: option<")
@pytest.mark.parametrize("text", EXCESSES)
def test_a_bound_grows(text):
    assert prove(LATE + text) == ({"no_range_error"}, {"i": "a random run seems to violate it"})


def test_selected_messages_are_closed_under_renaming():
    with bound_hastily():
        learnt = learn(system := system_of(LOCK))
    assert [len(one.values) for one in learnt.invariant.selections.values()] == [3, 3, 3]
    assert "exclusive" in list_proved(system, learnt)
    assert_true(system, learnt)


def test_the_audit_finds_a_bound_that_was_not_proved(monkeypatch):
    monkeypatch.setattr("dsmc.search.invariants.rounds.FIRST_STEPS", 0)
    monkeypatch.setattr("dsmc.search.invariants.encoding.encode_excess", lambda *_: False)
    system = system_of((LATE + EXCESSES[0]).replace("250", "50"))
    with bound_hastily(), pytest.raises(ReductionError) as raised:
        find_invariant(PythonMachine(system), make_task(system))
    assert raised.value.doubt.detail == "a random run exceeds a bound of the proof"


# ---------------------------------------------------------------- stated invariants

PEERS = """spec s
role P[3] { var seen: set<P> = {}
  var log: seq<bool, 1> = []
  action see(p in P) { seen += p } }
"""


@pytest.mark.parametrize(
    "condition",
    [
        "false",
        "P.3.seen == {}",
        "P.3 not in P.1.seen",
        "forall p in P: p not in p.seen",
        "forall p in P: p.seen subset {p}",
        "forall p in P: (p.seen == {} or p.log[0] or true)",
    ],
)
def test_z3_rejects_a_false_invariant(condition):
    assert claim(f"{PEERS}invariant i {{ {condition} }}") == {
        "Z3 rejected the invariant: it does not imply `i`"
    }


CHAIN = (
    LATE
    + """var bad: bool = false
action spoil when t == 250 { bad := true }
invariant early { t < 250 }
invariant good { not bad }
"""
)


def test_a_false_invariant_supports_no_other():
    assert prove(CHAIN)[0] == {"no_range_error"}


def test_an_answer_of_z3_counts_only_with_its_premises():
    system = system_of(CHAIN)
    longest = {one.name: 1 for one in system.variables}
    with enter_workspace():
        stated = StatedInvariants(encoding := Encoding(system, longest))
        stated.add(0)
        stated.add(1)
        (spoil,) = stated.breaches[1]
        assert 0 in stated.refute(spoil.condition, (0, 1))
        with pytest.raises(RejectedError, match="`good`"):
            confirm(encoding, Vocabulary(system.variables, longest), [], (1, 2), stated)


def test_a_stated_invariant_is_evaluated_on_every_sample(monkeypatch):
    monkeypatch.setattr("dsmc.search.invariants.walks._JUDGED_STRIDE", 10**6)
    learnt = learn(system_of(LATE + "invariant i { t != 37 }"), guessing_share=0)
    assert learnt.runs[0].length == 37


# ---------------------------------------------------------------- patterns

VOTES = """spec s
message Vote(yes: bool, payload: 0..LAST)
role P[2] { var agreed: bool = false
  var voted: bool = false
  var heard: set<P> = {}
  action vote(yes in bool, n in 0..LAST) when not voted {
    voted := true; agreed := yes; broadcast Vote(yes, n) to others }
  on Vote(true, _) from p { heard += p } }
invariant honest { forall p in P: forall q in p.heard: q.agreed }
"""


def test_an_unread_field_adds_no_lemma():
    few, many = (learn(system_of(VOTES.replace("LAST", n)), explains=True) for n in "05")
    assert many.certificate.lemmas <= few.certificate.lemmas
    assert "Vote(true, _) in sent(from: P.1) implies P.1.agreed" in [
        one.text for one in many.lemmas
    ]
    assert_true(system_of(VOTES.replace("LAST", "5")), many)


def test_z3_rejects_a_pattern_that_leaves_a_needed_field_open():
    invariant = learn(system_of(VOTES.replace("LAST", "1"))).invariant
    patterns = invariant.vocabulary.patterns
    numbers = {one.message: number for number, one in patterns.items()}
    wider = {n: numbers[*one.message[:3], None, None] for n, one in patterns.items()}
    orbits = [[tuple(wider.get(n, n) for n in cube) for cube in one] for one in invariant.orbits]
    confirm_again(invariant, invariant.orbits)
    with pytest.raises(RejectedError, match="a step does not preserve it"):
        confirm_again(invariant, orbits)


def test_the_audit_finds_a_pattern_that_is_not_renamed(monkeypatch):
    learnt = learn(system := system_of(VOTES.replace("LAST", "1")))
    permute = Vocabulary.permute
    monkeypatch.setattr(
        Vocabulary, "permute", lambda own, names: permute(own, names) | {n: n for n in own.patterns}
    )
    failure = audit_invariant(PythonMachine(system), learnt.proved, learnt.invariant)
    assert failure == "a renamed lemma does not describe the renamed states"


# ---------------------------------------------------------------- properties that are slow to evaluate


@pytest.mark.parametrize("kind", ["invariant", "transition", "quiescent"])
def test_the_audit_tests_a_property_with_many_rounds(kind):
    system = system_of(f"""spec s
    var n: 0..9 = 0
    role R {{ timeout up when n < 9 {{ n += 1 }} }}
    {kind} wrong {{ forall a in 0..49, b in 0..49: a + b + n != 107 }}""")
    assert weigh_property(system.properties[0]) > 1
    invariant = learn(system, wanted=frozenset({len(system.properties) - 1})).invariant
    failure = audit_invariant(PythonMachine(system), frozenset({0}), invariant)
    assert failure == "a random run contradicts the verdict on `wrong`"
