"""Which variables flow into which, within one action."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import looked_at

Variables = frozenset[str]


class Flow(Frozen):
    """An assignment or assertion, the variables that its values come from, and those that
    decide whether it runs.
    """

    statement: s.Assign | s.Assert
    data: Variables
    control: Variables


def list_flows(action: y.Action, functions: Mapping[str, y.Function]) -> list[Flow]:
    """The flows of an action, in program order."""
    names: dict[str, Variables] = {}

    def read(*expressions: x.Expr) -> Variables:
        through = (names.get(name, ()) for e in expressions for name in x.free_names(e))
        return frozenset(looked_at(expressions, functions)).union(*through)

    def walk(block: s.Block, control: Variables) -> Iterator[Flow]:
        for statement in block:
            sources = read(*s.exprs_of(statement))
            names.update(dict.fromkeys(s.binds(statement), sources))
            match statement:
                case s.Assign(place, value):
                    keys = (step.key for step in place.path if isinstance(step, s.Key))
                    yield Flow(statement, read(value), control | read(*keys))
                case s.Assert():
                    yield Flow(statement, sources, control)
                case s.Require() | s.Pick():
                    control |= sources
            for inner in s.blocks_of(statement):
                yield from walk(inner, control | sources)

    for param in action.params:
        names[param.name] = read(param.domain)
    for name, value in action.names:
        names[name] = read(value)
    return list(walk(action.body, read(action.guard, *(param.where for param in action.params))))
