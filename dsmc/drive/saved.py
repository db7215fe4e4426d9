"""Saves the run of a mismatch as JSON, and finds it again in a spec. See docs/reference/formats.md.

A step is described by what happens in it, and not by its action's generated name, which has a line
number. So a saved run stays valid while the spec is edited in ways that leave this run alone.
"""

from __future__ import annotations

import enum
import json
import warnings
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from dsmc.backends.python.machine import TracedStep
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import show_controls
from dsmc.base.files import format_json, make_folder, write_named_file
from dsmc.base.limits import poll
from dsmc.base.source import NOWHERE
from dsmc.drive.choose import PassingRun
from dsmc.drive.cues import CuedMachine
from dsmc.drive.entries import Describer, find_wide_value, name_step
from dsmc.drive.probes import Probe
from dsmc.engine.machine import State

FORMAT = "dsmc-mismatch-1"
#: The most runs with one last state that a replay takes, if a file does not determine its run.
_MOST_FITS = 200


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


def describe_run(describer: Describer, run: PassingRun, model: str) -> SavedRun:
    """Return the description of each step of a run."""
    states = (run.first, *(step.target for step in run.steps))
    steps = map(describer.describe_step, states, run.steps)
    return SavedRun(model, [describer.describe_start(run.first), *steps])


class _Fit(enum.Enum):
    """How closely the steps of a run match their entries. Each member demands less than the one before."""

    SAME_STATES = enum.auto()  # the fingerprints agree
    SAME_CHANGES = enum.auto()  # the same variables change, of those that both specs have
    SAME_VALUES = enum.auto()  # a variable that changes in both gets the same value


def find_runs(
    machine: CuedMachine, probes: Mapping[str, Probe], saved: SavedRun
) -> list[PassingRun]:
    """Return the runs that fit a description best. Raises `Mistakes` if the spec has none.

    There may be several if the spec was edited, or if an earlier release wrote the file. The code must
    pass them all, because any of them may be the one in which it failed.
    """
    for fit in (_Fit.SAME_STATES, _Fit.SAME_CHANGES):
        with suppress(Mistakes):
            return _Matcher(machine, probes, saved, fit).find_runs()
    return _Matcher(machine, probes, saved, _Fit.SAME_VALUES).find_runs()


class _Matcher:
    """Follows a saved run in all the ways that have a given fit."""

    def __init__(
        self, machine: CuedMachine, probes: Mapping[str, Probe], saved: SavedRun, fit: _Fit
    ) -> None:
        self._machine = machine
        self._describer = Describer(machine, probes)
        self._fit = fit
        self._start, *self._entries = saved.steps
        # The entry of the initialisation lists every variable.
        self._common_variables = self._start["variables"].keys() & self._describer.variables.keys()

    def find_runs(self) -> list[PassingRun]:
        """Return the runs that fit. Raises `Mistakes`."""
        states = self._machine.list_starts(partial(find_wide_value, self._start))
        by_last_state = {
            state: [PassingRun(state, [])]
            for state in states
            if self._agree(self._describer.describe_start(state), self._start)
        }
        if not by_last_state:
            raise _reject_step("its initial state")

        is_complete = True
        for number, entry in enumerate(self._entries, 1):
            longer = defaultdict[State, list[PassingRun]](list)
            for state, runs in by_last_state.items():
                for step in self._list_steps(state, entry):
                    longer[step.target] += [
                        PassingRun(run.first, [*run.steps, step]) for run in runs
                    ]
            if not longer:
                raise _reject_step(f"its step {number}, `{entry['step'][:80]}`")
            is_complete &= all(len(runs) <= _MOST_FITS for runs in longer.values())
            by_last_state = {state: runs[:_MOST_FITS] for state, runs in longer.items()}

        found = [run for runs in by_last_state.values() for run in runs]
        if not is_complete:
            message = (
                f"only {len(found)} of the runs that fit the saved one are replayed; save a new run"
            )
            warnings.warn(message, stacklevel=1)
        return found

    def _list_steps(self, state: State, entry: dict[str, Any]) -> list[TracedStep]:
        """Return the steps that fit an entry, without those that only repeat the effects of another."""
        poll()
        by_effects: dict[object, TracedStep] = {}
        wide_values = partial(find_wide_value, entry)
        for action in self._machine.system.actions:
            if name_step(action) != entry["step"]:
                continue
            for _, raw in self._machine.list_steps(state, action, wide_values):
                step = self._machine.decode_step(raw)
                if self._agree(self._describer.describe_step(state, step), entry):
                    by_effects.setdefault((step.target, step.events), step)
        return list(by_effects.values())

    def _agree(self, actual: dict[str, Any], saved: dict[str, Any]) -> bool:
        """Do two entries stand for the same step?"""
        changes = actual["variables"]
        saved_changes = saved["variables"]
        for name in changes.keys() & saved_changes.keys():
            if changes[name] != saved_changes[name]:
                return False
        changed_by_one = changes.keys() ^ saved_changes.keys()
        if self._fit is not _Fit.SAME_VALUES and changed_by_one & self._common_variables:
            return False

        # Files of earlier releases lack the operations and faults.
        ignored = {"variables", *({"operations", "faults"} - saved.keys())}
        if self._fit is not _Fit.SAME_STATES:
            ignored.add("fingerprint")
        if self._fit is _Fit.SAME_VALUES and "fingerprint" not in saved:
            ignored.add("choices")  # their writers made fewer choices, as in a crash
        return all(saved.get(key) == actual[key] for key in actual.keys() - ignored)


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
