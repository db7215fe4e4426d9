"""Builds the trace of a validated run and tests its causes.

The results are kept for as long as the machine lives. So a counterexample that was explained for its
announcement is not explained again, and the report has that explanation even after a limit.
"""

from __future__ import annotations

from typing import NamedTuple
from weakref import WeakKeyDictionary

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.defects import contain_defect
from dsmc.base.frozen import replace
from dsmc.base.limits import SHORT_OVERTIME, LimitReached, overtime, require_time
from dsmc.base.source import COMMAND_LINE
from dsmc.checker.details import evaluate_constants, read_configuration
from dsmc.checker.tracing.recording import LONG_RUN, limit_recording
from dsmc.checker.tracing.shown_values import add_shown_values
from dsmc.engine.outcome import Run
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.traces.model import Trace
from dsmc.traces.record.stretches import expand_stretches
from dsmc.traces.replay import record
from dsmc.traces.runs.validate import starts_badly
from dsmc.traces.wording.components import add_lanes

_recorded: WeakKeyDictionary[PythonMachine, dict[object, Trace]] = WeakKeyDictionary()
_explained: WeakKeyDictionary[PythonMachine, dict[object, Trace]] = WeakKeyDictionary()


class Explanation(NamedTuple):
    """A trace to show. If a limit has left it without causes, the `note` says so."""

    trace: Trace
    note: str = ""


def record_run(job: Job, machine: PythonMachine, number: int, run: Run) -> Trace | None:
    """Replay a run, and record what each step does. The result is cached for the machine.

    The trace has no causes yet, and a series of ticks is still one step. There is none if the initialisation
    fails.
    """
    prop = machine.system.properties[number]
    known = _recorded.setdefault(machine, {})
    if not run.states and isinstance(prop, y.Transition):  # it fails in an initial state
        start = next(state for state in machine.starts if starts_badly(machine, prop, state))
        run = Run((start,))
    key = job.name, number, run
    if run.states and key not in known:
        if run.length > LONG_RUN:
            require_time()
        known[key] = record(machine, prop, run, spec=machine.system.title, model=job.name)
    return known.get(key)


def explain_run(
    job: Job, machine: PythonMachine, number: int, run: Run, *, tests_causes: bool
) -> Explanation | None:
    """Build the trace of a run as reports show it, with its causes if `tests_causes` is set.

    The faults that it needs are added later. If a limit stops the search for causes, the result has a note
    and is not cached. Raises `LimitReached` if a limit leaves no time or memory to record the run.
    """
    from dsmc.traces.explanation.causes import add_causes, drop_untested
    from dsmc.traces.wording.causes import state_causes

    known = _explained.setdefault(machine, {})
    key = (job.name, number, run, tests_causes, job.shown)
    if key in known:
        return Explanation(known[key])
    with limit_recording(run):
        recorded = record_run(job, machine, number, run)
    if recorded is None:
        return None

    trace = drop_untested(recorded)
    note = ""
    if tests_causes:
        try:
            with overtime(SHORT_OVERTIME), contain_defect("the search for causes"):
                trace = add_causes(recorded, machine, machine.system.properties[number], job)
        except LimitReached as limit:
            note = f"the search for its causes stopped: {limit}"
    trace = expand_stretches(add_lanes(state_causes(trace)))
    trace = replace(trace, constants=read_configuration(job, evaluate_constants(job)).constants)
    given = [
        name.text for name, _ in job.instance.constants if name.span.source.name == COMMAND_LINE
    ]
    trace = replace(trace, overridden=tuple(name for name in given if name not in job.inferred))
    trace = add_shown_values(job, machine.system, trace)
    if not note:
        known[key] = trace
    return Explanation(trace, note)
