"""Expands a run found with protocol reductions into a run of the source system, message by message.

Each reduced step names the messages that it sent and received. A depth-first search looks for steps of the
source with the same events that lead to the same values. It may also deliver a dead message that blocks a
queue, let a process ignore it, and collect a message for a later quorum early.
"""

from __future__ import annotations

import functools
from collections import Counter
from collections.abc import Iterator, Sequence
from enum import IntEnum
from itertools import pairwise
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.events import Event, MessageEvent, Received, Sent
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.names import SELF
from dsmc.ir.types import Value
from dsmc.reduce.protocol.result import Rewriting
from dsmc.traces.lifting.stepwise import is_reset
from dsmc.traces.runs.steps import find_deciding_step
from dsmc.traces.runs.ticks import Ticks, Wait, group_ticks, is_plain_tick
from dsmc.traces.runs.validate import decides

#: After this many positions for each reduced step, the run counts as spurious.
_POSITIONS_PER_STEP = 200
_MESSAGE_EVENTS = frozenset({"send", "receive", "lose", "duplicate", "reorder", "delay"})

Events: TypeAlias = tuple[MessageEvent, ...]


class _Position(NamedTuple):
    """A state of the source, and how much of the reduced run it has covered."""

    state: State
    #: The number of reduced steps that are complete.
    done: int = 0
    #: For each step that is partly taken, its number and the events that it still lacks.
    partial: frozenset[tuple[int, Events]] = frozenset()
    #: Whether the next step has begun, and if it is a long wait, the number of ticks taken.
    begun: bool = False
    waited: int = 0

    def find_missing(self, number: int, events: Sequence[Events]) -> Events:
        """Return the events that a reduced step still lacks, given the `events` of all steps."""
        return dict(self.partial).get(number, events[number])

    def take_part(self, target: State, number: int, missing: Events) -> _Position:
        """Return the position after a step of the source that belongs to a reduced step."""
        partial = dict(self.partial) | {number: missing}
        return self._replace(state=target, partial=frozenset(partial.items()))

    def complete_step(self) -> _Position:
        """Return the position at the start of the following reduced step."""
        later = frozenset((n, missing) for n, missing in self.partial if n > self.done)
        return _Position(self.state, self.done + 1, later)


class _Priority(IntEnum):
    """The kinds of move, in the order in which the search tries them."""

    COMPLETE_STEP = 0
    COLLECT_EARLY = 1
    TAKE_PART = 2
    #: A step of the source that belongs to no reduced step.
    DETOUR = 3
    #: Complete a step that lacks only events that an earlier step had too.
    COMPLETE_WITH_REPEATS = 4


class _Move(NamedTuple):
    """A way to go on, and the position that it leads to."""

    priority: _Priority
    position: _Position


class _Path(NamedTuple):
    """The states that lead to a position. Paths share their beginnings, so extending one is cheap."""

    before: _Path | None
    last: Sequence[State]

    def list_states(self) -> tuple[State, ...]:
        """Return all states, from the initial one."""
        backwards: list[State] = []
        path: _Path | None = self
        while path is not None:
            backwards += reversed(path.last)
            path = path.before
        return tuple(reversed(backwards))


