"""Writes the largest instance that was decided as a `model`, so that CI can check it.

A check that ends as unknown can miss a real bug. A smaller instance is searched completely, so it catches
every bug that it is large enough for. The user must know which runs it leaves out.

The model must pass `dsmc test`, which asks for more than verdicts. For example, a timeout that needs
six peers is dead code among three. So the model is checked as it would be pasted, before it is offered.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from dsmc.base.diagnostics import Mistakes
from dsmc.base.limits import require_time, use_allowance
from dsmc.base.phases import phase
from dsmc.checker.coverage.points import DeadCode
from dsmc.checker.details import read_configuration
from dsmc.checker.inputs.other_models import list_own_files
from dsmc.checker.options import Options, Report, SmallerInstance, SmallerModel
from dsmc.checker.review.dead_code import (
    CheckedModel,
    find_dead_code,
    locate_running_code,
)
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import RESUMABLE, catch_stop, cause_of, raise_stop
from dsmc.frontend.compile import program_of
from dsmc.frontend.project import Job, load_draft
from dsmc.frontend.quoting import describe_clause, list_fault_clauses, quote
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.declarations.pinned_network import list_exceptions
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.ir import system as y

_SLOW_TIMEOUTS = ".SLOW_TIMEOUTS"
_UNTESTED = "# This model is untested. `dsmc test` shows any line that it lacks."

#: Checks a model as the commands do, without smaller instances. Raises `Mistakes`.
ModelCheck = Callable[[Job, Options], Report]


def write_smaller_model(report: Report, options: Options, check: ModelCheck) -> SmallerModel | None:
    """Return the model of the largest smaller instance in which all that is unknown holds.

    There is none if any instance has a counterexample, because the design then needs a fix first.
    Nor is an instance offered that has lost all the faults, because it would hide the likeliest bugs.
    Raises `KeyboardInterrupt`.
    """
    has_violation = any(result.verdict is Verdict.VIOLATED for result in report.results)
    if has_violation or report.list_smaller_violations():
        return None
    for instance in filter(_is_proved, report.smaller):
        if _can_fail(report.job) and not _can_fail(instance.job):
            continue
        if model := _write_passing_model(report, instance, options, check):
            return model
    return None


def _can_fail(job: Job) -> bool:
    return bool(program_of(job).faults)


def _write_passing_model(
    report: Report, instance: SmallerInstance, options: Options, check: ModelCheck
) -> SmallerModel | None:
    """Return the model of an instance with the lines that accept its dead code, or None if it would fail."""
    heading = _write_heading(report.job)
    body = [*_write_settings(instance.job), *_write_expectations(report, instance, options)]
    omissions = list(_list_omissions(report.job, instance.job))

    dead_code: list[DeadCode] | None = []
    with catch_stop() as caught, use_allowance():
        if not report.interrupted:
            dead_code = _test_model(report.job, _write_lines(heading, body), options, check)
    if caught.is_interrupt:
        raise KeyboardInterrupt
    if dead_code is None:
        return None

    if caught.reason or report.interrupted:
        body.append(_UNTESTED)
    for dead in dead_code:
        body.append(f"expect {dead.point.name} unused")
        omissions.append(f"that reach {dead.point.cite()}")
    return SmallerModel(_write_lines(heading, body), tuple(omissions))


def _write_lines(heading: str, body: Sequence[str]) -> tuple[str, ...]:
    return (f"{heading} {{", *(f"  {line}" for line in body), "}")


@phase("testing the model for CI")
def _test_model(
    requested: Job, lines: Sequence[str], options: Options, check: ModelCheck
) -> list[DeadCode] | None:
    """Check a model as if it stood at the end of the requested file, and return its dead code.

    Return None if it fails for another reason. A limit that leaves this open is raised.
    """
    source = requested.span.source if requested.name else requested.files[-1].source
    text = "\n".join([source.text, *lines])
    _, jobs, errors = load_draft(requested.path, {requested.path: text})
    if errors:
        return None

    limits = Limits(options.limits.states, memory=options.limits.memory)
    strict = Options(limits=limits, threads=options.threads)
    try:
        report = check(jobs[-1], strict)
    except Mistakes:
        return None
    if report.interrupted:
        raise KeyboardInterrupt
    if report.surprises:
        if all(unmet.unknown for unmet in report.surprises):
            require_time()
            _raise_limit([report.statistics.stopped, *(result.note for result in report.results)])
        return None

    model = CheckedModel(report.job, strict, report.statistics, locate_running_code(report))
    dead_code = find_dead_code([model], list_own_files(report.job))
    _raise_limit([dead.doubt for dead in dead_code])
    return dead_code


def _raise_limit(reasons: Sequence[str]) -> None:
    """Raise the first of some reasons that is a limit or Ctrl-C, if one is."""
    for reason in reasons:
        if cause_of(reason) in RESUMABLE:
            raise_stop(reason)


def _is_proved(instance: SmallerInstance) -> bool:
    """Do its properties hold, and not just because nothing happens in so small an instance?"""
    results = instance.results
    holds = all(result.verdict is Verdict.HOLDS and not result.vacuity for result in results)
    return bool(results) and holds


def _write_heading(job: Job) -> str:
    """Return the start of a model that can stand beside the job's own, under a name that is free."""
    if not job.name:
        return "model ci"
    items = parse(job.span.source).file.items
    models = {item.name.text: item for item in items if isinstance(item, ast.Model)}
    name = f"{job.name}_ci"
    while name in models:
        name += "_smaller"
    spec = models[job.name].spec
    return f"model {name} of {spec.span.text}" if spec else f"model {name}"


def _write_settings(job: Job) -> Iterator[str]:
    instance = job.instance
    for name, value in instance.constants:
        yield f"const {name.text} = {quote(value)}"
    if instance.faults:
        clauses = "; ".join(map(describe_clause, list_fault_clauses(job)))
        yield f"faults {{ {clauses} }}" if clauses else "faults {}"
    for line in (instance.network, instance.detector, *instance.explore):
        if line:
            yield quote(line)
    if instance.network:
        for exception in list_exceptions(list_items(job.files, instance), instance.network):
            yield exception.text


def _write_expectations(
    report: Report, instance: SmallerInstance, options: Options
) -> Iterator[str]:
    """Expect only what was checked, which is not all if the user has selected some properties."""
    asked = {prop.name for prop in report.job.asked}
    declared = [
        result.name
        for result in instance.results
        if not isinstance(result.prop, y.NoError | y.Assertion) and result.name not in asked
    ]
    if declared and options.properties:
        yield from (f"expect {name} holds" for name in declared)
    else:
        yield "expect all hold"
    for acceptance in report.job.acceptances:
        yield quote(acceptance)


def _list_omissions(requested: Job, smaller: Job) -> Iterator[str]:
    before = read_configuration(requested)
    after = read_configuration(smaller)
    requested_values = dict(before.constants)
    for name, value in after.constants:
        if requested_values.get(name) == value or not value.isdecimal():
            continue
        if name.endswith(_SLOW_TIMEOUTS):
            yield _describe_timeouts(name.removesuffix(_SLOW_TIMEOUTS), int(value))
        elif name in requested_values:
            yield f"that need {name} above {value}"
        else:
            yield f"that need more than {value} nodes of {name}"

    for fault in before.faults:
        if fault not in after.faults:
            yield f"that need all the faults of `{fault}`"


def _describe_timeouts(component: str, budget: int) -> str:
    if budget == 0:
        return f"in which a call of `{component}` times out without a fault"
    return f"in which more than {budget} of the calls of `{component}` time out without a fault"
