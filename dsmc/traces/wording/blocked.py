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
from dsmc.ir.access import looked_at, variables_in
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import FROM, MESSAGE, written
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, Kind, Param, Purpose, System, Variant
from dsmc.ir.types import Value
from dsmc.ir.width import NARROW
from dsmc.traces.explanation.why import Names, is_bound
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.code import write_title
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.domains import list_domain
from dsmc.traces.record.phrases import Phrase, equate, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.actions import find_instance
from dsmc.traces.wording.impossible import explain_blocked
from dsmc.traces.wording.titles import place

#: So many sentences are told; how many more there are is told as well.
_MOST = 12
#: The steps whose guards the user wrote. Processes are explained separately.
_TOLD = (Kind.ACTION, Kind.HANDLER, Kind.TIMEOUT, Kind.REQUEST)
#: The steps that have to run, and need no message.
_SPONTANEOUS_WORK = (Kind.ACTION, Kind.TIMEOUT)


class _Blocked(NamedTuple):
    """A step of a node that is not taken, and why. One that `is_optional` could be taken."""

    node: str
    step: str
    reason: str
    is_optional: bool
    kind: Kind


def blocked(system: System, world: World) -> list[str]:
    """A sentence for each action of no process, and each message that a handler does not take."""
    return _describe(_list_blocked(system, world))


def describe_idle_node(system: System, world: World, node: str) -> list[str]:
    """Return why a node's timeouts are disabled, and name the steps that it could take but need not.

    A disabled `action` is left out, since it would not have to run anyway.
    """
    own = [step for step in _list_blocked(system, world) if step.node == node]
    return _describe([step for step in own if step.is_optional or step.kind in _SPONTANEOUS_WORK])


def _list_blocked(system: System, world: World) -> list[_Blocked]:
    """Return the steps that the user wrote outside processes, and that are not taken."""
    counters = set(Purpose.COUNTER.select(system.variables))
    found: list[_Blocked] = []
    for action in system.actions:
        if action.origin.kind not in _TOLD:
            continue
        is_hidden = is_internal(system, x.conjuncts(action.guard), action.origin.span)
        is_in_process = counters & variables_in([action.guard])
        if not (is_hidden or is_in_process or find_instance(action.origin)):
            found += _explain(system, world, action)
    return found


def _describe(found: list[_Blocked]) -> list[str]:
    # A step that can run may have a copy for other faults that cannot.
    optional = {one.step for one in found if one.is_optional}
    kept = (one for one in found if one.is_optional or one.step not in optional)
    lines: list[str] = list(dict.fromkeys(join(": ", [one.step, one.reason]) for one in kept))
    more = len(lines) - _MOST
    return lines if more <= 0 else [*lines[:_MOST], f"and {more} more are blocked"]


def explain_optional(system: System, world: World, action: Action, names: Names) -> str:
    """Return why a step whose guard holds need not run, or nothing if it must or cannot run."""
    is_optional = not action.origin.kind.is_work and all(p.name in names for p in action.params)
    if not (is_optional and Tracer(system).can_change(action.body, world.state, names)):
        return ""
    is_slow = Variant.SLOW in action.origin.variants
    return "it involves a slow node, and so need not run" if is_slow else "it never has to run"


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


def is_false(condition: x.Expr, world: World, names: Names) -> bool:
    """Is a condition false without the wide parameters that `choices` leaves out? Raises `RangeError`."""
    return is_bound(condition, names) and not evaluate(condition, world, names)


def _explain(system: System, world: World, action: Action) -> Iterator[_Blocked]:
    """Yield what is false for each choice of parameters."""
    origin = action.origin
    where = place(origin.span, system.file)
    role = next((role for role in system.roles if role.name == origin.role), None)
    for names in choices(world, action):
        with suppress(RangeError):
            if wrong := [e for e in x.conjuncts(action.guard) if is_false(e, world, names)]:
                if any(_selects_node(system, condition, origin.node) for condition in wrong):
                    continue
                optional = ""
                reason = explain_blocked(system, world, action, names, wrong)
            else:
                optional = explain_optional(system, world, action, names)
                reason = optional or _explain_enabled(system, world, action, names)
            if not reason:
                continue  # it waits for nothing that was written: a message that is not there
            node = Phrase(Shown(role, names[origin.node])) if role and origin.node in names else ""
            params = (p for p in action.params if p.name in names and p.name != origin.node)
            arguments = join(", ", [_describe_argument(p, names[p.name]) for p in params])
            what = join(" ", [quote(write_title(origin)), arguments, where and f"({where})"])
            yield _Blocked(node, join(": ", [node, what]), reason, bool(optional), origin.kind)


def _selects_node(system: System, condition: x.Expr, node: str) -> bool:
    """Does a condition only say whose step it is, as `self == Site.1` does?"""
    reads_state = looked_at([condition], system.functions_by_name)
    return not reads_state and set(x.free_names(condition)) == {node}


def _explain_enabled(system: System, world: World, action: Action, names: Names) -> str:
    """Why an action whose guard holds does not count as a further step."""
    if action.origin.kind is Kind.REQUEST and Variant.SLOW not in action.origin.variants:
        return "it never has to run"
    if wide := [quote(written(p.name)) for p in action.params if p.name not in names]:
        return Phrase("no value of ", join(", ", wide), " lets it run and change the state")
    if any(isinstance(st, s.Require | s.Pick) for st in s.walk(action.body)):
        return explain_blocked(system, world, action, names)
    return "it would not change the state"


def _describe_argument(param: Param, value: Value) -> str:
    """Return the sender of a message, or the value of a parameter."""
    if isinstance(param.type, t.Record) and param.name == MESSAGE:
        return Phrase("from ", Shown(t.field_types(param.type, 0)[0], value[1]))
    if isinstance(param.type, t.NodeId) and param.name == FROM:
        return Phrase("from ", Shown(param.type, value))
    return equate(written(param.name), Shown(param.type, value))
