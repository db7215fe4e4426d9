"""Sampling guides the prover, but only the solver proves."""

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.smt import scalar as sc
from dsmc.smt.abstraction import Prover
from dsmc.smt.sampling import Samples
from tests.support.common import system_of


def test_samples_agree_with_arithmetic():
    a, b, samples = sc.number("a", (-2, 3)), sc.number("b", (1, 3)), Samples()
    mixed = sc.total((sc.times(a, b), sc.times(-3, sc.quotient(a, b)), 1))
    term = sc.total((sc.chosen(sc.less(a, b), mixed, b), a))
    for i in range(-2, 4):
        for j in range(1, 4):
            given = samples.satisfying(sc.both((sc.same(a, i), sc.same(b, j))))
            expected = (i * j - 3 * (i // j) + 1 if i < j else j) + i
            assert given
            assert given & samples.satisfying(sc.same(term, expected)) == given


def test_a_step_that_no_sample_enables_still_refutes_a_region():
    system = system_of("""spec rare
var n: 0..1000 = 0
var closed: bool = false
var locked: bool = false
action reopen when n == 777 and not locked { closed := false }
invariant is_closed { closed }
invariant is_locked { locked }
""")
    closed, locked = (prop.expr for prop in system.properties[:2])
    steps = [(s.Require(action.guard), *action.body) for action in system.actions]
    prover = Prover(system)
    assert not prover.proves_after(closed, steps, closed)
    assert prover.proves_after(x.conjunction([closed, locked]), steps, closed)
    assert prover.stable_region(closed, [closed], steps) == []
    assert prover.stable_region(closed, [closed, locked], steps) == [{0: True, 1: True}]


def test_a_huge_quantifier_is_arbitrary_and_other_proofs_go_on():
    system = system_of("""spec huge
var held: set<0..99> = {}
var term: 0..3 = 0
fun chained(): bool = forall a, b, c, d in held: a + b != c + d + 1
action advance when term < 3 and chained() { term += 1 }
invariant huge { chained() }
invariant started { term > 0 }
""")
    huge, started = (prop.expr for prop in system.properties[:2])
    steps = [(s.Require(action.guard), *action.body) for action in system.actions]
    prover, idle = Prover(system), x.negation(started)
    assert not prover.proves(huge)
    assert not prover.refutes(huge)
    assert prover.proves_after(started, steps, started)
    assert not prover.proves_after(idle, steps, idle)