class Expansion:
    """Expands the runs of a `reduced` system, in which the `forgotten` variables may have been reset."""

    def __init__(
        self,
        source: PythonMachine,
        reduced: PythonMachine,
        rewriting: Rewriting,
        forgotten: Sequence[str],
    ) -> None:
        self._source = source
        self._reduced = reduced
        self._rewriting = rewriting
        self._combined = dict(rewriting.combined)
        hidden = {*source.system.channels, *rewriting.collections}
        shown = [v for v in reduced.system.variables if v.name not in hidden]
        self._compared = [v.name for v in shown if v.name not in forgotten]
        self._forgotten = [v for v in shown if v.name in forgotten]
        self._steps_from = functools.cache(self._list_enabled)
        self._ticks = Ticks(source)
        self._decode = functools.cache(PythonMachine.decode)

    def expand(self, run: Run, name: str) -> Run | None:
        """Return a run of the source that decides the named property, or None if none was found."""
        if not run.states:
            return run
        properties = self._source.system.properties
        number = next(n for n, prop in enumerate(properties) if prop.name == name)
        steps = self._list_steps(run)
        if run.in_step:
            steps.append(find_deciding_step(self._reduced, properties[number], run))

        for early in (False, True):
            for states in self._follow(run.states[0], steps, run.in_step, early):
                targets: list[State | None] = [None]
                if run.target is not None:
                    targets = [step.target for step in self._steps_from(states[-1])]
                for target in targets:
                    expanded = Run(states, run.in_step, target)
                    if decides(self._source, number, expanded):
                        return expanded
        return None

    def expand_path(self, run: Run) -> Run | None:
        """Return a run of the source with the same steps, whatever it decides, or None if none was found."""
        paths = self._follow(run.states[0], self._list_steps(run), in_step=False, early=False)
        return next(map(Run, paths), None)

    def _list_steps(self, run: Run) -> list[TracedStep]:
        """Return the reduced steps. A long wait is one, unless its ticks stand for other steps too."""
        ticks = Ticks(self._reduced)
        steps: list[TracedStep] = []
        for here, there in pairwise(run.states):
            tick = ticks.find(here, there) if steps and is_plain_tick(steps[-1]) else None
            if tick:
                steps.append(tick)
            else:
                # Of equivalent steps, prefer the smallest quorum with the fewest faults.
                equivalent = self._reduced.list_steps_between(here, there)
                steps.append(min(equivalent, key=lambda step: len(_list_message_events(step))))

        if any(is_plain_tick(step) and step.action.name in self._combined for step in steps):
            return steps
        return group_ticks(steps)

    def _list_enabled(self, state: State) -> list[TracedStep]:
        return self._source.steps_from(state) if is_within(self._source, state) else []

    def _read_compared(self, state: State) -> list[Value]:
        """Return those values of a state of the source that the reduced system has unchanged."""
        values = self._decode(self._source, state)
        return [values[name] for name in self._compared]

    def _agrees(self, state: State, reduced: State | None) -> bool:
        """Return whether the variables are equal, except where a dead value may have been reset."""
        if reduced is None:
            return False
        source_values = self._decode(self._source, state)
        reduced_values = self._decode(self._reduced, reduced)
        if any(source_values[name] != reduced_values[name] for name in self._compared):
            return False

        for variable in self._forgotten:
            original = source_values[variable.name]
            kept = reduced_values[variable.name]
            if original != kept and not is_reset(variable.type, original, kept):
                return False
        return True

    def _count_differences(self, step: TracedStep, reduced: TracedStep) -> tuple[int, int]:
        """Return in how many choices, and in how many forgotten variables, two steps differ."""
        choices = sum(label not in reduced.labels for label in step.labels)
        if step.target is None or reduced.target is None:
            return choices, 0
        source_values = self._decode(self._source, step.target)
        reduced_values = self._decode(self._reduced, reduced.target)
        variables = sum(source_values[v.name] != reduced_values[v.name] for v in self._forgotten)
        return choices, variables

    def _follow(
        self, first: State, steps: list[TracedStep], in_step: bool, early: bool
    ) -> Iterator[tuple[State, ...]]:
        """Yield the paths of the source that take all reduced steps, by a depth-first search.

        With `in_step`, the last step may be incomplete. With `early`, a message may be collected before
        the step of its quorum.
        """
        events = tuple(map(self._list_events, steps))
        repeated = _list_repeated(events)
        required_steps = len(steps) - 1 if in_step else len(steps)
        initial_states, _ = self._source.initial()
        for start in initial_states:
            if not self._agrees(start, first):
                continue
            stack = [(_Position(start), _Path(None, (start,)))]
            seen: set[_Position] = set()
            while stack and len(seen) < _POSITIONS_PER_STEP * (len(steps) + 1):
                poll()
                position, path = stack.pop()
                if position in seen:
                    continue
                seen.add(position)
                done = position.done
                if done >= required_steps:
                    yield path.list_states()

                moves = list(self._list_moves(position, steps, events, early))
                if position.begun and self._agrees(position.state, steps[done].target):
                    lacking = set(position.find_missing(done, events))
                    if not lacking:
                        moves.append(_Move(_Priority.COMPLETE_STEP, position.complete_step()))
                    elif lacking <= repeated[done]:
                        moves.append(
                            _Move(_Priority.COMPLETE_WITH_REPEATS, position.complete_step())
                        )
                moves.sort(key=lambda move: move.priority)
                for _, after in reversed(moves):
                    moved = after.state != position.state
                    stack.append((after, _Path(path, (after.state,)) if moved else path))

                current = steps[done] if done < len(steps) else None
                if isinstance(current, Wait) and (wait := self._wait(position, current)):
                    waited = position.waited + len(wait.states)
                    is_over = waited == len(current.states)
                    after = position._replace(state=wait.target, begun=is_over, waited=waited)
                    stack.append((after, _Path(path, wait.states)))

    def _wait(self, position: _Position, reduced: Wait) -> Wait | None:
        """Take the remaining ticks of a wait, until a message that the reduction dropped is due."""
        rest = replace(reduced.schedule, order=reduced.schedule.order[position.waited :])
        return self._ticks.wait(position.state, rest)

    def _list_moves(
        self, position: _Position, reduced: list[TracedStep], events: Sequence[Events], early: bool
    ) -> Iterator[_Move]:
        """Yield the moves that take one step of the source."""
        done = position.done
        current = reduced[done] if done < len(reduced) else None
        missing = position.find_missing(done, events) if current else ()
        steps = self._steps_from(position.state)
        if current and (self._forgotten or self._rewriting.blanked):
            # A live value that equals the default looks reset, so `_agrees` accepts any value in its
            # place. The most similar step probably has the right one.
            steps = sorted(steps, key=lambda step: self._count_differences(step, current))

        for step in steps:
            if step.target is None:
                continue
            if current and (not position.begun or current.action.name in self._combined):
                rest = self._subtract_events(step, current, missing)
                if rest is not None:
                    after = position.take_part(step.target, done, rest)
                    yield _Move(_Priority.TAKE_PART, after._replace(begun=True))

            if step.action.name in self._rewriting.detours:
                must_unblock = current and _list_message_events(step)
                if not must_unblock or self._unblocks(step, missing):
                    yield _Move(_Priority.DETOUR, position._replace(state=step.target))

            # Any other step out of turn must be invisible in the reduced system.
            if self._read_compared(step.target) != self._read_compared(position.state):
                continue
            if early and (collected := self._collect_early(position, step, reduced, events)):
                yield _Move(_Priority.COLLECT_EARLY, collected)
            is_useful = self._unblocks(step, missing) if current else not _only_sends(step)
            if step.action.origin.kind.is_own and is_useful:
                yield _Move(_Priority.DETOUR, position._replace(state=step.target))

    def _collect_early(
        self,
        position: _Position,
        step: TracedStep,
        reduced: list[TracedStep],
        events: Sequence[Events],
    ) -> _Position | None:
        """Return the position after a step that collects a message, if a later quorum needs that."""
        if not any(event.text == "collected" for event in step.events):
            return None
        for later in range(position.done + 1, len(reduced)):
            rest = self._subtract_events(step, reduced[later], position.find_missing(later, events))
            if rest is not None:
                return position.take_part(step.target, later, rest)
        return None

    def _subtract_events(
        self, step: TracedStep, reduced: TracedStep, missing: Events
    ) -> Events | None:
        """Return the events that are still missing after a step, or None if it is no part of `reduced`."""
        name = reduced.action.name
        if isinstance(reduced, Wait) or step.action.name not in self._combined.get(name, (name,)):
            return None

        # Another node takes part only by handling a message that the reduced step sends.
        is_notified = step.action.name in dict(self._rewriting.notifications)
        is_remote = is_notified or (step.action.name != name and _receives_own_message(reduced))
        if not is_remote and _find_node(step) != _find_node(reduced):
            return None

        events = Counter(self._list_events(step))
        wanted = Counter(missing)
        return tuple((wanted - events).elements()) if events <= wanted else None

    def _list_events(self, step: TracedStep) -> Events:
        """Return a step's events, without the fields of the messages that may be blanked in flight."""
        blanked = self._rewriting.blanked

        def mask(event: MessageEvent) -> MessageEvent:
            if event.name not in blanked or isinstance(event, Sent):
                return event
            return event.drop_fields()

        events = _list_message_events(step)
        return tuple(map(mask, events)) if blanked else events

    def _unblocks(self, step: TracedStep, missing: Events) -> bool:
        """Does the step receive from a queue from which another message is needed?"""
        if not self._rewriting.shortens_queues:
            return False
        return bool(_find_links(step.events) & _find_links(missing))


def _list_repeated(events: Sequence[Events]) -> list[set[MessageEvent]]:
    """Return the events of each step that an earlier step has too.

    Several quorums can count a message that the source receives only once.
    """
    earlier: set[MessageEvent] = set()
    repeated = []
    for own in events:
        repeated.append(earlier.intersection(own))
        earlier.update(own)
    return repeated


def _list_message_events(step: TracedStep) -> Events:
    return tuple(
        event for event in MessageEvent.among(step.events) if event.kind in _MESSAGE_EVENTS
    )


def _receives_own_message(step: TracedStep) -> bool:
    """Does a reduced step include the receipt of a message that it sends, such as a reply?"""
    sent = {event.envelope for event in Sent.among(step.events)}
    return any(event.envelope in sent for event in Received.among(step.events))


def _only_sends(step: TracedStep) -> bool:
    """Such a step brings a run no closer to quiescence, and a retransmission can repeat it forever."""
    return {event.kind for event in _list_message_events(step)} == {"send"}


def _find_links(events: Sequence[Event]) -> set[tuple[Value, ...]]:
    return {event.link for event in Received.among(events)}


def _find_node(step: TracedStep) -> Value:
    return next((value for name, value, _ in step.labels if name == SELF), None)
