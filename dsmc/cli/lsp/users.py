"""Finds the files that import a file or declare models of it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from dsmc.base.text import decode_text

_REFERENCE = re.compile(r'\b(?:import|of)\s*"([^"\n\0]+)"')
_IGNORED = ("node_modules", "site-packages")


class Index:
    """The references between the `.dsm` files of a workspace, found without parsing them."""

    def __init__(self, roots: Iterable[Path] = ()) -> None:
        self._files = {path for root in roots for path in _walk(root)}
        self._cache: dict[Path, tuple[tuple[int, int], set[Path]]] = {}

    def find_users(self, path: Path, texts: Mapping[Path, str]) -> list[Path]:
        """Return the files that use this one, also indirectly. `texts` replace files on disk."""
        candidates = self._files | texts.keys()
        with suppress(OSError):
            candidates |= set(path.parent.glob("*.dsm"))
        named = {file: self._list_named(file, texts) for file in sorted(candidates)}
        users = [path]
        for used in users:
            users += [file for file, names in named.items() if used in names and file not in users]
        return users[1:]

    def _list_named(self, file: Path, texts: Mapping[Path, str]) -> set[Path]:
        if file in texts:
            return _find_references(file, texts[file])
        try:
            status = file.stat()
            version = (status.st_mtime_ns, status.st_size)
            if file not in self._cache or self._cache[file][0] != version:
                text = decode_text(file.read_bytes(), errors="replace") if file.is_file() else ""
                self._cache[file] = version, _find_references(file, text)
        except OSError:
            return set()
        return self._cache[file][1]


def find_project(file: Path) -> frozenset[Path]:
    """Return the folders with the users of a file, for an editor that names no workspace.

    That is the file's repository, or else the `models` folders beside it and beside its folder.
    """
    for folder in file.parents:
        if (folder / ".git").exists():
            return frozenset({folder})
    return frozenset(folder / "models" for folder in file.parents[:2])


def _find_references(file: Path, text: str) -> set[Path]:
    return {Path(os.path.normpath(file.parent / name)) for name in _REFERENCE.findall(text)}


def _walk(root: Path) -> Iterator[Path]:
    for folder, children, names in os.walk(root):
        children[:] = [name for name in children if name[0] != "." and name not in _IGNORED]
        yield from (Path(folder, name) for name in names if name.endswith(".dsm"))
