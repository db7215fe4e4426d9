"""Follows a path, which is a list of keys (see `keys.py`), and finds the path of a run."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import NamedTuple

from dsmc.analyses.explorer.keys import (
    Key,
    hash_start,
    hash_steps,
    list_start_variables,
    read_key,
)
from dsmc.analyses.explorer.sampling import offer_values, write_values
from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.alternatives import Decision
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir.system import System
from dsmc.traces.page.document import Data
from dsmc.traces.record.choices import offer_arguments
from dsmc.traces.record.data import Execution
from dsmc.traces.runs.ticks import Ticks, count_leaped

_CACHED_STATES = 1024
_CACHED_KEYS = 20_000
#: A longer text is no number of ticks, and Python might refuse to convert it.
_MOST_DIGITS = 100


class Move(NamedTuple):
    """An enabled step with its key, the choices that it makes, and every digest that names it."""

    key: Key
    step: TracedStep
    decisions: tuple[Decision, ...] = ()
    digests: tuple[str, ...] = ()


class Path(NamedTuple):
    """The part of a requested path that the spec has. A last step that fails adds no state."""

    keys: list[Key]
    states: list[State]
    steps: list[TracedStep]
    #: The position of the first key that matches nothing. If it is 0, this is the first initial state.
    mismatch: int | None = None

    @property
    def has_failed(self) -> bool:
        """Whether its last step has a range error."""
        return len(self.states) == len(self.steps)


class Navigator:
    """The initial states and the steps of a system, by their keys."""

    def __init__(self, system: System) -> None:
        self.machine = _build_machine(system)
        # A sample only grows, so what a key has matched stays valid, but a list of all steps does not.
        self._list_moves = functools.lru_cache(_CACHED_STATES)(self._compute_moves)
        self._list_starts = functools.lru_cache(1)(self._compute_starts)
        self._match_step = functools.lru_cache(_CACHED_KEYS)(self._find_step)
        self._match_start = functools.lru_cache(_CACHED_STATES)(self._find_start)

    def list_starts(self) -> dict[State, tuple[Decision, ...]]:
        """Return the initial states, each with the choices that lead to it."""
        return self._list_starts(self.machine.count_samples())

    def list_moves(self, state: State) -> list[Move]:
        """Return the enabled steps. Several may have the same result, and even the same key."""
        return self._list_moves(state, self.machine.count_samples())

    def name_start(self, state: State) -> Key:
        """Return the key of an initial state."""
        starts = self.list_starts()
        variables = list_start_variables(self.machine, list(starts))
        digest = hash_start(self.machine.system, self.machine.decode(state), variables)
        return Key(digest, self._write_values(starts[state]), variables)

    def follow(self, requested: Sequence[object]) -> Path:
        """Take the steps of a path in JSON, up to the first that the spec does not have."""
        first_key, *keys = [read_key(data) for data in requested] or [Key()]
        start = None if first_key is None else self._match_start(first_key)
        if start is None:
            return self.follow([])._replace(mismatch=0)

        path = Path(keys=[start[0]], states=[start[1]], steps=[])
        for position, key in enumerate(keys, start=1):
            can_go_on = key is not None and not path.has_failed
            move = self._match_step(path.states[-1], key) if can_go_on else None
            if move is None:
                return path._replace(mismatch=position)
            path.keys.append(move.key)
            path.steps.append(move.step)
            if move.step.target is not None:
                path.states.append(move.step.target)
        return path

    def _compute_starts(self, _samples: int) -> dict[State, tuple[Decision, ...]]:
        return self.machine.map_start_decisions()

    def _compute_moves(self, state: State, _samples: int) -> list[Move]:
        steps = self.machine.list_alternatives(state)
        moves = []
        for (step, decisions), digests in zip(
            steps, hash_steps(self.machine, state, steps), strict=True
        ):
            key = Key(digests[0], self._write_values(decisions))
            moves.append(Move(key, step, decisions, tuple(digests)))
        return moves

    def _write_values(self, decisions: Sequence[Decision]) -> tuple[tuple[str, str], ...]:
        return write_values(decisions) if self.machine.is_sampled else ()

    def _find_start(self, key: Key) -> tuple[Key, State] | None:
        """Return the only initial state that a key fits, with the key that it has now."""
        machine = self.machine
        offer_values(machine, key.values)
        fitting = list(self.list_starts())
        if key.digest:
            fitting = [
                state
                for state in fitting
                if hash_start(machine.system, machine.decode(state), key.variables) == key.digest
            ]
            if len(fitting) != 1:
                return None
        return self.name_start(fitting[0]), fitting[0]

    def _find_step(self, state: State, key: Key) -> Move | None:
        if key.ticks:
            leap = self._take_leap(state, key.ticks)
            return None if leap is None else Move(key, leap)
        offer_values(self.machine, key.values)
        return next((move for move in self.list_moves(state) if key.digest in move.digests), None)

    def _take_leap(self, state: State, ticks: str) -> TracedStep | None:
        leaps = self.machine.leaps
        if leaps is None or not ticks.isdecimal() or len(ticks) > _MOST_DIGITS:
            return None
        target = leaps.take(state, int(ticks))
        return None if target is None else Ticks(self.machine).find_leap(state, target)


def _build_machine(system: System) -> PythonMachine:
    if not is_too_wide(system):
        return LeapingMachine(system)
    from dsmc.backends.symbolic.randomised import RandomisedMachine

    return RandomisedMachine(system, seed=0)


def encode_path(execution: Execution) -> list[Data]:
    """Return the path of a run, as JSON. A step that the system does not offer gets a key that fits none."""
    navigator = Navigator(execution.system)
    for step in execution.steps:
        offer_arguments(navigator.machine, step)
    targets = [step.target for step in execution.steps if step.target is not None]
    states = [execution.first, *targets]
    navigator.machine.admit(states)

    keys = [navigator.name_start(execution.first)]
    for state, step in zip(states, execution.steps, strict=False):
        keys.append(_name_step(navigator, state, step))
    return [key.to_json() for key in keys]


def _name_step(navigator: Navigator, state: State, taken: TracedStep) -> Key:
    if ticks := count_leaped(taken):
        return Key(ticks=str(ticks))

    def describe(step: TracedStep) -> tuple[object, ...]:
        return step.key, step.target, step.error

    moves = [move for move in navigator.list_moves(state) if describe(move.step) == describe(taken)]
    # The events of a step that fails may include those of an earlier branch, so they need not be equal.
    with_same_events = [move for move in moves if move.step.events == taken.events]
    return next((move.key for move in with_same_events or moves), Key())
