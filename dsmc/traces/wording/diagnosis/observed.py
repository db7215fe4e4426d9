"""Replays single events through the observer of a guarantee."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import chain
from typing import NamedTuple

from dsmc.backends.history_values import build_event, plain
from dsmc.backends.python.events import Recorded
from dsmc.backends.python.machine import numbered
from dsmc.frontend.guarantees import sees_crashes
from dsmc.histories.declarations import judges_recoveries
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState
from dsmc.ir.history import FAULT, RECOVER, RECOVERED
from dsmc.ir.names import split_qualified
from dsmc.ir.system import Observer
from dsmc.traces.record.events import DOES, Entry, Story
from dsmc.traces.record.phrases import Name, fill


class Observation(NamedTuple):
    """How far an observer follows a run."""

    #: Its state before the violating event, or else at the end.
    memory: ObserverState
    violating: HistoryEvent | None
    #: How many events of its history it has seen, including the violating one.
    events_seen: int


def observe(observer: Observer, story: Story) -> Observation:
    """Feed the events of a run to an observer, until one violates its guarantee."""
    checker = numbered(observer).remembers
    history = observer.history
    node_events = ("crash", RECOVERED) if RECOVERED in observer.promise.words else ("crash",)
    has_crashes = sees_crashes(history, observer.promise)
    has_faults = any(occasion.kind == FAULT for occasion in observer.occasions)

    memory = checker.initial
    events_seen = 0
    for event in chain.from_iterable(story):
        history_name, method = split_qualified(event.text)
        if isinstance(event, Recorded) and event.kind in node_events and has_crashes:
            observed = HistoryEvent(event.kind, (plain(*event.node), 0))
        elif event.kind == FAULT and has_faults:
            observed = HistoryEvent(FAULT, (None, 0))
        elif event.kind == DOES and history_name == history.name:
            events_seen += 1
            if method == RECOVER and not judges_recoveries(observer.promise.guarantee):
                continue
            observed = build_event(history, DOES, method, event.types, event.values)
        else:
            continue

        after = checker.step(memory, observed)
        if after is VIOLATED:
            return Observation(memory, observed, events_seen)
        memory = after
    return Observation(memory, None, events_seen)


def list_events(entries: Iterable[Entry]) -> tuple[str, ...]:
    """The history, one line for each event."""
    return tuple(
        e.phrase if e.lane is None else fill("{} {}", Name(str(e.node)), e.phrase) for e in entries
    )
