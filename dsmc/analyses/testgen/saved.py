"""Saves the run of a mismatch as JSON, and finds it again in a spec. docs/design/formats.md has the format.

A step is described by what happens in it, and not by its action's generated name, which has a line
number. So a saved run stays valid while the spec is edited in ways that leave this run alone.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from dsmc.analyses.testgen.choose import PassingRun
from dsmc.analyses.testgen.cues import Cue, CuedMachine, make_cue, make_start_cue
from dsmc.analyses.testgen.external.values import encode
from dsmc.analyses.testgen.steps import (
    describe_events,
    list_arguments,
    list_choices,
    list_step_nodes,
)
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import show_controls
from dsmc.base.files import format_json, make_folder, write_named_file
from dsmc.base.limits import poll
from dsmc.base.source import NOWHERE
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import Action, Purpose

FORMAT = "dsmc-mismatch-1"
#: The title of the entry for the initialisation, which precedes those of the steps.
_START = "start"
_MALFORMED = (ValueError, TypeError, LookupError, OverflowError)


class SavedRun(NamedTuple):
    """The run of one model, which has no name if the spec has no models. Its steps are JSON data."""

    model: str
    steps: Sequence[dict[str, Any]]


def write_runs(path: Path, runs: Sequence[SavedRun]) -> None:
    """Write the runs, and create the file's folder. Raises `OSError`."""
    make_folder(path.parent, for_file=path)
    write_named_file(path, format_json({"format": FORMAT, "runs": [run._asdict() for run in runs]}))


def read_runs(path: Path, models: Sequence[str]) -> dict[str, SavedRun]:
    """Return the runs that a file has for these models. Raises `Mistakes`, also if it has none."""
    try:
        data = json.loads(path.read_bytes())
    except OSError as error:
        raise _reject_file(path, error.strerror or "it cannot be read") from None
    except (ValueError, RecursionError) as error:
        raise _reject_file(path, f"it is not valid JSON ({error})") from None

    match data:
        case {"format": str(name)} if name != FORMAT:
            raise _reject_file(path, f"it has the format `{name[:80]}`, and not `{FORMAT}`")
        case {"format": str(), "runs": list(entries)} if all(map(_is_run, entries)):
            runs = {entry["model"]: SavedRun(entry["model"], entry["steps"]) for entry in entries}
        case _:
            raise _reject_file(path, f"it does not have the keys of the format `{FORMAT}`")

    if not runs:
        raise _reject_file(path, "it has no run")
    if len(runs) < len(entries):
        raise _reject_file(path, "it has several runs of one model")
    if runs.keys().isdisjoint(models):
        saved = ", ".join(
            f"the model `{model[:80]}`" if model else "a plain spec" for model in runs
        )
        raise _reject_file(path, f"it has a run only for {saved}")
    return {model: runs[model] for model in models if model in runs}


def describe_run(machine: PythonMachine, run: PassingRun, model: str) -> SavedRun:
    """Return the description of each step of a run."""
    states = (run.first, *(step.target for step in run.steps))
    steps = map(partial(_describe_step, machine), states, run.steps)
    return SavedRun(model, [_describe_start(machine, run.first), *steps])


def find_run(machine: CuedMachine, saved: SavedRun) -> PassingRun:
    """Return a run that has the saved description. Raises `Mistakes` if the spec has none."""
    start, *entries = saved.steps
    states = machine.list_starts(partial(_find_wide_value, start))
    # Several runs may fit the description so far. One is kept for each last state.
    runs = {
        state: PassingRun(state, [])
        for state in states
        if _agree(_describe_start(machine, state), start)
    }
    if not runs:
        raise _reject_step("its initial state")
    for number, entry in enumerate(entries, 1):
        runs = {
            step.target: PassingRun(run.first, [*run.steps, step])
            for state, run in runs.items()
            for step in _list_steps(machine, state, entry)
        }
        if not runs:
            raise _reject_step(f"its step {number}, `{entry['step'][:80]}`")
    return next(iter(runs.values()))


def _list_steps(machine: CuedMachine, state: State, entry: dict[str, Any]) -> Iterator[TracedStep]:
    """Yield the steps that fit a description. Several may, such as those of two idle threads."""
    poll()
    for action in machine.system.actions:
        if _name_step(action) == entry["step"]:
            for _, raw in machine.list_steps(state, action, partial(_find_wide_value, entry)):
                step = machine.decode_step(raw)
                if _agree(_describe_step(machine, state, step), entry):
                    yield step


