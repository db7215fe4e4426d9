"""Guesses when a process is past a message, because its control point or a request number has moved on.

The process is run alone, on its control point and the variables that number its requests. Any other test
may go either way. The solver checks the result, so a wrong guess only finds fewer dead messages.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import TypeAlias

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import any_of, apply, conj, fields_of, read
from dsmc.ir.evaluate import evaluate
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.simplify import simplify
from dsmc.reduce.protocol.formulas import rewrite, unbound
from dsmc.reduce.protocol.local import Process
from dsmc.reduce.protocol.predicates import COMPARISONS, list_preconditions
from dsmc.reduce.symmetry.permute import names_in

Values: TypeAlias = dict[x.Expr, x.Expr]
#: A control point, with the values of some places and of the tests that the last step has passed.
State: TypeAlias = tuple[int, tuple[tuple[x.Expr, x.Expr], ...]]

#: With more states of a process, the condition would cost more than it saves.
_MAX_STATES = 1_000
#: The value of a field of an option that is `none`, and of a computation with a range error.
_ABSENT = x.Lit((), t.Tuple(()))


def guess_stale(process: Process, inert: x.Expr) -> x.Expr:
    """Return a condition under which a message is `inert` in all states that its receiver can reach.

    It is a `let`, so the condition of a request treats that of its answer as one test.
    """
    position, parts = process.position, set(x.walk(inert))
    rows: dict[x.Expr, set[int]] = {x.TRUE: set()}
    # The first pass has no request numbers, so its rows also hold once those are reset as dead values.
    for places in dict.fromkeys(_choose_places(process, asked) for asked in ((), parts)):
        graph, needs = _explore(process, places, parts), dict[State, set[x.Expr]]()
        for point, known in graph:
            here = _substitute(inert, {**dict(known), position: x.Lit(point, position.type)})
            needs[point, known] = {_ignore_state(here)}
        edges = [(state, after) for state in reversed(graph) for after in graph[state]]
        while edges_left := [(a, b) for a, b in edges if not needs[b] <= needs[a]]:
            for state, after in edges_left:
                needs[state] |= needs[after]
        for (point, known), tests in needs.items():
            if x.FALSE not in tests and point not in rows[x.TRUE]:
                same = (
                    conj(*list_preconditions(e), x.equal(e, v)) for e, v in known if v != _ABSENT
                )
                row = conj(*same, *sorted(tests, key=repr))
                rows.setdefault(simplify(row), set()).add(point)
    at = {
        row: apply(Op.IN, position, x.Lit(frozenset(points), t.Set(position.type)))
        for row, points in rows.items()
    }
    is_over = x.Local(own("is_over"), t.BOOL)
    body = any_of((is_over, *(conj(at[row], row) for row in rows if row != x.TRUE)))
    return x.Let(is_over.name, at[x.TRUE], body, t.BOOL) if any(rows.values()) else x.FALSE


def _choose_places(process: Process, parts: Collection[x.Expr]) -> tuple[x.Expr, ...]:
    """The node's status, what some `parts` compare the message with, and what that is computed from."""
    network = process.network
    names = {*y.Purpose.STATUS.select(network.system.variables)}
    for e in parts:
        is_comparison = isinstance(e, x.Apply) and e.op in COMPARISONS
        if is_comparison and any(unbound(side) - {SELF, FROM} for side in x.children(e)):
            names |= network.reads(e)
    code = [_list_computed(step.body) for steps in process.points.values() for step in steps]
    while (
        more := network.reads(*(e for b in code if names & s.assigned(b) for e in s.all_exprs(b)))
        - names
    ):
        names |= more
    owned = (v for v in network.system.variables if v.name in names and v.owner == process.role)
    leaves = (leaf for v in owned for leaf in _split(read(v, process.node)))
    return tuple(leaf for leaf in leaves if not names_in(leaf.type) and leaf != process.position)


