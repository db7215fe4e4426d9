"""Confirms on a fresh machine that a run fails without the node that a picture calls a bystander."""

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.worlds import make_world
from dsmc.engine.outcome import Run
from dsmc.ir.system import Quiescent
from dsmc.traces.explanation.why import decide
from dsmc.traces.runs.validate import decides


def fails_without(trace, run, node):
    """Take those steps of the other nodes that remain enabled, and look for the violation."""
    machine = build_machine(run.system)
    first = trace.execution.first
    machine.admit([first, *(step.target for step in run.steps[1:] if step.target is not None)])
    number = [prop.name for prop in run.system.properties].index(trace.name)
    prop = run.system.properties[number]

    states = {first}
    for position, original in enumerate(run.steps[1:], start=1):
        if run.find_actor(position) == node:
            continue
        targets = set()
        for state in states:
            for step in machine.steps_from(state, [original.action]):
                if step.key != original.key:
                    continue
                if not isinstance(prop, Quiescent) and _violates(machine, number, state, step):
                    return True
                targets.add(step.target)
        states = targets - {None} or states
    return isinstance(prop, Quiescent) and any(
        _is_false(run, prop, machine.decode(state)) for state in states
    )


def _violates(machine, number, state, step):
    if decides(machine, number, Run((state,), in_step=True, target=step.target)):
        return True
    return step.target is not None and decides(machine, number, Run((state, step.target)))


def _is_false(run, prop, state):
    """A guarantee is still violated if its observer has seen the same events."""
    for observer in run.system.observers:
        if prop.name in observer.properties:
            return state[observer.variable] == run.states[-1][observer.variable]
    return not decide(prop.expr, make_world(run.system, state), {})
