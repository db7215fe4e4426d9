"""The sentences of a run that gets stuck: its point of no return, and why its loop does not help."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Run
from dsmc.ir import system as y
from dsmc.traces.explanation.why import make_world
from dsmc.traces.record.data import AnyTrace
from dsmc.traces.record.phrases import Phrase, quote
from dsmc.traces.record.threads import name_node
from dsmc.traces.runs.lasso import States
from dsmc.traces.runs.stuck import get_work_explorer
from dsmc.traces.wording.conditions import explain
from dsmc.traces.wording.forever import ReplayedLasso, describe_undelivered
from dsmc.traces.wording.waiting import waiting


def mark_point_of_no_return(
    trace: AnyTrace, machine: PythonMachine, prop: y.Quiescent, run: Run
) -> AnyTrace:
    """Make the step after which every state is stuck the decisive one."""
    point = get_work_explorer(machine, prop).find_point_of_no_return(run)
    claim = Phrase("no work can make ", quote(prop.name), " true")
    if not point.is_exact:
        claim = Phrase(claim, " (perhaps already earlier)")

    if diagnosis := trace.diagnosis:  # its details are shown in place of the reasons
        details = (*diagnosis.details, *trace.reasons)
        trace = replace(trace, diagnosis=replace(diagnosis, details=details))

    steps = list(trace.steps)
    steps[point.step] = replace(steps[point.step], is_merged=False)  # it needs its own row
    return replace(trace, steps=tuple(steps), decisive=point.step, turning_point=claim)


def list_stuck_reasons(
    machine: PythonMachine, prop: y.Quiescent, lasso: ReplayedLasso, states: States
) -> list[str]:
    """Say why the condition is false in the loop, and what waits there forever."""
    system = machine.system
    reasons = []
    is_guarantee = any(prop.name in observer.properties for observer in system.observers)
    if not is_guarantee:  # that has a diagnosis instead
        reasons += explain(make_world(system, states[-1]), prop.shown or prop.expr, {})
    reasons += dict.fromkeys(describe_undelivered(machine, lasso, states[lasso.run.start : -1]))

    # A thread that takes no step in the loop waits forever.
    running = {(step.action.name, name_node(step)) for step in lasso.steps[lasso.run.start :]}
    return reasons + waiting(system, make_world(system, states[-1]), running)
