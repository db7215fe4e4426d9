"""Which steps a line of a scenario matches.

One step can have several parts: a node's own code, then the synchronous handlers that it runs and the
crashes that interrupt them. Successive lines can match successive parts of one step.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from dsmc.backends.python.events import Event, MessageEvent, NodeEvent, Partitioned, Received
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import (
    BYZANTINE,
    MUTATE,
    OMISSIONS,
    OMIT_SEND,
    SLOW,
    STOPPING,
    THROWING,
    list_ends,
    list_stopped_roles,
    restrict_cut,
)
from dsmc.ir.marks import has_mark
from dsmc.ir.names import HOST, SELF
from dsmc.ir.selections import fits
from dsmc.ir.simplify import simplify
from dsmc.ir.types import Value
from dsmc.traces.record.faulty import fault_in
from dsmc.traces.record.in_flight import get_first_lane, list_in_flight

_PLAIN = (y.Kind.ACTION, y.Kind.REQUEST, y.Kind.TIMEOUT)
_OF_PROCESS = (y.Kind.STEP, y.Kind.HANDLER, y.Kind.TIMEOUT)
_NAMED = (y.Construct.OTHER, y.Construct.START)
#: What a script calls a fault, where that is not its title.
_CALLED = {
    "turns byzantine": BYZANTINE,
    "becomes slow": SLOW,
    "time passes": "tick",
    **dict.fromkeys(OMISSIONS, "lose"),
}
#: The events that a line about a message can refer to.
OF_MESSAGES = ("receive", "lose", "duplicate", "reorder", "delay")


class Remainder(NamedTuple):
    """The parts of a step after the one that a line has matched."""

    parts: tuple[Event, ...] = ()
    #: The node that takes the step crashes in it. The script must account for that before it goes on.
    is_interrupted: bool = False


def find_matches(
    machine: PythonMachine,
    state: State,
    line: y.Take,
    *,
    after_gap: bool = False,
    loosely: bool = False,
) -> Iterator[tuple[TracedStep, Remainder]]:
    """Yield the steps from a state that a line matches, and those whose range error may hide a match.

    `after_gap`: the previous line is `...`. `loosely`: a partition may also cut off unlisted nodes.
    """
    system = machine.system
    is_any_fault = line.sort == "fault" and line.name == "fault" and bool(line.role)
    # A crash line alone means a crash between steps: it must not stand for the code before the crash.
    can_be_inner = line.sort == "message" or (after_gap and line.name in ("crash", "outage"))
    actions = [a for a in system.actions if can_be_inner or is_any_fault or may_fit(line, a)]
    for step in machine.steps_from(state, actions):
        if step.target is None:
            yield step, Remainder()
            continue
        receipt, remainder = _split(step)
        if is_any_fault:
            if fault_in(step) and _affects(step, system, line):
                yield step, Remainder()
        elif line.sort == "message":
            if receipt and _is_part(system, receipt, line):
                yield step, remainder
        elif may_fit(line, step.action) and _fits(line, step, loosely):
            yield step, remainder
        if can_be_inner:
            yield from ((step, rest) for rest in continue_step(system, remainder, line))


def list_beginning_actions(system: y.System, line: y.Take) -> list[y.Action]:
    """Return the actions of which `find_matches` may yield a step, whatever the previous line is."""
    if line.sort == "message":
        return [action for action in system.actions if has_mark(action.body, "receive")]
    if (line.sort, line.name) == ("fault", "fault"):
        return list(system.actions)
    inner = STOPPING if line.sort == "fault" and line.name in ("crash", "outage") else ()
    return [a for a in system.actions if may_fit(line, a) or has_mark(a.body, *inner)]


def continue_step(system: y.System, remainder: Remainder, line: y.Take) -> Iterator[Remainder]:
    """Yield what is left of a step after each further part that a line matches."""
    for index, part in enumerate(remainder.parts):
        if _is_part(system, part, line):
            rest = remainder.parts[index + 1 :]
            crashes = any(event.kind in STOPPING for event in rest)
            yield Remainder(rest, remainder.is_interrupted and crashes)


def can_be_copied(machine: PythonMachine, state: State, line: y.Take) -> bool:
    """Is a message that the line names in flight, and subject to `duplicate` without a budget?

    It then stands for any number of copies: that fault makes them only as they are received.
    """
    system = machine.system
    if not has_free_copies(system, line):
        return False
    return bool(list_named_messages(system, machine.decode(state), line))


def list_named_messages(
    system: y.System, state: Mapping[str, Value], line: y.Take
) -> list[MessageEvent]:
    """Return the messages in flight that a line about a receipt or a fault names."""
    events = (
        event
        for name in system.channels
        for event in list_in_flight(system.variable(name), state[name])
    )
    if line.sort == "message":
        return [event for event in events if _is_receipt_of(system, event, line)]
    return [event for event in events if _has_labels(_label_message(event), line)]


def has_free_copies(system: y.System, line: y.Take) -> bool:
    """Is the message that a line names subject to `duplicate` without a budget?"""
    copying = (a for a in system.actions if a.origin.fault == "duplicate" and a.origin.role)
    return any(_may_commit(system, replace(line, name="duplicate"), a) for a in copying)


def may_take_message(system: y.System, line: y.Take, kinds: Collection[str]) -> bool:
    """Return whether a step that a line matches may receive, lose or move a message of these kinds."""
    wanted = dict(line.labels)
    if line.sort == "fault" and "message" in wanted:
        return wanted["message"] in kinds
    for action in list_beginning_actions(system, line):
        if line.sort == "fault" and line.name in ("crash", "outage") and not may_fit(line, action):
            continue  # the line matches only the end of this step, and a `...` or a receipt its beginning
        marks = s.find_all(action.body, s.Mark)
        taken = (_find_kind(mark.args[-1]) for mark in marks if mark.kind in OF_MESSAGES)
        if any(not kind or kind in kinds for kind in taken):
            return True
    return False


def is_fault(line: y.ScriptStep, name: str) -> bool:
    """Return whether a line of a script names a fault, such as "lose"."""
    return isinstance(line, y.Take) and (line.sort, line.name) == ("fault", name)


def find_unmatchable(system: y.System, scenario: y.Scenario) -> Iterator[y.Take]:
    """Yield the lines that name a fault or recovery which the system does not have."""
    for line in (st for st in scenario.steps if isinstance(st, y.Take) and st.sort == "fault"):
        if not any(_may_commit(system, line, action) for action in system.actions):
            yield line


def _may_commit(system: y.System, line: y.Take, action: y.Action) -> bool:
    """Judging by its code alone, can an action be the fault or recovery that a line names?"""
    marks = list(s.find_all(action.body, s.Mark))
    wanted = dict(line.labels)
    if line.name == "fault":
        return _may_strike_node(system, line, action, marks)
    if not may_fit(line, action):
        return False
    if SELF in wanted:
        node = x.Lit(wanted[SELF], find_role(system, line))
        return simplify(x.substitute(action.guard, {SELF: node})) != x.FALSE

    messages = [mark.args for mark in marks if mark.kind in OF_MESSAGES]
    if "message" not in wanted or not messages:
        return True
    return any(
        _find_kind(message) in ("", wanted["message"])
        and _may_be(action, sender, wanted.get("from"))
        and _may_be(action, receiver, wanted.get("to"))
        for sender, receiver, message in messages
    )


def _may_strike_node(system: y.System, line: y.Take, action: y.Action, marks: list[s.Mark]) -> bool:
    """Can an action with these marks be any fault of the node in a line such as `fault Server.1`?"""
    origin = action.origin
    kinds = {mark.kind for mark in marks}
    if not origin.fault and kinds.isdisjoint(THROWING):
        return False
    if (
        not origin.role
        or line.role in origin.struck_roles
        or origin.fault == OMIT_SEND
        or "outage" in kinds
    ):
        return True
    lane = find_role(system, line).first + dict(line.labels)[SELF]
    receipts = [mark.args for mark in marks if mark.kind == "receive"]
    return any(_may_be(action, receiver, lane) for _, receiver, _ in receipts)


def _may_be(action: y.Action, node: x.Expr, ordinal: int | None) -> bool:
    """Do its type and the action's guard allow an expression to be this node, or any if it is None?"""
    if ordinal is None:
        return True
    while isinstance(node, x.Convert):
        node = node.of
    value = x.Lit(ordinal - get_first_lane(node.type), node.type)

    def bind(e: x.Expr) -> x.Expr:
        return value if e == node else x.map_children(bind, e)

    is_of_type = not isinstance(node.type, t.Role) or 0 <= value.value < node.type.size
    return is_of_type and simplify(bind(action.guard)) != x.FALSE


