"""Reads and writes the manifest of a checkpoint, and other JSON files that carry their own hash."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

from dsmc.engine.progress import Progress
from dsmc.search.native.binding import Decision, Event, Extent, HitKind
from dsmc.search.native.checkpoint.errors import report_damage, report_mismatch
from dsmc.search.native.checkpoint.identity import FORMAT, hash_text

MANIFEST = "checkpoint.json"
#: The files that every checkpoint has, named after the arrays of `Search.view_arrays`.
ARRAYS = ("states", "levels", "nodes")
#: The file with the log of `Numbering`, if the system has observers.
OBSERVER_LOG = "observers"
#: The file with the searched system, and with what a search of it shows.
SYSTEM = "system"
_LAST_HASHED_FORMAT = 3

JsonObject: TypeAlias = dict[str, Any]


class FileDigest(NamedTuple):
    """The length of the valid part of a file in bytes, and its SHA-256."""

    size: int
    sha256: str


class Manifest(NamedTuple):
    """The description of a saved search."""

    #: See `identify_search`.
    identity: Mapping[str, str]
    extent: Extent
    decisions: Mapping[int, Decision]
    files: Mapping[str, FileDigest]
    milestones: Sequence[Progress]

    @property
    def is_released(self) -> bool:
        """Whether it has one of the formats that `dsmc.released.checkpoints` reads."""
        return int(self.identity.get("format", 1)) <= _LAST_HASHED_FORMAT


def write_manifest(folder: Path, manifest: Manifest) -> None:
    """Replace the manifest of a folder atomically. Raises `OSError`."""
    data = {
        "whose": manifest.identity,
        "mark": manifest.extent._asdict(),
        "decided": manifest.decisions,
        "files": manifest.files,
        "milestones": dump_milestones(manifest.milestones),
    }
    write_sealed(folder / MANIFEST, data)


def read_manifest(folder: Path) -> Manifest | None:
    """Return the manifest of a saved search, or None if there is none. Raises `Mistakes`."""
    data = read_sealed(folder / MANIFEST)
    if data is None:
        return None
    try:
        check_format(data["whose"].get("format", 1), folder)
        manifest = _parse_manifest(data)
    except (AttributeError, KeyError, TypeError, ValueError):
        raise report_damage(folder / MANIFEST) from None
    if not _is_consistent(manifest):
        raise report_damage(folder / MANIFEST)
    return manifest


def check_format(number: int | str, folder: Path) -> None:
    """Raise `Mistakes` for the format of a later version, and `ValueError` for what is no format."""
    if int(number) > FORMAT:
        raise report_mismatch(folder, "has a newer format", "upgrade dsmc")


def load_names(data: object) -> tuple[str, ...]:
    """Return a JSON list of strings. Raises `TypeError` for other data."""
    if not (isinstance(data, list) and all(isinstance(name, str) for name in data)):
        raise TypeError
    return tuple(data)


def _parse_manifest(data: JsonObject) -> Manifest:
    """Undo `write_manifest`. Data of another shape raises one of Python's built-in errors."""
    return Manifest(
        identity={name: str(value) for name, value in data["whose"].items()},
        extent=Extent(**{name: _parse_word(value) for name, value in data["mark"].items()}),
        decisions={
            _parse_word(int(prop)): Decision(_parse_word(level), HitKind(_parse_word(kind)))
            for prop, (level, kind) in data["decided"].items()
        },
        files={
            name: FileDigest(_parse_word(size), sha256)
            for name, (size, sha256) in data["files"].items()
        },
        milestones=load_milestones(data.get("milestones", ())),
    )


def _is_consistent(manifest: Manifest) -> bool:
    """Return whether the files and decisions of a manifest fit its extent, which C relies on."""
    extent = manifest.extent
    sizes = {name: file.size for name, file in manifest.files.items() if name in ARRAYS}
    return (
        extent.levels > 0
        and (manifest.is_released or SYSTEM in manifest.files)
        and extent.event <= max(Event)
        and sizes == {name: 8 * getattr(extent, name) for name in ARRAYS}
        and all(decision.level <= extent.levels for decision in manifest.decisions.values())
    )


def _parse_word(value: object) -> int:
    """Return a JSON value that fits an unsigned 64-bit word. Raises `ValueError` for any other."""
    if not isinstance(value, int) or not 0 <= value < 1 << 64:
        raise ValueError
    return value


def dump_milestones(milestones: Sequence[Progress]) -> list[list[int]]:
    """Return milestones as rows of numbers."""
    return [[m.states, m.transitions, m.depth, m.frontier, *sorted(m.decided)] for m in milestones]


def load_milestones(rows: Sequence[Sequence[object]]) -> tuple[Progress, ...]:
    """Undo `dump_milestones`. Raises `ValueError` or `TypeError` for other data."""
    return tuple(
        Progress(states, transitions, depth, frontier, 0.0, "", frozenset(decided))
        for states, transitions, depth, frontier, *decided in (
            map(_parse_word, row) for row in rows
        )
    )


def write_sealed(path: Path, data: object) -> None:
    """Replace a file atomically and durably by JSON, preceded by its hash. Raises `OSError`."""
    body, temporary = json.dumps(data), path.with_name(f".{path.name}.new")
    with temporary.open("w", encoding="utf-8") as file:
        file.write(f"{hash_text(body)}\n{body}")
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)
    if os.name == "nt":  # a folder cannot be opened there
        return
    folder = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def read_sealed(path: Path) -> JsonObject | None:
    """Return what `write_sealed` wrote, or None if there is no file. Raises `Mistakes`."""
    try:
        expected, _, body = path.read_text(encoding="utf-8").partition("\n")
        data = json.loads(body) if expected == hash_text(body) else None
    except FileNotFoundError:
        return None
    except (OSError, ValueError, RecursionError):
        data = None
    if not isinstance(data, dict):
        raise report_damage(path)
    return data
