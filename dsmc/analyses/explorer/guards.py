"""Why actions are disabled in a state: the conjuncts of each guard, with their values."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import product

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import names as n
from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.faults import CASCADE, DRIFT, MISCONFIGURE
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.show import show, show_message
from dsmc.ir.system import Action, Construct, Kind, Origin, Purpose, System
from dsmc.traces.explanation.why import Condition, Names, Why, decide, is_bound
from dsmc.traces.page.document import Data
from dsmc.traces.page.trace_view import locate
from dsmc.traces.record.changes import find_lock, shown
from dsmc.traces.record.phrases import join
from dsmc.traces.replay import lanes
from dsmc.traces.wording.blocked import choices
from dsmc.traces.wording.conditions import describe_facts, list_operands
from dsmc.traces.wording.impossible import impossible

#: Conditions added by lowering, by the purpose of the variable that they read.
_IMPLICIT = {
    Purpose.BUDGET: "needs a fault left in the budget",
    Purpose.PARTITION: "needs other links to be up or down",
    Purpose.CHANNEL: "needs a matching message",
    Purpose.QUORUM: "needs a quorum of matching messages",
    **dict.fromkeys(
        (Purpose.COUNTER, Purpose.LOOP, Purpose.LOCK), "the thread has not reached this statement"
    ),
    Purpose.RECEIVED: "needs a quorum of matching messages",
    Purpose.SCRATCH: "the call has another result",
}
#: Conditions on a node's status: that the flag is set, and that it is not.
_FLAGS = {
    "up": ("needs the node to be up", "needs the node to be down"),
    "paused": ("needs the node to be paused", "needs the node to resume"),
    "starting": ("has already run", "needs `on start` to run first"),
}


def list_disabled(system: System, world: World, enabled: Iterable[TracedStep]) -> list[Data]:
    """Describe each disabled action instance. A process is listed only where it currently waits."""
    taken = {
        (step.action.name, *(value for _, value, _ in step.labels[: len(step.action.params)]))
        for step in enabled
    }
    found: dict[str, Data] = {}
    for action in system.actions:
        if _is_listed(action):
            found |= {repr(one): one for one in _explain_action(system, world, action, taken)}
    return [*found.values(), *_list_finished(system, world)]


def _is_listed(action: Action) -> bool:
    """A handler is listed without its faulty variants and the step that only collects a vote."""
    origin = action.origin
    if (
        origin.is_interrupted
        or origin.construct is Construct.DETECTOR
        or origin.fault == MISCONFIGURE
    ):
        return False
    collects = any(isinstance(st, s.Mark) and st.text == "collected" for st in action.body)
    is_variant = origin.fault or (collects and origin.construct is Construct.QUORUM)
    return not (is_variant and find_receipt(action))


def _explain_action(
    system: System, world: World, action: Action, taken: set[tuple[object, ...]]
) -> Iterator[Data]:
    origin = action.origin
    common: Data = {"fault": origin.kind is Kind.FAULT, "source": locate(origin.span)}
    try:
        instances = list(choices(world, action))
    except RangeError:  # listed as an enabled step that fails
        return
    control = {v.name for v in system.variables if v.purpose in (Purpose.COUNTER, Purpose.LOOP)}
    first = next((role.first for role in system.roles if role.name == origin.role), 0)
    parts = x.list_written_conjuncts(action.guard)
    position = [part for part in parts if _read([part]) & control and not part.span.text]
    if not instances and origin.kind is not Kind.FAULT:
        filters = [join_lines(p.where.span) for p in action.params if not n.is_own(p.name)]
        text = " and ".join(filter(None, filters)) or "needs a value for each parameter"
        if any(_read((p.domain, p.where)).intersection(system.channels) for p in action.params):
            text = _IMPLICIT[Purpose.CHANNEL]
        common |= {"conjuncts": [_conjunct(text, False)]}
        if not position:
            yield common | {"lane": None, "title": join(" ", [origin.role, origin.title])}
        for node in _find_waiting(system, world, action, position) if position else ():
            yield common | {"lane": first + node, "title": origin.title}
    for names in instances:
        if _is_taken(action, names, taken):
            continue
        if not all(decide(part, world, names) for part in position):
            continue
        explained = (explain_conjunct(system, origin, part, world, names) for part in parts)
        conjuncts = [one for one in explained if one is not None]
        if all(one["value"] for one in conjuncts) and not _lacks_values(action, names):
            why = impossible(system, world, action, names)
            conjuncts.append(_conjunct("needs its body to complete", False, why))
        elif not any(one["value"] is False for one in conjuncts) and _lacks_values(action, names):
            conjuncts.append(_conjunct("needs a value for each parameter", False))
        lane = first + names[origin.node] if origin.node else None
        title = _describe(system, world, action, names)
        yield common | {"lane": lane, "title": title, "conjuncts": conjuncts}


def _is_taken(action: Action, names: Names, taken: set[tuple[object, ...]]) -> bool:
    """A wide parameter has no value in `names`, and stands for any."""
    arguments = [
        (place, names[p.name]) for place, p in enumerate(action.params, 1) if p.name in names
    ]
    if len(arguments) == len(action.params):
        return (action.name, *(value for _, value in arguments)) in taken
    steps = (step for step in taken if step[0] == action.name)
    return any(all(step[place] == value for place, value in arguments) for step in steps)


def _lacks_values(action: Action, names: Names) -> bool:
    return any(param.name not in names for param in action.params)


def _find_waiting(
    system: System, world: World, action: Action, position: list[x.Expr]
) -> Iterator[int]:
    """The nodes with a process that stands before the action."""
    node, role = action.origin.node, next(r for r in system.roles if r.name == action.origin.role)
    needed = {name for part in position for name in x.free_names(part)} - {node}
    params = tuple(replace(p, where=x.TRUE) for p in action.params if p.name in needed)
    threads = list(choices(world, replace(action, params=params, names=())))
    for index, names in product(range(role.size), threads):
        if all(decide(part, world, {**names, node: index}) for part in position):
            yield index


def _list_finished(system: System, world: World) -> Iterator[Data]:
    """A row for each node whose process has stopped in all its threads."""
    for variable in Purpose.COUNTER.select(system.variables).values():
        assert variable.owner is not None
        title = join(" ", ["process", variable.subject])
        for lane, points in enumerate(world.state[variable.name], variable.owner.first):
            if not any(points if isinstance(points, tuple) else (points,)):
                row = {"fault": False, "source": None, "lane": lane, "title": title}
                yield row | {"conjuncts": [_conjunct("has stopped", False)]}


def explain_conjunct(
    system: System, origin: Origin, part: x.Expr, world: World, names: Names
) -> Data | None:
    """A condition that the spec does not contain is mentioned only if it is false."""
    value = decide(part, world, names)
    if not _is_tick(origin) and (text := join_lines(part.span)):
        needs_reason = not value and is_bound(part, names)
        return _conjunct(text, value, _explain_false(part, world, names) if needs_reason else [])
    if value is not False:
        return None
    if lock := find_lock(part):
        holders = shown(lock.type, evaluate(lock, world, names))
        return _conjunct("needs the lock", False, [f"it is {holders}"])
    return _conjunct(_describe_implicit(system, origin, part), False)


def _explain_false(part: x.Expr, world: World, names: Names) -> list[str]:
    """Return why a conjunct is false, without repeating that it is."""
    lines: list[str] = []
    for fact in Why(world).explain(part, names, False):
        first, *details = describe_facts([fact])
        if (
            isinstance(fact, Condition)
            and fact.value is False
            and fact.code == join_lines(part.span)
        ):
            first = ", ".join(list_operands(fact))
        lines += [first, *details] if first else details
    return lines


def _is_tick(origin: Origin) -> bool:
    return origin.fault == DRIFT or origin.construct is Construct.TICK


def _describe_implicit(system: System, origin: Origin, part: x.Expr) -> str:
    variables = [system.variable(name) for name in sorted(_read([part]))]
    purposes = [variable.purpose for variable in variables]
    negated = isinstance(part, x.Apply) and part.op is Op.NOT
    if purposes == [Purpose.STATUS] and (texts := _FLAGS.get(variables[0].subject)):
        return texts[negated]
    purpose = next((purpose for purpose in _IMPLICIT if purpose in purposes), None)
    if _is_tick(origin) and purpose is not Purpose.BUDGET:
        if not negated:
            return "needs a timer or clock that can advance"
        is_due = purpose in (Purpose.CHANNEL, Purpose.PARTITION)
        return "waits for a message that is due" if is_due else "waits for a deadline"
    if origin.fault == CASCADE and purpose is Purpose.CHANNEL:
        return "needs more messages in flight to the node"
    if purpose or not variables:
        return _IMPLICIT[purpose or Purpose.CHANNEL]
    return f"needs another value of {', '.join(n.written(v.name) for v in variables)}"


def _describe(system: System, world: World, action: Action, names: Names) -> str:
    origin = action.origin
    if receipt := find_receipt(action):
        with suppress(RangeError, KeyError):  # the body computes the message
            sender, _, message = (evaluate(arg, world, names) for arg in receipt.args)
            return f"on {show_message(receipt.args[2].type, message)} from {lanes(system)[sender].name}"
    arguments = ", ".join(
        f"{n.written(p.name)} = {show(p.type, names[p.name])}"
        for p in action.params
        if p.name != origin.node and not n.is_own(p.name) and p.name in names
    )
    return f"{origin.title} ({arguments})" if arguments else origin.title


def find_receipt(action: Action) -> s.Mark | None:
    """The step's own receipt. One that follows a send is forged, or that of a synchronous receiver."""
    if action.origin.kind not in (Kind.HANDLER, Kind.FAULT):
        return None
    kinds = ("receive",) if action.origin.is_forgery else ("send", "receive")
    marks = (statement for statement in s.walk(action.body) if isinstance(statement, s.Mark))
    first = next((mark for mark in marks if mark.kind in kinds), None)
    return first if first and first.kind == "receive" else None


def _conjunct(text: str, value: bool | None, why: Iterable[str] = ()) -> Data:
    return {"text": text, "value": value, "why": list(why)}


def _read(expressions: Iterable[x.Expr]) -> set[str]:
    return {part.name for e in expressions for part in x.walk(e) if isinstance(part, x.Global)}
