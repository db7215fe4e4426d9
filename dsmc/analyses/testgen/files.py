"""Writes the runs of a suite as ITF, with what a test needs to replay each step."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import count, islice
from pathlib import Path
from typing import Any

from dsmc.analyses.testgen.choose import PassingRun, Suite
from dsmc.backends.python.machine import Event, PythonMachine
from dsmc.base.files import may_replace, write_file
from dsmc.base.frozen import replace
from dsmc.ir import types as t
from dsmc.ir.names import DUE, is_own, written
from dsmc.ir.show import show
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import Scenario, System
from dsmc.ir.types import Type, Value
from dsmc.traces.render import itf
from dsmc.traces.replay import trace_path

_HEADLINE = "a passing run chosen by dsmc"
_MESSAGE_EVENTS = ("send", "receive", "lose", "drop", "duplicate")


def write_suite(suite: Suite, folder: Path) -> tuple[Path, ...]:
    """Write the runs, and remove those of an earlier suite that are left. Raises `OSError`."""
    folder.mkdir(parents=True, exist_ok=True)
    numbered = (folder / f"run_{n:03}.itf.json" for n in count(1))
    paths = tuple(islice((p for p in numbered if may_replace(p, _is_run)), len(suite.runs)))
    for path, run in zip(paths, suite.runs, strict=True):
        write_file(path, _render(suite.machine, run))
    for path in set(folder.iterdir()).difference(paths):
        if re.fullmatch(r"run_\d+\.itf\.json", path.name) and may_replace(path, _is_run):
            path.unlink()
    return paths


def _is_run(data: bytes) -> bool:
    return f'"description": "{_HEADLINE}"'.encode() in data


def _render(machine: PythonMachine, run: PassingRun) -> str:
    trace = trace_path(machine, Scenario("", (), False), run.first, run.steps)
    arguments = [
        {
            written(name): itf.encode_value(of, value)
            for name, value, of in step.labels
            if name != step.action.origin.node and not is_own(name)
        }
        for step in run.steps
    ]
    events = machine.starts[run.first], *(step.events for step in run.steps)
    details = [
        {
            "fault": step.fault,
            "arguments": given,
            "events": list(_describe(happened, machine.system)),
        }
        for step, given, happened in zip(trace.steps, [{}, *arguments], events, strict=True)
    ]
    return itf.render(replace(trace, headline=_HEADLINE), details=details)


def _describe(events: Sequence[Event], system: System) -> Iterator[dict[str, Any]]:
    declared = {event.name: event.fields for event in system.events}
    for event in events:
        if event.kind in _MESSAGE_EVENTS:
            messages, (case, *values) = event.types[2], event.values[2]
            assert isinstance(messages, t.Message)
            kind = messages.kinds[case]
            sender, receiver = map(show, event.types[:2], event.values[:2])
            ends = {"from": sender, "to": receiver}
            yield {
                "kind": event.kind,
                "name": kind.name,
                **ends,
                "fields": _encode(kind.fields, values),
            }
        elif event.kind == EMIT:
            node, fields = show(event.types[0], event.values[0]), declared[event.text]
            yield {
                "kind": EMIT,
                "name": event.text,
                "node": node,
                "fields": _encode(fields, event.values[1:]),
            }


def _encode(fields: Sequence[tuple[str, Type]], values: Sequence[Value]) -> dict[str, Any]:
    pairs = zip(fields, values, strict=True)
    return {name: itf.encode_value(of, value) for (name, of), value in pairs if name != DUE}
