"""A search on disk, so that another process can go on with it.

Four files of 64-bit words only ever grow: the states in order, where each level begins, the nodes that
states are made of, and the queries to observers. `checkpoint.json` says how much of each counts, with
its SHA-256, and which search they belong to. It is replaced atomically once that data is on the disk.
So a process that is killed at any moment leaves a valid checkpoint, and damage is noticed.
"""

from __future__ import annotations

import errno
import functools
import hashlib
import json
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from dsmc.backends.c import RUNTIME
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen
from dsmc.base.source import NOWHERE
from dsmc.engine.outcome import Provenance
from dsmc.engine.search import Progress

MANIFEST = "checkpoint.json"
#: Raise it when the manifest, `Mark` or the event and kind numbers of `runtime/search.h` change.
_FORMAT = 3
_FILES = {"states", "levels", "nodes"}
#: The next manifest. It is created before the first data, which shows that the data is dsmc's.
_PENDING = f".{MANIFEST}.new"
_ONES = (1 << 64) - 1


class Mark(Frozen):
    """How far a search was when its last whole level ended: `extent` in `runtime/search.h`."""

    states: int
    levels: int
    nodes: int
    transitions: int
    initial: int
    event: int
    load_limit: int
    grows: int
    looked: int = 0
    unreduced: int = 0


class Saved(Frozen):
    """What a manifest says: how far, at which level and how each property was decided, and of each
    file how many bytes count, and their hash.
    """

    mark: Mark
    decided: dict[int, tuple[int, int]]
    files: dict[str, tuple[int, str]]
    whose: Mapping[str, str] = {}
    milestones: tuple[Progress, ...] = ()


def identity(
    model: str,
    wanted: frozenset[int],
    provenance: Provenance,
    *,
    to_the_end: bool,
    header: str = "",
) -> dict[str, str]:
    """Identify the search whose generated C code is `model`.

    Without its comments, that code has no paths or line numbers. It fixes the transitions, the
    properties and the bit layout of a state; `store.c` fixes how those bits are compressed. So a
    change of layout is detected without a new format version. `writer` and the fields after it are not
    part of the identity: when the rest differs, they distinguish an edited model from an upgrade.

    The declarations of `model.h` do not affect stored states, so they are left out. With a `header` in
    their place, the result is the identity that an earlier version gave to the same search.
    """
    code = model.removeprefix((RUNTIME / "model.h").read_text(encoding="utf-8"))
    store = (RUNTIME / "store.c").read_text(encoding="utf-8")
    return {
        "format": str(_FORMAT),
        "encoding": _hash_code(f"{sys.byteorder} {store}"),
        "model": _hash_code(header + code + provenance.observers),
        "question": hash_text(f"{sorted(wanted)} {to_the_end}"),
        "writer": hash_package(),
        "check": provenance.check,
        "allowed": provenance.allowed,
        "reductions": provenance.reductions,
        "generation": str(provenance.generation),
    }


def search_key(whose: Mapping[str, str]) -> str:
    """Return a hash that is equal for searches that can load each other's states."""
    key = {name: whose.get(name) for name in ("encoding", "model", "question")}
    return hash_text(str(sorted((key | {"format": "2"}).items())))  # format 3 stores states alike


def _hash_code(code: str) -> str:
    return hash_text(" ".join(re.sub(r"/\*.*?\*/", " ", code, flags=re.DOTALL).split()))


@functools.cache
def hash_package() -> str:
    """Return a hash of this version of dsmc."""
    digest = hashlib.sha256()
    for path in sorted(Path(sys.modules["dsmc"].__path__[0]).rglob("*")):
        if path.suffix in (".py", ".c", ".h", ".dsm", ".lark"):
            digest.update(path.read_bytes())
    return digest.hexdigest()


def hash_text(text: str) -> str:
    """Return the SHA-256 of a text."""
    return hashlib.sha256(text.encode()).hexdigest()


