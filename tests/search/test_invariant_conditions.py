"""Small specs that each need one condition of a proof by a learnt invariant.

tests/planted/conditions/invariants.py removes these conditions, one at a time.
"""

import pytest

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.plan import Reductions
from dsmc.search.invariants.api import enter_workspace, learn_invariant
from dsmc.search.invariants.atoms import Vocabulary
from dsmc.search.invariants.budget import DeclinedError
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.preparation import prepare
from dsmc.search.invariants.rounds import RejectedError, confirm
from dsmc.search.invariants.stated import StatedInvariants
from dsmc.search.invariants.task import Attempt, Task
from tests.support import oracle
from tests.support.common import system_of
from tests.support.invariants import list_proved, make_task, sample_briefly
from tests.support.proofs import claim

# ---------------------------------------------------------------- the formulas

#: Each of these specs violates its property `p`.
VIOLATED = {
    "undefined": """var q: seq<bool, 1> = []
        quiescent p { q[0] or true }""",
    "idle step": """role R { var n: 0..1 = 0
          timeout reset { n := 0 } }
        quiescent p { R.n == 1 }""",
    "disabled step": """role R { var n: 0..1 = 0
          timeout flip when n == 1 { n := 1 - n } }
        quiescent p { R.n == 1 }""",
    "pinned node": """role P[3] { var lit: bool = false
          action light when self != P.1 { lit := true } }
        invariant p { forall a in P: not a.lit }""",
    "named node": """role P[2] { var lit: bool = false
          action light { lit := true } }
        invariant p { not P.2.lit }""",
    "two nodes": """role P[2] { var met: bool = false
          action meet(other in P) when other != self { met := true } }
        invariant p { forall a in P: not a.met }""",
    # The quantifier reaches the undefined term only if the second node is chosen.
    "early exit": """role P[2] { action volunteer { chosen := some(self) } }
        var chosen: option<P> = none
        var q: seq<bool, 1> = []
        invariant p { chosen == none or (exists a in P: (chosen == some(a) or q[0] or true)) }""",
}


@pytest.mark.parametrize("name", VIOLATED)
def test_z3_rejects_a_violated_property(name):
    text = f"spec s\n{VIOLATED[name]}"
    assert "p" in oracle.explore(system_of(text)).decided
    assert claim(text) == {"Z3 rejected the invariant: it does not imply `p`"}


#: The type of a variable, its initial value, and a value beyond the bounds that this suggests.
WIDE_PARTS = {
    "above": ("-999..999", "0", "3"),
    "below": ("-999..999", "0", "-3"),
    "option": ("option<-999..999>", "some(0)", "some(3)"),
    "sequence": ("seq<-999..999, 1>", "[0]", "[3]"),
    "map": ("map<bool, -999..999>", "[k: 0 for k in bool]", "[k: 3 for k in bool]"),
}


@pytest.mark.parametrize("name", WIDE_PARTS)
def test_a_wide_integer_is_bounded_in_every_place(name):
    declared_type, initial, later = WIDE_PARTS[name]
    text = f"""spec s
    var t: 0..250 = 0
    var v: {declared_type} = {initial}
    action wait when t < 250 {{ t += 1 }}
    action change when t == 250 {{ v := {later} }}
    invariant p {{ v == {initial} }}"""
    assert claim(text) == {"Z3 rejected the invariant: it does not imply `no_range_error`"}


def submit(system, choose_orbits=lambda _: []):
    """Ask Z3 to confirm all properties, with lemmas that a function builds from the vocabulary."""
    longest = {variable.name: 1 for variable in system.variables}
    with enter_workspace():
        vocabulary = Vocabulary(system.variables, longest)
        properties = range(len(system.properties))
        confirm(Encoding(system, longest), vocabulary, choose_orbits(vocabulary), properties)


def test_a_fault_does_not_prevent_a_deadlock():
    system = system_of("spec s\nvar b: bool = false\naction flip { b := not b }\nno deadlock")
    submit(system)

    (flip,) = system.actions
    fault = replace(flip, origin=replace(flip.origin, kind=y.Kind.FAULT))
    with pytest.raises(RejectedError, match="no_deadlock"):
        submit(replace(system, actions=(fault,)))


