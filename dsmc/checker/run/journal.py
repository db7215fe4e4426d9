"""The results of the finished phases of a check, one file each, so that a resumed check skips them."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from dsmc.backends.c.search.checkpoint import (
    dump_milestones,
    load_milestones,
    read_sealed,
    report_damage,
    write_sealed,
)
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.renumbering import Renumbering
from dsmc.base.frozen import replace
from dsmc.checker.cache.findings import as_data, from_data
from dsmc.checker.findings import Findings, Outcome
from dsmc.engine.search import Progress


def write_entry(
    path: Path, machine: PythonMachine, found: Outcome, milestones: Sequence[Progress]
) -> None:
    """Store a result that has no doubts, with the milestones of its search. Raises `OSError`."""
    data = {
        "key": path.stem,
        "findings": as_data(Findings(found), machine.steps_from),
        "observers": Renumbering(machine, found.list_runs()).as_data(),
        "milestones": dump_milestones(milestones),
    }
    path.parent.mkdir(exist_ok=True)
    write_sealed(path, data)


def read_entry(path: Path, machine: PythonMachine) -> tuple[Outcome, tuple[Progress, ...]] | None:
    """Return what `write_entry` stored, if anything. Raises `Mistakes` if it is damaged."""
    data = read_sealed(path)
    if data is None:
        return None
    try:
        findings = from_data(data["findings"], machine.steps_from)
        if findings is None or data["key"] != path.stem:
            raise report_damage(path)
        numbers = Renumbering.from_data(machine, data["observers"])
        numbers.adopt(machine)
        milestones = load_milestones(data["milestones"])
    except (KeyError, TypeError, ValueError):
        raise report_damage(path) from None
    found = findings.outcome.map_runs(partial(numbers.translate, machine))
    s = found.statistics
    s = replace(s, seconds=0.0, preparation=0.0, earlier=s.transitions)
    return replace(found, statistics=s), milestones
