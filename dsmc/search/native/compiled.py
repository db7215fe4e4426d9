"""Runs through a state space that the C engine stores, in one process or on a cluster.

A *hit* is a violation of a property, or a witness for it. C records only its level and its kind, and
keeps no parent pointers. It finds the path to a state by expanding the stored levels again, and the
Python engine then adds the last step of the run.

If C finds no path, the Python engine searches again. A hit that still has no run voids all proofs of
the search, unless it is an artefact of symmetry reduction. That requires (`_list_spurious_hits`):

1. states were reduced by symmetry;
2. the second search was exhaustive, and did not hit the property;
3. it found a run to a range error.

A state is *crowded* if it has more messages in flight than the *load limit*. The paths to such states
are examined for a *pump*: steps that can repeat forever and add messages each time. That is a
heuristic to end an infinite search early, and no proof rests on it.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from dsmc.backends.accelerated.forms import forms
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
from dsmc.search.result import Exhausted, SearchResult, Store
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
        self.machine = machine
        self.symmetric = symmetric
        self.requested = requested
        self.error = machine.error
        self.is_bounded = machine.system.within != TRUE
        #: The load limit, and the level at which unbounded growth was first found.
        self._pumps = Pumps(machine)
        #: The work spent on looking for pumps so far, in transitions.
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
        """Tell C above how many messages in flight (`_pumps.limit`) to report a state."""

    # ------------------------------------------------------------ hits

    def list_hits(self) -> list[int]:
        """Return the properties that have been hit."""
        return list(self.list_decisions())

    def find_run(self, prop: int) -> Run:
        """Return the run to a violation or witness. Raises `LostTraceError` or `MemoryError`."""
        decision = self.list_decisions()[prop]
        # A hit at level 0 happened during the initialisation, before any state was stored.
        path = tuple(self._find_path(prop, decision)) if decision.level else ()

        if decision.kind == HitKind.OUTSIDE:
            return self._add_excluded_state(prop, path)
        if not path:  # the initialisation failed
            return Run((), in_step=True)
        if decision.kind == HitKind.STATE:
            return Run(path)
        return self._add_last_step(prop, path)

    def _add_excluded_state(self, prop: int, path: tuple[State, ...]) -> Run:
        """Complete the run to a hit in a state that the state constraint kept C from storing."""
        machine = self.machine
        if path:
            candidates = expand(machine, path[-1]).successors
        else:
            candidates, _ = machine.initial()

        excluded = [state for state in candidates if not is_within(machine, state)]
        find_first_hit = machine.state_deciders[prop]
        hit_index = find_first_hit(excluded)
        if hit_index < 0:
            raise LostTraceError
        return Run((*path, excluded[hit_index]))

    def _add_last_step(self, prop: int, path: tuple[State, ...]) -> Run:
        """Complete the run to a hit that C found while it expanded the last state of a path."""
        machine = self.machine
        if prop in machine.rest_deciders or prop in machine.stuck_deciders:
            return Run(path)  # the state is quiescent or deadlocked
        if prop not in machine.step_deciders:
            return Run(path, in_step=True)  # a step failed, so it has no target

        # The property is about transitions. Take the first one that hits it.
        expansion = expand(machine, path[-1])
        for _, target in expansion.judge_steps(lambda candidate: candidate == prop):
            return Run(path, in_step=True, target=target)
        raise LostTraceError

    def recover_runs(self, lost: frozenset[int]) -> Recovered:
        """Search again, in Python, for the properties to whose hits C has found no path."""
        goal = Goal(lost)
        canonical_forms = forms(self.machine, self.symmetric)
        space = PythonSpace(self.machine, goal, canonical_forms)
        second_search = explore(space, goal, Limits())

        return Recovered(
            runs={prop: run for prop, run in second_search.runs.items() if prop in lost},
            spurious=self._list_spurious_hits(lost, second_search),
            stopped=second_search.statistics.stopped,
        )

    def _list_spurious_hits(
        self, lost: frozenset[int], second_search: SearchResult
    ) -> frozenset[int]:
        """Return the hits without a path that are artefacts of symmetry reduction.

        A step with a range error may behave differently in symmetric states, so C can hit a property
        in a representative that no run reaches. The run to the range error is reported, and in turn
        puts the use of symmetry in doubt.
        """
        is_exhausted = isinstance(second_search.end, Exhausted)
        has_range_error = self.error in second_search.runs
        if self.symmetric and is_exhausted and has_range_error:
            return lost - second_search.hit
        return frozenset()

    # ------------------------------------------------------------ unbounded growth

    @property
    def _growth_allowance(self) -> int:
        """The work, in transitions, that may still be spent on looking for unbounded channels."""
        total_allowance = max(_LEAST_ALLOWANCE, self.counts().transitions)
        return total_allowance - self._growth_cost

    def get_growth(self) -> Pump | None:
        """Return the first evidence of an unbounded channel, even if the search went on after it."""
        return self._pumps.first

    def find_pump(self, seconds: float) -> Pump | None:
        """Look for repeatable steps that add messages, on the paths to the states with many messages.

        Return them only if the search should end because of them.
        """
        counts = self.counts()
        key_by_state = self._list_crowded()

        def find_paths(states: Sequence[State]) -> Iterator[list[State]]:
            """Yield the paths to some of those states, or none if that is too expensive now."""
            if self._growth_allowance <= 0 or seconds <= 0:
                return
            # C expands all levels again, and Python decodes a state of each.
            self._growth_cost += counts.transitions + counts.levels * STATE_COST
            keys = [key_by_state[state] for state in states]
            with suppress(LostTraceError):
                yield from self._find_paths(counts.levels, keys)

        crowded_states = list(key_by_state)
        pump = self._pumps.among(crowded_states, find_paths, counts.levels, counts.states)
        self._apply_load_limit()  # `among` has raised it
        return pump

    # ------------------------------------------------------------ statistics

    def _build_statistics(self, stored_initial: int, orbit_sum: int, engine: Engine) -> Statistics:
        """Return the statistics of a breadth-first search.

        `stored_initial` is the number of initial states that C has stored. `orbit_sum` is the number
        of states that all stored ones stand for under symmetry.
        """
        counts = self.counts()
        # The last level is the frontier, which is empty once the search is exhausted.
        expanded_levels = max(0, counts.levels - 1)
        depth = counts.levels if counts.frontier else expanded_levels

        # After a range error, symmetric states need not have symmetric successors.
        is_orbit_sum_valid = self.symmetric and self.error not in self.list_hits()

        initial_count = stored_initial
        if counts.levels and (self.is_bounded or self.symmetric):
            # C does not count initial states that are symmetric or outside the state constraint.
            initial_states, _ = self.machine.initial()
            initial_count = len(initial_states)

        return Statistics(
            states=counts.states,
            transitions=counts.transitions,
            initial=initial_count,
            depth=depth,
            complete_depth=expanded_levels,
            engine=engine,
            unreduced=orbit_sum if is_orbit_sum_valid else 0,
        )

    def list_notes(self) -> tuple[str, ...]:
        """Return the note on the risk of a collision, if states are stored as fingerprints."""
        if self.store is Store.FINGERPRINTS:
            return (describe_risk(self.counts().states),)
        return ()


def describe_risk(states: int) -> str:
    """Return a note that bounds the probability that two states had the same fingerprint."""
    # The union bound: each pair collides with a probability of 1 in 2**64.
    pairs = states * (states - 1) // 2
    probability = pairs / 2**64
    return (
        f"states were stored as 64-bit fingerprints: the probability that one was missed is at"
        f" most {probability:.1e}"
    )
