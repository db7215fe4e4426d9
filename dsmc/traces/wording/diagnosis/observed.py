"""Replays single events through the observer of a guarantee."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.backends.observing import build_event, plain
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


def observe(observer: Observer, story: Story) -> tuple[ObserverState, HistoryEvent | None, int]:
    """The memory before the violating event, that event, and how many of the history's events
    were seen. If no event violates the guarantee, the final memory and None.
    """
    checker, history = numbered(observer).remembers, observer.history
    of_nodes = ("crash", RECOVERED) if RECOVERED in observer.promise.words else ("crash",)
    has_crashes = sees_crashes(history, observer.promise)
    memory, count = checker.initial, 0
    for event in (event for events in story for event in events):
        of, method = split_qualified(event.text)
        if isinstance(event, Recorded) and event.kind in of_nodes and has_crashes:
            what = HistoryEvent(event.kind, (plain(*event.node), 0))
        elif event.kind == FAULT and any(one.kind == FAULT for one in observer.occasions):
            what = HistoryEvent(FAULT, (None, 0))
        elif event.kind == DOES and of == history.name:
            what, count = build_event(history, DOES, method, event.types, event.values), count + 1
            if method == RECOVER and not judges_recoveries(observer.promise.guarantee):
                continue
        else:
            continue
        if (after := checker.step(memory, what)) is VIOLATED:
            return memory, what, count
        memory = after
    return memory, None, count


def list_events(entries: Iterable[Entry]) -> tuple[str, ...]:
    """The history, one line for each event."""
    return tuple(
        e.phrase if e.lane is None else fill("{} {}", Name(str(e.node)), e.phrase) for e in entries
    )
