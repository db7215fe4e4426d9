"""Divides the properties of a spec into those that a matching run can violate, and the others."""

from __future__ import annotations

from collections.abc import Container, Iterator
from typing import NamedTuple

from dsmc.frontend.guarantees import find_parts, is_temporal, list_properties
from dsmc.frontend.readings import StatedReading, find_readings
from dsmc.ir import system as y
from dsmc.ir.build import conj
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.temporal import Always, Eventually, Now, is_liveness, list_conjuncts
from dsmc.log.report import UncheckedProperty

_NOT_OF_RUNS = "no single run can violate it"
_NOT_AT_REST = "partial logs do not show the system at rest"
_NO_JOINT_DEADLOCK = "a further id can always begin"
_NOT_AN_INVARIANT = "partial logs could violate it, but are judged only against `always e`"
_NOT_OF_EACH_ID = "the ids are checked one at a time"
#: The reasons that leave no doubt.
_BEYOND_LOGS = (_NOT_OF_RUNS, _NOT_AT_REST, _NO_JOINT_DEADLOCK)


class SelectedProperties(NamedTuple):
    """The properties and guarantees to judge, and those that are left."""

    properties: tuple[y.Property, ...]
    promises: tuple[Promise, ...]
    #: The stricter readings of the `promises` that a single run can violate.
    readings: tuple[StatedReading, ...]
    unchecked: tuple[UncheckedProperty, ...]


def select_properties(
    program: Program, omitted: Container[str], *, partial: bool
) -> SelectedProperties:
    """Divide the properties. The `omitted` ones cannot be judged on the run of a single id."""
    properties: list[y.Property] = []
    reasons: dict[str, str] = {}
    for prop in map(_restate_without_history, program.properties):
        reason = _explain_omission(prop, omitted, partial=partial)
        if not reason:
            properties.append(prop)
        elif prop.span.text:  # the implicit `no_deadlock` is not worth a line in every report
            reasons[prop.name] = reason

    promises = []
    readings: dict[str, StatedReading] = {}
    for promise in program.promises:
        names = list_properties(program, promise)
        judged = _list_judged(program, promise, partial=partial)
        reasons |= {name: _NOT_AT_REST for name in names if name not in judged}
        if promise.property in omitted:
            reasons |= dict.fromkeys(judged, _NOT_OF_EACH_ID)
        elif judged:
            promises.append(promise)
            for stated in _list_readings(program, promise, partial=partial):
                readings[stated.name] = stated

    unchecked = (
        UncheckedProperty(name, reason, leaves_doubt=reason not in _BEYOND_LOGS)
        for name, reason in reasons.items()
    )
    return SelectedProperties(
        tuple(properties), tuple(promises), tuple(readings.values()), tuple(unchecked)
    )


def _explain_omission(prop: y.Property, omitted: Container[str], *, partial: bool) -> str:
    """Return why a property is not judged, or else the empty string."""
    if not isinstance(prop, (y.Invariant, y.Transition, y.Temporal, *y.AT_REST)):
        return _NOT_OF_RUNS
    if partial and isinstance(prop, y.Temporal) and not is_liveness(prop.formula):
        return _NOT_AN_INVARIANT
    if partial and isinstance(prop, (y.Temporal, *y.AT_REST)):
        return _NOT_AT_REST
    if prop.name in omitted:
        return _NO_JOINT_DEADLOCK if isinstance(prop, y.NoDeadlock) else _NOT_OF_EACH_ID
    return ""


def _restate_without_history(prop: y.Property) -> y.Property:
    """Return a condition on states in place of a formula that needs no monitor, and any other as it is."""
    if not isinstance(prop, y.Temporal):
        return prop
    match prop.formula:
        case Always(Eventually(Now(condition))) | Eventually(Always(Now(condition))):
            # The last state is the only one that repeats.
            return y.Quiescent(prop.name, condition, prop.doc).at(prop.span)

    conditions = []
    for conjunct in list_conjuncts(prop.formula):
        match conjunct:
            case Always(Now(condition)):
                conditions.append(condition)
            case _:
                return prop
    return y.Invariant(prop.name, conj(*conditions), prop.doc).at(prop.span)


def _list_readings(program: Program, promise: Promise, *, partial: bool) -> Iterator[StatedReading]:
    for stated in find_readings(program, promise):
        if stated.promise is None or stated.has_own_runs:
            continue
        if _list_judged(program, stated.promise, partial=partial):
            yield stated


def _list_judged(program: Program, promise: Promise, *, partial: bool) -> list[str]:
    """Return the names of the parts of a guarantee that logs can violate."""
    names = list_properties(program, promise)
    if not partial:
        return names
    if is_temporal(program, promise):
        return []
    has_safety_part = any(part.safety for part in find_parts(program, promise))
    return names[:1] if has_safety_part else []


def name_safety_part(promise: Promise) -> str:
    """Return the name of the property for what a guarantee requires at every step."""
    name, _ = promise.list_names()
    return name
