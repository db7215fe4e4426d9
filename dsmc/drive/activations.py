"""Finds the executions of routines in a run, so that each becomes one call of the code under test.

A routine, such as a handler that reads a database, takes several steps in the spec but is one method in
the code. An *activation* collects the events of these steps, and the code is called when it ends.

If operations are compared, the code can also stop in one that waits. The events up to the beginning of
that operation are then a call of their own, and all later ones are left for the next call.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.events import CHOICE, Event, Received
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import cache_on_node
from dsmc.drive.ports import Phase, Port
from dsmc.drive.probes import BEGIN, BRANCH, Probe, Routine
from dsmc.drive.steps import EITHER, list_step_nodes, locate
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import summarise
from dsmc.ir.evaluate import evaluate
from dsmc.ir.faults import STOPPING
from dsmc.ir.positions import find_position

#: The name of the choice to repeat an attempt of a remote call.
_RETRY = "retry"
#: Stands for the role of a variable that is declared outside roles.
_NO_ROLE = ""


class _ProgramCounter(NamedTuple):
    """The counter of one thread: a variable, and the indices into it, starting with the node's."""

    variable: str
    indices: tuple[int, ...]


#: A thread is identified by the program counters that its steps move.
_Thread: TypeAlias = frozenset[_ProgramCounter]


class DrivenRoutines(NamedTuple):
    """The routines that the code performs as a whole, rather than label by label."""

    routines: Collection[Routine] = ()
    #: The callbacks that the code's own version of a component calls.
    inlined: Collection[Routine] = ()
    #: The roles and instances of components that the spec plays for the code.
    played: Collection[tuple[str, str]] = ()
    #: Whether operations are compared, so that a routine can stop in one.
    can_wait: bool = False


NOTHING_DRIVEN = DrivenRoutines()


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
    #: For each wait that has timed out, such as an attempt of a remote call, the number of events before it.
    timeouts: list[int] = field(default_factory=list)
    #: The number of its events up to the beginning of the latest operation that waits.
    paused: int = 0
    #: The number of its events that the code has performed.
    performed: int = 0
    #: Whether it has used a variable of the code since that operation began.
    is_busy: bool = False
    #: Whether it has used a variable outside roles, and a database or store.
    uses_globals: bool = False
    uses_database: bool = False

    @property
    def is_ahead(self) -> bool:
        """Has the spec reached an operation that waits, and the code not yet?"""
        return self.paused > self.performed

    def count_timeouts(self, stop: int) -> int:
        """Count the timeouts that the code has yet to see before the event `stop`, or all if it has ended."""
        unseen = [position for position in self.timeouts if position >= self.performed]
        if self.end is not None:
            return len(unseen)
        return sum(position < stop for position in unseen)

    def shares_data(self, other: Activation) -> bool:
        """Could the order of two activations matter, although they are at different nodes?"""
        in_database = self.uses_database and other.uses_database
        return in_database or (self.uses_globals and other.uses_globals)


class Part(NamedTuple):
    """The share of one node in a step: the step's own code, or the handling of a synchronous message."""

    #: The events that belong to no activation.
    events: list[Event]
    ended: list[Activation]
    #: Whether it goes on with an activation that began earlier.
    is_continued: bool
    #: The activation in whose middle its node handles the message, if any.
    interrupted: Activation | None = None
    #: The activation that it takes further without ending it, and those that a crash ends.
    unfinished: Activation | None = None
    crashed: Sequence[Activation] = ()


