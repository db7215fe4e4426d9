"""Splits a run by the executions of routines, so that each calls its method once, at its end."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from dsmc.analyses.testgen.probes import BEGIN, BRANCH, Probe, Routine
from dsmc.analyses.testgen.steps import CHOICE, EITHER, list_acting
from dsmc.backends.python.machine import Event, PythonMachine, TracedStep
from dsmc.base.caching import cached_property
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of
from dsmc.ir.evaluate import evaluate

#: The program counters that a step changes: their variables and places.
_Thread: TypeAlias = frozenset[tuple[str, tuple[int, ...]]]


@dataclass(eq=False)
class Activation:
    """One execution of a routine, from the event of its beginning to that of its end."""

    routine: Routine
    node: int
    begin: Event
    thread: _Thread
    #: For a handler, starting with the receipt.
    events: list[Event] = field(default_factory=list)
    end: Event | None = None
    #: How often it has waited in vain, such as for the reply to an attempt of a remote call.
    timeouts: int = 0


class Part(NamedTuple):
    """The share of one node in a step: the step's own code, or the handling of a synchronous message."""

    #: The events that belong to no activation.
    events: list[Event]
    ended: list[Activation]
    #: Whether it goes on with an activation that began earlier.
    is_continued: bool
    #: The activation in whose middle its node handles the message, if any.
    interrupted: Activation | None = None


class Tracker:
    """Follows the activations of the `driven` routines along one run."""

    def __init__(
        self, machine: PythonMachine, probes: Mapping[str, Probe], driven: Collection[Routine]
    ) -> None:
        self._machine, self._probes, self._driven = machine, probes, driven
        self._counters = y.Purpose.COUNTER.select(machine.system.variables)
        self.running: list[Activation] = []

    def find_running(self, before: State, step: TracedStep) -> Activation | None:
        """Return the activation that a step continues, if any."""
        thread = self._find_thread(before, step) if self.running else frozenset()
        return next((one for one in self.running if one.thread & thread), None)

    def split(self, before: State, step: TracedStep) -> list[Part]:
        """Return the parts of a step: first its own code, then the synchronous receipts in order."""
        assert step.target is not None
        own_events, *receipts = _split_by_handler(step.events)
        moved = self._find_thread(before, step) if self._driven else frozenset()
        acting = list_acting(self._machine.system, step.action, [one[1] for one in step.labels])
        moving = (one for one in self.running if one.thread & moved)
        own = next((one for one in moving if one.node in acting or not acting), None)
        if own and step.action.origin.written_kind is y.Kind.TIMEOUT:
            own.timeouts += 1
        parts = [self._follow(own_events, own, moved)]
        senders = [own, *(one for one in self.running if one.node in acting)]
        for events in receipts:
            _, receiver, _ = events[0].values
            waiting = [one for one in self.running if one.node == receiver]
            woken = (one for one in waiting if one.thread & moved and one not in senders)
            current = next(woken, None)
            interrupted = next((one for one in waiting if one is not current), None)
            parts.append(self._follow(events, current, moved)._replace(interrupted=interrupted))
        return parts

    def _follow(self, events: Sequence[Event], current: Activation | None, moved: _Thread) -> Part:
        """Give the events of one part to the activation that it continues, and to those that it begins."""
        part = Part([], [], current is not None)
        for original in events:
            probe, event = self._probes.get(original.text), original
            if probe and probe.kind == BRANCH:
                event = Event(CHOICE, (probe.branch,), (x.number(probe.branch).type,), EITHER)
            if current is None and probe and probe.kind == BEGIN and probe.routine in self._driven:
                assert probe.routine is not None
                node = locate(event)
                thread = frozenset(one for one in moved if self._locate_counter(*one) == node)
                current = Activation(probe.routine, node, event, thread)
                if probe.routine.is_handler:
                    receipt = max(n for n, one in enumerate(part.events) if one.kind == "receive")
                    current.events.append(part.events.pop(receipt))
                self.running.append(current)
            elif current is None:
                part.events.append(event)
            elif probe and probe.routine == current.routine:
                current.end = event
                self.running.remove(current)
                part.ended.append(current)
                current = None
            else:
                current.events.append(event)
        return part

    def _find_thread(self, before: State, step: TracedStep) -> _Thread:
        """A step that returns to the point where it began, such as a retry, counts as a move too."""
        old, new = map(self._machine.decode, (before, step.target))
        moved = {(name, at) for name in self._counters for at in _compare(old[name], new[name])}
        if counter := self._own_counters.get(step.action.name):
            labels = {name: value for name, value, _ in step.labels}
            keys = (one.key for one in counter.path if isinstance(one, s.Key))
            at = tuple(t.rank_values(key.type)[evaluate(key, names=labels)] for key in keys)
            moved.add((counter.base.name, at))
        return frozenset(moved)

    @cached_property
    def _own_counters(self) -> dict[str, s.Place]:
        """For each step of a thread, the program counter that its guard tests and its body sets."""
        found = {}
        for action in self._machine.system.actions:
            tested = {part for e in head_of(action) for part in x.walk(e)}
            places = (one.place for one in s.walk(action.body) if isinstance(one, s.Assign))
            for place in places:
                if place.base.name in self._counters and place.value in tested:
                    found[action.name] = place
        return found

    def _locate_counter(self, name: str, place: tuple[int, ...]) -> int:
        role = self._counters[name].owner
        assert role is not None
        return role.first + place[0]


def _split_by_handler(events: Sequence[Event]) -> list[list[Event]]:
    """Return the events of the step's own code, and then those of each synchronous receipt."""
    parts: list[list[Event]] = [[]]
    stack = [parts[0]]
    for event in events:
        if event.kind == s.HANDLES:
            parts.append([stack[-1].pop()])
            stack.append(parts[-1])
        elif event.kind == s.HANDLED:
            stack.pop()
        else:
            stack[-1].append(event)
    return parts


def locate(event: Event) -> int:
    """Return the ordinal of the node at which a probe's event happens."""
    role = event.types[0]
    assert isinstance(role, t.Role)
    return int(role.first + event.values[0])


def _compare(old: t.Value, new: t.Value) -> Iterator[tuple[int, ...]]:
    """Yield the places at which two nested maps differ."""
    if isinstance(old, tuple):
        for n, pair in enumerate(zip(old, new, strict=True)):
            yield from ((n, *rest) for rest in _compare(*pair))
    elif old != new:
        yield ()