def test_an_unused_value_is_substituted_within_its_range():
    """The content of the `none` is a default value, which lies outside the sampled range."""
    system = system_of("spec s\nvar o: option<0..999> = none")
    with enter_workspace():
        encoding = Encoding(system, longest={"o": 1}, ranges={"o": t.Int(5, 7)})
        _, (_, (content,)) = encoding.state["o"]
        (initialise,) = StatedInvariants(encoding)._substitutions
        assert initialise.of(content) in {5, 6, 7}


def test_the_initialisation_stays_within_the_bounds():
    with pytest.raises(RejectedError, match="no_range_error"):
        submit(system_of("spec s\nvar q: seq<bool> = [true, true]"))


def test_the_initial_condition_of_a_transition_property_is_checked():
    system = system_of("spec s\nvar b: bool = false\ntransition p { b == old(b) }")
    submit(system)

    transition, no_range_error = system.properties
    initially_false = replace(transition, initial=x.FALSE)
    with pytest.raises(RejectedError, match="`p`"):
        submit(replace(system, properties=(initially_false, no_range_error)))


# ---------------------------------------------------------------- the lemmas


def test_every_cube_of_an_orbit_is_checked_initially():
    system = system_of("spec s\nvar a: bool = false\nvar b: bool = true")
    submit(system, lambda _: [[(1,)]])
    with pytest.raises(RejectedError, match="it is not initially true"):
        submit(system, lambda _: [[(1,), (2,)]])


def test_a_message_may_have_been_sent_before_a_step():
    system = system_of("""spec s
    message M
    var done: bool = false
    role R { action ask when not done { send M to self }
      on M when not done { skip } }
    action finish { done := true }""")

    def exclude_done_after_receipt(vocabulary):
        (is_done,) = vocabulary.cells["done"].atoms
        (was_sent,) = filter(vocabulary.is_about_past, vocabulary.atoms)
        in_flight = vocabulary.atoms[was_sent].siblings[0]
        return [[(is_done, was_sent, -in_flight)]]

    with pytest.raises(RejectedError, match="a step does not preserve it"):
        submit(system, exclude_done_after_receipt)


# ---------------------------------------------------------------- observers and monitors

#: The second delivery violates the guarantee.
TWICE = """spec s
history feed: broadcast<0..1>
role R { action repeat { feed.send(0); feed.deliver(0); feed.deliver(0) } }
guarantee no_duplication(feed)
invariant always_fine { true }
quiescent finally_fine { true }
"""
NO_MONITORS = Reductions().without(["monitors"])


def prepare_all(system, allowed):
    return prepare(system, Goal(list_names(system.properties), frozenset(), allowed))


def test_a_guarantee_is_dropped_with_its_observer():
    prepared = prepare_all(system_of(TWICE), NO_MONITORS)
    assert list_names(prepared.system.properties) == {
        "always_fine",
        "finally_fine",
        "no_range_error",
    }


def test_a_known_guarantee_is_not_assumed():
    system = system_of(TWICE)
    numbers = {prop.name: number for number, prop in enumerate(system.properties)}
    known = frozenset({numbers["always_fine"], numbers["no_duplication"]})
    task = Task(wanted=frozenset({numbers["finally_fine"]}), work=1.0, known=known)
    assert Attempt(system, task).known == {"always_fine"}


def test_an_observer_that_restricts_the_runs_is_not_removed():
    system = system_of(TWICE)
    (guarantee,) = (prop for prop in system.properties if prop.name == "no_duplication")
    with pytest.raises(DeclinedError, match="a step depends on a history"):
        prepare_all(replace(system, within=guarantee.expr), NO_MONITORS)


def test_a_removed_observer_may_have_a_range_error():
    system = system_of("""spec s
    history h: register<0..1> = 0
    role C { var done: bool = false
      timeout finish when not done { end h.write; done := true } }
    guarantee linearizable(h)
    quiescent finished { C.done }""")
    assert oracle.explore(system).decided.keys() == {"no_range_error"}
    with sample_briefly():
        learnt = learn_invariant(system, replace(make_task(system), allowed=NO_MONITORS))
    assert list_proved(system, learnt) == {"finished"}


def test_a_possible_alarm_voids_the_proofs_that_need_the_monitor():
    prepared = prepare_all(system_of(TWICE), Reductions())
    names = list_names(prepared.system.properties)
    assert prepared.list_void(names) == set()
    assert prepared.list_void(names - {"no_duplication"}) == {"finally_fine", "no_range_error"}
