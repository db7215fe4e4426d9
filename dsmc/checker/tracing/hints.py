"""Hints for violations that may be mistakes in how a property or an action is declared."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from itertools import islice

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.names import written
from dsmc.traces.explanation.cone import Cone
from dsmc.traces.explanation.why import decide
from dsmc.traces.model import Trace
from dsmc.traces.runs.steps import steps_of
from dsmc.traces.wording.forever import UNFAIR

#: A hint is given unless this many states show that it cannot help.
_STATES = 200


def find_hint(
    machine: PythonMachine, prop: y.Property, run: Run, trace: Trace, *, fair: bool
) -> str:
    """Return a hint if a counterexample may be due to a slip in the spec and not to its design, or else "".

    The slips are a plain `action` that should be `fair`, and a goal that was written as an invariant.
    """
    if isinstance(prop, y.Temporal):
        is_unfair = fair and any(UNFAIR in reason for reason in trace.reasons)
        return _suggest_fairness(_list_neglected(machine, prop, run)) if is_unfair else ""
    if y.is_never_stuck(prop) and run.start is not None:
        from dsmc.traces.runs.stuck import get_work_explorer

        return _suggest_fairness(get_work_explorer(machine, prop).list_helpful_requests(run))
    is_generated = any(prop.name in observer.properties for observer in machine.system.observers)
    if is_generated or y.find_refinement(prop):
        return ""
    if isinstance(prop, y.Quiescent):
        steps = _list_optional_steps(machine, prop, run.states[-1:])
        return _suggest_fairness(steps) if steps and _may_become_true(machine, prop, run) else ""
    fails_at_start = run.length == 0
    if isinstance(prop, y.Invariant) and fails_at_start and _is_goal(machine, prop, run):
        return (
            f"an invariant must hold from the start; if `{prop.name}` is a goal,"
            " write `quiescent`, `eventually` or `reachable`"
        )
    return ""


def _suggest_fairness(steps: Iterable[TracedStep]) -> str:
    """Return the hint to declare the actions of these steps `fair`, or "" if there are none."""
    origins = (step.action.origin for step in steps)
    names = ", ".join(
        dict.fromkeys(f"`{written(origin.starts or origin.text)}`" for origin in origins)
    )
    if not names:
        return ""
    return f"a plain `action` ({names}) never has to run; if it must, write `fair action`"


def _list_neglected(machine: PythonMachine, prop: y.Temporal, lasso: Run) -> list[TracedStep]:
    """Return the optional steps that the cycle of a lasso could take, but never does."""
    cycle = steps_of(machine, prop, lasso)[lasso.start :]
    taken = {(step.action.name, step.labels) for step in cycle}
    steps = _list_optional_steps(machine, prop, lasso.states[lasso.start :])
    return [step for step in steps if (step.action.name, step.labels) not in taken]


def _list_optional_steps(
    machine: PythonMachine, prop: y.Property, states: Sequence[State]
) -> list[TracedStep]:
    """Return the steps from some states that can affect a property, but that no fairness forces to happen."""
    unfair_actions = [
        action
        for action in machine.system.actions
        if action.fairness is y.Fairness.NONE
        and action.origin.kind in (y.Kind.ACTION, y.Kind.REQUEST)
        and not action.origin.variants
    ]
    if not unfair_actions:
        return []
    cone_of_influence = Cone(machine.system, prop)
    return [
        step
        for state in states
        for step in machine.steps_from(state, unfair_actions)
        if step.target not in (None, state) and cone_of_influence.contains(step)
    ]


def _is_goal(machine: PythonMachine, prop: y.Invariant, run: Run) -> bool:
    """Return whether an invariant is false in every initial state, and may be true later."""
    system = machine.system
    reads = set(looked_at([prop.expr], system.functions_by_name))
    if all(reads.isdisjoint(s.assigned(action.body)) for action in system.actions):
        return False
    is_true_at_first = any(
        _is_true(machine, prop, state) for state in islice(machine.starts, _STATES)
    )
    return not is_true_at_first and _may_become_true(machine, prop, run)


def _may_become_true(machine: PythonMachine, prop: y.Invariant | y.Quiescent, run: Run) -> bool:
    """Return whether the system's own steps may make a property's condition true after a run.

    If not, a hint would be useless. The search is short, and the answer is yes if it is inconclusive.
    """
    if machine.is_sampled or machine.system.observers:  # their steps call a solver or a checker
        return True
    actions = [action for action in machine.system.actions if action.origin.kind.is_own]
    seen = {run.states[-1]}
    queue = deque(seen)
    while queue:
        for step in machine.steps_from(queue.popleft(), actions):
            if step.target is not None and step.target not in seen:
                if len(seen) == _STATES or _is_true(machine, prop, step.target):
                    return True
                seen.add(step.target)
                queue.append(step.target)
    return False


def _is_true(machine: PythonMachine, prop: y.Invariant | y.Quiescent, state: State) -> bool:
    return bool(decide(prop.expr, make_world(machine.system, machine.decode(state)), {}))
