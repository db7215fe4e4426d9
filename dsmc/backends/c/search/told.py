"""The runs that a search in C has found, as the reference has them."""

from __future__ import annotations

from contextlib import suppress

from dsmc.backends.c.search.driver import OUTSIDE, STATE, LostError, StateSpace
from dsmc.backends.python.forms import forms
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.engine.search import explore
from dsmc.reduce.symmetry.permute import Symmetric


class Told:
    """States that differ in names of the `symmetric` types only have counted as one."""

    def __init__(
        self, machine: PythonMachine, driver: StateSpace, symmetric: tuple[Symmetric, ...]
    ) -> None:
        self._machine, self._driver, self.symmetric = machine, driver, symmetric
        self._early: dict[int, Run] = {}

    def find_early(self, prop: int) -> Run | None:
        """Reconstruct a run between two levels of the search, and keep it for the result."""
        with suppress(LostError, MemoryError):
            self._early[prop] = self.run(prop, *self._driver.decided()[prop])
        return self._early.get(prop)

    def run(self, prop: int, level: int, kind: int) -> Run:
        """What decided a property, at a level (from 1; 0: the start), and how. Raises `LostError`,
        `MemoryError`.
        """
        if prop in self._early:
            return self._early[prop]
        if not level:
            return self._at_start(prop, kind)
        path = self._driver.path(prop, level, kind)
        if kind == STATE:
            return Run(tuple(path))
        if kind == OUTSIDE:
            return Run((*path, self._beyond(prop, path[-1])))
        return self._ended(prop, path)

    def _at_start(self, prop: int, kind: int) -> Run:
        if kind != OUTSIDE:
            return Run((), in_step=True)
        return Run((self._first_outside(prop, self._machine.initial()[0]),))

    def _beyond(self, prop: int, state: State) -> State:
        return self._first_outside(prop, expand(self._machine, state).successors)

    def _first_outside(self, prop: int, states: list[State]) -> State:
        outside = [state for state in states if not is_within(self._machine, state)]
        return outside[self._machine.state_deciders[prop](outside)]  # type: ignore[no-any-return]

    def _ended(self, prop: int, path: list[State]) -> Run:
        """A step from the last state decided it, or that state itself, at rest."""
        machine = self._machine
        if prop in machine.rest_deciders or prop in machine.stuck_deciders:
            return Run(tuple(path))
        if prop not in machine.step_deciders:
            return Run(tuple(path), in_step=True)
        for _, target in expand(machine, path[-1]).judge_steps(lambda n: n == prop):
            return Run(tuple(path), in_step=True, target=target)
        raise LostError  # what another state's step did before it failed

    def found_again(self, lost: frozenset[int]) -> tuple[dict[int, Run], str]:
        """Search in Python for the runs that could not be reconstructed. Also return what stopped that
        search, if anything: a run that it misses then may still exist.
        """
        if not lost:
            return {}, ""
        canonical = forms(self._machine, self.symmetric)
        found = explore(self._machine, lost, canonical=canonical)
        runs = {prop: run for prop, run in found.decided.items() if prop in lost}
        return runs, found.statistics.stopped
