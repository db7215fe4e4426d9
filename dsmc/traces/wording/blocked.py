"""Why a system that cannot go on takes none of its actions: which condition each waits for.

Processes are told apart, in `waiting.py`.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import FROM, MESSAGE, written
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, Kind, Param, Purpose, System, Variant
from dsmc.ir.types import Value
from dsmc.ir.width import NARROW
from dsmc.traces.explanation.why import Why
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.code import write_title
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.domains import list_domain
from dsmc.traces.record.phrases import Phrase, equate, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.conditions import describe_inline
from dsmc.traces.wording.titles import place

Names = dict[str, Value]
#: So many sentences are told; how many more there are is told as well.
_MOST = 12
#: The steps whose guards the user wrote. Processes are explained separately.
_TOLD = (Kind.ACTION, Kind.HANDLER, Kind.TIMEOUT, Kind.REQUEST)


class _Blocked(NamedTuple):
    """A step of a node that is not taken, and why. One that `is_optional` could be taken."""

    node: str
    step: str
    reason: str
    is_optional: bool


def blocked(system: System, world: World, node: str | None = None) -> list[str]:
    """A sentence for each action of no process, and each message that a handler does not take.

    With the name of a `node`, only its own sentences among those.
    """
    counters = set(Purpose.COUNTER.select(system.variables))
    found: list[_Blocked] = []
    for action in system.actions:
        if is_internal(system, x.conjuncts(action.guard), action.origin.span):
            continue
        if action.origin.kind in _TOLD and not _reads(action, counters):
            found += _Action(system, world, action).explain()
    # A step that can run may have a copy for other faults that cannot.
    optional = {one.step for one in found if one.is_optional}
    actors: dict[str, str] = {
        join(": ", [one.step, one.reason]): one.node
        for one in found
        if one.is_optional or one.step not in optional
    }
    lines = list(actors)
    if node is not None:
        return [line for line in lines[:_MOST] if actors[line] == node]
    more = len(lines) - _MOST
    return lines if more <= 0 else [*lines[:_MOST], f"and {more} more are blocked"]


def explain_optional(system: System, world: World, action: Action, names: Names) -> str:
    """Return why a step whose guard holds need not run, or nothing if it must or cannot run."""
    is_known = all(param.name in names for param in action.params)
    if action.origin.kind.is_work or not is_known:
        return ""
    if not Tracer(system).can_change(action.body, world.state, names):
        return ""
    if Variant.SLOW in action.origin.variants:
        return "it involves a slow node, and so need not run"
    return "it never has to run"


def _reads(action: Action, variables: set[str]) -> bool:
    parts = (part for e in x.conjuncts(action.guard) for part in x.walk(e))
    return any(isinstance(part, x.Global) and part.name in variables for part in parts)


def choices(world: World, action: Action) -> Iterator[Names]:
    """The choices of its parameters, each with the names that the action gives to parts of them.

    A wide parameter gets no value, and neither does whatever depends on it.
    """
    for chosen in _choices(world, list(action.params), {}):
        with suppress(RangeError):
            names = dict(chosen)
            for name, value in action.names:
                if is_bound(value, names):
                    names[name] = evaluate(value, world, names)
            yield names


def _choices(world: World, params: list[Param], names: Names) -> Iterator[Names]:
    if not params:
        yield names
        return
    first, *rest = params
    is_known = is_bound(first.domain, names)
    values = list_domain(first.domain, world, names, NARROW) if is_known else None
    if values is None:
        yield from _choices(world, rest, names)
    for value in values or ():
        chosen = {**names, first.name: value}
        if not is_false(first.where, world, chosen):
            yield from _choices(world, rest, chosen)


def is_bound(e: x.Expr, names: Names) -> bool:
    """Return whether every local that an expression reads, and does not bind itself, has a value."""
    used = x.collect_names(e)
    return set(used.locals) <= {*names, *used.bound}


def is_false(condition: x.Expr, world: World, names: Names) -> bool:
    """Is a condition false without the wide parameters that `choices` leaves out? Raises `RangeError`."""
    return is_bound(condition, names) and not evaluate(condition, world, names)


class _Action:
    def __init__(self, system: System, world: World, action: Action) -> None:
        self._system = system
        self._world = world
        self._action = action

    def explain(self) -> Iterator[_Blocked]:
        """Yield what is false for each choice of parameters."""
        origin = self._action.origin
        for names in choices(self._world, self._action):
            with suppress(RangeError):
                guard = x.conjuncts(self._action.guard)
                wrong = [part for part in guard if is_false(part, self._world, names)]
                why = describe_inline(Why(self._world).explain(wrong[0], names)) if wrong else ""
                if wrong and not why:
                    continue  # it waits for nothing that was written: a message that is not there
                node, where = self._name_node(names), place(origin.span, self._system.file)
                what = Phrase(quote(write_title(origin)), self._of(names), where and f" ({where})")
                optional = (
                    ""
                    if wrong
                    else explain_optional(self._system, self._world, self._action, names)
                )
                reason = why or optional or self._explain_enabled(names)
                yield _Blocked(node, join(": ", [node, what]), reason, bool(optional))

    def _explain_enabled(self, names: Names) -> str:
        """Why an action whose guard holds does not count as a further step."""
        origin = self._action.origin
        if origin.kind is Kind.REQUEST and Variant.SLOW not in origin.variants:
            return "it never has to run"
        if wide := [quote(written(p.name)) for p in self._action.params if p.name not in names]:
            return Phrase("no value of ", join(", ", wide), " lets it run and change the state")
        if any(isinstance(st, s.Require | s.Pick) for st in s.walk(self._action.body)):
            return "its body blocks, or would not change the state"
        return "it would not change the state"

    def _name_node(self, names: Names) -> str:
        origin = self._action.origin
        if not origin.node or origin.node not in names:
            return ""
        role = next(role for role in self._system.roles if role.name == origin.role)
        return Phrase(Shown(role, names[origin.node]))

    def _of(self, names: Names) -> str:
        """The message, or the values of the parameters."""
        parts = []
        for param in self._action.params:
            if param.name == self._action.origin.node or param.name not in names:
                continue
            if isinstance(param.type, t.Record) and param.name == MESSAGE:
                sender = t.field_types(param.type, 0)[0], names[param.name][1]
                parts.append(Phrase("from ", Shown(*sender)))
            elif isinstance(param.type, t.NodeId) and param.name == FROM:
                parts.append(Phrase("from ", Shown(param.type, names[param.name])))
            else:
                parts.append(equate(written(param.name), Shown(param.type, names[param.name])))
        return Phrase(" ", join(", ", parts)) if parts else ""
