"""Why a run decides a property: the sentences of a trace that say so."""

from __future__ import annotations

from dsmc.backends.python.worlds import make_world
from dsmc.ir import system as y
from dsmc.ir.system import Property, System
from dsmc.ir.types import Value
from dsmc.traces.record.data import Step
from dsmc.traces.record.phrases import Phrase, Prose, StepRef, fill
from dsmc.traces.wording.conditions import explain


def headline(prop: Property, steps: int) -> str:
    """What the run shows, in one line."""
    after = f"after {_steps(steps)}" if steps else "in an initial state"
    match prop:
        case y.Reachable():
            return f"{prop.name} is reached {after}"
        case y.Fires():
            return f"{prop.name}: the action is taken {after}"
        case y.Scenario():
            return f"{prop.name} is possible, in {_steps(steps)}"
        case y.Quiescent():
            return f"{prop.name} is violated {after}, in a quiescent state"
        case y.NoDeadlock():
            return f"deadlock {after}"
        case y.Assertion():
            return Phrase("an assertion fails in ", StepRef(steps))
        case y.NoError():
            return Phrase("a value is undefined or out of range in ", StepRef(steps))
        case y.Transition():
            return fill("{} is violated by {}", prop.name, StepRef(steps))
        case _:
            return f"{prop.name} is violated {after}"


def _steps(count: int) -> str:
    return f"{count} step{'s' * (count != 1)}"


def reasons(
    system: System, prop: Property, states: list[dict[str, Value]], steps: list[Step]
) -> list[str]:
    """Why, one sentence each."""
    world = make_world(system, *reversed(states[-2:]))
    match prop:
        case y.NoError():
            error = steps[-1].error
            return [fill("{}: {}", StepRef(len(steps) - 1), Prose(error))] if error else []
        case _ if not states or y.find_refinement(prop):  # see `explain_refinement`
            return []
        case _ if any(prop.name in observer.properties for observer in system.observers):
            from dsmc.traces.wording.waiting import stuck

            return stuck(system, world) if isinstance(prop, y.Quiescent) else []  # see `diagnose`
        case y.Quiescent():
            from dsmc.traces.wording.waiting import waiting

            return [*explain(world, prop.shown or prop.expr, {}), *waiting(system, world)]
        case y.Invariant() | y.Transition():
            return explain(world, prop.shown or prop.expr, {})
        case y.Reachable():
            return explain(world, prop.shown or prop.expr, {}, wanted=True)
        case y.NoDeadlock():
            from dsmc.traces.wording.waiting import stuck

            return stuck(system, world)
        case _:  # for an assertion, see `add_outcomes`
            return []
