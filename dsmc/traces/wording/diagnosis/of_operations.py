"""Diagnoses violations of consistency models."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise

from dsmc.backends.history_values import plain, specification
from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.budget import Budget
from dsmc.histories.check import guarantee
from dsmc.histories.linearization.choices import decide
from dsmc.histories.linearization.strict import LATE_EFFECT
from dsmc.histories.model import Operations
from dsmc.histories.naming.operations import name_anomaly
from dsmc.histories.verdict import Violated
from dsmc.ir import types as t
from dsmc.ir.history import RECOVERED, History
from dsmc.ir.system import Observer, Purpose, Storage
from dsmc.traces.record.causality import find_between, find_chain, find_future
from dsmc.traces.record.data import AnyTrace, Bar, Diagnosis, Message, TraceData
from dsmc.traces.record.events import Story
from dsmc.traces.record.operations import Recording
from dsmc.traces.record.phrases import Phrase, fill, join, join_with_and, list_terms


def diagnose_operations(trace: AnyTrace, observer: Observer, story: Story) -> AnyTrace:
    """Return the trace with its operations, their anomaly, and the messages that link them."""
    history = observer.history
    promise = observer.promise
    recording = Recording(history, story, spans_restarts=RECOVERED in promise.words)
    spec = specification(history)
    model = guarantee(promise.guarantee, promise.words)
    verdict = decide(model, Operations(tuple(recording.operations)), spec, Budget())
    listed = tuple(map(words.named, recording.operations))
    if not isinstance(verdict, Violated):
        return replace(trace, reasons=listed, operations=tuple(recording.bars))

    if history.definition is not None:  # it may share its name with a built-in object
        spec = replace(spec, name="")
    breach = name_anomaly(promise.guarantee, recording.operations, spec, verdict)
    *cited, culprit = recording.emphasise(breach)

    details: tuple[str, ...] = ()
    missed: list[Message] = []
    if not breach.is_specific:
        details = verdict.sentences
    elif cited and recording.operations[cited[0]].f != "read" and breach.name != LATE_EFFECT:
        details, missed = _explain_gap(trace, recording.bars[cited[0]], recording.bars[culprit])
    if verdict.anomaly == "WriteCOInitRead" and breach.is_specific and len(cited) > 1:
        path = join(", then ", map(recording.describe_call, (*cited, culprit)))
        details += (fill("The causal path: {}.", path),)

    chain = []
    for earlier, later in pairwise((*cited, culprit)):
        chain += _find_link(trace, history, recording, earlier, later)
    chain += _find_round_trips(trace, recording.bars[culprit])

    clause = breach.clause if breach.is_specific else ""
    return replace(
        trace,
        reasons=(*listed, *verdict.sentences),
        diagnosis=Diagnosis(breach.name, breach.sentence, details, clause),
        operations=tuple(recording.bars),
        tags=tuple(recording.list_tags(numbered=not breach.is_specific)),
        chain=tuple(dict.fromkeys(message.number for message in chain)),
        missed=tuple(message.number for message in missed),
    )


def _find_link(
    trace: TraceData, history: History, recording: Recording, earlier: int, later: int
) -> list[Message]:
    """Return the messages that link two cited operations, which are given by their numbers.

    Between two clients, these carry a written value to its read. Within one client, they explain the
    earlier operation: they bring a read its value, or else lead from the invocation to the response.
    """
    operation = recording.operations[earlier]
    bar = recording.bars[earlier]
    if bar.lane != recording.bars[later].lane:
        return _find_value_path(trace, history, recording, earlier, later)
    if operation.f == "read":
        for write in recording.operations:
            if write.f != "write" or write.object != operation.object:
                continue
            if path := _find_value_path(trace, history, recording, write.id, earlier):
                return path
        return []
    if bar.lane is None or bar.ended is None:
        return []
    return find_chain(trace, (bar.begun, bar.lane), (bar.ended, bar.lane))


def _find_value_path(
    trace: TraceData, history: History, recording: Recording, write: int, read: int
) -> list[Message]:
    """Return the messages that carry the value of a write to a read, if the read returns that value.

    The last reply of a quorum completes the read, but another one may have carried the value.
    """
    value = recording.operations[write].arg
    start = recording.bars[write]
    end = recording.bars[read]
    if value != recording.operations[read].result:
        return []
    if start.lane is None or end.lane is None or end.ended is None:
        return []
    method = next(method for method in history.methods if method.name == recording.methods[write])
    value_types = {part for argument in method.asks[-1:] for part in t.inside(argument)}

    def count_copies(message: Message) -> int:
        """A request number may equal the value by chance, so the type must agree too."""
        parts = [term.source for term in list_terms(message.text) if term.source]
        typed = [part for part in parts if part.type in value_types]
        return sum(plain(part.type, part.value) == value for part in typed)

    return find_chain(trace, (start.begun, start.lane), (end.ended, end.lane), count_copies)


def _find_round_trips(trace: TraceData, bar: Bar) -> list[Message]:
    """The messages that lead from an invocation to its response."""
    if bar.lane is None or bar.ended is None:
        return []
    return find_between(trace, (bar.begun, bar.lane), (bar.ended, bar.lane))


def _explain_gap(trace: TraceData, update: Bar, read: Bar) -> tuple[tuple[str, ...], list[Message]]:
    """Explain why a read has missed an update.

    Return a sentence if the two have reached disjoint sets of nodes, and the undelivered messages that
    would have connected them. A message need not carry the update, so nothing is said about its content.
    """
    if update.lane is None or read.lane is None or not trace.messages:
        return (), []
    consulted = _find_contacts(read.lane, _find_round_trips(trace, read))
    future = find_future(trace, (update.begun, update.lane))
    received = [message for message in future if message.fate == "received"]
    reached = _find_contacts(update.lane, received)

    last = trace.length if update.ended is None else update.ended
    undelivered = [m for m in future if m.fate != "received" and m.sent <= last]
    reading_side = {*consulted, read.lane} - {update.lane}
    missed = [message for message in undelivered if message.receiver in reading_side]

    could_know = read.lane in {*reached, update.lane} or not reached.isdisjoint(consulted)
    has_messages = bool(reached or consulted or missed)
    if could_know or not has_messages or _uses_shared_state(trace, update.begun):
        return (), missed

    writer = trace.lanes[update.lane].name
    reader = trace.lanes[read.lane].name
    informed = reached - {update.lane}
    heard = fill("{} heard from {}", _name_only(trace, informed), writer)
    if not informed <= {message.receiver for message in received if message.source == update.lane}:
        heard = Phrase(heard, ", directly or not")
    template = "After {} began its update, {}, and {} consulted {}."
    return (fill(template, writer, heard, reader, _name_only(trace, consulted)),), missed


def _find_contacts(client: int, messages: Iterable[Message]) -> set[int]:
    """Return the receivers of some messages. The client counts only if it sends one to itself."""
    return {m.receiver for m in messages if m.receiver != client or m.source == client}


def _uses_shared_state(trace: TraceData, start: int) -> bool:
    """May news have spread without messages from some step on?"""
    assert trace.execution is not None
    variables = Purpose.DECLARED.select(trace.execution.system.variables).values()
    shared = [v.name for v in variables if v.storage is Storage.SHARED]
    first, *later = trace.states[max(0, start - 1) :]
    return any(state[name] != first[name] for state in later for name in shared)


def _name_only(trace: TraceData, lanes: Iterable[int]) -> str:
    names = [trace.lanes[lane].name for lane in sorted(lanes)]
    return Phrase("only ", join_with_and(names)) if names else "no other node"