def _find_kind(message: x.Expr) -> str:
    """The kind of a message, or nothing if that depends on the state."""
    match message:
        case x.Make(t.Message(kinds), _, case) | x.Lit((case, *_), t.Message(kinds)):
            return str(kinds[case].name)
    return ""


def _split(step: TracedStep) -> tuple[Event | None, Remainder]:
    """The receipt that the step begins with, if any, and its further parts."""
    parts = [event for event in step.events if event.kind == "receive" or event.kind in STOPPING]
    first = next((e.kind for e in step.events if e.kind in ("send", "receive")), "")
    # A forged message is sent and received in the receiver's step.
    receipt = parts.pop(0) if first == "receive" or step.action.origin.is_forgery else None
    return receipt, Remainder(tuple(parts), step.action.origin.is_interrupted)


def _is_part(system: y.System, event: Event, line: y.Take) -> bool:
    """Is a receipt, or a crash within a step, what the line asks for?"""
    wanted = dict(line.labels)
    if isinstance(event, Received):
        return line.sort == "message" and _is_receipt_of(system, event, line)
    word = "outage" if event.kind == "outage" else "crash"
    if line.sort != "fault" or line.name not in (word, "fault") or not line.role:
        return False
    assert isinstance(event, NodeEvent)
    node = event.node.value
    is_struck = word == "outage" or wanted.get(SELF, node) == node
    return line.role in list_stopped_roles(event.types) and is_struck


