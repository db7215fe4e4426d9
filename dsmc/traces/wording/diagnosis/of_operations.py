"""Diagnoses violations of consistency models."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise

from dsmc.backends.observing import plain, specification
from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.budget import Budget
from dsmc.histories.check import guarantee
from dsmc.histories.linearization.choices import decide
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
    """The trace with its operations and their anomaly."""
    asked, modifiers = observer.promise.guarantee, observer.promise.words
    recording = Recording(observer.history, story, spans_restarts=RECOVERED in modifiers)
    spec = specification(observer.history)
    verdict = decide(
        guarantee(asked, modifiers), Operations(tuple(recording.operations)), spec, Budget()
    )
    listed = tuple(map(words.named, recording.operations))
    if not isinstance(verdict, Violated):
        return replace(trace, reasons=listed, operations=tuple(recording.bars))
    if observer.history.definition is not None:  # it may share its name with a built-in object
        spec = replace(spec, name="")
    breach = name_anomaly(asked, recording.operations, spec, verdict)
    *cited, culprit = recording.emphasise(breach)
    read, details, missed = recording.bars[culprit], tuple[str, ...](), list[Message]()
    if not breach.is_specific:
        details = verdict.sentences
    elif cited and recording.operations[cited[0]].f != "read":
        details, missed = _explain_gap(trace, recording.bars[cited[0]], read)
    chain = []
    for earlier, later in pairwise((*cited, culprit)):
        chain += _find_link(trace, observer.history, recording, earlier, later)
    if verdict.anomaly == "WriteCOInitRead" and breach.is_specific and cited[1:]:
        path = join(", then ", map(recording.describe_call, (*cited, culprit)))
        details += (fill("The causal path: {}.", path),)
    return replace(
        trace,
        reasons=(*listed, *verdict.sentences),
        diagnosis=Diagnosis(
            breach.name,
            breach.sentence,
            details,
            clause=breach.clause if breach.is_specific else "",
        ),
        operations=tuple(recording.bars),
        tags=tuple(recording.list_tags(numbered=not breach.is_specific)),
        chain=tuple(dict.fromkeys(m.number for m in (*chain, *_find_round_trips(trace, read)))),
        missed=tuple(m.number for m in missed),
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
            is_candidate = write.f == "write" and write.object == operation.object
            if is_candidate and (
                path := _find_value_path(trace, history, recording, write.id, earlier)
            ):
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
    """Who can know of an update and where a later operation looked, and the messages that would have
    connected them. A message need not carry the update, so nothing is said about its content.
    """
    if update.lane is None or read.lane is None or not trace.messages:
        return (), []
    trips = _find_round_trips(trace, read)
    asked = {m.receiver for m in trips if m.receiver != read.lane or m.source == read.lane}
    future = find_future(trace, (update.begun, update.lane))
    last = trace.length if update.ended is None else update.ended
    undelivered = [m for m in future if m.fate != "received" and m.sent <= last]
    missed = [m for m in undelivered if m.receiver in {*asked, read.lane} - {update.lane}]
    received = [m for m in future if m.fate == "received"]
    reached = {m.receiver for m in received if m.receiver != update.lane or m.source == m.receiver}
    if read.lane in {*reached, update.lane} or reached & asked or not (reached or asked or missed):
        return (), missed
    if _uses_shared_state(trace, update.begun):
        return (), missed
    writer, reader = trace.lanes[update.lane].name, trace.lanes[read.lane].name
    informed = reached - {update.lane}
    went = Phrase("only ", _list_nodes(trace, informed)) if informed else "no other node"
    is_relayed = not informed <= {m.receiver for m in received if m.source == update.lane}
    heard = Phrase(went, " heard from ", writer, ", directly or not" * is_relayed)
    looked = Phrase("only ", _list_nodes(trace, asked)) if asked else "no other node"
    template = "After {} began its update, {}, and {} consulted {}."
    return (fill(template, writer, heard, reader, looked),), missed


def _uses_shared_state(trace: TraceData, start: int) -> bool:
    """May news have spread without messages from some step on?"""
    assert trace.execution is not None
    variables = Purpose.DECLARED.select(trace.execution.system.variables).values()
    shared = [v.name for v in variables if v.storage is Storage.SHARED]
    first, *later = trace.states[max(0, start - 1) :]
    return any(state[name] != first[name] for state in later for name in shared)


def _list_nodes(trace: TraceData, lanes: Iterable[int]) -> str:
    return join_with_and([trace.lanes[lane].name for lane in sorted(lanes)])
