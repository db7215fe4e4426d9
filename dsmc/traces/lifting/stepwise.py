"""Lifts a run whose steps correspond one to one to those of the full system.

The actions that a reduced system has kept offer the same choices in the same order. So if its run takes the
third step from a state, the full system takes the third too. A state of the full system lies *above* the
reduced state that stands for it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.expr import TRUE
from dsmc.ir.stmt import Block
from dsmc.ir.types import Type, Value
from dsmc.traces.record.choices import offer_arguments
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.ticks import Ticks


class Lift:
    """Takes the runs of a reduced system, in which some variables are `forgotten`, in the full one."""

    def __init__(
        self, full: PythonMachine, reduced: PythonMachine, forgotten: tuple[str, ...]
    ) -> None:
        self._full = full
        self._reduced = reduced
        self._forgotten = forgotten
        kept = {action.name for action in reduced.system.actions}
        self._actions = [action for action in full.system.actions if action.name in kept]
        self._is_unchanged = (
            full.system.actions is reduced.system.actions
            and full.system.variables is reduced.system.variables
        )

    def run(self, run: Run, accepts: Callable[[Run], bool] = lambda _: True) -> Run:
        """Return the run in the full system. Raises `ReplayError` if there is none that it `accepts`.

        A live variable that has its default value looks reset, so several initial states may fit.
        """
        if self._is_unchanged or not run.states:
            return run

        initial_states, _ = self._full.initial()
        for first in initial_states:
            states = self._follow(first, run.path)
            if states and accepts(lifted := run.with_path(states)):
                return lifted
        raise ReplayError(
            "the counterexample of the reduced system cannot be replayed on the original system"
        )

    def _follow(self, first: State, path: Sequence[State]) -> list[State] | None:
        """Return the states above a reduced path, from a `first` one. Return None if a step has no match."""
        if not self._is_above(first, path[0]):
            return None

        full_ticks = Ticks(self._full)
        reduced_ticks = Ticks(self._reduced)
        states = [first]
        for source, target in pairwise(path):
            # Try a tick first, which is far cheaper than listing all steps.
            tick = reduced_ticks.find(source, target) if target != source else None
            above = full_ticks.take(states[-1], tick.key) if tick else None
            if above is None:
                above = self._step(states[-1], source, target)
            if above is None:
                return None
            states.append(above)
        return states

    def _step(self, full: State, reduced: State, target: State) -> State | None:
        """Return the target of the step from `full` that matches the one from `reduced` to `target`."""
        if self._full.is_sampled:
            # Two systems sample different values of a wide choice, so their steps differ in position.
            return self._step_by_key(full, reduced, target)

        reduced_steps = self._reduced.steps_from(reduced)
        full_steps = self._full.steps_from(full, self._actions)
        if [step.key for step in reduced_steps] != [step.key for step in full_steps]:
            return None
        place = [step.target for step in reduced_steps].index(target)
        above = full_steps[place].target
        return above if above is not None and self._is_above(above, target) else None

    def _step_by_key(self, full: State, reduced: State, target: State) -> State | None:
        """Like `_step`, but match the steps by their actions and arguments."""
        taken = self._reduced.list_steps_between(reduced, target)[0]
        offer_arguments(self._full, taken)
        return self._select_target(self._full.follow_key(full, taken.key), taken)

    def _select_target(self, steps: Iterable[TracedStep], taken: TracedStep) -> State | None:
        """Return the target of a full step that lies above that of the reduced one.

        Slicing and reordering can change the events, so equal ones are only preferred.
        """
        for step in sorted(steps, key=lambda step: step.events != taken.events):
            if step.target is not None and self._is_above(step.target, taken.target):
                return step.target
        return None

    def _is_above(self, full: State, reduced: State) -> bool:
        """Do two states agree in the variables that both have, except where a forgotten one was reset?"""
        full_values = self._full.decode(full)
        reduced_values = self._reduced.decode(reduced)
        for variable in self._reduced.system.variables:
            name = variable.name
            if name not in full_values or full_values[name] == reduced_values[name]:
                continue
            if name not in self._forgotten:
                return False
            if not is_reset(variable.type, full_values[name], reduced_values[name]):
                return False
        return True


class EventLift(Lift):
    """For a reduced system with additional choices. Matches steps by action, effect and events."""

    def _step(self, full: State, reduced: State, target: State) -> State | None:
        taken = self._reduced.list_steps_between(reduced, target)[0]
        name = taken.action.name
        steps = (step for step in self._full.steps_from(full) if step.action.name == name)
        return self._select_target(steps, taken)


class NormalisedLift(Lift):
    """For a reduced system whose steps end with some `code`. Matches steps by action and normal form."""

    def __init__(self, full: PythonMachine, reduced: PythonMachine, code: Block) -> None:
        super().__init__(full, reduced, ())
        origin = y.Origin(y.Kind.ACTION, "normalise")
        action = y.Action(origin.text, (), (), TRUE, code, y.Fairness.NONE, origin)
        self._normaliser = PythonMachine(replace(full.system, actions=(action,)))

    def _step(self, full: State, reduced: State, target: State) -> State | None:
        taken = self._reduced.list_steps_between(reduced, target)[0]
        offer_arguments(self._full, taken)
        actions = [action for action in self._actions if action.name == taken.action.name]
        return self._select_target(self._full.steps_from(full, actions), taken)

    def _is_above(self, full: State, reduced: State) -> bool:
        (step,) = self._normaliser.steps_from(self._normaliser.encode(self._full.decode(full)))
        return self._normaliser.decode(step.target) == self._reduced.decode(reduced)


def is_reset(of: Type, full: Value, reduced: Value) -> bool:
    """Could `reduced` be the `full` value after a reset to the default, of all of it or of some entries?"""
    if reduced == t.default(of):
        return True
    if not isinstance(of, t.Map):
        return False
    default = t.default(of.value)
    return all(after in (before, default) for before, after in zip(full, reduced, strict=True))
