"""Continue a finite run until it comes to rest or repeats itself, giving every fair step its turn."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.accelerated.leaps import Leaps
from dsmc.backends.python.machine import Owed, PythonMachine
from dsmc.engine.outcome import Run
from dsmc.ir import stmt as s
from dsmc.ir.access import head_of, variables_in
from dsmc.ir.system import Action, Fairness, System
from dsmc.reduce.delays.step import find_delay

#: The most steps that are added to a run.
_MOST_STEPS = 1_000


def propose_lassos(machine: PythonMachine, run: Run) -> Iterator[Run]:
    """Yield ever longer lassos that begin with a run. The caller tests whether their cycles are fair."""
    fair_actions = [a for a in machine.system.actions if a.fairness is not Fairness.NONE]
    delay = find_delay(machine.system)
    leaps = Leaps(machine.system) if delay else None
    most_ticks = 1 if delay and _may_skip_strong_step(machine.system, delay) else None
    path = list(run.states)
    constraints: list[Owed | None] = [None] * run.length
    first_visits = {path[-1]: len(path) - 1}
    last_turns: dict[Owed | None, int] = {}

    for turn in range(_MOST_STEPS):
        state = path[-1]
        steps = machine.steps_from(state, fair_actions)
        moves = [step for step in steps if step.target not in (None, state)]
        if not moves:
            yield Run(tuple(path), start=len(path) - 1)
            return

        # The fairness constraint that has waited longest goes next.
        step = min(moves, key=lambda move: last_turns.get(move.owed, -1))
        last_turns[step.owed] = turn
        target = step.target
        if leaps and step.action is delay:
            target = leaps.take(state, leaps.measure(state, most_ticks))

        path.append(target)
        constraints.append(step.owed)
        if target in first_visits:
            yield Run(tuple(path), start=first_visits[target], owed=tuple(constraints))
        else:
            first_visits[target] = len(path) - 1


def _may_skip_strong_step(system: System, delay: Action) -> bool:
    """Return whether a strongly fair step might be enabled only in the middle of a wait."""
    times = s.assigned(delay.body).difference(system.channels)
    return any(
        not times.isdisjoint(variables_in([*head_of(action), *s.all_exprs(action.body)]))
        for action in system.actions
        if action.fairness is Fairness.STRONG and action is not delay
    )
