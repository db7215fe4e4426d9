"""Runs through a state space that the C engine stores, in one process or on a cluster.

C keeps no parent pointers. It finds the path to a state by expanding the stored levels again, and the
Python engine then adds the last step of the run.

A state is crowded if it has more messages in flight than the load limit. The paths to such states
are examined for a pump: steps that can repeat forever and add messages each time.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from dsmc.backends.python.forms import forms
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Engine, Limits, Pump, Run, Statistics
from dsmc.engine.pumps import Pumps
from dsmc.ir.expr import TRUE
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.native.binding import Decision, HitKind
from dsmc.search.python import PythonSpace
from dsmc.search.result import Exhausted, Store
from dsmc.search.space import LostTraceError, Recovered, StateSpace

#: Looking for growth may cost as many transitions as the search has taken, and at least these.
_LEAST_ALLOWANCE = 4_000_000
#: The cost of decoding one state of a run, in transitions.
STATE_COST = 1_000


class CompiledSpace(StateSpace):
    """A state space whose states are in C, where they are identified by keys.

    States that differ only by a permutation of the `symmetric` types are stored once.
    """

    def __init__(
        self, machine: PythonMachine, symmetric: tuple[Symmetric, ...], requested: float
    ) -> None:
        self.machine, self.symmetric, self.requested = machine, symmetric, requested
        self.error, self.is_bounded = machine.error, machine.system.within != TRUE
        #: The load limit, and the level at which unbounded growth was first found.
        self._pumps = Pumps(machine)
        #: The cost of all looks for growth so far, in transitions.
        self._growth_cost = 0

    @abstractmethod
    def list_decisions(self) -> dict[int, Decision]:
        """Return the level and the kind of each hit."""

    @abstractmethod
    def _find_path(self, prop: int, decision: Decision) -> list[State]:
        """Return the stored states that lead to a hit. Raises `LostTraceError`."""

    @abstractmethod
    def _list_crowded(self) -> dict[State, int]:
        """Return the states of the frontier that exceed the load limit, with their keys."""

    @abstractmethod
    def _find_paths(self, level: int, keys: Sequence[int]) -> Iterable[list[State]]:
        """Return the paths to up to 16 crowded states, in order. Raises `LostTraceError`."""

    @abstractmethod
    def _apply_load_limit(self) -> None:
        """Pass the load limit of `_pumps` on to C."""

    # ------------------------------------------------------------ hits

    def list_hits(self) -> list[int]:
        """Return the properties that have been hit."""
        return list(self.list_decisions())

    def find_run(self, prop: int) -> Run:
        """Return the run to a violation or witness. Raises `LostTraceError` or `MemoryError`."""
        machine, decision = self.machine, self.list_decisions()[prop]
        path = tuple(self._find_path(prop, decision)) if decision.level else ()
        if decision.kind == HitKind.OUTSIDE:  # the state constraint kept C from storing the state
            states = expand(machine, path[-1]).successors if path else machine.initial()[0]
            outside = [state for state in states if not is_within(machine, state)]
            first_hit = machine.state_deciders[prop](outside)
            return Run((*path, outside[first_hit]))
        if not path:  # the initialisation failed
            return Run((), in_step=True)
        return Run(path) if decision.kind == HitKind.STATE else self._add_last_step(prop, path)

    def _add_last_step(self, prop: int, path: tuple[State, ...]) -> Run:
        """Complete the run to a hit that C found while it expanded the last state of a path."""
        machine = self.machine
        if prop in machine.rest_deciders or prop in machine.stuck_deciders:
            return Run(path)  # the state is quiescent or deadlocked
        if prop not in machine.step_deciders:
            return Run(path, in_step=True)  # a step failed, so it has no target
        for _, target in expand(machine, path[-1]).judge_steps(lambda other: other == prop):
            return Run(path, in_step=True, target=target)
        raise LostTraceError

    def recover_runs(self, lost: frozenset[int]) -> Recovered:
        """Search in Python for the runs that C has lost.

        A step with a range error may behave differently in symmetric states, so C can hit a property
        in a representative that no run reaches. Such a hit is spurious only if an exhaustive search
        misses it and there is a run to a range error, which in turn puts symmetry in doubt.
        """
        goal = Goal(lost)
        space = PythonSpace(self.machine, goal, forms(self.machine, self.symmetric))
        found = explore(space, goal, Limits())
        runs = {prop: run for prop, run in found.runs.items() if prop in lost}
        is_exhausted = isinstance(found.end, Exhausted)
        is_explained = self.symmetric and is_exhausted and self.error in found.runs
        spurious = lost - found.hit if is_explained else frozenset()
        return Recovered(runs, spurious, found.statistics.stopped)

    # ------------------------------------------------------------ unbounded growth

    @property
    def _growth_allowance(self) -> int:
        """The work, in transitions, that may still be spent on looking for unbounded channels."""
        return max(_LEAST_ALLOWANCE, self.counts().transitions) - self._growth_cost

    def get_growth(self) -> Pump | None:
        """Return the first growth that was seen."""
        return self._pumps.first

    def find_pump(self, seconds: float) -> Pump | None:
        """Look for unbounded growth on the paths to the crowded states, within the allowance."""
        counts, keys = self.counts(), self._list_crowded()

        def find_paths(states: Sequence[State]) -> Iterator[list[State]]:
            if self._growth_allowance > 0 and seconds > 0:  # otherwise a later look may find it
                self._growth_cost += counts.transitions + counts.levels * STATE_COST
                with suppress(LostTraceError):
                    yield from self._find_paths(counts.levels, [keys[state] for state in states])

        pump = self._pumps.among(list(keys), find_paths, counts.levels, counts.states)
        self._apply_load_limit()
        return pump

    # ------------------------------------------------------------ statistics

    def _build_statistics(self, stored_initial: int, orbit_sum: int, engine: Engine) -> Statistics:
        """Return the statistics of a breadth-first search.

        `orbit_sum` is the number of states that the stored ones stand for under symmetry.
        """
        states, transitions, levels, frontier = self.counts()
        expanded_levels = max(0, levels - 1)
        # C does not count initial states that are symmetric or outside the state constraint.
        lacks_initial = levels and (self.is_bounded or self.symmetric)
        # After a range error, symmetric states need not have symmetric successors.
        has_orbits = self.symmetric and self.error not in self.list_hits()
        return Statistics(
            states=states,
            transitions=transitions,
            initial=len(self.machine.initial()[0]) if lacks_initial else stored_initial,
            depth=levels if frontier else expanded_levels,
            complete_depth=expanded_levels,
            engine=engine,
            unreduced=orbit_sum if has_orbits else 0,
        )

    def list_notes(self) -> tuple[str, ...]:
        """Return the risk of a fingerprint collision, if the store has one."""
        return (describe_risk(self.counts().states),) if self.store is Store.FINGERPRINTS else ()


def describe_risk(states: int) -> str:
    """Bound the probability of a collision by the number of pairs over the number of fingerprints."""
    pairs = states * (states - 1) // 2
    most = pairs / 2**64
    return (
        f"states were stored as 64-bit fingerprints: the probability that one was missed is at"
        f" most {most:.1e}"
    )
