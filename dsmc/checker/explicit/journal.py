"""The results of the finished phases of a check, one file each, so that a resumed check skips them."""

from __future__ import annotations

from collections.abc import Sequence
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
from dsmc.checker.results import Findings
from dsmc.engine.outcome import Explored, Lives, Run
from dsmc.engine.search import Progress


def write_entry(
    path: Path, machine: PythonMachine, found: Explored, milestones: Sequence[Progress]
) -> None:
    """Store a result that has no doubts, with the milestones of its search. Raises `OSError`."""
    lives = found.lives or Lives({})
    runs = [*found.decided.values(), *(lived.run for lived in lives.found.values() if lived.run)]
    data = {
        "key": path.stem,
        "findings": as_data(Findings(found, {}, {}, lives), machine.steps_from),
        "has_lives": found.lives is not None,
        "observers": Renumbering(machine, runs).as_data(),
        "milestones": dump_milestones(milestones),
    }
    path.parent.mkdir(exist_ok=True)
    write_sealed(path, data)


def read_entry(path: Path, machine: PythonMachine) -> tuple[Explored, tuple[Progress, ...]] | None:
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
        lives = findings.lives if data["has_lives"] else None
        milestones = load_milestones(data["milestones"])
    except (KeyError, TypeError, ValueError):
        raise report_damage(path) from None

    def translate(run: Run) -> Run:
        return numbers.translate(machine, run)

    found = findings.explored
    if lives is not None:
        results = lives.found.items()
        lives = replace(
            lives, found={n: replace(one, run=one.run and translate(one.run)) for n, one in results}
        )
    s = replace(
        found.statistics, seconds=0.0, preparation=0.0, earlier=found.statistics.transitions
    )
    decided = {number: translate(run) for number, run in found.decided.items()}
    return replace(found, decided=decided, statistics=s, lives=lives), milestones
