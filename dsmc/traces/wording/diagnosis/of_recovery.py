"""Diagnoses violations of atomicity and durability: a torn transaction, a lost commit and the like."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.history_values import build_event, find_initial_value
from dsmc.backends.python.machine import numbered
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.histories.naming.outcomes import (
    RecordedEvent,
    depends_on_order,
    name_breach,
    name_stale_mirror,
)
from dsmc.histories.naming.recording_order import advise_on_order
from dsmc.histories.observing.completeness import HalfTransactions
from dsmc.histories.observing.endings import unwrap_endings
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState
from dsmc.histories.observing.observers import Observer as Checker
from dsmc.ir import expr as x
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.history import READY, RECOVER, History
from dsmc.ir.names import split_qualified
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Observer, Property, Quiescent, System
from dsmc.traces.record.data import CITED, CULPRIT, AnyTrace, Diagnosis, Tag
from dsmc.traces.record.events import DOES, Entry, Story
from dsmc.traces.record.operations import Transaction, list_transactions
from dsmc.traces.record.phrases import Phrase, Prose
from dsmc.traces.wording.diagnosis.observed import list_events, observe

_UNDEFINED = Breach(
    "undefined rows",
    "a key or value in the guarantee's second argument is undefined, or outside the history's types",
)


def diagnose_recovery(
    trace: AnyTrace,
    system: System,
    prop: Property,
    observer: Observer,
    story: Story,
    entries: Sequence[Entry],
) -> AnyTrace:
    """Return the trace with its transactions, and with the events that contradict each other."""
    memory, violating, events_seen = observe(observer, story)
    entries = entries[:events_seen]
    transactions = list_transactions(entries, has_late_events=observer.history.has_late_events)
    owners = _find_owners(entries, transactions)
    events = _list_recorded(observer.history, story, entries, owners)

    if violating is None:  # no event is wrong, so the rows of the final state are
        if not isinstance(prop, Quiescent):
            return replace(trace, reasons=list_events(entries))
        world = make_world(system, trace.states[-1])
        try:
            violating = _build_rest_event(observer.history, prop, world)
        except RangeError:
            diagnosis = Diagnosis(_UNDEFINED.name, _UNDEFINED.sentence)
            return replace(
                trace, reasons=(Phrase(Prose(_UNDEFINED.sentence)),), diagnosis=diagnosis
            )
        events.append(RecordedEvent(RECOVER, "", rows=_get_rows(violating)))
    breach, diagnosis = _name_violation(observer, memory, violating, events)

    involved = [owner for position, owner in owners.items() if position in breach.cited]
    tags = []
    for position, entry in enumerate(entries):
        owner = owners.get(position)
        is_outcome = owner in involved and entry.method in ("commit", "abort")
        emphasis = CITED if position in breach.cited or is_outcome else ""
        if position == len(events) - 1:
            emphasis = CULPRIT
        label = owner.label_entry(entry) if owner else entry.label
        tags.append(Tag(entry.step, entry.lane, label, emphasis))
    bars = [replace(tx.bar, emphasis=CITED if tx in involved else "") for tx in transactions]
    return replace(
        trace,
        reasons=(*list_events(entries), Phrase(Prose(breach.sentence))),
        diagnosis=diagnosis,
        operations=tuple(bars),
        tags=tuple(tags),
    )


def _name_violation(
    observer: Observer,
    memory: ObserverState,
    violating: HistoryEvent,
    events: Sequence[RecordedEvent],
) -> tuple[Breach, Diagnosis]:
    """Return what is wrong with the last event. `memory` is the observer's state before it."""
    checker, memory = unwrap_endings(numbered(observer).remembers, memory)
    if isinstance(checker, HalfTransactions):
        breach = checker.find_breach(memory, violating)
        return breach, Diagnosis(breach.name, breach.sentence, clause=breach.clause)

    history = observer.history
    initial = find_initial_value(history)
    if mirror := _find_stale_mirror(checker, memory, violating):
        breach = name_stale_mirror(observer.promise.guarantee, events, initial, mirror)
        return breach, Diagnosis(breach.name, breach.sentence)

    needs_ready = history.method(READY) is not None
    breach = name_breach(observer.promise.guarantee, events, initial, needs_ready=needs_ready)
    details = (advise_on_order(history.name),) if depends_on_order(events, initial) else ()
    return breach, Diagnosis(breach.name, breach.sentence, details)


def _find_stale_mirror(checker: Checker, memory: ObserverState, event: HistoryEvent) -> str:
    """Return the name of a mirror whose rows at rest are the only reason for a violation, or ""."""
    if checker.step(memory, replace(event, mirrors=())) is VIOLATED:
        return ""
    for mirror, rows in event.mirrors:
        if checker.step(memory, replace(event, mirrors=((mirror, rows),))) is VIOLATED:
            return words.value(mirror)
    return ""


def _find_owners(
    entries: Sequence[Entry], transactions: Sequence[Transaction]
) -> dict[int, Transaction]:
    """Map the position of each event, except recoveries, to its transaction."""
    # One step can record equal events, so they are told apart by identity.
    positions = {id(entry): position for position, entry in enumerate(entries)}
    return {positions[id(entry)]: tx for tx in transactions for entry in tx.entries}


def _list_recorded(
    history: History, story: Story, entries: Sequence[Entry], owners: dict[int, Transaction]
) -> list[RecordedEvent]:
    """Return the event of each entry, with its values as the observer sees them."""
    sources = [event for events in story for event in events if event.kind == DOES]
    sources = [event for event in sources if split_qualified(event.text)[0] == history.name]
    recorded = []
    for position, (entry, source) in enumerate(zip(entries, sources, strict=False)):
        event = build_event(history, DOES, entry.method, source.types, source.values)
        node = "the system" if entry.lane is None else str(entry.node)
        transaction = owners[position].name if position in owners else ""
        recorded.append(RecordedEvent(entry.method, node, transaction, _get_rows(event)))
    return recorded


def _build_rest_event(history: History, prop: Quiescent, world: World) -> HistoryEvent:
    """Return the event by which a guarantee passes the rows of a quiescent state to its observer."""
    call = next(x.find_all(prop.expr, x.Observe))
    _, *arguments = call.args
    types = [argument.type for argument in arguments]
    values = [evaluate(argument, world, {}) for argument in arguments]
    return build_event(history, "rest", RECOVER, types, values)


def _get_rows(event: HistoryEvent) -> dict[Value, Value]:
    match event.value:
        case frozenset() as keys if event.method == READY:
            return dict.fromkeys(sorted(keys, key=repr))
        case frozenset() as rows:
            return dict(sorted(rows, key=repr))
        case (key, value, *_):
            return {key: value}
    return {}
