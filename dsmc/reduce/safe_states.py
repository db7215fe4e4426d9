"""Finds states from which no run can violate a property any more, so that they need no expansion.

Example: once one of two clients has finished, mutual exclusion cannot be violated, whatever the other
client and the servers still do. Such *safe* states arise where processes finish or deadlines pass.

A *claim* is an invariant, or the negation of a `reachable` goal. For each small, quantifier-free part of a
claim, predicate abstraction finds a condition that implies it and that no step falsifies. These conditions
are combined along the claim's structure, so the cost does not grow with the number of nodes.

No path to a violation or witness passes through a safe state, so verdicts and shortest traces are
preserved, provided that:

1. every property, except `no_range_error`, is a claim (`_list_claims`);
2. no step falsifies the condition for a part (`_find_stable`);
3. quantifiers range over the same values in every state (`_has_fixed_domains`);
4. no range error can follow a safe state (`_hides_no_error`).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, apply, conj, implies
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.reduce.errors import RangeErrors
from dsmc.reduce.protocol.network import Network, blocks
from dsmc.reduce.protocol.predicates import express

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: The most atomic tests in one predicate abstraction.
_MAX_TESTS = 4
_CONNECTIVES = (Op.NOT, Op.AND, Op.OR, Op.IMPLIES)


def find_safe_states(system: y.System, properties: Sequence[y.Property]) -> x.Expr:
    """Return a condition after which no violation, witness or range error can follow. It may be `false`."""
    claims = _list_claims(properties)
    if not claims or system.observers:
        return x.FALSE

    # To save the solver's time, give up unless each claim reads a program counter or a clock. Other claims
    # rarely become true for good.
    progress_variables = _find_progress_variables(system)
    if not progress_variables:
        return x.FALSE
    network = Network(system)
    if not all(network.reads(claim) & progress_variables for claim in claims):
        return x.FALSE

    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    with heeded():
        return _Analysis(network, Prover(system)).find_safe(claims)


def _list_claims(properties: Sequence[y.Property]) -> list[x.Expr]:
    """Return the conditions that the search tries to falsify, or nothing if it looks for more than that.

    These are the invariants, and the negations of the `reachable` goals. Any other property could still be
    violated after they have all become true for good, so no state could be skipped.
    """
    if not all(isinstance(prop, y.Invariant | y.Reachable | y.NoError) for prop in properties):
        return []
    invariants = [prop.expr for prop in properties if isinstance(prop, y.Invariant)]
    goals = [prop.expr for prop in properties if isinstance(prop, y.Reachable)]
    return [*invariants, *map(x.negation, goals)]


def _find_progress_variables(system: y.System) -> set[str]:
    """Return the program counters, and what the environment advances by itself, such as clocks."""
    variables = set(y.Purpose.COUNTER.select(system.variables))
    for action in system.actions:
        is_of_environment = action.origin.kind is y.Kind.RECOVERY and not action.origin.node
        if is_of_environment:
            variables |= s.assigned(action.body)
    return variables


class _Analysis:
    """Strengthens conditions so that, once they hold, they hold forever."""

    def __init__(self, network: Network, prover: Prover) -> None:
        self._network = network
        self._prover = prover

    def find_safe(self, claims: Sequence[x.Expr]) -> x.Expr:
        """Return a condition under which all claims hold forever, and no range error can follow."""
        parts = [self._strengthen(claim, truth=True) for claim in claims]
        safe = simplify(conj(*parts))
        # A condition that no state satisfies would only cost time.
        if self._prover.refutes(safe) or not self._hides_no_error(claims):
            return x.FALSE
        return safe

    def _hides_no_error(self, claims: Sequence[x.Expr]) -> bool:
        """Return whether no step, claim or `explore while` has a range error in any state."""
        errors = RangeErrors(self._network, self._prover)
        conditions = (self._network.system.within, *claims)
        return all(map(errors.is_defined, conditions)) and errors.are_impossible()

    def _strengthen(self, expr: x.Expr, truth: bool) -> x.Expr:
        """Return a condition under which `expr` has this truth value now and in every later state.

        A small expression goes to the solver, and a larger one is split at its outermost operator. `false`
        is always a correct answer, and is given where no rule fits.
        """
        atomic_tests = list(dict.fromkeys(_list_atomic_tests(expr)))
        if len(atomic_tests) <= _MAX_TESTS and not _binds_names(expr):
            return self._find_stable(expr if truth else x.negation(expr), atomic_tests)

        match expr:
            case x.Apply(Op.NOT, (inner,)):
                return self._strengthen(inner, not truth)
            case x.Apply(Op.IMPLIES, (premise, conclusion)):
                as_disjunction = implies(premise, conclusion)
                return self._strengthen(as_disjunction, truth)
            case x.Apply(Op.AND | Op.OR, operands):
                parts = [self._strengthen(operand, truth) for operand in operands]
                needs_all = (expr.op is Op.AND) == truth  # a true `and`, or a false `or`
                return conj(*parts) if needs_all else any_of(parts)
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS) if _has_fixed_domains(expr):
                return self._strengthen_quantifier(expr, truth)
            case x.Apply(Op.LE | Op.LT | Op.GE | Op.GT, (x.Fold() as count, x.Lit() as bound)):
                # `count … <= 1` holds forever if at most one element may ever count.
                is_upper_bound = (expr.op in (Op.LE, Op.LT)) == truth
                if is_upper_bound and _is_count(count) and _has_fixed_domains(count):
                    highest_count = self._overestimate(count)
                    test = apply(expr.op, highest_count, bound)
                    return test if truth else x.negation(test)
        return x.FALSE

    def _strengthen_quantifier(self, fold: x.Fold, truth: bool) -> x.Expr:
        """Return a condition under which a `forall` or `exists` keeps a truth value forever.

        `forall n: p(n)` stays true if each `p(n)` does, and stays false if one `p(n)` does. `exists` is
        the dual.
        """
        is_forall = fold.quantifier is x.Quantifier.FORALL
        # A filter may change from state to state, so it is strengthened as a part of the body.
        where = _join_filters(fold)
        body = implies(where, fold.body) if is_forall else conj(where, fold.body)
        stable_body = self._strengthen(simplify(body), truth)

        needs_all = is_forall == truth  # a true `forall`, or a false `exists`
        quantifier = x.Quantifier.FORALL if needs_all else x.Quantifier.EXISTS
        return x.Fold(quantifier, _drop_filters(fold), stable_body, t.BOOL)

    def _overestimate(self, count: x.Fold) -> x.Expr:
        """Return an upper bound on a `count` in all later states: the elements that may ever count."""
        never_counts = self._strengthen(_join_filters(count), truth=False)
        *outer, innermost = _drop_filters(count)
        innermost = replace(innermost, where=x.negation(never_counts))
        return replace(count, binders=(*outer, innermost))

    def _find_stable(self, goal: x.Expr, tests: list[x.Expr]) -> x.Expr:
        """Return a Boolean combination of the tests that implies the goal, and that no step falsifies.

        For the goal `pc != critical`, that may be `pc == done`. The solver finds it by predicate abstraction.
        """
        split = chain.from_iterable(map(_split_test, tests))
        predicates = list(dict.fromkeys(split))
        steps = blocks(self._network.writers(*predicates))
        # A cube is a conjunction that gives truth values to some of the predicates.
        cubes = self._prover.stable_region(goal, predicates, steps) or ()
        return any_of(express(cube, predicates) for cube in cubes)


def _list_atomic_tests(expr: x.Expr) -> Iterator[x.Expr]:
    """Yield the parts of a condition that its Boolean connectives join."""
    if isinstance(expr, x.Apply) and expr.op in _CONNECTIVES:
        for operand in expr.args:
            yield from _list_atomic_tests(operand)
    else:
        yield expr


def _split_test(test: x.Expr) -> list[x.Expr]:
    """Split a test such as `pc == critical` into one per value, so "not yet" differs from "no longer"."""
    match test:
        case x.Apply(Op.EQ | Op.NE, (place, x.Lit(_, t.Enum() as enum))):
            return [x.equal(place, x.Lit(value, enum)) for value in t.values(enum)]
    return [test]


def _binds_names(expr: x.Expr) -> bool:
    return any(isinstance(part, x.Fold | x.Let) for part in x.walk(expr))


def _is_count(fold: x.Fold) -> bool:
    """Return whether a fold is a sum of ones, which is what a spec's `count` compiles to."""
    adds_one = isinstance(fold.body, x.Lit) and fold.body.value == 1
    return fold.quantifier is x.Quantifier.SUM and adds_one


def _has_fixed_domains(fold: x.Fold) -> bool:
    """Return whether a quantifier ranges over whole types, and so over no set that can change."""
    return all(binder.domain == x.whole(binder.type) for binder in fold.binders)


def _join_filters(fold: x.Fold) -> x.Expr:
    """Return the conjunction of a quantifier's `where` conditions."""
    return conj(*(binder.where for binder in fold.binders))


def _drop_filters(fold: x.Fold) -> tuple[x.Binder, ...]:
    """Return a quantifier's binders without their `where` conditions."""
    return tuple(replace(binder, where=x.TRUE) for binder in fold.binders)
