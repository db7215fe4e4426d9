"""What single runs decide: the shortest of them for each property is kept."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.engine.judge import expand, judge_states
from dsmc.engine.machine import Machine, State
from dsmc.engine.outcome import Run


class Lookout:
    """Looks at one state after the other of any runs."""

    def __init__(self, machine: Machine, wanted: frozenset[int]) -> None:
        self._machine = machine
        self._wanted = wanted
        self.decided: dict[int, Run] = {}

    def start(self, found: list[State] | None = None) -> list[State]:
        """Look at the initial states, and give them. They are collected in `found`."""
        initial, violated = self._machine.initial(found)
        for number in violated:
            self._note(number, Run((), in_step=True))
        self._look_at_states((), initial)
        return initial

    def look(self, path: Sequence[State]) -> None:
        """What do the last state and the steps from it decide, also those that are not taken?"""
        steps = expand(self._machine, path[-1])
        for number in steps.violated:
            self._note(number, Run(tuple(path), in_step=True))
        self._look_at_states(path, steps.successors)
        for number, target in steps.judge_steps(lambda n: self._is_open(n, len(path))):
            self._note(number, Run(tuple(path), in_step=True, target=target))
        for number in steps.judge_end(lambda n: self._is_open(n, len(path) - 1)):
            self._note(number, Run(tuple(path)))

    def _look_at_states(self, path: Sequence[State], states: list[State]) -> None:
        found = judge_states(self._machine, states, lambda n: self._is_open(n, len(path)))
        for number, state in found:
            self._note(number, Run((*path, state)))

    def _is_open(self, number: int, steps: int) -> bool:
        """Would a run of so many steps be the shortest for this property?"""
        known = self.decided.get(number)
        return number in self._wanted and (known is None or steps < known.length)

    def _note(self, number: int, run: Run) -> None:
        known = self.decided.get(number)
        if known is None or run.length < known.length:
            self.decided[number] = run
