"""Recorded events, and what a judge finds in those of one saga, transaction or group."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from dsmc.base.frozen import Frozen
from dsmc.base.limits import polled
from dsmc.base.source import Source
from dsmc.histories.declarations import Subject
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.histories.observing.commitment import AtomicCommit
from dsmc.histories.observing.delivery import Broadcast
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent

#: The events of each kind of history.
METHODS = {
    Subject.SAGA: ("begin", "step", "compensate", "cancel", "end"),
    Subject.COMMIT: ("vote", "decide"),
    Subject.BROADCAST: ("send", "deliver"),
}
#: The events that say what happened to a node, with their kinds for an observer.
FAILURES = {"crash": "crash", "restart": "recovered", "fault": "fault"}
#: What an id stands for.
NOUNS = {Subject.SAGA: "saga", Subject.COMMIT: "transaction", Subject.BROADCAST: "group"}


class Event(NamedTuple):
    """One line of a recording. Events sort in the order of their lines."""

    #: Its position in the text of the file.
    offset: int
    node: Value
    method: str
    value: Value = None
    #: In nanoseconds.
    time: int | None = None
    destinations: frozenset[Value] | None = None


class Events(Frozen):
    """A recording of sagas, commits or broadcasts."""

    source: Source
    subject: Subject
    #: The events of each saga, transaction or group, in the order of their lines.
    by_id: Mapping[Value, Sequence[Event]]
    #: For each node, the failures that concern all ids: its restarts, and those that name no id.
    failures: Mapping[Value, Sequence[Event]]
    nodes: Sequence[Value]
    #: The number of events in the file.
    size: int

    def iterate_all(self) -> Iterator[Event]:
        """Yield the events of one id after another."""
        for events in polled(self.by_id.values()):
            yield from events

    def add_failures(self, events: Iterable[Event], nodes: Iterable[Value]) -> list[Event]:
        """Return the events of one id in order, with the failures of some nodes that concern all ids."""
        merged = set(events)  # a restart that names the id is among both
        for node in nodes:
            merged.update(self.failures.get(node, ()))
        return sorted(merged)


class Assumptions(Frozen):
    """What the user knows about a recording beyond its lines."""

    #: The steps of each saga.
    steps: Sequence[Value] = ()
    #: The seconds by which clocks may differ. If it is infinite, the times are ignored.
    skew: float = 0.0
    #: Whether the system had no work left when the recording ended.
    complete: bool = False
    #: Whether it was still at work, so that nothing is required of unfinished ids.
    partial: bool = False
    #: The voters of each transaction, or the members of each group.
    nodes: Sequence[Value] = ()
    #: The stricter readings that the system need not satisfy.
    excuses: Sequence[str] = ()

    def list_options(self) -> list[str]:
        """Return the command's options for the assumptions that differ from the defaults."""
        return [f"--{field}" for field in self._fields if getattr(self, field)]


class Outcome(NamedTuple):
    """The result for one id. If no field is set, it satisfies the guarantee."""

    #: A violation that no allowed order avoids.
    breach: Breach | None = None
    #: What would be a violation if the recording were complete.
    omission: Breach | None = None
    #: The events that show either, in an allowed order, and the one that causes the `breach`.
    order: Sequence[Event] = ()
    culprit: Event | None = None
    #: Why it is unknown whether there is a `breach`, and whether there is an `omission`.
    doubt: str = ""
    doubt_at_rest: str = ""
    #: A sentence on what to change if the `breach` is intended.
    advice: str = ""


class Judge(Protocol):
    """Checks one guarantee on the ids of one recording."""

    def find_shape(self, id: Value) -> Hashable:
        """Return a key that two ids share only if their outcomes differ in nothing but names."""
        ...

    def judge(self, id: Value) -> Outcome:
        """Return the result for one id. Raises one of `budget.LIMITS`."""
        ...


def replay(
    observer: AtomicCommit | Broadcast, order: Sequence[Event], *, counts_restarts: bool
) -> Outcome:
    """Pass the events of a commit or a broadcast to an observer, and return what it finds."""
    state = observer.initial
    for event in polled(order):
        if _is_ignored(event, observer, counts_restarts=counts_restarts):
            continue
        observed = translate_event(event)
        following = observer.step(state, observed)
        if following is VIOLATED:
            return Outcome(observer.find_breach(state, observed), order=order, culprit=event)
        state = following
    return Outcome(omission=observer.find_omission(state), order=order)


def _is_ignored(event: Event, observer: object, *, counts_restarts: bool) -> bool:
    """As in a spec, a restart counts only with `recovered`, and a fault only excuses an abort."""
    if event.method == "restart":
        return not counts_restarts
    return event.method == "fault" and not isinstance(observer, AtomicCommit)


def translate_event(event: Event) -> HistoryEvent:
    """Return an event as an observer takes it. A message that is a pair begins with its key."""
    client = (event.node, 0)
    if event.method in FAILURES:
        return HistoryEvent(FAILURES[event.method], client)
    key = event.value[0] if isinstance(event.value, tuple) and event.value else None
    return HistoryEvent("does", client, key, event.method, event.value, event.destinations)
