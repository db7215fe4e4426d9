"""Says where a system that cannot go on waits: each process, for what, and who waits for whom."""

from __future__ import annotations

from collections.abc import Container, Iterator

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import Op
from dsmc.ir.system import Kind, Purpose, System, Variant
from dsmc.ir.types import NodeId
from dsmc.traces.explanation.queues import list_queues
from dsmc.traces.explanation.waits import Attempt, Wait, find_cycle, list_blockers, list_waits
from dsmc.traces.explanation.why import Names, Why
from dsmc.traces.record.changes import find_lock, list_down
from dsmc.traces.record.code import write_span, write_statement
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.phrases import Phrase, fill, join, join_with_and, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.record.threads import name_holders
from dsmc.traces.wording.blocked import blocked, describe_idle_node, explain_optional
from dsmc.traces.wording.conditions import describe_inline
from dsmc.traces.wording.impossible import explain_blocked
from dsmc.traces.wording.titles import place


def waiting(system: System, world: World, enabled: Container[tuple[str, str]] = ()) -> list[str]:
    """Return a sentence for each waiting thread and blocked queue, and one for a wait-for cycle."""
    waits = list_waits(system, world, enabled)
    lines = [describe_wait(system, world, wait) for wait in waits]
    return [*lines, *_list_blocked_queues(system, world), *_describe_cycle(system, waits)]


def stuck(system: System, world: World) -> list[str]:
    """Return the same, and why the actions of no process are not taken."""
    lines = [*waiting(system, world), *blocked(system, world)]
    return lines or ["only a fault can change the state"]


def explain_standstill(system: System, world: World, node: str) -> list[str]:
    """Return the sentences on the threads that wait at a statement, and on one node's actions."""
    waits = list_waits(system, world)
    lines = [describe_wait(system, world, wait) for wait in waits if wait.attempts]
    return [*lines, *_describe_cycle(system, waits), *describe_idle_node(system, world, node)]


def summarise_deadlock(system: System, world: World) -> str:
    """Return the wait-for cycle, or else who waits at which statement."""
    waits = list_waits(system, world)
    if len(cycle := find_cycle(waits)) > 2:
        return join(" waits for ", [name_holders(system, one.name) for one in cycle])
    waiters: dict[str, list[str]] = {}
    for wait in waits:
        if wait.attempts:
            waiters.setdefault(quote(write_statement(wait.attempts[0].action.origin)), []).append(
                wait.name
            )
    clauses = [
        fill("{} {} at {}", join_with_and(names), "waits" if len(names) == 1 else "wait", statement)
        for statement, names in waiters.items()
    ]
    return join("; ", clauses) or "no step is enabled"


def _describe_cycle(system: System, waits: list[Wait]) -> list[str]:
    names = [name_holders(system, one.name) for one in find_cycle(waits)]
    if len(names) == 2:
        return [Phrase(names[0], " waits for itself")]
    return [Phrase("wait-for cycle: ", join(" waits for ", names))] if names else []


def _list_blocked_queues(system: System, world: World) -> Iterator[str]:
    """Yield the FIFO queues in which a message waits behind one that no handler takes."""
    counters = set(Purpose.COUNTER.select(system.variables))
    handlers = [a for a in system.actions if a.origin.kind is Kind.HANDLER]
    roles = {a.origin.role for a in handlers if not counters & variables_in([a.guard])}
    down = list_down(system, world.state)
    for role in system.roles:
        for node in range(role.size) if role.name in roles else ():
            name = Phrase(Shown(role, node))
            for queue in list_queues(system, world, role.first + node):
                if role.first + node not in down and len(queue.texts) > 1:
                    head, *behind = map(quote, queue.texts)
                    template = (
                        "{} does not receive {}, the head of the queue from {}, which blocks {}"
                    )
                    yield fill(template, name, head, queue.sender, join(", ", behind))


def describe_wait(system: System, world: World, wait: Wait) -> str:
    """Say at which statement a thread waits, and for what."""
    if not wait.attempts:
        point = wait.counter.point_titles[wait.point]
        return fill("{} is blocked forever ({})", wait.name, point)
    origins = [attempt.action.origin for attempt in wait.attempts]
    statements = join(" or ", dict.fromkeys(quote(write_statement(origin)) for origin in origins))
    places = join(", ", dict.fromkeys(place(origin.span, system.file) for origin in origins))
    process = f" in `{wait.counter.subject}`" * (
        wait.name == wait.who.node and bool(wait.counter.subject)
    )
    text = fill("{} waits{} at {}{}", wait.name, process, statements, places and f" ({places})")
    optional = {
        one.action.origin.span: why
        for one in wait.attempts
        if not one.false and (why := explain_optional(system, world, one.action, one.names))
    }
    reasons = list(optional.values())
    for attempt in (one for one in wait.attempts if one.action.origin.span not in optional):
        reasons += _list_reasons(system, world, wait, attempt)
    return join(": ", [text, join("; ", dict.fromkeys(reasons))])


def _list_reasons(system: System, world: World, wait: Wait, attempt: Attempt) -> list[str]:
    """Return why a thread cannot take one of its next steps."""
    from dsmc.traces.explanation.holders import list_holders
    from dsmc.traces.wording.awaited import awaited, count_collected

    action, names = attempt.action, attempt.names
    if action.origin.kind is Kind.HANDLER:
        assert wait.counter.owner is not None
        text = awaited(system, world, action, wait.counter.owner, names)
        # The step that completes a quorum does not count, but another for the same message does.
        for other in wait.attempts:
            count = count_collected(system, world, other.action, other.names)
            if other.action.origin.receives == action.origin.receives and count is not None:
                return [Phrase(text, f" ({count} collected so far)")]
        return [text]
    if action.origin.receives and Variant.SLOW in action.origin.variants:
        return []  # the step that it is a copy of explains the wait
    required = [one.condition for one in s.find_all(action.body, s.Require)]
    if is_internal(system, (*attempt.conditions, *required), action.origin.span):
        holders = join(" and ", dict.fromkeys(list_holders(world, action.body, names)))
        return [Phrase("the lock is held by ", holders)] if holders else []
    if not attempt.false:
        return [explain_blocked(system, world, action, names)]
    reasons: list[str] = []
    for condition in attempt.false:
        if (lock := find_lock(condition)) is None:
            reasons += (describe_inline([one]) for one in Why(world).explain(condition, names))
            continue
        down = {str(Shown(NodeId(system.roles), n)) for n in list_down(system, world.state)}
        held = [
            Phrase(name_holders(system, one.name), ", which is down" if one.node in down else "")
            for one in list_blockers(world, condition, names)
        ]
        code = quote(_name_lock(system, world, lock, names))
        reasons.append(fill("{} is held by {}", code, join(" and ", held)))
    return reasons


def _name_lock(system: System, world: World, e: x.Expr, names: Names) -> str:
    """Return a variable or an entry of one, with the values of the keys."""
    match e:
        case x.Apply(Op.GET, (inner, key)):
            value = Shown(key.type, evaluate(key, world, names))
            if isinstance(inner, x.Global) and (variable := system.variable(inner.name)).owner:
                return fill("{}.{}", value, variable.short_name)
            return fill("{}[{}]", _name_lock(system, world, inner, names), value)
        case x.Global(name):
            return name
        case _:
            return write_span(e.span) or "the lock"
