"""The state space of the Python engine: breadth-first search with a parent pointer for each state.

The same machine gives the same states in the same order, and so the same shortest runs, every time.
"""

from __future__ import annotations

import time
from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from functools import partial

from dsmc.base.limits import poll
from dsmc.engine.growing import Growing
from dsmc.engine.judge import Expansion, judge_states
from dsmc.engine.machine import Form, Machine, State
from dsmc.engine.outcome import Engine, Pump, Run, Statistics
from dsmc.engine.progress import Effort
from dsmc.engine.pumps import Pumps
from dsmc.search.goal import Goal
from dsmc.search.space import Control, Counts, Event, StateSpace

#: The number of states that are expanded between two checks of the limits.
BATCH = 512
#: They are also checked each time the wide choices have had this many values.
_VALUES = 1 << 18


class PythonSpace(StateSpace):
    """The visited states in a dictionary.

    Of the states with the same `canonical` form only the first is stored, as it was found, so a chain
    of parents is always a run. `note` says why this engine runs, if another was expected.
    """

    has_fixed_batches = True

    def __init__(
        self,
        machine: Machine,
        goal: Goal,
        canonical: Form | None = None,
        requested: float | None = None,
        note: str = "",
    ) -> None:
        self._machine, self._goal, self._canonical, self._note = machine, goal, canonical, note
        self.error = machine.error
        self.requested = time.perf_counter() if requested is None else requested
        self._parents: dict[State, State | None] = {}
        self._forms: set[Hashable] = set()
        self._frontier: list[State] = []
        self._runs: dict[int, Run] = {}
        self._pumps = Pumps(machine)
        self._crowded: list[State] = []
        self._initial = self._transitions = self._levels = self._expanded_levels = 0
        #: The number of states that were dropped when memory ran out.
        self._released = 0
        #: The values of the wide choices so far, and the loop while the machine makes states for it.
        self._values = 0
        self._served: Control | None = None

    # ------------------------------------------------------------ levels

    def begin(self, control: Control) -> Event:
        """Store and evaluate the initial states."""
        self.is_bounded = self._machine.is_within is not None
        with self._release_if_out_of_memory(), self._serve(control):
            initial, violated = self._machine.initial(Growing(partial(self._check_size, control)))
            for prop in violated:  # the initialisation failed, so the run has no state
                self._runs.setdefault(prop, Run((), in_step=True))
            self._initial = len(initial)
            self._frontier = self._apply_constraint(initial, None)
            if self._canonical is not None:
                self._frontier = self._drop_symmetric(self._frontier, self._canonical)
            self._parents = dict.fromkeys(self._frontier)
            return self._evaluate_frontier()

    def advance(self, control: Control) -> Event:
        """Expand one level in batches, and evaluate the next."""
        level, self._frontier = self._frontier, []
        with self._release_if_out_of_memory():
            for start in range(0, len(level), BATCH):
                with self._serve(control):
                    self._expand(level[start : start + BATCH], control)
                control.end_batch(self.counts()._replace(frontier=len(level)))
            self._expanded_levels += 1
            return self._evaluate_frontier()

    def _expand(self, batch: list[State], control: Control) -> None:
        """Add the new successors of some states to the frontier. This is the hot loop."""
        machine, canonical = self._machine, self._canonical
        parents, frontier, is_bounded = self._parents, self._frontier, self.is_bounded
        check_size = partial(self._check_size, control)
        has_step_checks = machine.step_deciders or machine.rest_deciders or machine.stuck_deciders
        for state in batch:
            poll()
            violated: list[int] = []
            successors: list[State] = Growing(check_size)
            counts = machine.expand(state, successors, violated)
            self._transitions += len(successors)
            if violated:
                self._record_failed_steps(state, violated)
            if has_step_checks:
                self._evaluate_steps(Expansion(machine, state, successors, violated, *counts))
            if is_bounded:
                successors = self._apply_constraint(successors, state)
            if canonical is not None:
                successors = self._drop_symmetric(successors, canonical)
            for successor in successors:
                if successor not in parents:
                    parents[successor] = state
                    frontier.append(successor)

    def _drop_symmetric(self, states: list[State], canonical: Form) -> list[State]:
        """Return the states whose canonical form is new, and remember those forms."""
        new = []
        for state in states:
            if state not in self._parents:
                poll()
                form = canonical(state)
                if form not in self._forms:
                    self._forms.add(form)
                    new.append(state)
        return new

    def _check_size(self, control: Control, generated: list[State]) -> None:
        """Apply the limits during one large expansion. A `Growing` list calls this as it fills.

        Counting the distinct ones is slow, so it is done only when their number is a power of two.
        """
        is_power_of_two = len(generated).bit_count() == 1
        unstored = len(set(generated).difference(self._parents)) if is_power_of_two else 0
        self._pause_in_step(control, unstored)

    def count_values(self, count: int) -> None:
        """Count the values of a wide choice, so that the search pauses even if no value gives a state."""
        if control := self._served:
            before, self._values = self._values, self._values + count
            if self._values // _VALUES > before // _VALUES:
                self._pause_in_step(control)

    def _pause_in_step(self, control: Control, unstored: int = 0) -> None:
        with self._serve(None):  # others may use the machine during the pause
            control.end_batch(self.counts()._replace(frontier=0), unstored=unstored)

    @contextmanager
    def _serve(self, control: Control | None) -> Iterator[None]:
        outer, self._served = self._served, control
        try:
            yield
        finally:
            self._served = outer

    @contextmanager
    def _release_if_out_of_memory(self) -> Iterator[None]:
        """Drop the visited states if the block runs out of memory, to leave room for the result."""
        try:
            yield
        except MemoryError:
            self._released = len(self._parents)
            for states in (self._parents, self._forms, self._frontier):
                states.clear()
            raise

    # ------------------------------------------------------------ properties

    def _is_open(self, prop: int) -> bool:
        """Return whether a property still has to be evaluated."""
        return prop not in self._runs and prop in self._goal.properties

    def _evaluate_frontier(self) -> Event:
        """Begin a level: evaluate the state properties, and note states with many messages."""
        if not self._frontier:
            return Event.EXHAUSTED
        self._levels += 1
        for prop, state in judge_states(self._machine, self._frontier, self._is_open):
            self._runs[prop] = Run(self._trace_back(state))
        load = self._machine.load
        self._crowded = [s for s in self._frontier if load(s) > self._pumps.limit] if load else []
        return Event.CROWDED if self._crowded else Event.EVALUATED

    def _record_failed_steps(self, state: State, violated: list[int]) -> None:
        """Record the assertions and range errors that steps from a state are the first to violate."""
        for prop in violated:
            if prop not in self._runs:
                self._runs[prop] = Run(self._trace_back(state), in_step=True)

    def _evaluate_steps(self, steps: Expansion) -> None:
        """Evaluate the transition, quiescence and deadlock properties on the steps from a state."""
        for prop, target in steps.judge_steps(self._is_open):
            self._runs[prop] = Run(self._trace_back(steps.state), in_step=True, target=target)
        for prop in steps.judge_end(self._is_open):
            self._runs[prop] = Run(self._trace_back(steps.state))

    def _apply_constraint(self, states: list[State], parent: State | None) -> list[State]:
        """Return the states that satisfy the state constraint (`explore while`).

        As in TLC, invariants are still evaluated on the others, which are not stored.
        """
        within = self._machine.is_within
        outside = [state for state in states if not within(state)] if within else []
        if not outside:
            return states
        for prop, state in judge_states(self._machine, outside, self._is_open):
            before = self._trace_back(parent) if parent is not None else ()
            self._runs[prop] = Run((*before, state))
        return list(filter(within, states))

    def _trace_back(self, state: State) -> tuple[State, ...]:
        """Return the path from an initial state to a stored state."""
        path = [state]
        while (parent := self._parents[path[-1]]) is not None:
            path.append(parent)
        return tuple(reversed(path))

    # ------------------------------------------------------------ results

    def counts(self) -> Counts:
        """Return the size of the search so far."""
        states = len(self._parents) or self._released
        return Counts(states, self._transitions, self._levels, len(self._frontier))

    def measure_effort(self) -> Effort | None:
        """Return the transitions and the values of wide choices so far, if there were any values."""
        return Effort(self._transitions, self._values) if self._values else None

    def list_hits(self) -> list[int]:
        """Return the properties that have been hit, in the order of their discovery."""
        return list(self._runs)

    def find_run(self, prop: int) -> Run:
        """Return the run that was recorded with a hit."""
        return self._runs[prop]

    def get_growth(self) -> Pump | None:
        """Return the first growth that was seen."""
        return self._pumps.first

    def find_pump(self, seconds: float) -> Pump | None:
        """Look for an ever-growing channel on the paths to the frontier states with many messages."""
        paths_to = partial(map, self._trace_back)
        return self._pumps.among(self._crowded, paths_to, self._levels, len(self._parents))

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts."""
        return Statistics(
            states=self.counts().states,
            transitions=self._transitions,
            initial=self._initial,
            depth=self._levels,
            complete_depth=self._expanded_levels,
            engine=Engine(note=self._note),
        )
