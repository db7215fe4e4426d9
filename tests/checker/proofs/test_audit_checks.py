"""Each check of the audit rejects a small wrong proof that is made for it."""

import pytest

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.audit import audit_system
from dsmc.checker.audit.claims import refute_claims
from dsmc.checker.audit.delays import has_every_tick
from dsmc.checker.audit.laws import audit_law
from dsmc.checker.audit.lemmas import audit_invariant
from dsmc.checker.audit.reductions import audit_reductions
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.reduce.interface import Applied, Hints, Identity, Reduced, list_names
from dsmc.smt import claims as c
from dsmc.smt.workspace import new_workspace
from tests.support.common import system_of
from tests.support.invariants import learn, sample_briefly

pytestmark = pytest.mark.quick

STEPS = 3_000
COUNTER = "var n: 0..3 = 0\nfair action up when n < 3 { n += 1 }\n"
SHORT_COUNTER = COUNTER.replace("n < 3", "n < 2")


@pytest.fixture(autouse=True)
def _no_earlier_answers():
    with new_workspace():
        yield


# ---------------------------------------------------------------- reductions


def pretend_reduction(switch, source_text, target_text):
    """Claim that a reduction has turned one spec into another, and preserves all properties."""
    source = system_of(source_text)
    names = list_names(source.properties)
    record = Applied((switch,), source, Identity(), proves=names, exact=names, shortest=names)
    return Reduced(system_of(target_text), (record,), Hints(symmetric=source.roles))


def find_failure(switch, source_text, target_text):
    return audit_reductions([pretend_reduction(switch, source_text, target_text)], STEPS).failure


@pytest.mark.parametrize("switch", ["slices", "saturation"])
def test_a_lost_step(switch):
    expected = {"slices": "misses the last values", "saturation": "cannot follow `up`"}
    assert not find_failure(switch, COUNTER, COUNTER)
    assert expected[switch] in find_failure(switch, COUNTER, SHORT_COUNTER)


#: Properties that the counter decides if LAST is 3, but not if it is 4.
PROPERTIES = {
    "invariant": "invariant p { n < LAST }",
    "transition": "transition p { n < LAST }",
    "quiescent": "quiescent p { n < LAST }",
    "assertion": "action test { assert n < LAST }",
    "deadlock": "action back when LAST == 4 { n := 0 }\nno deadlock",
    "action": "action test when n >= LAST { n := n }\nreachable p by action test",
}


@pytest.mark.parametrize("kind", PROPERTIES)
@pytest.mark.parametrize("switch", ["slices", "saturation"])
def test_a_lost_verdict(switch, kind):
    source = COUNTER + PROPERTIES[kind].replace("LAST", "3")
    target = COUNTER + PROPERTIES[kind].replace("LAST", "4")
    assert not find_failure(switch, source, source)
    assert "misses the verdict" in find_failure(switch, source, target)


def test_a_wrongly_settled_property():
    text = COUNTER + "invariant p { n < 3 }"
    part = pretend_reduction("nonblocking", text, text)
    record = replace(part.applied[0], settled=frozenset({"p"}))
    tested = audit_reductions([replace(part, applied=(record,))], STEPS)
    assert tested.failure == "a random run contradicts the proof of `p`"


PEERS = "role P[2] { var n: 0..3; action up when n < 3 { n += 1 } }\n"
#: Ways to single out a node, and how the audit notices each.
ASYMMETRIES = {
    "invariant": ("invariant p { P.1.n < 3 }", "changes the verdict"),
    "formula": ("eventually p { P.1.n == 3 }", "changes the truth"),
    "constraint": ("explore while P.1.n < 3", "changes the truth"),
    "step": ("var seen: set<P>\naction look { seen += P.1 }", "does not commute"),
}


@pytest.mark.parametrize("kind", ASYMMETRIES)
def test_an_asymmetry(kind):
    text, failure = ASYMMETRIES[kind]
    assert failure in find_failure("symmetry", PEERS + text, PEERS + text)


# ---------------------------------------------------------------- what the solver proved


@pytest.mark.parametrize("kind", ["always", "after", "within", "order", "error"])
def test_a_false_claim(kind):
    system = system_of("""var n: 0..3 = 0
        action fill { n := 3 }
        action clear { n := 0 }
        action overflow { n += 3 }
        invariant small { n < 3 }""")
    fill, clear, overflow = (action.body for action in system.actions)
    small = system.properties[0].expr
    last = s.Require(x.TRUE)
    claims = {
        "always": c.Always(c.Evaluates(small)),
        "after": c.After(c.Evaluates(small), (fill,), c.Evaluates(small)),
        "within": c.Within((*fill, last), ((last, small),)),
        "order": c.Equivalent(fill + clear, clear + fill),
        "error": c.Equivalent(overflow, overflow),
    }
    assert refute_claims([c.Proved(claims[kind], system)], STEPS).refuted == 0


def test_an_excluded_initial_state():
    machine = PythonMachine(system_of(COUNTER))
    encoded = system_of(COUNTER.replace("= 0", "= 1"))
    audit = audit_system(machine, frozenset(), STEPS, encoded=encoded)
    assert audit.failure == "the encoding excludes an initial state"


def test_an_undefined_law():
    system = system_of("law halves(a in 0..1) { 2 div a == 2 }")
    (law,) = (prop for prop in system.properties if isinstance(prop, y.Law))
    assert list(audit_law(system, law).values()) == [0]


def test_a_delay_step_that_is_no_tick(monkeypatch):
    machine = LeapingMachine(
        system_of("""role Holder {
          timer lease: 0..30000 = 30000
          var leading: bool = true
          deadline step_down when leading and lease == 0 { leading := false }
        }""")
    )
    assert has_every_tick(machine)
    take = machine.leaps.take
    monkeypatch.setattr(machine.leaps, "take", lambda state, ticks: take(state, max(ticks, 2)))
    assert not has_every_tick(machine)


# ---------------------------------------------------------------- learnt invariants

SMALL = "invariant small { n < 3 }"


def corrupt(invariant, part):
    """Return the proof for the short counter with one wrong part."""
    match part:
        case "lemma":  # each of these lemmas says that an atom is never true
            return invariant._replace(orbits=[[(atom,)] for atom in invariant.vocabulary.atoms])
        case "property":
            violating = system_of(SHORT_COUNTER + "invariant small { n > 0 }")
            return invariant._replace(machine=PythonMachine(violating))
        case "encoding":
            stuck = system_of(COUNTER.replace("n < 3", "n < 1") + SMALL)
            return invariant._replace(prepared=invariant.prepared._replace(system=stuck))
        case _:
            wrong = pretend_reduction("slices", COUNTER, SHORT_COUNTER)
            return invariant._replace(prepared=invariant.prepared._replace(rewritten=wrong))


FAILURES = {
    "lemma": "a random run violates a lemma",
    "property": "a random run decides a proved property",
    "encoding": "the encoding excludes a step of `up`",
    "reduction": "the reduced system misses the last values of a random run",
}


@pytest.mark.parametrize("part", FAILURES)
def test_a_wrong_invariant(part):
    system = system_of(SHORT_COUNTER + SMALL)
    learnt = learn(system)
    wrong = corrupt(learnt.invariant, part)
    with sample_briefly():
        assert audit_invariant(PythonMachine(system), learnt.proved, wrong) == FAILURES[part]
