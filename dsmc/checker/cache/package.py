"""The hash of dsmc's own files, which makes the results of any other code useless to the cache.

Reading all the files would take a tenth of a small check. So the hash is stored with a *stamp* of their
names, sizes and times, and is computed again only when the stamp differs.
"""

from __future__ import annotations

import hashlib
import io
import os
import time
from collections.abc import Iterator

from dsmc.frontend.syntax.tables import read_stored, store

#: The folders with bytecode, parse tables and the manual. Two builds of one version may differ in them.
_GENERATED = ("__pycache__", "shipped")
#: The page of a package is in a checkout but not in the wheel, and changes no result.
_PACKAGE_PAGE = "README.md"
#: File systems round times by up to this many seconds, so a newer file could change without a new time.
_TIME_RESOLUTION = 2


def hash_folder(folder: str) -> str:
    """Return a hash of the names and the contents of the files in a package. Raises `OSError`.

    The files are read only if their names, sizes or times (the *stamp*) differ from those of the stored hash.
    """
    began = time.time()
    statuses = {entry.path: entry.stat() for entry in _walk_files(folder)}
    stamp = _compute_stamp(statuses)
    name = f"package-{_hash_value(folder)[:16]}.hash"
    for stored in read_stored(name):
        stored_stamp, _, digest = stored.decode("ascii", "replace").partition(" ")
        if stored_stamp == stamp:
            return digest

    contents = {path.removeprefix(folder): hash_file(path) for path in statuses}
    digest = _hash_value(sorted(contents.items()))
    if all(_is_settled(status, began) for status in statuses.values()):
        store(name, f"{stamp} {digest}".encode())
    return digest


def hash_file(path: str) -> str:
    """Return a hash of the content of a file. Raises `OSError`."""
    with io.FileIO(path) as file:  # much faster than `Path`, for a package of many small files
        return hashlib.sha256(file.readall()).hexdigest()


def _walk_files(folder: str) -> Iterator[os.DirEntry[str]]:
    with os.scandir(folder) as entries:
        for entry in entries:
            if entry.is_file() and entry.name != _PACKAGE_PAGE:
                yield entry
            elif entry.is_dir() and entry.name not in _GENERATED:
                yield from _walk_files(entry.path)


def _compute_stamp(statuses: dict[str, os.stat_result]) -> str:
    """Hash the path, size and times of each file, to detect a change without reading it.

    Installers can set the time of modification, so `st_ctime`, which changes with every new file, is
    included.
    """
    return _hash_value(
        [
            (path, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
            for path, status in statuses.items()
        ]
    )


def _is_settled(status: os.stat_result, now: float) -> bool:
    """Return whether a file is so old that its next change must give it another time."""
    return max(status.st_mtime, status.st_ctime) < now - _TIME_RESOLUTION


def _hash_value(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()
