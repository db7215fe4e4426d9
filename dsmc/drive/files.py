"""Writes the runs of a suite as ITF, with what a test needs to replay each step."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from itertools import count, islice
from pathlib import Path

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.files import make_folder, may_replace, write_file
from dsmc.base.frozen import replace
from dsmc.drive.choose import PassingRun, Suite
from dsmc.drive.steps import describe_events, list_arguments, list_choices
from dsmc.ir.system import Scenario
from dsmc.traces.render import itf
from dsmc.traces.replay import trace_path

_HEADLINE = "a passing run chosen by dsmc"


def write_suite(suite: Suite, folder: Path, extensions: Sequence[str] = ()) -> tuple[Path, ...]:
    """Write the runs, and remove those of an earlier suite that are left. Raises `OSError`.

    Those of the `extensions` that belong to ITF select its dialects.
    """
    make_folder(folder)
    paths: list[Path] = []
    dialects = [extension for extension in extensions if extension in itf.DIALECTS]
    for extension in dialects or ["itf.json"]:
        # A number is skipped if a file of the user has its name.
        numbered = (folder / f"run_{n:03}.{extension}" for n in count(1))
        free = islice((path for path in numbered if may_replace(path, _is_run)), len(suite.runs))
        for path, run in zip(free, suite.runs, strict=True):
            write_file(path, _render(suite.machine, run, itf.DIALECTS[extension]))
            paths.append(path)

    for path in set(folder.iterdir()).difference(paths):
        if re.fullmatch(r"run_\d+(\.\w+)?\.itf\.json", path.name) and may_replace(path, _is_run):
            path.unlink()
    return tuple(paths)


def _is_run(data: bytes) -> bool:
    return f'"description": "{_HEADLINE}"'.encode() in data


def _render(machine: PythonMachine, run: PassingRun, dialect: dict[str, bool]) -> str:
    """Return a run as ITF. Its first entry is the initialisation, which has no arguments."""
    trace = trace_path(machine, Scenario("", (), False), run.first, run.steps)
    encode = partial(itf.encode_value, for_python=dialect.get("for_python", False))
    arguments = [{}, *(list_arguments(step, encode) for step in run.steps)]
    events = machine.starts[run.first], *(step.events for step in run.steps)
    details = [
        {
            "fault": step.fault,
            "arguments": given,
            "choices": list_choices(happened, encode),
            "events": list(describe_events(happened, machine.system, encode)),
        }
        for step, given, happened in zip(trace.steps, arguments, events, strict=True)
    ]
    return itf.render(replace(trace, headline=_HEADLINE), details=details, **dialect)