def has_foreign_files(folder: Path) -> bool:
    """Whether saving a search in a folder would replace a file that dsmc did not write."""
    is_begun = (folder / MANIFEST).exists() or (folder / _PENDING).exists()
    names = (*_FILES, "observers", MANIFEST)
    return not is_begun and any(os.path.lexists(folder / name) for name in names)


class Folder:
    """A folder with a checkpoint, or for one. Earlier versions knew its search by `former_keys`."""

    def __init__(self, path: Path, whose: dict[str, str], former_keys: Mapping[str, bool]) -> None:
        self._path = path
        self._whose, self._former_keys = whose, former_keys
        self._sums: dict[str, Any] = {}
        self._sizes: dict[str, int] = {}

    # ------------------------------------------------------------ writing

    def save(
        self,
        mark: Mark,
        decided: Mapping[int, tuple[int, int]],
        arrays: dict[str, memoryview],
        milestones: Sequence[Progress],
    ) -> None:
        """Write what has come, then that it counts. Raises `OSError`: then all is as it was."""
        self._path.mkdir(parents=True, exist_ok=True)
        if has_foreign_files(self._path):
            raise FileExistsError(errno.EEXIST, f"`{self._path}` has files that dsmc did not write")
        (self._path / _PENDING).touch()
        sums = {name: self._append(name, data) for name, data in arrays.items()}
        manifest = {
            "whose": self._whose,
            "mark": {name: getattr(mark, name) for name in Mark._fields},
            "decided": decided,
            "files": {name: (len(data), sums[name].hexdigest()) for name, data in arrays.items()},
            "milestones": dump_milestones(milestones),
        }
        write_sealed(self._path / MANIFEST, manifest)
        self._sums, self._sizes = sums, {name: len(data) for name, data in arrays.items()}

    def _append(self, name: str, data: memoryview) -> Any:
        """Write the rest of an array behind what counts; the hash of all of it."""
        done = self._sizes.get(name, 0)
        with os.fdopen(os.open(self._path / name, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as file:
            file.seek(done)
            file.write(data[done:])
            file.flush()
            os.fsync(file.fileno())
        total = self._sums[name].copy() if done else hashlib.sha256()
        total.update(data[done:])
        return total

    # ------------------------------------------------------------ reading

    def saved(self) -> Saved | None:
        """What the manifest says; None if there is none. Raises `Mistakes`."""
        return read_manifest(self._path)

    def can_load(self, saved: Saved) -> bool:
        """Is it a checkpoint of this search, in this encoding?"""
        key = search_key(saved.whose)
        if self._former_keys.get(key):
            return not self._has_word_of_ones(saved)
        return key in self._former_keys or key == search_key(self._whose)

    def _has_word_of_ones(self, saved: Saved) -> bool:
        """Release 246d402c confused that word with zero once a table grew, and then lost states."""
        return any(
            b"\xff" * 8 in chunk and _ONES in memoryview(chunk)[: len(chunk) // 8 * 8].cast("Q")
            for name in ("states", "nodes")
            for chunk in self._read_chunks(name, saved.files[name][0])
        )

    def reject_other_search(self, saved: Saved) -> None:
        """Raise `Mistakes` if the identity differs in a way that no upgrade explains."""
        if saved.whose.get("writer") != self._whose["writer"]:
            return
        if saved.whose.get("model") != self._whose["model"]:
            advice = "resume with the original spec, constants and faults"
            raise self.mismatch("belongs to another model", advice)
        if saved.whose.get("question") != self._whose["question"]:
            advice = "resume with the same `--property` and `--all`"
            raise self.mismatch("was written with other options", advice)

    def mismatch(self, problem: str, advice: str) -> Mistakes:
        """Return the error for a checkpoint that this search cannot use."""
        return report_mismatch(self._path, problem, advice)

    def read_levels(self, saved: Saved) -> memoryview:
        """Verify every file without loading the states, and return the `levels` array."""
        for name, (size, expected) in saved.files.items():
            digest = hashlib.sha256()
            for chunk in self._read_chunks(name, size):
                digest.update(chunk)
            if digest.hexdigest() != expected:
                raise self._damaged(name)
        return memoryview((self._path / "levels").read_bytes())[: 8 * saved.mark.levels]

    def _read_chunks(self, name: str, size: int) -> Iterator[bytes]:
        """Yield the first `size` bytes of a file, or as many as can be read."""
        with suppress(OSError), (self._path / name).open("rb") as file:
            while chunk := file.read(min(size - file.tell(), 1 << 20)):
                yield chunk

    def fill(self, saved: Saved, arrays: dict[str, memoryview]) -> None:
        """Read the arrays. Raises `Mistakes` if they are not what was written."""
        for name, data in arrays.items():
            size, sum_ = saved.files.get(name, (-1, ""))
            if size != len(data) or not self._read(name, data):
                raise self._damaged(name)
            self._sums[name] = hashlib.sha256(data)
            if self._sums[name].hexdigest() != sum_:
                raise self._damaged(name)
            self._sizes[name] = size

    def _read(self, name: str, data: memoryview) -> bool:
        try:
            with (self._path / name).open("rb") as file:
                return file.readinto(data) == len(data)
        except OSError:
            return False

    def _damaged(self, name: str) -> Mistakes:
        return report_damage(self._path / name)


# ---------------------------------------------------------------- errors


def make_error(code: str, message: str, help: str) -> Mistakes:
    """Return an error that has no place in a spec."""
    return Mistakes((Diagnostic(code, message, NOWHERE, "", help),))


def report_mismatch(folder: Path, problem: str, advice: str) -> Mistakes:
    """Return the error for a checkpoint of another search."""
    message = f"the checkpoint in `{folder}` {problem}"
    return make_error("D709", message, f"{advice}, or start a new search in another directory")


def report_damage(file: Path) -> Mistakes:
    """Return the error for a file that is not what was written."""
    problem = f"`{file.name}` is missing or has changed"
    message = f"the checkpoint in `{file.parent}` is damaged: {problem}"
    return make_error("D710", message, "delete it, or start a new search in another directory")


# ---------------------------------------------------------------- JSON files


def write_sealed(path: Path, data: object) -> None:
    """Replace a file atomically and durably by JSON, preceded by its hash. Raises `OSError`."""
    body, temporary = json.dumps(data), path.with_name(f".{path.name}.new")
    with temporary.open("w", encoding="utf-8") as file:
        file.write(f"{hash_text(body)}\n{body}")
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)
    folder = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def read_sealed(path: Path) -> dict[str, Any] | None:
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


def read_manifest(folder: Path) -> Saved | None:
    """Return the manifest of a saved search, or None if there is none. Raises `Mistakes`."""
    data = read_sealed(folder / MANIFEST)
    try:
        if data is not None and int(data["whose"].get("format", 1)) > _FORMAT:
            raise report_mismatch(folder, "has a newer format", "upgrade dsmc")
        return None if data is None else _parse_manifest(data)
    except (AttributeError, KeyError, TypeError, ValueError):
        raise report_damage(folder / MANIFEST) from None


def _parse_manifest(data: dict[str, Any]) -> Saved:
    mark = Mark(**{name: _count(value) for name, value in data["mark"].items()})
    decided = {
        _count(int(number)): (_count(level), _count(kind))
        for number, (level, kind) in data["decided"].items()
    }
    files = {name: (_count(size), sum_) for name, (size, sum_) in data["files"].items()}
    sizes_agree = all(files[name][0] == 8 * getattr(mark, name) for name in _FILES)
    is_beyond = any(level > mark.levels for level, _ in decided.values())
    if not (mark.levels and sizes_agree) or is_beyond or files.keys() - {*_FILES, "observers"}:
        raise ValueError
    whose = {name: str(value) for name, value in data["whose"].items()}
    return Saved(mark, decided, files, whose, load_milestones(data.get("milestones", ())))


def _count(value: object) -> int:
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
        for states, transitions, depth, frontier, *decided in (map(_count, row) for row in rows)
    )
