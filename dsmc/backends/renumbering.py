"""Moves runs between processes, each of which numbers the states of observers in its own order."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Self

from dsmc.backends.python.machine import PythonMachine, numbered
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.history import INITIAL


class Renumbering:
    """Created in the process that found the runs, and applied in another.

    It identifies an observer's state by a sequence of events that leads to it.
    """

    def __init__(self, machine: PythonMachine, runs: Iterable[Run]) -> None:
        states = {s for run in runs for s in run.path}
        observers = machine.system.observers
        #: For each observer, the event and the earlier state that lead to each state of the runs.
        self._origins = []
        for observer in observers:
            # The observer of a history that no code records has no variable.
            numbers = (machine.decode(state).get(observer.variable, INITIAL) for state in states)
            self._origins.append(numbered(observer).list_origins(numbers))
        #: For each observer, why it could not decide a history, if that happened.
        self._reasons = [numbered(observer).why for observer in observers]
        #: For each observer's variable, the new number of each state. `adopt` fills it.
        self._numbers: dict[str, dict[int, int]] = {}

    def as_data(self) -> list[Any]:
        """Return it in a form that survives JSON."""
        return [self._origins, self._reasons]

    @classmethod
    def from_data(cls, machine: PythonMachine, data: list[Any]) -> Self:
        """Undo `as_data`."""
        restored = cls(machine, ())
        restored._origins, restored._reasons = data
        return restored

    def adopt(self, machine: PythonMachine) -> None:
        """Replay the events in this process's observers, and tell them why any was undecided."""
        observers = machine.system.observers
        for observer, origins, why in zip(observers, self._origins, self._reasons, strict=True):
            numbering = numbered(observer)
            numbering.remembers.undecided_reason = numbering.why or why
            local_numbers = self._numbers.setdefault(observer.variable, {})
            for number, (event, before, arguments) in origins:
                local_before = local_numbers.get(before, before)
                local_numbers[number] = numbering.after(
                    event, local_before, _restore_tuples(arguments)
                )

    def translate(self, machine: PythonMachine, run: Run) -> Run:
        """Return one of the runs with this process's numbers, after `adopt`."""
        if not (self._numbers and run.states):
            return run  # which keeps the identity of `NOT_TOLD`

        def renumber(state: State) -> State:
            values = machine.decode(state)
            for name, numbers in self._numbers.items():
                if name in values:
                    values[name] = numbers.get(values[name], values[name])
            return machine.encode(values)

        return run.with_path(map(renumber, run.path))


def _restore_tuples(value: Any) -> Any:
    """Undo JSON, which turns the tuples in a register into lists."""
    return tuple(map(_restore_tuples, value)) if isinstance(value, list | tuple) else value
