"""The rows of the baseline, and how one is measured."""

from __future__ import annotations

import multiprocessing
import re
import time
from collections.abc import Iterable, Iterator
from concurrent.futures.process import BrokenProcessPool, ProcessPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench import ROOT
from bench.designs.invariants import LARGE, SHIPPED
from bench.designs.ladder.cases import Case, list_verdict_cases
from bench.designs.wide.main import FILES, MODELS
from bench.mechanisms.baseline.costs import CostCounter
from bench.mechanisms.baseline.records import Record
from bench.mechanisms.verdict_worker import limit_cpu
from dsmc import Options, Report, Result, Verdict, load
from dsmc.analyses.prove import prove
from dsmc.base.work import measure_work
from dsmc.checker.api import check
from dsmc.checker.results import Aim, LogEntry
from dsmc.frontend.project import Job

#: The rows of `dsmc prove`. All others are checked.
PROOFS = [Case(f"prove {name}", ROOT / "specs" / f"{name}.dsm", model="") for name in SHIPPED]


class Measurement(NamedTuple):
    """The record of a row, and a timing that varies too much to be recorded."""

    record: Record
    #: The share of the check's time that its deciding attempts took. None for `dsmc prove`.
    deciding_share: float | None = None


_UNFINISHED = Measurement(Record(None, "", {}))


def list_rows() -> Iterator[Case]:
    """Yield the models of the benchmarks `ladder`, `wide`, `invariants` and `field`."""
    yield from list_verdict_cases(quick=False)
    for design, path in sorted(FILES.items()):
        yield from (Case(f"wide {design} {model}", path, model) for model in MODELS)
    for name, arguments in LARGE.items():
        models, constants, selected = (re.findall(rf" -{flag} (\S+)", arguments) for flag in "mDp")
        body = "; ".join(f"const {constant}" for constant in constants)
        path = ROOT / arguments.split()[0]
        yield Case(
            f"invariant {name}",
            path,
            models[0] if models else "variant",
            body=body,
            selected=" ".join(selected),
        )
    yield from PROOFS
    for path in sorted(ROOT.glob("bench/designs/field/*.dsm")):
        yield Case(f"field {path.stem}", path, model="")


def load_job(case: Case) -> Job:
    """Return the job that a row checks."""
    with TemporaryDirectory(prefix="bench-") as folder:
        path = case.write(Path(folder)) if case.body else case.spec
        return next(job for job in load(path) if case.model in ("", job.name))


def measure_row(case: Case, seconds: int) -> Measurement:
    """Check a row in a process of its own, for at most some CPU seconds."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        try:
            return pool.submit(_measure, case, seconds).result()
        except BrokenProcessPool:  # it did not report soon after its limit
            return _UNFINISHED


def _measure(case: Case, seconds: int) -> Measurement:
    """A time limit in the options would change the schedule, so the check is interrupted instead."""
    limit_cpu(seconds)
    counter = CostCounter()
    began = time.perf_counter()
    job = load_job(case)
    selected, before = tuple(case.selected.split()), measure_work()
    try:
        if case in PROOFS:
            verdicts = _list_verdicts(prove(job).results)
            proof_work = round(measure_work() - before, 2)
            return Measurement(Record(proof_work, "induction", verdicts, counter.read()))
        report = check(job, Options(selected, threads=1, minimise=False))
    except KeyboardInterrupt:
        return _UNFINISHED

    work = None if report.interrupted else round(sum(entry.work for entry in report.attempts), 2)
    deciding = _list_deciding_attempts(report)
    techniques = "; ".join(sorted(set(map(name_technique, deciding))))
    share = sum(entry.seconds for entry in deciding) / (time.perf_counter() - began)
    costs = None if report.interrupted else counter.read()
    return Measurement(Record(work, techniques, _list_verdicts(report.results), costs), share)


def _list_verdicts(results: Iterable[Result]) -> dict[str, str]:
    return {one.name: one.verdict.value for one in results if one.verdict is not Verdict.UNKNOWN}


def _list_deciding_attempts(report: Report) -> list[LogEntry]:
    """Return the last attempt that decided each property. Shortening and reviews decide nothing."""
    unassigned = set(_list_verdicts(report.results))
    deciding = []
    for entry in reversed(report.attempts):
        if entry.reason == "shortest_trace" or entry.aim is not Aim.VERDICTS:
            continue
        if unassigned.intersection(entry.decided):
            deciding.append(entry)
            unassigned.difference_update(entry.decided)
    return deciding


def name_technique(entry: LogEntry) -> str:
    """Return the variant, the reason and the engine of an attempt."""
    engine = entry.statistics.engine.name if entry.statistics else ""
    return ", ".join(filter(None, (entry.variant, entry.description, engine)))
