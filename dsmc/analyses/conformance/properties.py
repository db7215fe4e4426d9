"""Divides the properties of a spec into those that a matching run can violate, and the others."""

from __future__ import annotations

from collections.abc import Container, Iterator
from typing import NamedTuple

from dsmc.analyses.conformance.report import UncheckedProperty
from dsmc.frontend.guarantees import find_parts, is_temporal, list_properties
from dsmc.frontend.readings import StatedReading, find_readings
from dsmc.ir import system as y
from dsmc.ir.build import conj
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.temporal import Always, Now, is_liveness, list_conjuncts

_NOT_OF_STEPS = "logs are checked only for what must hold at every step"
_NOT_AN_INVARIANT = "a log could violate it, but only `ltl` of the form `always e` is judged"
_NOT_OF_EACH_ID = "the ids are checked one at a time"


class SelectedProperties(NamedTuple):
    """The invariants, transition properties and guarantees to judge, and the properties that are left."""

    safety: tuple[y.Property, ...]
    promises: tuple[Promise, ...]
    #: The stricter readings of the `promises` that a single run can violate.
    readings: tuple[StatedReading, ...]
    unchecked: tuple[UncheckedProperty, ...]


def select_properties(program: Program, omitted: Container[str]) -> SelectedProperties:
    """Divide the properties. The `omitted` ones cannot be judged on the run of a single id."""
    safety: list[y.Property] = []
    reasons: dict[str, str] = {}
    for prop in map(_restate_as_invariant, program.properties):
        if isinstance(prop, y.Temporal) and not is_liveness(prop.formula):
            reasons[prop.name] = _NOT_AN_INVARIANT
        elif not isinstance(prop, y.Invariant | y.Transition):
            if prop.span.text:  # the implicit `no_deadlock` is not worth a line in every report
                reasons[prop.name] = _NOT_OF_STEPS
        elif prop.name in omitted:
            reasons[prop.name] = _NOT_OF_EACH_ID
        else:
            safety.append(prop)

    promises = []
    readings: dict[str, StatedReading] = {}
    for promise in program.promises:
        names = list_properties(program, promise)
        if _has_safety_part(program, promise):
            safety_name = names.pop(0)
            if promise.property in omitted:
                reasons[safety_name] = _NOT_OF_EACH_ID
            else:
                promises.append(promise)
                readings |= {stated.name: stated for stated in _list_readings(program, promise)}
        reasons |= dict.fromkeys(names, _NOT_OF_STEPS)

    unchecked = (
        UncheckedProperty(name, reason, is_beyond_logs=reason == _NOT_OF_STEPS)
        for name, reason in reasons.items()
    )
    return SelectedProperties(
        tuple(safety), tuple(promises), tuple(readings.values()), tuple(unchecked)
    )


def _restate_as_invariant(prop: y.Property) -> y.Property:
    """Return an invariant in place of a formula `always e`, and any other property as it is."""
    if not isinstance(prop, y.Temporal):
        return prop
    conditions = []
    for conjunct in list_conjuncts(prop.formula):
        match conjunct:
            case Always(Now(condition)):
                conditions.append(condition)
            case _:
                return prop
    return y.Invariant(prop.name, conj(*conditions), prop.doc).at(prop.span)


def _list_readings(program: Program, promise: Promise) -> Iterator[StatedReading]:
    for stated in find_readings(program, promise):
        if stated.promise and not stated.has_own_runs and _has_safety_part(program, stated.promise):
            yield stated


def _has_safety_part(program: Program, promise: Promise) -> bool:
    if is_temporal(program, promise):
        return False
    return any(part.safety for part in find_parts(program, promise))


def name_safety_part(promise: Promise) -> str:
    """Return the name of the property for what a guarantee requires at every step."""
    name, _ = promise.list_names()
    return name
