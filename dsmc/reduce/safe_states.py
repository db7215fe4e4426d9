"""Finds states from which no run can violate a property any more, so that they need no expansion.

Such states arise where a property is about processes that finish or deadlines that pass. The condition is
built from the structure of the property, so its cost does not grow with the number of nodes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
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
    """A condition under which none of the properties, and no range error, can be decided any more."""
    asked = [p for p in properties if not isinstance(p, y.NoError)]
    claims = [p.expr for p in asked if isinstance(p, y.Invariant)]
    claims += [x.negation(p.expr) for p in asked if isinstance(p, y.Reachable)]
    if not claims or len(claims) < len(asked) or system.observers:
        return x.FALSE
    ticks = (a for a in system.actions if a.origin.kind is y.Kind.RECOVERY and not a.origin.node)
    advancing = set(y.Purpose.COUNTER.select(system.variables))
    advancing = advancing.union(*(s.assigned(tick.body) for tick in ticks))
    if not advancing:
        return x.FALSE
    network = Network(system)
    if not all(network.reads(claim) & advancing for claim in claims):
        return x.FALSE
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    with heeded():
        analysis = _Analysis(network, Prover(system))
        safe = simplify(conj(*map(analysis.strengthen, claims)))
        return safe if analysis.is_usable(safe, claims) else x.FALSE


class _Analysis:
    def __init__(self, network: Network, prover: Prover) -> None:
        self._network, self._prover = network, prover

    def strengthen(self, e: x.Expr, truth: bool = True) -> x.Expr:
        """A condition under which `e` has this truth value now and in every later state."""
        tests = list(dict.fromkeys(_list_tests(e)))
        if len(tests) <= _MAX_TESTS and not any(isinstance(p, x.Fold | x.Let) for p in x.walk(e)):
            return self._find_stable(e if truth else x.negation(e), tests)
        match e:
            case x.Apply(Op.NOT, (inner,)):
                return self.strengthen(inner, not truth)
            case x.Apply(Op.IMPLIES, (premise, conclusion)):
                return self.strengthen(implies(premise, conclusion), truth)
            case x.Apply(Op.AND | Op.OR, operands):
                parts = [self.strengthen(operand, truth) for operand in operands]
                return conj(*parts) if (e.op is Op.AND) == truth else any_of(parts)
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS) if _has_fixed_domains(e):
                is_all, where = e.quantifier is x.Quantifier.FORALL, _filter_of(e)
                body = implies(where, e.body) if is_all else conj(where, e.body)
                quantifier = x.Quantifier.FORALL if is_all == truth else x.Quantifier.EXISTS
                return x.Fold(
                    quantifier, _unfiltered(e), self.strengthen(simplify(body), truth), t.BOOL
                )
            case x.Apply(
                Op.LE | Op.LT | Op.GE | Op.GT,
                (x.Fold(x.Quantifier.SUM, _, x.Lit(1)) as count, x.Lit() as bound),
            ) if _has_fixed_domains(count) and (e.op in (Op.LE, Op.LT)) == truth:
                *outer, last = _unfiltered(count)
                may_count = x.negation(self.strengthen(_filter_of(count), False))
                test = apply(
                    e.op, replace(count, binders=(*outer, replace(last, where=may_count))), bound
                )
                return test if truth else x.negation(test)
        return x.FALSE

    def _find_stable(self, goal: x.Expr, tests: list[x.Expr]) -> x.Expr:
        predicates = list(dict.fromkeys(p for test in tests for p in _refine(test)))
        steps = blocks(self._network.writers(*predicates))
        region = self._prover.stable_region(goal, predicates, steps)
        return any_of(express(cube, predicates) for cube in region or ())

    def is_usable(self, safe: x.Expr, claims: Sequence[x.Expr]) -> bool:
        """Can the condition hold, and can no range error lie behind it?"""
        if self._prover.refutes(safe):
            return False
        errors = RangeErrors(self._network, self._prover)
        return (
            all(map(errors.is_defined, (self._network.system.within, *claims)))
            and errors.are_impossible()
        )


def _list_tests(e: x.Expr) -> Iterator[x.Expr]:
    if isinstance(e, x.Apply) and e.op in _CONNECTIVES:
        for operand in e.args:
            yield from _list_tests(operand)
    else:
        yield e


def _refine(test: x.Expr) -> list[x.Expr]:
    """Tell all control points apart, so that "not yet" differs from "no longer"."""
    match test:
        case x.Apply(Op.EQ | Op.NE, (place, x.Lit(_, t.Enum() as of))):
            return [x.equal(place, x.Lit(value, of)) for value in t.values(of)]
    return [test]


def _has_fixed_domains(e: x.Fold) -> bool:
    return all(binder.domain == x.whole(binder.type) for binder in e.binders)


def _filter_of(e: x.Fold) -> x.Expr:
    return conj(*(binder.where for binder in e.binders))


def _unfiltered(e: x.Fold) -> tuple[x.Binder, ...]:
    return tuple(replace(binder, where=x.TRUE) for binder in e.binders)