class ActivationTracker:
    """Follows the activations of the `driven` routines along one run."""

    def __init__(
        self, machine: PythonMachine, probes: Mapping[str, Probe], driven: DrivenRoutines
    ) -> None:
        self._machine = machine
        self._probes = probes
        self._driven = driven
        self._counters = y.Purpose.COUNTER.select(machine.system.variables)
        self.running: list[Activation] = []
        self._role_by_variable = {
            variable.name: variable.owner.name if variable.owner else _NO_ROLE
            for variable in machine.system.variables
            if _is_visible_to_code(variable)
        }

    @property
    def can_wait(self) -> bool:
        """Can the code have a routine that waits while its node does something else, or crashes?"""
        return self._driven.can_wait and bool(self._driven.routines)

    @property
    def busy(self) -> list[Activation]:
        """The activations in whose middle the code of their node cannot do anything else, or crash."""
        if not self._driven.can_wait:
            return list(self.running)
        return [activation for activation in self.running if activation.is_busy]

    def find_running(self, before: State, step: TracedStep) -> Activation | None:
        """Return the `busy` activation that a step continues, if any."""
        if not self.running:
            return None
        return _find_moved(self.busy, self._list_moved_counters(before, step))

    def split(self, before: State, step: TracedStep) -> list[Part]:
        """Advance the activations by a step.

        Return the parts of the step: first its own code, then the synchronous receipts in order.
        """
        assert step.target is not None
        own_events, *receipts = _split_by_handler(step.events)
        moved = self._list_moved_counters(before, step) if self._driven.routines else frozenset()
        acting = list_step_nodes(self._machine.system, step)

        crashed = self._list_running_at(acting) if is_crash(step.action) else []
        for activation in crashed:
            self.running.remove(activation)

        candidates = self._list_running_at(acting) if acting else self.running
        continued = _find_moved(candidates, moved)
        if continued and step.action.origin.written_kind is y.Kind.TIMEOUT:
            continued.timeouts.append(len(continued.events))
        own_part = self._assign_events(step.action, own_events, continued, moved)

        parts = [own_part._replace(crashed=crashed)]
        senders = [continued, *self._list_running_at(acting)]
        for events in receipts:
            parts.append(self._follow_receipt(step.action, events, moved, senders))
        return parts

    def _list_running_at(self, nodes: Collection[int]) -> list[Activation]:
        return [activation for activation in self.running if activation.node in nodes]

    def _follow_receipt(
        self,
        action: y.Action,
        events: Sequence[Event],
        moved: _Thread,
        senders: Sequence[Activation | None],
    ) -> Part:
        """Return the part for a synchronous message, which may wake or interrupt an activation."""
        receiver = Received.among(events)[0].receiver
        at_receiver = self._list_running_at([receiver])
        waiting = [activation for activation in at_receiver if activation not in senders]
        woken = _find_moved(waiting, moved)
        interrupted = next((other for other in at_receiver if other is not woken), None)
        part = self._assign_events(action, events, woken, moved)
        return part._replace(interrupted=interrupted)

    def _assign_events(
        self, action: y.Action, events: Sequence[Event], current: Activation | None, moved: _Thread
    ) -> Part:
        """Give the events of a part to the `current` activation, or to those that begin in the part."""
        part = Part(events=[], ended=[], is_continued=current is not None)
        if current:
            self._note_variables(current, action)

        for event in events:
            probe = self._probes.get(event.text)
            if probe and probe.kind == BRANCH:  # the code sees a branch as a choice
                event = Event(CHOICE, (probe.branch,), (x.number(probe.branch).type,), EITHER)
            begun = probe.routine if probe and probe.kind == BEGIN else None

            if current is None and begun and begun in self._driven.routines:
                current = self._begin_activation(begun, event, moved)
                if begun.is_handler:
                    current.events.append(_pop_last_receipt(part.events))
                self._note_variables(current, action)
            elif current is None:
                part.events.append(event)
            elif probe and probe.routine == current.routine:  # it returns or throws
                current.end = event
                self.running.remove(current)
                part.ended.append(current)
                current = None
            else:
                current.events.append(event)
                if probe and probe.port:
                    self._note_operation(current, probe.port, action)
        return part._replace(unfinished=current)

    def _begin_activation(self, routine: Routine, event: Event, moved: _Thread) -> Activation:
        node = locate(event)
        thread = frozenset(counter for counter in moved if self._find_node(counter) == node)
        activation = Activation(routine, node, event, thread)
        self.running.append(activation)
        return activation

    def _note_variables(self, activation: Activation, action: y.Action) -> None:
        """Record whether an action of an activation may use global variables, or those of its role."""
        roles = {self._role_by_variable.get(name) for name in _list_variables(action)}
        if _NO_ROLE in roles:
            activation.uses_globals = True
        if _NO_ROLE in roles or activation.routine.role in roles:
            activation.is_busy = True

    def _note_operation(self, activation: Activation, port: Port, action: y.Action) -> None:
        """Record that an operation of an activation, such as `db.read`, begins, repeats or ends."""
        if port.table:
            activation.uses_database = True
        is_played = (activation.routine.role, port.group) in self._driven.played
        if port.waits and is_played and self._driven.can_wait:
            # The code can stop here, and let its node do something else.
            activation.paused = len(activation.events)
            activation.is_busy = False
        elif port.phase is Phase.REPEATS and not is_played:
            # The code has its own version of the component, which must decide to resend.
            activation.events.append(Event(CHOICE, (True,), (t.BOOL,), _RETRY))
        elif port.phase is not Phase.BEGINS:  # the step may go on after the operation
            self._note_variables(activation, action)

    def _list_moved_counters(self, before: State, step: TracedStep) -> _Thread:
        """Return the program counters of the threads that advance in a step."""
        old = self._machine.decode(before)
        new = self._machine.decode(step.target)
        moved = {
            _ProgramCounter(name, indices)
            for name in self._counters
            for indices in _list_differences(old[name], new[name])
        }

        # A step that returns to the point where it began, such as a retry, counts as a move too.
        if at := find_position(step.action, self._counters):
            labels = {name: value for name, value, _ in step.labels}
            indices = tuple(t.rank_values(key.type)[evaluate(key, names=labels)] for key in at.keys)
            moved.add(_ProgramCounter(at.counter, indices))
        return frozenset(moved)

    def _find_node(self, counter: _ProgramCounter) -> int:
        role = self._counters[counter.variable].owner
        assert role is not None
        return role.first + counter.indices[0]


