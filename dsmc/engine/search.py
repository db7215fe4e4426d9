"""Breadth-first search, level by level: the first run found to a state is a shortest one.

The same machine gives the same states in the same order, so the same runs, every time.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Hashable
from typing import Any, TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.base.resources import resident_bytes
from dsmc.engine.growing import EnoughError, Growing
from dsmc.engine.judge import Expansion, judge_states
from dsmc.engine.machine import Machine, State
from dsmc.engine.outcome import NOT_TOLD, Explored, Limits, Pump, Run, Statistics
from dsmc.engine.pumps import Pumps
from dsmc.engine.stop import Cause, Stop, cause_of, stop_of

#: Why a search stopped.
INTERRUPTED = Stop(Cause.INTERRUPTED)
GROWS = Stop(Cause.UNBOUNDED_CHANNEL)
OUT_OF_MEMORY = Stop(Cause.OUT_OF_MEMORY)
FIRST_FOUND = Stop(Cause.FIRST_FOUND)
#: How many states are expanded between two looks at the clock and the memory.
_BATCH = 512


#: Returns the run that decided a property, if it can be had while the search is paused.
FindRun: TypeAlias = Callable[[int], Run | None]


class Progress(Frozen):
    """How far a search is; `note` is what is known besides."""

    states: int
    transitions: int
    depth: int
    frontier: int
    seconds: float
    note: str = ""
    decided: frozenset[int] = frozenset()
    find_run: FindRun | None = None


Watcher: TypeAlias = Callable[[Progress], None]
#: What states have in common that count as one.
Form: TypeAlias = Callable[[Any], Hashable]


def explore(
    machine: Machine,
    wanted: frozenset[int],
    *,
    limits: Limits = Limits(),  # noqa: B008 - immutable
    to_the_end: bool = False,
    watch: Watcher | None = None,
    canonical: Form | None = None,
) -> Explored:
    """Search until all `wanted` properties are decided, or (`to_the_end`, or one never is) until
    every state was seen, or a limit is met, or Ctrl-C is pressed.

    Of states with the same `canonical` form only the first is kept, as it was found: what leads
    from state to state remains a run.
    """
    search = _Search(machine, wanted, limits, to_the_end, watch, canonical)
    try:
        search.run()
    except KeyboardInterrupt as error:
        search.stopped = stop_of(error)
    except EnoughError:
        pass  # a limit was met within a state
    except MemoryError:
        search.parents.clear()
        search.forms.clear()
        search.stopped = OUT_OF_MEMORY
    return search.result()


# ---------------------------------------------------------------- what every search does so


def states_limit(most: int) -> Stop:
    """Why a search stopped."""
    return Stop(Cause.STATE_LIMIT, most)


def time_limit(seconds: float) -> Stop:
    """Why a search stopped."""
    return Stop(Cause.TIME_LIMIT, seconds)


def memory_limit(most: int) -> Stop:
    """Why a search stopped."""
    return Stop(Cause.MEMORY_LIMIT, most)


def is_limit(why: str) -> bool:
    """Does it say that a limit was met?"""
    return cause_of(why) in (Cause.STATE_LIMIT, Cause.TIME_LIMIT, Cause.MEMORY_LIMIT)


def is_full(limits: Limits) -> bool:
    """Does the process use as much memory as it may?"""
    return limits.memory is not None and resident_bytes() >= limits.memory


def is_over(stopped: str, depth: int) -> bool:
    """May nothing more be looked at after a search that was stopped so, with so many levels? Without one,
    not even the initial states are known.
    """
    if stopped and not depth:
        return True
    final = (Cause.INTERRUPTED, Cause.FIRST_FOUND, Cause.OUT_OF_MEMORY, Cause.MEMORY_LIMIT)
    return cause_of(stopped) in final


class _Search:
    def __init__(
        self, machine: Machine, wanted: frozenset[int], limits: Limits, to_the_end: bool,
        watch: Watcher | None, canonical: Form | None,
    ) -> None:  # fmt: skip
        self._machine = machine
        self._wanted = wanted
        self._limits = limits
        self._to_the_end = to_the_end
        self._watch = watch
        self._canonical = canonical
        self._began = time.perf_counter()
        self._pumps = Pumps(machine)
        self._initial = 0
        self._levels = 0
        self._complete = 0
        self._transitions = 0
        self._decided: dict[int, Run] = {}
        self._pump: Pump | None = None
        self.parents: dict[State, State | None] = {}
        self.forms: set[Hashable] = set()
        self.stopped = ""
        self._count = 0
        self._finished = False

    # ------------------------------------------------------------ levels

    def run(self) -> None:
        """Go through the levels."""
        frontier = self._start()
        while frontier and not self.stopped:
            self._levels += 1
            self._look(frontier)
            if self.stopped or self._satisfied():
                break
            frontier = self._level(frontier)
            self._complete += not self.stopped
        self._finished = not frontier and not self.stopped
        self._tell(len(frontier))

    def _start(self) -> list[State]:
        initial, violated = self._machine.initial(Growing(self._look_at_made))
        for number in violated:
            self._decided.setdefault(number, Run((), in_step=True))
        self._initial = len(initial)
        inside = self._keep_inside(initial, None)
        if self._canonical is not None:
            inside = self._first_of_form(inside, self._canonical)
        self.parents = dict.fromkeys(inside)
        return inside

    def _level(self, frontier: list[State]) -> list[State]:
        """Expand all states of a level; the new states, in order."""
        found: list[State] = []
        for start in range(0, len(frontier), _BATCH):
            self._expand(frontier[start : start + _BATCH], found)
            self._check_limits(len(frontier))
            if self.stopped:
                break
        return found

    def _expand(self, batch: list[State], found: list[State]) -> None:
        """The hot loop."""
        parents = self.parents
        machine, canonical = self._machine, self._canonical
        simple = not (
            machine.step_deciders or machine.rest_deciders or machine.stuck_deciders
            or machine.is_within
        )  # fmt: skip
        for state in batch:
            poll()
            violated: list[int] = []
            successors: list[Any] = Growing(self._look_at_made)
            counts = machine.expand(state, successors, violated)
            self._transitions += len(successors)
            if violated:
                self._note_steps(state, violated)
            if not simple:
                self._look_at_steps(Expansion(machine, state, successors, violated, *counts))
                successors = self._keep_inside(successors, state)
            if canonical is not None:
                successors = self._first_of_form(successors, canonical)
            for successor in successors:
                if successor not in parents:
                    parents[successor] = state
                    found.append(successor)

    def _first_of_form(self, states: list[Any], canonical: Form) -> list[Any]:
        """The states whose form no state had before."""
        new = []
        for state in states:
            if state not in self.parents:
                poll()
                form = canonical(state)
                if form not in self.forms:
                    self.forms.add(form)
                    new.append(state)
        return new

    # ------------------------------------------------------------ properties

    def _satisfied(self) -> bool:
        """Is everything decided that was asked for, or enough?"""
        if not self._limits.enough.isdisjoint(self._decided):
            self.stopped = FIRST_FOUND
        wanted = self._wanted - self._limits.aside
        return bool(self.stopped) or (not self._to_the_end and wanted <= self._decided.keys())

    def _is_open(self, number: int) -> bool:
        return number not in self._decided and number in self._wanted

    def _look(self, states: list[State]) -> None:
        """What do the states of a level decide?"""
        for number, state in judge_states(self._machine, states, self._is_open):
            self._decided[number] = Run(self.path(state))
        self._look_for_pumps(states)

    def _note_steps(self, state: State, violated: list[int]) -> None:
        for number in violated:
            if number not in self._decided:
                self._decided[number] = Run(self.path(state), in_step=True)

    def _look_at_steps(self, steps: Expansion) -> None:
        for number, target in steps.judge_steps(self._is_open):
            self._decided[number] = Run(self.path(steps.state), in_step=True, target=target)
        for number in steps.judge_end(self._is_open):
            self._decided[number] = Run(self.path(steps.state))

    def _keep_inside(self, states: list[State], parent: State | None) -> list[State]:
        """Return the states that satisfy the state constraint. The others are only checked."""
        within = self._machine.is_within
        outside = [state for state in states if not within(state)] if within else []
        if not outside:
            return states
        for number, state in judge_states(self._machine, outside, self._is_open):
            before = self.path(parent) if parent is not None else ()
            self._decided[number] = Run((*before, state))
        return list(filter(within, states))

    def path(self, state: State) -> tuple[State, ...]:
        """The states from an initial one to this one."""
        path = [state]
        while (parent := self.parents[path[-1]]) is not None:
            path.append(parent)
        return tuple(reversed(path))

    # ------------------------------------------------------------ growth

    def _look_for_pumps(self, states: list[State]) -> None:
        """Do messages in flight grow for ever?"""
        load = self._machine.load
        full = [s for s in states if load(s) > self._pumps.limit] if load is not None else []
        if full:
            self._pump = self._pumps.among(
                full, lambda states: map(self.path, states), self._levels, len(self.parents)
            )
            self.stopped = GROWS if self._pump is not None else ""

    # ------------------------------------------------------------ limits

    def _look_at_made(self, made: list[Any]) -> None:
        """Are the successors of one state too many? Which are equal is asked for each time that they have
        doubled.
        """
        doubled = not len(made) & (len(made) - 1)
        self._check_limits(0, len(set(made).difference(self.parents)) if doubled else 0)
        if self.stopped:
            raise EnoughError

    def _check_limits(self, frontier: int, new: int = 0) -> None:
        self._tell(frontier)
        limits = self._limits
        if limits.states is not None and len(self.parents) + new >= limits.states:
            self.stopped = states_limit(limits.states)
        elif limits.seconds is not None and self._seconds >= limits.seconds:
            self.stopped = time_limit(limits.all_seconds)
        elif is_full(limits):
            self.stopped = memory_limit(limits.memory or 0)

    @property
    def _seconds(self) -> float:
        return time.perf_counter() - self._began

    def _tell(self, frontier: int) -> None:
        self._count = len(self.parents) or self._count
        if self._watch is not None:
            progress = Progress(
                self._count, self._transitions, self._levels, frontier, self._seconds
            )
            self._watch(
                replace(progress, decided=frozenset(self._decided), find_run=self._decided.get)
            )

    # ------------------------------------------------------------ the result

    def result(self) -> Explored:
        """What was found out."""
        statistics = Statistics(
            states=len(self.parents) or self._count, transitions=self._transitions,
            initial=self._initial, depth=self._levels, complete_depth=self._complete,
            seconds=self._seconds, complete=self._finished, stopped=self.stopped,
        )  # fmt: skip
        untold = self._decided.keys() & self._limits.untold
        return Explored(self._decided | dict.fromkeys(untold, NOT_TOLD), statistics, self._pump)