def _list_computed(body: s.Block) -> s.Block:
    return tuple(
        st for st in body if isinstance(st, s.Let | s.Assign) and not isinstance(st.value, x.Lit)
    )


def _split(e: x.Expr) -> Iterator[x.Expr]:
    if isinstance(e.type, t.Tuple | t.Record):
        yield from (leaf for field in fields_of(e) for leaf in _split(field))
    elif isinstance(e.type, t.Option) and names_in(e.type):
        is_some = isinstance(e, x.Make) and e.case == 1
        yield from _split(x.children(e)[0] if is_some else x.Field(e, 1, 0, e.type.of))
    else:
        yield e


def _explore(
    process: Process, places: tuple[x.Expr, ...], asked: Collection[x.Expr]
) -> dict[State, list[State]]:
    """Return the successors of each state, without the places whose values cannot be computed."""
    network, graph = process.network, dict[State, list[State]]()
    names = network.reads(process.position, *places)
    others = [st for st in network.steps if st.writes & names and process.find_point(st) is None]
    first = _run(network.system.init, dict.fromkeys(places, _ABSENT))
    states = [(point, (*first.items(),)) for point in process.list_targets(network.system.init)]
    for state in states:
        point, values = state[0], {e: value for e, value in state[1] if e in places}
        if len(values) < len(places) or len(states) > _MAX_STATES:
            return _explore(process, (*values,), asked) if len(values) < len(places) else {}
        graph[state] = []
        for step in (*process.points.get(point, ()), *others):
            if _substitute(step.guard, values) == x.FALSE:
                continue
            tests = (c for c in x.conjuncts(step.guard) if c in asked and step not in others)
            passed = {c: x.TRUE for c in tests if not network.reads(c) & (step.writes | names)}
            known = (*_run(step.body, values).items(), *passed.items())
            graph[state] += ((target, known) for target in process.list_successors(point, step))
        states += (after for after in dict.fromkeys(graph[state]) if after not in states)
    return graph


def _run(block: s.Block, before: Mapping[x.Expr, x.Expr]) -> Values:
    """Return the values that are still known after every statement of a block has run once."""
    values, names = dict(before), dict[str, x.Expr]()

    def compute(e: x.Expr) -> x.Expr:
        e = simplify(x.substitute(_substitute(e, values), names))
        if reads_state(e) or unbound(e) or any(isinstance(part, x.Call) for part in x.walk(e)):
            return e
        try:
            return x.Lit(evaluate(e), e.type)
        except RangeError:
            return _ABSENT

    for st in s.walk(block) if values else ():
        if isinstance(st, s.Let):
            names[st.name] = compute(st.value)
        elif isinstance(st, s.Assign) and values.keys() & (leaves := [*_split(st.place.value)]):
            whole = compute(st.value)
            parts = [_ABSENT] * len(leaves) if whole == _ABSENT else map(compute, _split(whole))
            assigned = zip(leaves, parts, strict=True)
            values |= {leaf: value for leaf, value in assigned if leaf in values}
    return {e: value for e, value in values.items() if isinstance(value, x.Lit)}


def _substitute(e: x.Expr, values: Mapping[x.Expr, x.Expr]) -> x.Expr:
    known = {place: value for place, value in values.items() if value != _ABSENT}
    if filled := {test: x.TRUE for place in known for test in list_preconditions(place)}:
        e = simplify(rewrite(e, filled))
    return simplify(rewrite(e, known))


def _ignore_state(e: x.Expr, unknown: bool = False) -> x.Expr:
    """Return a condition on the message alone that implies `e`, or follows from it if `unknown`."""
    match e:
        case x.Apply(Op.AND | Op.OR as op, parts):
            return simplify(apply(op, *(_ignore_state(part, unknown) for part in parts)))
        case x.Apply(Op.NOT, (inner,)):
            return simplify(x.negation(_ignore_state(inner, not unknown)))
    return x.Lit(unknown, t.BOOL) if reads_state(e) or [*x.bound_in(e)] else e
