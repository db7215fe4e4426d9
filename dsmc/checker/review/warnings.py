"""Adds to a report the warnings and the configuration that qualify its verdicts."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

from dsmc.base.budget import hurry
from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.defects import collect_defects, contain_defect
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import SHORT_OVERTIME, LimitReached, enforce, overtime, use_allowance
from dsmc.base.phases import phase
from dsmc.checker.cache.store import Cache
from dsmc.checker.configuration import Configuration, evaluate_configuration, read_configuration
from dsmc.checker.failed_reviews import add_missing_review, catch_failed_review
from dsmc.checker.limited import enforce_limits
from dsmc.checker.nested import Check
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Result
from dsmc.checker.review.availability import warn_of_availability
from dsmc.checker.review.hazards.endless import examine_rest
from dsmc.checker.review.punctuality import examine_waits, list_unexamined_waits, relies_on_all_runs
from dsmc.checker.review.unseen_rows import list_unseen_rows
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import INTERRUPTED, catch_stop
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import list_static_warnings
from dsmc.frontend.typecheck.models import ExpectProperty
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir.protocol import Program
from dsmc.ir.system import NoDeadlock, NoError, System

_EVALUATION_SECONDS = 1.0
#: The longest time by which warnings may delay a search, and the share of its time limit.
_EARLY_SECONDS = 2.0
_EARLY_SHARE = 0.25
#: These warnings wait for the search for excused runs, which may refute them.
_REFUTABLE = ("D807", "D865")


def find_early_warnings(job: Job, limits: Limits) -> tuple[Diagnostic, ...]:
    """Return the warnings that need no search, as far as they are found quickly. An invalid spec has none.

    The review after the search completes them, and reports it if that fails.
    """
    if check_spec(job.files, job.instance).program is None:
        return ()
    seconds = _EARLY_SECONDS
    if limits.seconds is not None:
        seconds = min(seconds, _EARLY_SHARE * limits.seconds)

    warnings: list[Diagnostic] = []
    with (
        suppress(Mistakes, LimitReached, MemoryError),
        collect_defects(),
        contain_defect("the search for warnings"),
        enforce(seconds, limits.memory),
    ):
        warnings.extend(list_static_warnings(job))  # `extend` keeps those that precede a limit
    return _sort(warning for warning in warnings if warning.code not in _REFUTABLE)


def find_warnings(
    job: Job, results: Iterable[Result] = (), variants: Iterable[System] = ()
) -> tuple[Diagnostic, ...]:
    """Return the warnings for an analysis, whose `results` may come from changed programs.

    `variants` are the systems that it checked with faults that the job does not declare.
    """
    results = tuple(results)
    with overtime(SHORT_OVERTIME):
        warnings = _generate(job, results, variants=variants)
        waits = examine_waits(Check(job, Options(), Runner(Limits())), is_relied_on=True)
        return _sort((*waits, *warnings, *examine_rest(job, results).warnings))


def _generate(
    job: Job,
    results: tuple[Result, ...],
    check: Check | None = None,
    variants: Iterable[System] = (),
    on_undecided: Callable[[str], None] = lambda _: None,
    lowered: System | None = None,
) -> Iterator[Diagnostic]:
    """Yield the warnings about a job and its results, the cheap ones first.

    The `check` is given if the results are of the job's own program. `on_undecided` receives a note on each
    warning that was neither confirmed nor refuted. `lowered` is the system of the job with all its
    properties, if that is at hand.
    """
    from dsmc.checker.review.hazards.examination import (
        examine_lassos,
        examine_program,
        examine_variant,
    )
    from dsmc.checker.review.hazards.searches import Searches

    searches = Searches(check or Check(job, Options(), Runner(Limits())))
    with suppress(Mistakes):  # the command reports the errors of a model itself
        yield from list_static_warnings(job)
        program = unchosen(job)
        yield from _advise(job, program, results, is_own_program=check is not None)
        if check:
            yield from warn_of_availability(check, program, results)
        expected = _list_expected_violations(job)
        yield from examine_lassos(program, results, searches if check else None, expected)
        yield from examine_program(
            program, results if check else (), searches, check.cache if check else None, lowered
        )
        for system in variants:
            yield from examine_variant(program, system)
    for note in dict.fromkeys(searches.undecided):
        on_undecided(note)


def _list_expected_violations(job: Job) -> set[str]:
    return {
        e.name
        for e in job.expectations
        if isinstance(e, ExpectProperty) and e.outcome == "violated"
    }


def _advise(
    job: Job, program: Program, results: Iterable[Result], *, is_own_program: bool
) -> Iterator[Diagnostic]:
    """Yield advice on deadlocks and range errors, except those that the model expects."""
    expected = _list_expected_violations(job)
    for result in results:
        trace = result.trace
        if trace is None or trace.execution is None or result.name in expected:
            continue
        if isinstance(result.prop, NoDeadlock) and is_own_program:
            from dsmc.checker.review.advice.idle import advise_on_idle

            yield from advise_on_idle(program, trace, trace.execution.system)
        elif isinstance(result.prop, NoError):
            from dsmc.checker.review.advice.counters import advise_on_counter
            from dsmc.checker.review.advice.untyped_locals import advise_on_local

            if result.verdict is Verdict.VIOLATED:  # and not a counterexample to induction
                yield from advise_on_local(job, program, trace)
            if is_own_program:
                yield from advise_on_counter(program, trace, trace.execution.system)


def _sort(warnings: Iterable[Diagnostic]) -> tuple[Diagnostic, ...]:
    """Return them in source order. Of those that differ only in their example, the first stays."""
    first = {
        (warning.code, warning.span, warning.message): warning
        for warning in reversed(list(warnings))
    }
    return tuple(sorted(first.values(), key=lambda warning: warning.order))


def _recover_configuration(report: Report, limits: Limits) -> Configuration:
    """Evaluate the configuration after a limit or Ctrl-C if that is quick, and otherwise quote it."""
    if report.is_compiled or report.interrupted:
        with catch_stop(), use_allowance(), enforce(_EVALUATION_SECONDS, limits.memory):
            return evaluate_configuration(report.job)
    with hurry():
        return read_configuration(report.job)


def _find_lowered(report: Report, options: Options) -> System | None:
    """Return the system of a report, if it is the ordinary one of the job with all its properties."""
    is_ordinary = options.strategy == "states" and not options.properties
    return report.system if report.is_compiled and is_ordinary else None


@phase("looking for warnings")
def add_basis(report: Report, options: Options, cache: Cache | None) -> Report:
    """Record the configuration, and add the model's warnings to those of the check."""
    is_relied_on = relies_on_all_runs(report.results)
    runner = Runner(Limits())  # the time and memory limits are enforced below
    check = Check(report.job, options, runner, cache).learn_from(report.statistics, report.shortcut)
    lowered = _find_lowered(report, options)
    with hurry():
        report = replace(report, notes=(*list_unseen_rows(report.system), *report.notes))

    # A limit may end the block at any point. Whatever it has found by then is reported.
    configuration = None
    waits = None
    warnings = list(report.warnings)
    with catch_failed_review("the search for warnings") as caught:
        if not report.interrupted:
            with use_allowance(), enforce_limits(options.limits):
                configuration = evaluate_configuration(report.job)
                with overtime(SHORT_OVERTIME):  # `extend` keeps the warnings that precede a limit
                    waits = examine_waits(check, is_relied_on=is_relied_on)
                    undecided: list[str] = []
                    warnings.extend(
                        _generate(
                            report.job,
                            report.results,
                            check,
                            on_undecided=undecided.append,
                            lowered=lowered,
                        )
                    )
                    if is_relied_on:  # these warnings only qualify a proof
                        doubts = (Caveat(CaveatKind.INCOMPLETE_REVIEW, text) for text in undecided)
                        report = replace(report, notes=(*report.notes, *doubts))

    if caught.reason:
        report = add_missing_review(report, "warnings", caught)
    configuration = configuration or _recover_configuration(report, options.limits)
    if waits is None and is_relied_on:
        with hurry():
            waits = list_unexamined_waits(report.job, caught.reason or INTERRUPTED)
    return replace(
        runner.add_log(report),
        warnings=_sort((*warnings, *(waits or ()), *runner.warnings)),
        configuration=replace(configuration, fair=options.fair),
    )
