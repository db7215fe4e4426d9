"""`shown` and `believed` of earlier releases' `dsmc.checker.api`. `judge_run` replaces both."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.options import Options
from dsmc.checker.results import Result
from dsmc.checker.verdicts import SPURIOUS, collect_evidence
from dsmc.engine.outcome import Run, Verdict
from dsmc.frontend.project import Job
from dsmc.ir.system import Property
from dsmc.traces.runs.validate import Artefact


def shown(
    job: Job,
    machine: PythonMachine,
    prop: Property,
    verdict: Verdict,
    run: Run,
    *,
    fair: bool = True,
    causes: bool = True,
) -> Result:
    """Describe a run under a given verdict. Raises `ReplayError` if the validator rejects it."""
    number = machine.system.properties.index(prop)
    options = Options(fair=fair, minimise=causes)
    return collect_evidence(job, machine, number, run, options).describe(number, verdict)


def believed(result: Result) -> Result:
    """Return the result, or "unknown" if its counterexample may be spurious."""
    if result.artefacts & {Artefact.MISSING_ARRIVAL, Artefact.MISSING_STEP}:
        return Result(result.prop, Verdict.UNKNOWN, note=SPURIOUS)
    return result
