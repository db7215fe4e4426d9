"""Finds the nodes for which a thread or an operation of a component waits."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate, field
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.types import Value
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.record.terms import Shown


def list_holders(world: World, block: s.Block, names: dict[str, Value]) -> list[str]:
    """Return the nodes that keep some code from starting.

    Code that begins with `require owners == {}` waits for the nodes or threads in `owners`.
    """
    holders: list[str] = []
    with suppress(RangeError, KeyError):
        for statement in _flatten_scopes(block):
            if isinstance(statement, s.Let):
                names = {**names, statement.name: evaluate(statement.value, world, names)}
            elif isinstance(statement, s.Require):
                for part in x.conjuncts(statement.condition):
                    holders += list_members(world, part, names)
            elif not isinstance(statement, s.Mark):
                break
    return holders


def _flatten_scopes(block: s.Block) -> Iterator[s.Statement]:
    for statement in block:
        if isinstance(statement, s.Scoped):
            yield from _flatten_scopes(statement.body)
        else:
            yield statement


def list_members(world: World, condition: x.Expr, names: dict[str, Value]) -> Iterator[str]:
    """Yield the nodes that must leave a set before it is empty, or a subset, as a condition demands."""
    match condition:
        case x.Apply(Op.EQ | Op.SUBSET as op, (held, limit)) if isinstance(held.type, t.Set):
            allowed = evaluate(limit, world, names)
            if allowed and (op is Op.EQ or held.type != limit.type):
                return
            for value in sorted(evaluate(held, world, names) - allowed):
                node_type = held.type.of
                node = value
                # A thread is a tuple that begins with its node.
                while isinstance(node_type, t.Tuple):
                    node_type = node_type.items[0]
                    node = field(node, 0, 0)
                if isinstance(node_type, t.Role | t.NodeId):
                    yield Phrase(Shown(node_type, node))