def is_crash(action: y.Action) -> bool:
    """Does an action stop the nodes that it belongs to?"""
    return action.origin.fault in STOPPING and not action.origin.is_forgery


def _is_visible_to_code(variable: y.Variable) -> bool:
    """Can the code under test have or observe a variable?"""
    if variable.is_hidden or variable.is_in_component:
        return False
    if variable.storage in (y.Storage.LOCAL, y.Storage.GHOST):
        return False
    return variable.purpose in (y.Purpose.DECLARED, y.Purpose.DETECTOR)


def _find_moved(activations: Sequence[Activation], moved: _Thread) -> Activation | None:
    """Return the first activation whose thread has one of the `moved` program counters."""
    return next((activation for activation in activations if activation.thread & moved), None)


def _pop_last_receipt(events: list[Event]) -> Event:
    position = max(n for n, event in enumerate(events) if event.kind == "receive")
    return events.pop(position)


@cache_on_node
def _list_variables(action: y.Action) -> frozenset[str]:
    summary = summarise(action)
    return summary.looks_at | summary.changes


def _split_by_handler(events: Sequence[Event]) -> list[list[Event]]:
    """Return the events of the step's own code, and then those of each synchronous receipt."""
    parts: list[list[Event]] = [[]]
    stack = [parts[0]]
    for event in events:
        if event.kind == s.HANDLES:
            receipt = stack[-1].pop()  # it directly precedes the handler's events
            handler_events = [receipt]
            parts.append(handler_events)
            stack.append(handler_events)
        elif event.kind == s.HANDLED:
            stack.pop()
        else:
            stack[-1].append(event)
    return parts


def _list_differences(old: t.Value, new: t.Value) -> Iterator[tuple[int, ...]]:
    """Yield the indices of each entry in which two nested maps differ."""
    if isinstance(old, tuple):
        for index, (old_entry, new_entry) in enumerate(zip(old, new, strict=True)):
            for inner in _list_differences(old_entry, new_entry):
                yield (index, *inner)
    elif old != new:
        yield ()
