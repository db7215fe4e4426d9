"""Why a message that is in flight is not taken."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at, of_property, variables_in
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.show import show
from dsmc.ir.system import Action, Kind, Purpose, Quiescent, System
from dsmc.traces.explanation.queues import list_queues
from dsmc.traces.explanation.why import Names, Why, decide, is_bound
from dsmc.traces.record.data import Lane, Message
from dsmc.traces.record.phrases import Phrase, fill, join
from dsmc.traces.wording.blocked import choices
from dsmc.traces.wording.conditions import describe_inline


def untaken(system: System, world: World, message: Message, sender: str, receiver: str) -> str:
    """What keeps the receiver from taking it."""
    for queue in list_queues(system, world, message.receiver):
        is_own = queue.sender == sender and message.kind in queue.kinds
        if is_own and queue.texts[0] != message.last_label:
            return Phrase("it is queued behind ", queue.texts[0])
    reasons = list(dict.fromkeys(_reasons(system, world, message)))
    if not reasons:
        return Phrase(receiver, " has no handler or `receive` that can accept it")
    told = [reason for reason in reasons if reason]
    if not told:
        return Phrase(receiver, " does not reach a matching `receive`")
    return fill("{} does not accept it: {}", receiver, join("; ", told))


def list_refusals(
    system: System,
    world: World,
    prop: Quiescent,
    messages: Iterable[Message],
    lanes: Sequence[Lane],
) -> Iterator[str]:
    """Say which messages stay in flight because of a guard on what the property reads."""
    functions = {f.name: f for f in system.functions}
    status = Purpose.STATUS.select(system.variables)
    read = set(looked_at(of_property(prop), functions)).difference(status)
    for message in (message for message in messages if message.fate == "in flight"):
        if reasons := join("; ", dict.fromkeys(_reasons(system, world, message, read))):
            sender, receiver = lanes[message.sender].name, lanes[message.receiver].name
            yield fill(
                "{} does not accept {} from {}: {}", receiver, message.last_label, sender, reasons
            )


def _reasons(
    system: System, world: World, message: Message, about: set[str] | None = None
) -> Iterator[str]:
    """Yield the false guard of each step that would take it, or "" if its process is elsewhere.

    With `about`, only the guards that read one of these variables count.
    """
    functions = {f.name: f for f in system.functions}
    counters = set(Purpose.COUNTER.select(system.variables))
    for action in system.actions:
        received = _find_receipt(action)
        if received is None or action.origin.kind is Kind.FAULT:
            continue
        for names in choices(world, action):
            guard = x.conjuncts(action.guard)
            wrong = next((e for e in guard if decide(e, world, names) is False), None)
            if wrong is None or not _is_it(world, received, names, message):
                continue
            if about is not None and about.isdisjoint(looked_at([wrong], functions)):
                continue
            if counters & variables_in([wrong]):
                yield ""
            elif why := describe_inline(Why(world).explain(wrong, names)):
                yield why


def _find_receipt(action: Action) -> s.Mark | None:
    """The first receipt of an action. That of a synchronous message may use names that the code binds."""
    marks = (st for st in s.walk(action.body) if isinstance(st, s.Mark))
    return next((mark for mark in marks if mark.kind == "receive"), None)


def _is_it(world: World, receipt: s.Mark, names: Names, message: Message) -> bool:
    """Does the step take the message?"""
    if not all(is_bound(part, names) for part in receipt.args):
        return False
    try:
        values = [evaluate(part, world, names) for part in receipt.args]
    except RangeError:
        return False
    ends, text = tuple(values[:2]), show(receipt.args[2].type, values[2])
    return (*ends, text) == (message.sender, message.receiver, message.renumbered or message.text)
