"""Chooses the predicates from which the condition of a dead message is built.

This is a heuristic. A poor choice finds fewer dead messages, never a wrong one.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, TypeAlias

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, fields_of
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.reduce.protocol.formulas import rewrite, unbound
from dsmc.reduce.protocol.network import Network, Route

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.regions import Cube

#: Predicates about one value or one pair of values, such as `a < b` and `a > b`.
Feature: TypeAlias = tuple[x.Expr, ...]

#: The guards of other steps are added up to this number of features. Each may double the solver's work.
_FEW_FEATURES = 5
#: No step can restore a value from these after a crash.
_NO_COPIES = (*y.LOST, y.Storage.GHOST)
COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE)


def choose_features(
    network: Network, prover: Prover, route: Route, inert: x.Expr, *, copies_last: bool = False
) -> list[Feature]:
    """The tests that decide `inert`, each followed by the same test on durable copies of its variables,
    and then the guards of the steps that can change their outcome. Release 246d402c put the `copies_last`.
    """
    tests = _deciding_tests(prover, inert, x.TRUE)
    if isinstance(tests, bool):
        return []
    features = dict.fromkeys(map(_feature, tests))
    receiver = x.Local(SELF, route.receiver)
    open_tests = (test for test in tests if not isinstance(test, x.Let))  # see `guess_stale`
    for step in sorted(
        network.writers(*open_tests), key=lambda step: step.action.origin.kind.is_own
    ):
        for test in x.conjuncts(step.guard):
            known = unbound(test) <= ({SELF} if receiver in step.locals else set())
            simple = not any(isinstance(part, x.Fold) for part in x.walk(test))
            if known and simple and len(features) < _FEW_FEATURES:
                features[_feature(test)] = None
    with_copies = list(tests) if copies_last else []
    for test in tests:
        copies = _list_copies(network, test)
        with_copies += (test, *(rewrite(test, {lost: copy}) for lost, copy in copies))
    ordered = dict.fromkeys((*map(_feature, with_copies), *features))
    guarded = (tuple(conj(*list_preconditions(p), p) for p in feature) for feature in ordered)
    return [feature for feature in guarded if all(map(prover.proves_defined, feature))]


def _list_copies(network: Network, test: x.Expr) -> Iterator[tuple[x.Global, x.Global]]:
    """Each variable of a test that a crash overwrites, with those that may keep its value.

    A copy survives crashes, and is assigned from the variable, to it, or from the same value.
    """
    if not any(step.crashes for step in network.steps):
        return
    for lost in dict.fromkeys(part for part in x.walk(test) if isinstance(part, x.Global)):
        if network.system.variable(lost.name).storage not in (*y.LOST, y.Storage.BUFFERED):
            continue
        copies: dict[x.Global, None] = {}
        for step in network.steps:
            sources: dict[x.Expr, list[x.Global]] = {}
            for st in s.walk(step.body):
                if isinstance(st, s.Assign) and not isinstance(st.value, x.Lit):
                    read = [part for part in x.walk(st.value) if isinstance(part, x.Global)]
                    sources.setdefault(st.value, read).append(st.place.base)
            copies |= {v: None for linked in sources.values() if lost in linked for v in linked}
        for copy in copies:
            is_durable = network.system.variable(copy.name).storage not in _NO_COPIES
            if copy != lost and copy.type == lost.type and is_durable:
                yield lost, copy


def express(cube: Cube, predicates: Sequence[x.Expr]) -> x.Expr:
    """A cube as a condition, with one membership test for the excluded values of an enum."""
    excluded: dict[x.Expr, set[int]] = {}
    tests = []
    for number, is_true in cube.items():
        match predicates[number]:
            case x.Apply(Op.EQ, (place, x.Lit(value, t.Enum()))) if not is_true:
                excluded.setdefault(place, set()).add(value)
            case test:
                tests.append(test if is_true else x.negation(test))
    for place, values in excluded.items():
        left = frozenset(t.values(place.type)) - values
        tests.append(apply(Op.IN, place, x.Lit(left, t.Set(place.type))))
    return conj(*tests)


def _deciding_tests(prover: Prover, e: x.Expr, context: x.Expr) -> list[x.Expr] | bool:
    """The atomic tests on which a condition depends in a context, or its value if it is constant."""
    match e:
        case x.Lit(value):
            return bool(value)
        case x.Apply(Op.NOT, (test,)):
            yes, no = x.FALSE, x.TRUE
        case x.Apply(Op.AND, (test, yes)):
            no = x.FALSE
        case x.Apply(Op.OR, (test, no)):
            yes = x.TRUE
        case x.Apply(Op.IMPLIES, (test, yes)):
            no = x.TRUE
        case x.Cond(test, yes, no):
            pass
        case x.Apply(Op.EQ | Op.NE as op, (left, right)) if _is_counter_tuple(left.type):
            same = conj(*map(x.equal, fields_of(left), fields_of(right)))
            return _deciding_tests(prover, same if op is Op.EQ else x.negation(same), context)
        case _:
            if prover.refutes(conj(context, e)):
                return False
            return prover.refutes(conj(context, x.negation(e))) or [e]
    first = _deciding_tests(prover, test, context)
    if isinstance(first, bool):
        return _deciding_tests(prover, yes if first else no, context)
    branches = (
        _deciding_tests(prover, yes, conj(context, test)),
        _deciding_tests(prover, no, conj(context, x.negation(test))),
    )
    if branches[0] is branches[1]:
        return branches[0]
    return [*first, *(one for branch in branches if isinstance(branch, list) for one in branch)]


def _is_counter_tuple(of: t.Type) -> bool:
    """Does the type look like a ballot `(round, node)`? Its fields are then compared one by one."""
    return isinstance(of, t.Tuple | t.Record) and any(
        isinstance(field, t.Int) or _is_counter_tuple(field) for field in t.field_types(of, 0)
    )


def _feature(test: x.Expr) -> Feature:
    """The test, refined so that "not yet" differs from "no longer"."""
    match test:
        case x.Apply(Op.NOT, (inner,)):
            return _feature(inner)
        case x.Apply(op, operands) if op in COMPARISONS:
            left, right = sorted(operands, key=lambda e: (isinstance(e, x.Lit), repr(e)))
            of = left.type
            if isinstance(of, t.Int):
                order = apply(Op.LT, left, right), apply(Op.GT, left, right)
                if all(isinstance(e, x.Apply) and e.op is Op.GET for e in operands):
                    # Of two growing counters, one stays ahead only if it is at its bound.
                    return *order, *(x.equal(e, x.number(of.high)) for e in (left, right))
                return order
            if isinstance(of, t.Enum) and isinstance(right, x.Lit):
                return tuple(x.equal(left, x.Lit(value, of)) for value in t.values(of))
            if isinstance(of, t.Option) and not isinstance(right, x.Lit):
                return x.equal(left, right), x.IsCase(left, 0), x.IsCase(right, 0)
            return (x.equal(left, right),)
    return (test,)


def list_preconditions(e: x.Expr) -> Iterator[x.Expr]:
    """The tests that make the options that an expression unwraps safe to unwrap."""
    if not isinstance(e, x.Fold | x.Let):
        for child in x.children(e)[: 1 if isinstance(e, x.Cond) else None]:
            yield from list_preconditions(child)
    if isinstance(e, x.Field) and isinstance(e.of.type, t.Option):
        yield x.IsCase(e.of, e.case)
