"""Selects and labels what the user is told about smaller instances, so that none of it misleads."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.checker.options import SmallerInstance
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, Stop, cause_of
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectProperty
from dsmc.ir.system import Fires, NoError, Reachable
from dsmc.traces.model import Trace

#: An instance, as the position of its value in each dimension.
Point: TypeAlias = tuple[int, ...]
_OWN_ERROR = "it has a range error that the same steps do not show in the requested instance"
_OUT_OF_NUMBERS = "its clients run out of numbers for their calls"
_DEGENERATE = "the instance is too small for a `reachable` property"


def label_traces(result: Result, flags: str) -> Result:
    """Name an instance in the traces of a result."""
    label = f"in the smaller instance with {flags}"

    def add_label(trace: Trace | None) -> Trace | None:
        if trace is None:
            return None
        model = f"{trace.model} {label}".lstrip()
        headline = f"{trace.headline}, {label}"
        return replace(trace, model=model, headline=headline, is_in_smaller_instance=True)

    return replace(result, trace=add_label(result.trace), faultless=add_label(result.faultless))


def hide_time_limit(found: SmallerInstance) -> SmallerInstance:
    """Say that the plan has ended the check of an instance, in place of a limit that nobody set."""

    def reword(stop: str) -> str:
        return Stop(Cause.ABANDONED) if cause_of(stop) is Cause.TIME_LIMIT else stop

    results = tuple(replace(result, note=reword(result.note)) for result in found.results)
    statistics = replace(found.statistics, stopped=reword(found.statistics.stopped))
    return SmallerInstance(found.flags, found.job, results, statistics)


def retract_artefacts(
    found: SmallerInstance, requested: Job, has_error: Callable[[Trace | None], bool]
) -> SmallerInstance | None:
    """Return an instance without the results that come from its being too small, if it has any.

    Lowering a constant can narrow a type, so a range error counts only if the requested instance
    `has_error` too. Proofs do not count if a state is unreachable, unless the model expects that. Nothing
    counts if the numbers for calls ran out, since later calls then share one.
    """
    if exceeds_calls(found):
        withdrawn = (Result(r.prop, Verdict.UNKNOWN, note=_OUT_OF_NUMBERS) for r in found.results)
        return _with_results(found, withdrawn)

    expected = (e for e in requested.expectations if isinstance(e, ExpectProperty))
    excused = {e.name for e in expected if e.outcome == Verdict.VIOLATED.value}
    notes: dict[str, str] = {}
    for result in found.results:
        if result.verdict is not Verdict.VIOLATED:
            continue
        if isinstance(result.prop, NoError) and not has_error(result.trace):
            notes[result.name] = _OWN_ERROR
        elif isinstance(result.prop, Reachable | Fires) and result.name not in excused:
            notes |= {r.name: _DEGENERATE for r in found.results if not r.trace}
    results = (
        Result(r.prop, Verdict.UNKNOWN, note=notes[r.name]) if r.name in notes else r
        for r in found.results
    )
    return _with_results(found, results) if notes else None


def exceeds_calls(instance: SmallerInstance) -> bool:
    """Return whether a client has made more remote calls than `CALLS` allows."""
    return any(limits_calls(result.prop) for result in instance.violations)


def proves_all(instance: SmallerInstance, names: Container[str]) -> bool:
    """Return whether an instance is decided, and the named properties hold in it."""
    named = (result for result in instance.results if result.name in names)
    return instance.is_decided and all(result.verdict is Verdict.HOLDS for result in named)


def omit_decided(found: SmallerInstance, decided: Container[str]) -> SmallerInstance:
    """Drop the results of the properties that are decided in the requested instance."""
    return _with_results(found, (r for r in found.results if r.name not in decided))


def _with_results(instance: SmallerInstance, results: Iterable[Result]) -> SmallerInstance:
    return SmallerInstance(instance.flags, instance.job, tuple(results), instance.statistics)


def select_instances(
    instances: Mapping[Point, SmallerInstance], unknown: Container[str]
) -> list[SmallerInstance]:
    """Return the largest decided instances, and one that violates each unknown property, if any."""
    largest = list_largest(instances)
    points = (*sorted(instances, key=sum), *largest)
    last = {result.name: point for point in points for result in instances[point].violations}
    violating = (point for name, point in last.items() if name in unknown)
    return [instances[point] for point in dict.fromkeys((*largest, *violating))]


def list_largest(instances: Mapping[Point, SmallerInstance]) -> list[Point]:
    """Return the decided instances that lie within no other."""
    decided = [point for point, instance in instances.items() if instance.is_decided]
    largest = []
    for point in decided:
        if not any(point != other and is_within(point, other) for other in decided):
            largest.append(point)
    return sorted(largest, key=sum, reverse=True)


def is_within(point: Point, other: Point) -> bool:
    """Return whether no value of an instance is larger than in another."""
    return all(map(int.__le__, point, other))