def _agree(actual: dict[str, Any], saved: dict[str, Any]) -> bool:
    """Do two descriptions stand for the same step?

    Variables that only one of them has are ignored, so that a spec can gain or lose some.
    """
    common = actual["variables"].keys() & saved["variables"].keys()
    if any(actual["variables"][name] != saved["variables"][name] for name in common):
        return False
    return all(saved.get(key) == actual[key] for key in actual if key != "variables")


def _name_step(action: Action) -> str:
    """Return the name under which a step is saved. It is only ever compared as a whole."""
    return action.origin.title


def _describe_start(machine: PythonMachine, state: State) -> dict[str, Any]:
    cue = make_start_cue(machine.starts[state])
    return {"step": _START, **_describe_cue(machine, cue, {}, machine.decode(state))}


def _describe_step(machine: PythonMachine, before: State, step: TracedStep) -> dict[str, Any]:
    """Return the entry of a step in a saved run."""
    acting = list_step_nodes(machine.system, step)
    nodes = [
        encode(role, index)
        for role in machine.system.roles
        for index in range(role.size)
        if role.first + index in acting
    ]
    old_values = machine.decode(before)
    new_values = machine.decode(step.target)
    return {
        "step": _name_step(step.action),
        "nodes": nodes,
        "arguments": list_arguments(step, encode),
        **_describe_cue(machine, make_cue(step), old_values, new_values),
    }


def _describe_cue(
    machine: PythonMachine, cue: Cue, before: dict[str, t.Value], after: dict[str, t.Value]
) -> dict[str, Any]:
    """Return the keys that the entries of a step and of the initialisation share. Probes are left out."""
    declared = {event.name for event in machine.system.events}
    events = [event for event in cue.events if event.kind != EMIT or event.text in declared]
    changed = {
        name: encode(variable.type, after[name])
        for name, variable in Purpose.DECLARED.select(machine.system.variables).items()
        if not variable.is_hidden and before.get(name) != after[name]
    }
    return {
        "choices": list_choices(events, encode),
        "events": list(describe_events(events, machine.system, encode)),
        "variables": changed,
        "wide": [[wide.name, _flatten(wide.value)] for wide in cue.list_wide_decisions()],
    }


def _flatten(value: t.Value) -> Any:
    """Return a value as nested arrays of integers. Each integer is a string, so no tool rounds it."""
    if isinstance(value, tuple | frozenset):
        return list(map(_flatten, value if isinstance(value, tuple) else sorted(value)))
    return str(int(value))


def _find_wide_value(entry: dict[str, Any], name: str, of: t.Type, turn: int) -> t.Value | None:
    """See `WideValues`. A value that does not fit the type counts as missing, so the step will not agree."""
    try:
        saved = [data for saved_name, data in entry["wide"] if saved_name == name]
        return _unflatten(of, saved[turn])
    except _MALFORMED:
        return None


def _unflatten(of: t.Type, data: Any) -> t.Value:
    """Return the value that `_flatten` has written. Raises one of `_MALFORMED`."""
    if isinstance(of, t.VARIANTS):
        case = _unflatten(t.Int(0, len(t.cases(of)) - 1), data[0])
        fields = zip(t.field_types(of, case), data[1:], strict=True)
        return (case, *(_unflatten(field_type, field) for field_type, field in fields))
    if isinstance(of, t.SCALARS):
        low = of.low if isinstance(of, t.Int) else 0
        if not 0 <= int(data) - low < (t.size(of) or 0):
            raise ValueError(data)
        return int(data)

    element_type = t.parts(of)[-1]
    elements = tuple(_unflatten(element_type, element) for element in data)
    if isinstance(of, t.Set):
        return frozenset(elements)
    if isinstance(of, t.Map):
        fits = len(elements) == t.size(of.key)
    else:
        fits = len(elements) <= (getattr(of, "bound", None) or 0)
    if not fits:
        raise ValueError(data)
    return elements


def _is_run(data: Any) -> bool:
    match data:
        case {"model": str(), "steps": [_, *_] as steps}:
            return all(map(_is_step, steps))
    return False


def _is_step(data: Any) -> bool:
    match data:
        case {"step": str(), "variables": dict(), "wide": list()}:
            return True
    return False


def _reject_file(path: Path, reason: str) -> Mistakes:
    message = show_controls(f"cannot replay `{path}`: {reason}")
    help = "give a file that `--save` wrote for this spec and model"
    return Mistakes((Diagnostic("D796", message, NOWHERE, help=help),))


def _reject_step(step: str) -> Mistakes:
    message = show_controls(f"the spec does not have the saved run: it cannot take {step}")
    help = "use the constants and faults with which it was saved; if the spec has changed, save a new run"
    return Mistakes((Diagnostic("D797", message, NOWHERE, help=help),))
