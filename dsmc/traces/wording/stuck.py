"""The sentences of a run that gets stuck: its point of no return, and why its loop does not help."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Run
from dsmc.ir import system as y
from dsmc.ir.goals import find_saga_observer
from dsmc.ir.history import BROKEN
from dsmc.traces.record.data import AnyTrace
from dsmc.traces.record.phrases import Phrase, fill, quote
from dsmc.traces.record.threads import name_node
from dsmc.traces.runs.lasso import States
from dsmc.traces.runs.steps import steps_of
from dsmc.traces.runs.stuck import get_work_explorer
from dsmc.traces.wording.conditions import explain
from dsmc.traces.wording.forever import ReplayedLasso, describe_undelivered
from dsmc.traces.wording.waiting import waiting


def explain_false_goal(machine: PythonMachine, prop: y.Quiescent, run: Run) -> list[str]:
    """Say why the lost goal is false in the last state of a run. A guarantee has a diagnosis instead."""
    system = machine.system
    if any(prop.name in observer.properties for observer in system.observers):
        return []
    goal = get_work_explorer(machine, prop).find_lost_goal(run)
    return explain(make_world(system, machine.decode(run.states[-1])), goal.shown, {})


def explain_stuck_run(
    trace: AnyTrace, machine: PythonMachine, prop: y.Quiescent, run: Run
) -> AnyTrace:
    """Add what waits forever to a trace, and mark its point of no return if that is known exactly."""
    lasso = ReplayedLasso(run, tuple(steps_of(machine, prop, run)), trace.lanes, trace.messages)
    waits = _describe_waits(machine, lasso, trace.states[run.start : -1])
    trace = replace(trace, reasons=(*trace.reasons, *waits))
    if diagnosis := trace.diagnosis:  # its details are shown in place of the reasons
        trace = replace(trace, diagnosis=replace(diagnosis, details=(*diagnosis.details, *waits)))

    claim = _describe_lost_goal(machine, prop, run)
    point = get_work_explorer(machine, prop).find_point_of_no_return(run, trusts_graph=True)
    if not point.is_exact:
        return replace(trace, decisive=None, certain_after=point.step, turning_point=claim)
    steps = list(trace.steps)
    steps[point.step] = replace(steps[point.step], is_merged=False)  # it needs its own row
    return replace(trace, steps=tuple(steps), decisive=point.step, turning_point=claim)


def _describe_lost_goal(machine: PythonMachine, prop: y.Quiescent, run: Run) -> str:
    """Return what work cannot achieve after the point of no return."""
    sagas = find_saga_observer(machine.system, prop)
    if sagas and machine.decode(run.states[-1])[sagas.variable] != BROKEN:
        template = "at least one saga of {} stays unfinished, whatever work is done"
        return fill(template, quote(sagas.history.name))

    claim = Phrase("no work can make ", quote(prop.name), " true")
    node = get_work_explorer(machine, prop).find_lost_goal(run).node
    return Phrase(claim, " for ", node) if node else claim


def _describe_waits(machine: PythonMachine, lasso: ReplayedLasso, loop: States) -> list[str]:
    """Explain the messages that the loop never receives, and the threads that take no step in it."""
    system = machine.system
    undelivered = dict.fromkeys(describe_undelivered(machine, lasso, loop))
    running = {(step.action.name, name_node(step)) for step in lasso.steps[lasso.run.start :]}
    return [*undelivered, *waiting(system, make_world(system, loop[0]), running)]
