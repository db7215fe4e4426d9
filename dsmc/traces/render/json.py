"""A trace as JSON, for other programs. The form is versioned: `format` changes if it does."""

from __future__ import annotations

from typing import Any

from dsmc.base.files import format_json
from dsmc.base.frozen import Frozen
from dsmc.ir.names import legible
from dsmc.ir.show import show
from dsmc.traces.model import AbstractStep, Diagnosis, Trace

FORMAT = "dsmc-trace-1"
#: Fields that only serve display, and fields that are written only if they have a value.
_OMITTED: tuple[str, ...] = ("label", "silent", "incidental", "recovered", "emphasis")
_OMITTED += ("stated", "is_interrupted", "interrupted_in", "reads", "cited", "is_merged")
_OMITTED += ("thread", "starts_thread", "operations", "branches", "is_branch", "is_summary", "code")
_OMITTED += ("prevents", "erases")
_OPTIONAL = ("said", "abstract", "emits", "forger", "replayed")


def render(trace: Trace) -> str:
    """The JSON text, ended by a newline."""
    return format_json(as_data(trace))


def as_data(trace: Trace) -> dict[str, Any]:
    """The trace as dictionaries, lists and strings."""
    names = legible(name for name, _ in trace.variables)
    states = [
        {names[name]: show(of, state[name]) for name, of in trace.variables}
        for state in trace.states
    ]
    return {
        "format": FORMAT,
        "spec": trace.spec,
        "model": trace.model,
        "property": trace.name,
        "verdict": trace.verdict,
        "headline": trace.headline,
        "reasons": list(trace.reasons),
        "lanes": [_data(lane) for lane in trace.lanes],
        "steps": [_data(step) for step in trace.steps],
        "messages": [_data(message) for message in trace.messages],
        "states": states,
        **({"operations": _data(trace.operations)} if trace.operations else {}),
        **({"needs": _data(trace.needs)} if trace.needs else {}),
        **({"causes": list(trace.causes)} if trace.causes else {}),
        **({} if trace.loop is None else {"loop": trace.loop}),
        **({"anomaly": _describe_anomaly(trace, trace.diagnosis)} if trace.diagnosis else {}),
    }


def _describe_anomaly(trace: Trace, diagnosis: Diagnosis) -> dict[str, Any]:
    return {
        **_data(diagnosis),
        "steps": sorted({tag.step for tag in trace.tags if tag.emphasis and tag.step is not None}),
        "chain": sorted(set(trace.chain)),
        "missed": sorted(set(trace.missed)),
        "cycle": _data(trace.anomaly.dependencies if trace.anomaly else ()),
    }


def _data(value: Any) -> Any:
    if isinstance(value, AbstractStep):
        return {name: _data(getattr(value, name)) for name in value._fields} | {
            "state": dict(value.state)
        }
    if isinstance(value, Frozen):
        fields = ((name, getattr(value, name)) for name in value._fields if name not in _OMITTED)
        return {
            name: _data(v)
            for name, v in fields
            if name not in _OPTIONAL or not (v is False or v in (None, ()))
        }
    if isinstance(value, tuple):
        return [_data(part) for part in value]
    return value
