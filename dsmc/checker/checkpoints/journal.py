"""The results of the finished phases of a check, one file each, so that a resumed check skips them."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.renumbering import Renumbering
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.cache.findings import as_data, from_data
from dsmc.checker.checkpoints import lost_self_loops
from dsmc.checker.checkpoints.corrections import FAILED_OBSERVER
from dsmc.checker.findings import Findings, Outcome
from dsmc.checker.ledger import Proved, RunFound
from dsmc.engine.outcome import Provenance
from dsmc.engine.progress import Progress
from dsmc.reduce.plan import Generation
from dsmc.search.native.checkpoint.errors import report_damage
from dsmc.search.native.checkpoint.identity import FORMAT, hash_package
from dsmc.search.native.checkpoint.manifest import (
    JsonObject,
    check_format,
    dump_milestones,
    load_milestones,
    load_names,
    write_sealed,
)


class Summary(Frozen):
    """What a stored result says of itself, without its system."""

    generation: Generation
    writer: str
    proved: frozenset[int]
    has_run: bool
    switches: tuple[str, ...]
    corrections: tuple[str, ...]
    #: See `Provenance.task` and `inherited.label_properties`.
    task: str
    labels: tuple[str, ...]
    #: Whether its liveness graph may have been incomplete. Such a result is never used.
    may_lack_self_loops: bool

    @property
    def rests_on_unchecked_states(self) -> bool:
        """Whether its writer loaded states without testing that no observer had failed in them.

        Such a result is not used for a system with observers. Its search resumes, which makes that test.
        """
        return FAILED_OBSERVER.name not in self.corrections

    @property
    def is_ours(self) -> bool:
        """Whether this version wrote it."""
        return self.writer == hash_package()


def write_entry(
    path: Path,
    machine: PythonMachine,
    found: Outcome,
    milestones: Sequence[Progress],
    provenance: Provenance,
    labels: Sequence[str],
) -> None:
    """Store a result that has no doubts, with the milestones of its search. Raises `OSError`."""
    data = {
        "format": FORMAT,
        "key": path.stem,
        "writer": [hash_package(), provenance.task],
        "generation": provenance.generation,
        "corrections": provenance.corrections,
        "properties": labels,
        "findings": as_data(Findings(found), machine.steps_from),
        "observers": Renumbering(machine, found.list_runs()).as_data(),
        "milestones": dump_milestones(milestones),
    }
    path.parent.mkdir(exist_ok=True)
    write_sealed(path, data)


def summarise_entry(path: Path, data: JsonObject) -> Summary:
    """Describe the data of a result. Raises `Mistakes` if it is damaged."""
    try:
        check_format(data["format"], path.parent.parent)
        ledger = data["findings"]["ledger"]
        writer, task = load_names(data["writer"])
        return Summary(
            generation=Generation(data["generation"]),
            writer=writer,
            proved=frozenset(number for number, kind, *_ in ledger if kind == Proved.__name__),
            has_run=any(kind == RunFound.__name__ for _, kind, *_ in ledger),
            switches=tuple(data["findings"]["statistics"]["applied"]),
            corrections=_list_corrections(data),
            task=task,
            labels=load_names(data["properties"]),
            may_lack_self_loops=lost_self_loops.may_affect(data),
        )
    except (KeyError, TypeError, ValueError):
        raise report_damage(path) from None


def _list_corrections(data: JsonObject) -> tuple[str, ...]:
    """Return the corrections that a result's writer had, and any that the result cannot have needed."""
    corrections = load_names(data["corrections"])
    was_resumed = data["findings"]["statistics"]["earlier"] > 0
    observer_origins, _ = data["observers"]
    if was_resumed and observer_origins:
        return corrections
    return (*corrections, FAILED_OBSERVER.name)


def read_outcome(path: Path, data: JsonObject) -> tuple[Outcome, tuple[Progress, ...]]:
    """Return a result and its milestones as they were written. Raises `Mistakes` if it is damaged."""
    try:
        findings = from_data(data["findings"], _list_no_steps)
        if findings is None or data["key"] != path.stem:
            raise report_damage(path)
        milestones = load_milestones(data["milestones"])
    except (KeyError, TypeError, ValueError):
        raise report_damage(path) from None
    statistics = findings.outcome.statistics
    statistics = replace(statistics, seconds=0.0, preparation=0.0, earlier=statistics.transitions)
    return replace(findings.outcome, statistics=statistics), milestones


def read_entry(
    path: Path, data: JsonObject, machine: PythonMachine
) -> tuple[Outcome, tuple[Progress, ...]]:
    """Like `read_outcome`, with runs that the machine of the same system can replay."""
    outcome, milestones = read_outcome(path, data)
    try:
        numbers = Renumbering.from_data(machine, data["observers"])
        numbers.adopt(machine)
    except (KeyError, TypeError, ValueError):
        raise report_damage(path) from None
    return outcome.map_runs(partial(numbers.translate, machine)), milestones


def _list_no_steps(_: object) -> list[Any]:
    """A result has no scenarios, which alone are stored as steps."""
    return []
