"""The remembered outcomes of the compilers' self-tests, in this process and in the cache folder.

Each is a small file that is replaced atomically, so processes need no lock. One that cannot be read
or written only means that the test runs again.
"""

from __future__ import annotations

import json
import math
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from dsmc.backends.c.toolchain.probe import Outcome, Status
from dsmc.base.cache_folder import find_code_cache, read_cached
from dsmc.base.files import write_file

#: For how many seconds an outcome counts. A crash may come from a lack of memory, and a timeout from
#: load.
_LIFETIMES = {
    Status.PASSED: math.inf,
    Status.MISCOUNTED: math.inf,
    Status.CRASHED: 3600.0,
    Status.HUNG: 600.0,
}
#: Other outcomes are not written, and count for these seconds in this process.
_SHORT_LIFETIME = 60.0
_MOST_FILES = 200
_FILE_NAMES = f"{'[0-9a-f]' * 32}.json"


class _Record(NamedTuple):
    outcome: Outcome
    time: float

    def has_expired(self) -> bool:
        lifetime = _LIFETIMES.get(self.outcome.status, _SHORT_LIFETIME)
        return abs(time.time() - self.time) > lifetime


_records: dict[str, _Record] = {}


def find(key: str) -> Outcome | None:
    """Return the outcome for a key of 32 hexadecimal digits, unless it is unknown or has expired."""
    record = _records.get(key)
    if record is None and (folder := _find_folder()):
        record = _read(folder / f"{key}.json")
    if record is None or record.has_expired():
        _records.pop(key, None)
        return None
    _records[key] = record
    return record.outcome


def remember(key: str, outcome: Outcome) -> None:
    """Store an outcome for as long as its status deserves."""
    record = _records[key] = _Record(outcome, time.time())
    folder = _find_folder()
    if folder is None or outcome.status not in _LIFETIMES:
        return
    with suppress(OSError):
        folder.mkdir(mode=0o700, exist_ok=True)
        write_file(folder / f"{key}.json", json.dumps(record), private=True)
        oldest_first = sorted(_list_files(), key=lambda path: path.stat().st_mtime)
        for path in oldest_first[:-_MOST_FILES]:
            path.unlink()


def forget_failures() -> None:
    """Let the compilers that failed be tested again. Raises `OSError`."""
    for key, record in list(_records.items()):
        if record.outcome.status is not Status.PASSED:
            _records.pop(key, None)
    for path in _list_files():
        stored = _read(path)
        if stored is None or stored.outcome.status is not Status.PASSED:
            path.unlink(missing_ok=True)


def clear() -> None:
    """Forget all outcomes. Raises `OSError`."""
    _records.clear()
    for path in _list_files():
        path.unlink(missing_ok=True)


def sizes() -> list[int]:
    """Return the size of each file."""
    found = []
    for path in _list_files():
        with suppress(OSError):  # another process removed it
            found.append(path.stat().st_size)
    return found


def _find_folder() -> Path | None:
    cache = find_code_cache()
    return cache / "compilers" if cache is not None else None


def _list_files() -> list[Path]:
    folder = _find_folder()
    with suppress(OSError):
        if folder is not None:
            return list(folder.glob(_FILE_NAMES))
    return []


def _read(path: Path) -> _Record | None:
    """Return the record in a file, or None if the file is missing or damaged."""
    try:
        (status, detail, is_native), when = json.loads(read_cached(path))
        record = _Record(Outcome(Status(status), str(detail), bool(is_native)), float(when))
    except (OSError, ValueError, TypeError):
        return None
    return record if record.outcome.status in _LIFETIMES else None
