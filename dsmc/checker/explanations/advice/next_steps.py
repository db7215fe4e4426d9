"""Chooses the few things to try next after a limit has left a property unknown."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from dsmc.base.limits import LimitReached
from dsmc.base.source import Span
from dsmc.checker.details.configuration import format_flags, write_overrides
from dsmc.checker.explanations.advice.durations import advise_on_durations
from dsmc.checker.explanations.advice.links import advise_on_links
from dsmc.checker.explanations.advice.refusals import advise_on_refusals
from dsmc.checker.explanations.advice.timeouts import advise_on_timeouts, find_bounds
from dsmc.checker.explanations.state_parts import StatePart
from dsmc.checker.options import Options, Report
from dsmc.checker.results import LogEntry
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause
from dsmc.frontend.compile import unchosen
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.ir.width import NARROW, list_wide_choices
from dsmc.reduce.delays.step import measure_longest_wait
from dsmc.reduce.symmetry.detect import explain_asymmetry

_MOST_HINTS = 3
#: Work that took this share of the time is worth avoiding.
_LARGE_SHARE = 1 / 3
#: A smaller factor is not worth advice.
_LEAST_GAIN = 1.2
#: Some bugs of real designs show only after tens of thousands of random runs.
_ADVISED_RUNS = 100_000


def list_next_steps(
    report: Report, options: Options, parts: Sequence[StatePart] = (), *, has_model: bool = False
) -> tuple[str, ...]:
    """Return a few hints on what to try after a limit has left a property unknown.

    There are three kinds: check the same instance more cheaply, make it smaller, or use another command. The
    first kind leads, because a smaller instance may lack the bug. Before all of them comes a line that keeps
    messages from piling up. `parts` are the parts of the state that vary most. If the report
    `has_model` for a decided instance, it needs no guesses on how to find one.
    """
    repeats: list[str] = []
    durations: list[str] = []
    constants = () if has_model else report.unmeasured
    with suppress(LimitReached, MemoryError):
        timeouts = list(advise_on_timeouts(report))
        repeats += [*timeouts, *advise_on_links(report, parts)]
        if not has_model:
            durations += advise_on_durations(report.job)
        if timeouts:  # the requests pile up with the number of calls, whatever their contents
            bounds = find_bounds(report.job)
            constants = tuple(name for name in constants if name in bounds)

    same_instance = [
        *repeats,
        *_advise_on_options(report, options),
        *_advise_on_properties(report),
        *advise_on_refusals(report),
        *advise_on_symmetry(report.job, report.system),
    ]
    lowering = _advise_lowering(report, constants)
    # Only an explicit search takes a step for each tick.
    smaller_instance = [*lowering, *durations] if is_symbolic(report) else [*durations, *lowering]
    if not (lowering or has_model):
        smaller_instance.append(_advise_starting_small(report))
    return _choose_hints([same_instance, smaller_instance, list(_advise_on_commands(report))])


def _advise_starting_small(report: Report) -> str:
    """Return how to get a smaller instance if no single value is known to help."""
    if violations := report.list_smaller_violations():
        _, instance = violations[0]
        return f"fix the counterexample of the smaller instance first: {instance.flags}"
    remedy = "fewer operations" if is_symbolic(report) else "smaller ranges"
    return f"use fewer nodes or faults, or {remedy} (-D sets a constant)"


def _choose_hints(kinds: list[list[str]]) -> tuple[str, ...]:
    """Take the best hint of each kind, then the second best, and so on. They keep their order."""
    ranks = {hint: rank for hints in kinds for rank, hint in enumerate(hints)}
    chosen = sorted(ranks, key=lambda hint: ranks[hint])[:_MOST_HINTS]
    return tuple(hint for hint in ranks if hint in chosen)


def _advise_on_options(report: Report, options: Options) -> Iterator[str]:
    """Yield the options that would save the resource that ran out."""
    if report.statistics.cause in (Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY):
        stores_whole_states = report.statistics.engine.name == "c" and options.store == "exact"
        if stores_whole_states and not options.checkpoint:
            yield "save memory with --store fingerprint"
    if report.statistics.cause is not Cause.TIME_LIMIT:
        return

    if is_symbolic(report) and _took_long(report, _is_explicit_search):
        yield "give all the time to the engine that got further: --engine symbolic"


def _took_long(report: Report, is_selected: Callable[[LogEntry], bool]) -> bool:
    """Return whether some of the attempts took a large share of the time of all."""
    selected = sum(entry.seconds for entry in report.attempts if is_selected(entry))
    return selected > _LARGE_SHARE * sum(entry.seconds for entry in report.attempts)


def _is_explicit_search(entry: LogEntry) -> bool:
    """Return whether an attempt enumerated the states of the spec itself, and not those of a variant."""
    if entry.variant or entry.statistics is None:
        return False
    return entry.statistics.engine.name != "symbolic"


def _advise_on_properties(report: Report) -> Iterator[str]:
    """Yield the unknown properties that are easier to check alone."""
    unknown = _list_unknown(report)
    if single := _find_less_restricted(report.system, unknown):
        yield f"check {single} alone, which needs fewer states: -p {single}"
    temporal = next((p for p in unknown if isinstance(p, y.Temporal)), None)
    if temporal and any(isinstance(p, y.Invariant) for p in unknown):
        yield f"check liveness alone, so that it does not wait for safety: -p {temporal.name}"


def _advise_on_commands(report: Report) -> Iterator[str]:
    """Yield a command that needs no exhaustive search: a proof if a bug seems unlikely, or random runs."""
    system = report.system
    unknown = _list_unknown(report)
    declared: list[y.Property] = [p for p in unknown if not isinstance(p, y.NoError)]
    if not declared:
        if any(result.verdict is Verdict.VIOLATED for result in report.results):
            return  # a search for range errors can wait until the violation is fixed
        declared = unknown
    if all(isinstance(p, y.APART) or y.is_never_stuck(p) for p in declared):
        return  # neither command checks laws, scenarios, temporal properties or stuck states
    if measure_longest_wait(system) > NARROW:
        return  # proofs and random runs take single ticks

    tried = {entry.reason for entry in report.attempts}
    seems_correct = "random" in tried and not report.list_smaller_violations()
    may_be_proved = not ("invariant" in tried or system.observers or list_wide_choices(system))
    if seems_correct and may_be_proved:
        yield f"try a proof without a search: dsmc prove {_format_job(report.job)}"
    else:
        flags = f"--scheduler swarm --runs {_ADVISED_RUNS}"
        yield f"look for bugs only: dsmc simulate {_format_job(report.job)} {flags}"


def _list_unknown(report: Report) -> list[y.Property]:
    return [result.prop for result in report.results if result.verdict is Verdict.UNKNOWN]


def advise_on_symmetry(job: Job, system: y.System) -> Iterator[str]:
    """Yield a hint for each role or type whose members the spec treats unequally, which prevents symmetry.

    There is a hint only if a single line does so, since editing one of several would gain nothing. There
    is none if a standard component also does, since the user cannot change that.
    """
    standard = {instance.name for instance in unchosen(job).instances if instance.is_standard}

    def is_in_library(span: Span) -> bool:
        """A standard component's code has the place of its call, or of the instance's name."""
        if is_prelude(span.source):
            return True
        instance_name = re.sub(r"(?s)\.\w+\(.*\)$", "", span.text)  # `db.get(key)` gives `db`
        return instance_name in standard

    reasons = explain_asymmetry(system)
    # A value that the library names may be an argument from the spec.
    unfixable = {
        reason.type
        for reason in reasons
        if is_in_library(reason.span) and not reason.text.endswith("is named")
    }
    fixable = [
        reason
        for reason in reasons
        if reason.type not in unfixable and not is_in_library(reason.span)
    ]
    first_by_type = {reason.type.name: reason for reason in reversed(fixable)}
    for name, reason in first_by_type.items():
        places = {(r.span.source.name, r.span.line) for r in fixable if r.type.name == name}
        if len(places) > 1:
            continue
        line = f"line {reason.span.line}" if reason.span.source.name else "the spec"
        yield f"make {name} symmetric: {reason.text}; rewrite {line} to treat every {name} alike"


def _find_less_restricted(system: y.System, unknown: list[y.Property]) -> str | None:
    """Return the name of an unknown invariant that would get more reductions if it were checked alone.

    Properties about states at rest or about single steps rule out many reductions. A guarantee does not count
    if selecting it also selects its own part about states at rest.
    """
    limiting_kinds = y.Quiescent | y.NoDeadlock | y.Transition
    limiting = {p.name for p in system.properties if isinstance(p, limiting_kinds)}
    guarantee_parts = (observer.properties for observer in system.observers)
    inseparable = {safety for safety, at_rest in guarantee_parts if at_rest in limiting}
    names = (p.name for p in unknown if isinstance(p, y.Invariant) and p.name not in inseparable)
    return next(names, None) if limiting else None


def _advise_lowering(report: Report, constants: tuple[str, ...]) -> list[str]:
    """Return hints on which constants and budgets to lower, ranked by how they multiply the states.

    Those factors were measured on smaller instances. The unmeasured `constants` come before the faults, since
    they tend to matter more.
    """
    # The symbolic engine does not enumerate a wide range, so narrowing it would not help.
    wide = _list_wide_constants(report) if is_symbolic(report) else []
    # The hint on timeouts covers the budgets with which all holds, and those that the spec does not set.
    calls = unchosen(report.job).call_instances
    unset = [f"{call.name}.SLOW_TIMEOUTS" for call in calls if call.slow_timeouts is None]
    omitted = {*wide, *unset, *dict(report.timeout_budgets or ())}
    growth = [
        value
        for value in report.growth
        if value.factor >= _LEAST_GAIN and value.name not in omitted
    ]
    lines = [f"lower {value.label}" for value in growth]
    if unmeasured := [name for name in constants if name not in omitted]:
        first_fault = next((n for n, value in enumerate(growth) if value.fault), len(growth))
        lines.insert(first_fault, f"lower {' or '.join(unmeasured)}")
    return lines


def _list_wide_constants(report: Report) -> list[str]:
    """Return the constants that are too large to count nodes or operations."""
    constants = report.configuration.constants
    return [name for name, value in constants if value.isdecimal() and int(value) > NARROW]


def _format_job(job: Job) -> str:
    """Return the arguments that select the same instance in another command."""
    words = [str(job.path), "--model", job.name] if job.name else [str(job.path)]
    return f"{shlex.join(words)} {format_flags(write_overrides(job, {}, {}))}".rstrip()


def is_symbolic(report: Report) -> bool:
    """Did the symbolic engine reach the limit? The width of a range is then not the cause."""
    return report.statistics.engine.name == "symbolic"
