"""Runs a check under its limits, and reports a check that was abandoned before it had a report."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, suppress

from dsmc.base.budget import hurry
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, use_allowance
from dsmc.checker.expectations import PropertyNode, unexpected
from dsmc.checker.known import KnownResults
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result, Surprise
from dsmc.checker.verdicts import has_counterexample
from dsmc.engine.outcome import Limits, Statistics, Verdict
from dsmc.engine.stop import FIRST_FOUND, INTERRUPTED, Cause, catch_stop, cause_of
from dsmc.frontend.compile import program_of
from dsmc.frontend.guarantees import list_properties
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.models import ExpectCount, ExpectCovered
from dsmc.ir.expr import TRUE
from dsmc.ir.protocol import Program
from dsmc.ir.system import Invariant, NoError, System

#: The time for checking the types after a limit, which gives the exact names of the guarantees.
_NAMING_SECONDS = 1.0


def enforce_limits(limits: Limits) -> AbstractContextManager[None]:
    """Enforce the time that is left of these limits, and their memory."""
    total = None if limits.seconds is None else limits.all_seconds
    spent = limits.all_seconds - (limits.seconds or 0)
    return enforce(total, limits.memory, spent)


def run_limited(
    check: Callable[[], Report], limits: Limits, report_stop: Callable[[str, float], Report]
) -> Report:
    """Return the report of a check, even if a limit, Ctrl-C or lack of memory ends it in any phase.

    In that case, `report_stop` makes the report from the reason and the seconds that have passed.
    """
    began = time.perf_counter()
    report = None
    with catch_stop() as caught, enforce_limits(limits):
        report = check()
    if report is None:  # `catch_stop` has swallowed the exception that ended the check
        return report_stop(caught.reason, time.perf_counter() - began)
    # Ctrl-C may have come after the last poll.
    return replace(report, interrupted=True) if caught.reason else report


def report_abandoned(
    job: Job,
    options: Options,
    known: KnownResults,
    stop: str,
    seconds: float,
) -> Report:
    """Build the report of a check that a limit or Ctrl-C has ended outside a search.

    The verdicts that were `known` by then are kept, and all others are unknown. Under `--first`, a known
    counterexample is all that the user asked for, so the limit is not reported.
    """
    if known.system and known.decided:
        is_enough = options.first and has_counterexample(known.decided.values())
        if is_enough and cause_of(stop) is not Cause.INTERRUPTED:
            stop = FIRST_FOUND
        system = replace(known.system, properties=known.list_properties())
        return _report_known(job, system, known.decided, stop, seconds)
    return _report_undecided(job, options, stop, seconds)


def _report_undecided(job: Job, options: Options, stop: str, seconds: float) -> Report:
    """Report a check that was stopped before it decided anything.

    The type checker gets another second, so that the properties have the same names as in a full report.
    """
    program = None
    with (
        catch_stop() as caught,
        suppress(Mistakes),
        use_allowance(),
        enforce(_NAMING_SECONDS, options.limits.memory),
    ):
        program = program_of(job)  # cached, unless the stop came during the type check
    if caught.is_interrupt:
        stop = INTERRUPTED
    return report_unknown(job, options, stop, program, seconds)


@hurry()
def _list_properties(job: Job, program: Program | None) -> tuple[str, ...]:
    """List the names of a job's properties, for the report of a check that ended before it had a system.

    The list is never empty, because a report without results would look as if everything held.
    """
    if program is None:
        names = list(_list_written_names(job))
    else:
        names = [prop.name for prop in program.properties]
        for promise in program.promises:
            names += list_properties(program, promise)
    return tuple(dict.fromkeys(names)) or ("all properties",)


def _list_written_names(job: Job) -> Iterator[str]:
    """Yield the names of the properties as the text has them. A guarantee's parts need the types."""
    for item in list_items(job.files):
        for node in inside(item):
            if isinstance(node, PropertyNode):
                yield node.name.text
            elif isinstance(node, ast.Guarantee):
                yield node.name
            elif isinstance(node, ast.NoAnomaly):
                yield f"no_{node.name}"
            elif isinstance(node, ast.NoDeadlock):
                yield "no_deadlock"


def report_unknown(
    job: Job, options: Options, stop: str, program: Program | None = None, seconds: float = 0.0
) -> Report:
    """Report a check that decided nothing, with an empty system and placeholder properties."""
    names = options.properties or _list_properties(job, program)
    properties = tuple(Invariant(name, TRUE) for name in names)
    system = System(job.path.stem, (), (), (), (), (), properties)
    results = tuple(Result(prop, Verdict.UNKNOWN, note=stop) for prop in properties)
    unmet = tuple(Surprise(f"{name} is decided", stop, name, unknown=True) for name in names)
    return replace(_report_stop(job, system, results, unmet, stop, seconds), is_compiled=False)


def _report_known(
    job: Job, system: System, decided: Mapping[str, Result], stop: str, seconds: float
) -> Report:
    """Report a stopped check: the results that it had `decided`, and "unknown" for the rest."""
    listed = (
        prop for prop in system.properties if prop.name in decided or not isinstance(prop, NoError)
    )
    results = tuple(
        decided.get(prop.name) or Result(prop, Verdict.UNKNOWN, note=stop) for prop in listed
    )
    unmet = tuple(unexpected(job, results))
    # Range errors, counts and coverage are open even if every listed property is decided.
    needs_more = any(isinstance(e, ExpectCount | ExpectCovered) for e in job.expectations)
    if needs_more or cause_of(stop) is not Cause.FIRST_FOUND:
        unmet += (Surprise("the check finishes", stop, unknown=True),)
    return _report_stop(job, system, results, unmet, stop, seconds)


def _report_stop(
    job: Job,
    system: System,
    results: tuple[Result, ...],
    unmet: tuple[Surprise, ...],
    stop: str,
    seconds: float,
) -> Report:
    """Assemble the report of a stopped check, which has no counts of states."""
    statistics = Statistics(0, 0, 0, 0, 0, 0.0, complete=False, stopped=stop, preparation=seconds)
    interrupted = cause_of(stop) is Cause.INTERRUPTED
    return Report(job, system, results, statistics, unmet, interrupted=interrupted)