def _is_receipt_of(system: y.System, message: MessageEvent, line: y.Take) -> bool:
    """Does a line such as `Server on Ping` take this message?"""
    known = _label_message(message)
    known[SELF] = known["to"] - find_role(system, line).first
    return known["message"] == line.name and _has_labels(known, line)


def find_role(system: y.System, line: y.Take) -> t.Role:
    """Return the role that a line is about."""
    return next(role for role in system.roles if role.name == line.role)


def _affects(step: TracedStep, system: y.System, line: y.Take) -> bool:
    """Does the fault of a step strike the node that a line names: its code, or a message or link to it?"""
    role = find_role(system, line)
    node = dict(line.labels)[SELF]
    lane = role.first + node
    if any(event.kind in STOPPING and _is_part(system, event, line) for event in step.events):
        return True
    throws = [position for position, event in enumerate(step.events) if event.kind in THROWING]
    receipts = Received.among(step.events[: max(throws, default=0)])
    if any(receipt.receiver == lane for receipt in receipts):
        return True  # the throw may be in its synchronous handler

    origin = step.action.origin
    labels = _collect_labels(step)
    if origin.fault == OMIT_SEND and labels["from"] == lane:
        return True
    if origin.hosts:
        return role.name in origin.hosts and bool(labels.get(HOST, node) == node)
    if origin.role:
        return role.name in origin.struck_roles and bool(labels.get(origin.node, node) == node)
    cut_off = {receiver for _, _, receiver in labels.get("cut", ())}
    return lane in cut_off or bool(labels.get("to") == lane)


def _is_global_tick(line: y.Take, origin: y.Origin) -> bool:
    """Does a line name a step of no node, in which all clocks tick or the detector stabilises?"""
    if line.sort != "fault" or line.name not in ("tick", "stabilise") or origin.role:
        return False
    return line.name == _CALLED.get(origin.text, origin.text)


def may_fit(line: y.Take, action: y.Action) -> bool:
    """Can a step of the action begin with what a line about an action, process or fault asks for?"""
    origin = action.origin
    is_of_host = line.sort == "action" and line.role in origin.hosts
    roles = (origin.role,) if origin.node else origin.struck_roles
    if line.role and line.role not in roles and not is_of_host:
        return _is_global_tick(line, origin)
    title = "" if origin.labels else origin.text
    # An outage that interrupts several nodes is a step of its own, and no variant of one of theirs.
    is_outage = origin.is_interrupted and not origin.node
    # Faults derive these variants from the node's own steps.
    is_variant = origin.is_interrupted or origin.fault in (MUTATE, *THROWING)
    # An action may be named like a fault, a recovery or a step of a process, which a crash can interrupt too.
    is_written = origin.written_kind in _PLAIN or (is_variant and not is_outage)
    is_plain = is_written and origin.construct in _NAMED and title == line.name
    is_named_action = is_plain or origin.starts == line.name
    match line.sort:
        case "action":
            return is_named_action
        case "process":
            is_code = (
                origin.written_kind in _OF_PROCESS
                or is_variant
                or y.Variant.SLOW in origin.variants
            )
            return is_code and line.name in ("", *origin.starts_at)
        case _ if origin.is_interrupted and line.name in ("crash", "outage"):
            return is_outage and title == line.name
        case _ if is_named_action and line.name != "timeout":
            return False
        case _:
            names = () if y.Variant.UNGUARDED in origin.variants else (title, _CALLED.get(title))
            return line.name in names or (line.name == origin.fault == "duplicate")


def _fits(line: y.Take, step: TracedStep, loosely: bool) -> bool:
    """Does a step have the node, arguments and message that a line names? Its action already fits."""
    if _is_global_tick(line, step.action.origin):
        return True
    wanted = dict(line.labels)
    known = _collect_labels(step) if line.sort == "fault" else _collect_parameters(step)
    if step.action.origin.hosts and SELF in wanted:
        # Without that parameter, the step stands for any host.
        known[SELF] = known.get(HOST, wanted[SELF])
    if line.sort == "fault" and wanted.get("cut") and "cut" in known:
        cut = restrict_cut(known["cut"], list_ends(wanted["cut"])) if loosely else known["cut"]
        return ("cut", cut) in line.labels
    return _has_labels(known, line)


def _has_labels(known: dict[str, Value], line: y.Take) -> bool:
    return all(
        name in known and fits(known[name], value) for name, value in dict(line.labels).items()
    )


def _collect_labels(step: TracedStep) -> dict[str, Value]:
    """Return what a line about a fault can name: a step's parameters, and its first message or cut."""
    of_event: dict[str, Value] = {}
    for event in reversed(step.events):
        if isinstance(event, MessageEvent) and event.kind in OF_MESSAGES:
            of_event = _label_message(event)
        elif isinstance(event, Partitioned):
            of_event = {"cut": event.cut}
    return _collect_parameters(step) | of_event


def _collect_parameters(step: TracedStep) -> dict[str, Value]:
    return {name: value for name, value, _ in step.labels}


def _label_message(event: MessageEvent) -> dict[str, Value]:
    fields = {f".{name}": field.value for name, field in event.fields.items()}
    return fields | {"from": event.sender, "to": event.receiver, "message": event.name}
