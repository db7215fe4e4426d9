"""A trace as JSON, for other programs. The form is versioned: `format` changes if it does."""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache, partial
from typing import Any

from dsmc.base.files import format_json
from dsmc.base.frozen import Frozen
from dsmc.ir.names import legible
from dsmc.ir.show import show
from dsmc.traces.record.data import (
    AbstractStep,
    Bar,
    Change,
    Cut,
    Dependency,
    Diagnosis,
    Lane,
    Message,
    Need,
    ShownExpression,
    ShownValue,
    Step,
    TraceData,
)

FORMAT = "dsmc-trace-1"
#: The keys of each object. They are the names of its fields.
_KEYS: dict[type, list[str]] = {
    Lane: "name role".split(),
    Change: "name was now owner ghost iteration".split(),
    Message: "number kind text sender receiver sent ended fate copy_of forger replayed".split(),
    Bar: "lane text begun ended".split(),
    Cut: "pairs groups text".split(),
    Diagnosis: "name sentence details".split(),
    AbstractStep: "spec actions state hidden allowed".split(),
    Step: "number lane title sort fault action place sent received lost dropped changes labels"
    " crashed restarted cut error said emits abstract picks calculations leap unsynced".split(),
    Need: "fault steps most verdict text".split(),
    ShownExpression: "text values".split(),
    ShownValue: "step value".split(),
    Dependency: "before after kind key because steps".split(),
}
#: The keys that are written only if they have a value.
_OPTIONAL = (
    "said",
    "abstract",
    "emits",
    "forger",
    "replayed",
    "picks",
    "calculations",
    "iteration",
    "leap",
    "unsynced",
)


def render(trace: TraceData) -> str:
    """The JSON text, ended by a newline."""
    return format_json(as_data(trace))


def as_data(trace: TraceData) -> dict[str, Any]:
    """The trace as dictionaries, lists and strings."""
    names = legible(name for name, _ in trace.variables)
    variables = [(names[name], name, lru_cache(partial(show, of))) for name, of in trace.variables]
    states = [{key: write(state[name]) for key, name, write in variables} for state in trace.states]
    return {
        "format": FORMAT,
        "spec": trace.spec,
        "model": trace.model,
        "property": trace.property_name,
        "verdict": trace.verdict,
        "headline": trace.headline,
        "reasons": list(trace.reasons),
        "lanes": [_data(lane) for lane in trace.lanes],
        "steps": list(_list_steps(trace)),
        "messages": [_data(message) for message in trace.messages],
        "states": states,
        **({"operations": _data(trace.operations)} if trace.operations else {}),
        **({"needs": _data(trace.needs)} if trace.needs else {}),
        **({"shown": _data(trace.shown)} if trace.shown else {}),
        **({"causes": list(trace.causes)} if trace.causes else {}),
        **({} if trace.loop is None else {"loop": trace.loop}),
        **({"anomaly": _describe_anomaly(trace, trace.diagnosis)} if trace.diagnosis else {}),
    }


def _list_steps(trace: TraceData) -> Iterator[dict[str, Any]]:
    """The ticks of one clock in a wait differ only in their numbers and changes."""
    ticks: dict[object, dict[str, Any]] = {}
    for step in trace.steps:
        if not step.is_merged or step.abstract or step.leap:
            yield _data(step)
        elif like := ticks.get(clock := (step.action, step.labels)):
            yield like | {"number": step.number, "changes": _data(step.changes)}
        else:
            yield ticks.setdefault(clock, _data(step))


def _describe_anomaly(trace: TraceData, diagnosis: Diagnosis) -> dict[str, Any]:
    return {
        **{key: value for key, value in _data(diagnosis).items() if key != "clause"},
        "steps": sorted({tag.step for tag in trace.tags if tag.emphasis and tag.step is not None}),
        "chain": sorted(set(trace.chain)),
        "missed": sorted(set(trace.missed)),
        "cycle": _data(trace.anomaly.dependencies if trace.anomaly else ()),
    }


def _data(value: Any) -> Any:
    if isinstance(value, tuple):
        return [_data(part) for part in value]
    if not isinstance(value, Frozen):
        return str(value) if isinstance(value, str) else value
    found = {}
    for key in _KEYS[type(value)]:
        field = getattr(value, key)
        if key not in _OPTIONAL or not (
            field is False or field in (None, ()) or (key, field) == ("leap", 0)
        ):
            found[key] = _data(field)
    if isinstance(value, AbstractStep):
        found["state"] = dict(found["state"])
    return found
