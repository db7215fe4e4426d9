"""Keeps the folder of `--out` equal to what the latest check wrote.

A check removes the traces of a property that it finds fixed. It cannot know of a property or model
that was renamed or deleted since, or of a further file that a cancelled check wrote.
"""

from __future__ import annotations

import hashlib
from contextlib import suppress
from pathlib import Path

from dsmc.base.files import may_replace


class Outputs:
    """The files that the checks of one watcher have written into a folder."""

    def __init__(self, folder: Path | None) -> None:
        self._folder = folder
        #: The contents that each file may have. A check may be killed before an announced write.
        self._digests: dict[Path, set[bytes]] = {}
        self._latest: dict[Path, bytes] = {}

    def begin_check(self) -> None:
        """Count the files written so far as those of earlier checks."""
        self._latest = {}

    def add(self, path: Path, digest: bytes) -> None:
        """Record that the current check writes a file."""
        if self._folder is not None and path.parent.parent == self._folder:
            self._digests.setdefault(path, set()).add(digest)
            self._latest[path] = digest

    def remove_stale(self) -> list[Path]:
        """Remove and return the files that only earlier checks wrote, unless they were edited."""
        removed = []
        for path in sorted(self._digests.keys() - self._latest.keys()):
            with suppress(OSError):
                if self._is_stale(path):
                    path.unlink()
                    removed.append(path)
        self._digests = {path: {digest} for path, digest in self._latest.items()}
        return removed

    def _is_stale(self, path: Path) -> bool:
        # On a case-insensitive file system, a current file may have had another name.
        alike = (other for other in self._latest if str(other).lower() == str(path).lower())
        if any(map(path.samefile, alike)):
            return False
        return may_replace(path, lambda data: hashlib.sha256(data).digest() in self._digests[path])
