"""Splits a run by the executions of routines, so that each calls its method once, at its end."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from dsmc.analyses.testgen.probes import BEGIN, BRANCH, Probe, Routine
from dsmc.analyses.testgen.steps import CHOICE, EITHER
from dsmc.backends.python.machine import Event, PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t

#: The program counters that a step changes: their variables and places.
_Thread: TypeAlias = frozenset[tuple[str, tuple[int, ...]]]


@dataclass
class Activation:
    """One execution of a routine, from the event of its beginning to that of its end."""

    routine: Routine
    node: int
    begin: Event
    thread: _Thread
    #: For a handler, starting with the receipt.
    events: list[Event] = field(default_factory=list)
    end: Event | None = None


class Tracker:
    """Follows the activations of the `driven` routines along one run."""

    def __init__(
        self, machine: PythonMachine, probes: Mapping[str, Probe], driven: Collection[Routine]
    ) -> None:
        self._machine, self._probes, self._driven = machine, probes, driven
        self._counters = y.Purpose.COUNTER.select(machine.system.variables)
        self.running: list[Activation] = []

    def find_running(self, before: State, after: State) -> Activation | None:
        """Return the activation that a step continues, if any."""
        thread = self._find_thread(before, after) if self.running else frozenset()
        return next((one for one in self.running if one.thread & thread), None)

    def split(self, before: State, step: TracedStep) -> tuple[list[Event], list[Activation]]:
        """Return the events of a step that belong to no activation, and the activations that end."""
        assert step.target is not None
        current, others, ended = self.find_running(before, step.target), list[Event](), []
        for original in step.events:
            probe, event = self._probes.get(original.text), original
            if probe and probe.kind == BRANCH:
                event = Event(CHOICE, (probe.branch,), (x.number(probe.branch).type,), EITHER)
            if current is None and probe and probe.kind == BEGIN and probe.routine in self._driven:
                assert probe.routine is not None
                thread = self._find_thread(before, step.target)
                current = Activation(probe.routine, locate(event), event, thread)
                if probe.routine.is_handler:
                    receipt = max(n for n, one in enumerate(others) if one.kind == "receive")
                    current.events.append(others.pop(receipt))
                self.running.append(current)
            elif current is None:
                others.append(event)
            elif probe and probe.routine == current.routine:
                current.end = event
                self.running.remove(current)
                ended.append(current)
                current = None
            else:
                current.events.append(event)
        return others, ended

    def _find_thread(self, before: State, after: State) -> _Thread:
        old, new = map(self._machine.decode, (before, after))
        return frozenset(
            (name, place) for name in self._counters for place in _compare(old[name], new[name])
        )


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
