"""Guesses which integers of a node and of a message could be its round.

These are heuristics. `closure` proves what it needs of each guess, so a poor one costs only the reduction.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import (
    fields_of,
    me,
    read,
)
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.rounds.sharing import Component

_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE)


def list_counters(network: Network, component: Component) -> list[x.Expr]:
    """Return the integers of a node that may count rounds, such as `self.term`, the most often read first.

    They are taken from one `component`, a group of a role's steps with their variables. Nodes tell each other
    their rounds, so a variable qualifies only if it is sent, or set to or compared with an input.
    """
    exchanged: set[str] = set()
    readers: Counter[str] = Counter()
    for step in component.steps:
        exchanged |= _list_exchanged_variables(network, step)
        readers.update(network.reads(*evaluated(step.block)))
    names = sorted(exchanged & component.variables, key=lambda name: (-readers[name], name))

    node = simplify(me(component.role))
    return _list_leading_integers(read(network.system.variable(name), node) for name in names)


def _list_exchanged_variables(network: Network, step: Step) -> set[str]:
    """Return the variables that a step sends, sets to one of its inputs, or compares with one."""
    names: set[str] = set()
    for message in network.list_sent(step.body):
        names |= network.reads(*message.fields)

    for store in list_assignments(step.body):
        if _uses_integer_input(store.value):
            names.add(store.place.base.name)

    for expr in evaluated(step.block):
        for part in x.walk(expr):
            is_comparison = isinstance(part, x.Apply) and part.op in _COMPARISONS
            if is_comparison and _uses_integer_input(part):
                names |= network.reads(part)
    return names


def _uses_integer_input(expr: x.Expr) -> bool:
    """Return whether an expression uses an integer in a local name, such as a received field."""
    names = x.find_all(expr, x.Local)
    return bool(_list_leading_integers(names))


def list_constants(network: Network, role: t.Role, steps: Sequence[Step] = ()) -> list[x.Expr]:
    """Return the integers that a node computes from its identity alone, such as `self.index + 1`.

    They are taken from the sends and `let`s of the given steps, or of all code if no step is given.

    Such a constant can be a round: a Paxos proposer may use its own number as its only ballot.
    """
    if steps:
        blocks = [step.body for step in steps]
    else:
        blocks = [*(step.body for step in network.steps), network.system.init]
    code = tuple(itertools.chain.from_iterable(blocks))

    values: list[x.Expr] = []
    for message in network.list_sent(code):
        values += message.fields
    values += [statement.value for statement in s.find_all(code, s.Let)]

    constants: list[x.Expr] = []
    for value in values:
        constants += _find_constants(network, role, value)
    return list(dict.fromkeys(constants))


def _find_constants(network: Network, role: t.Role, value: x.Expr) -> Iterator[x.Expr]:
    """Yield the value, or the fields of it, that are integers and depend only on `self.index`."""
    if isinstance(value, x.Make | x.Convert):
        for child in x.children(value):
            yield from _find_constants(network, role, child)
    elif isinstance(value.type, t.Int):
        parts = list(x.walk(value))
        has_index = any(isinstance(part, x.Apply) and part.op is Op.INDEX for part in parts)
        local_names = {part for part in parts if isinstance(part, x.Local)}
        if has_index and local_names == {me(role)} and not network.reads(value):
            yield value


def list_fields(route: Route) -> list[x.Expr]:
    """Return the integers in a message that may be its round."""
    return _list_leading_integers(route.field_locals)


def list_end_constants(network: Network, route: Route) -> list[x.Expr]:
    """Return the integers that a message's sender or receiver computes from its identity alone.

    One such as `sender.index + 1` may be the round of a message that has no field for it.
    """
    # On a route, `self` is the receiver, so only the sender's constants need another name.
    of_sender = [
        x.substitute(constant, {SELF: route.sender_local})
        for constant in list_constants(network, route.sender)
    ]
    return of_sender + list_constants(network, route.receiver)


def _list_leading_integers(values: Iterable[x.Expr]) -> list[x.Expr]:
    """Return the values that are integers, and the first field of a ballot such as `(round, node)`.

    An integer type with a single value is left out, since it counts nothing.
    """
    integers = []
    for value in values:
        if isinstance(value.type, t.Tuple | t.Record):
            integers += _list_leading_integers(fields_of(value)[:1])
        elif isinstance(value.type, t.Int) and value.type.low < value.type.high:
            integers.append(value)
    return integers
