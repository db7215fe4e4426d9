"""Lifts a run whose steps correspond one to one to those of the full system.

A reduced system does step by step what the system does: the actions that it has kept have the same
choices in the same order. So the run is followed by the places of its steps among all steps. It
begins in the first initial state from which that can be done.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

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
        self, full: PythonMachine, less: PythonMachine, forgotten: tuple[str, ...]
    ) -> None:
        self._full, self._less = full, less
        self._forgotten = forgotten
        kept = {action.name for action in less.system.actions}
        self._actions = [action for action in full.system.actions if action.name in kept]
        self._same = (
            full.system.actions is less.system.actions
            and full.system.variables is less.system.variables
        )

    def run(self, run: Run, accepts: Callable[[Run], bool] = lambda _: True) -> Run:
        """The run in the full system. Raises `ReplayError` if there is none that it `accepts`.

        A live variable that has its default value looks reset, so several initial states may fit.
        """
        if self._same or not run.states:
            return run
        found = next(filter(accepts, self._runs(run)), None)
        if found is None:
            raise ReplayError(
                "the counterexample of the reduced system cannot be replayed on the original system"
            )
        return found

    def _runs(self, run: Run) -> Iterator[Run]:
        for first in self._full.initial()[0]:
            if states := self._followed(first, run.states[0], run.path[1:]):
                yield run.with_path(states)

    def _followed(
        self, full: State, less: State, ways: Sequence[State]
    ) -> tuple[State, ...] | None:
        """The states that lie above those of a run; None if one does not."""
        if not self._alike(full, less):
            return None
        states, full_ticks, less_ticks = [full], Ticks(self._full), Ticks(self._less)
        for target in ways:
            tick = less_ticks.find(less, target) if target != less else None
            above = tick and full_ticks.take(states[-1], tick.key)  # far cheaper than `_step`
            if above is None:
                above = self._step(states[-1], less, target)
            if above is None:
                return None
            states.append(above)
            less = target
        return tuple(states)

    def _step(self, full: State, less: State, target: State) -> State | None:
        """Where the step leads in the full system that is one to the target in the reduced."""
        if self._full.is_sampled:
            return self._step_by_key(full, less, target)
        taken, possible = self._less.steps_from(less), self._full.steps_from(full, self._actions)
        if [step.key for step in taken] != [step.key for step in possible]:
            return None
        place = next(i for i, step in enumerate(taken) if step.target == target)
        above = possible[place].target
        return above if above is not None and self._alike(above, target) else None

    def _step_by_key(self, full: State, less: State, target: State) -> State | None:
        """Two systems sample different values of a wide choice, so their steps differ in position."""
        taken = self._less.list_steps_between(less, target)[0]
        offer_arguments(self._full, taken)
        return self._select_target(self._full.follow_key(full, taken.key), taken)

    def _select_target(self, steps: Iterable[TracedStep], taken: TracedStep) -> State | None:
        """Return the target of a full step that lies above that of the reduced one.

        Slicing and reordering can change the events, so equal ones are only preferred.
        """
        targets = (st.target for st in sorted(steps, key=lambda st: st.events != taken.events))
        above = (to for to in targets if to is not None and self._alike(to, taken.target))
        return next(above, None)

    def _alike(self, full: State, less: State) -> bool:
        """Are the states the same, in the variables that both have, but for what was forgotten?"""
        values, types = self._full.decode(full), self._less.system.variables
        rest = self._less.decode(less)
        return all(
            values[v.name] == rest[v.name]
            or (v.name in self._forgotten and is_reset(v.type, values[v.name], rest[v.name]))
            for v in types
            if v.name in values
        )


class EventLift(Lift):
    """For a reduced system with additional choices. Matches steps by action, effect and events."""

    def _step(self, full: State, less: State, target: State) -> State | None:
        taken = self._less.list_steps_between(less, target)[0]
        steps = (st for st in self._full.steps_from(full) if st.action.name == taken.action.name)
        return self._select_target(steps, taken)


class NormalisedLift(Lift):
    """For a reduced system whose steps end with some `code`. Matches steps by action and normal form."""

    def __init__(self, full: PythonMachine, less: PythonMachine, code: Block) -> None:
        super().__init__(full, less, ())
        origin = y.Origin(y.Kind.ACTION, "normalise")
        action = y.Action(origin.text, (), (), TRUE, code, y.Fairness.NONE, origin)
        self._normaliser = PythonMachine(replace(full.system, actions=(action,)))

    def _step(self, full: State, less: State, target: State) -> State | None:
        taken = self._less.list_steps_between(less, target)[0]
        offer_arguments(self._full, taken)
        actions = [action for action in self._actions if action.name == taken.action.name]
        return self._select_target(self._full.steps_from(full, actions), taken)

    def _alike(self, full: State, less: State) -> bool:
        (step,) = self._normaliser.steps_from(self._normaliser.encode(self._full.decode(full)))
        return self._normaliser.decode(step.target) == self._less.decode(less)


def is_reset(of: Type, full: Value, less: Value) -> bool:
    """Was the value set to its default, or that of some nodes?"""
    if less == t.default(of):
        return True
    return isinstance(of, t.Map) and all(
        a == b or b == t.default(of.value) for a, b in zip(full, less, strict=True)
    )
