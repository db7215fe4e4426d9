"""The cache key: a hash of values, and of the version of dsmc.

Every field of a record is part of the key, so a new field is safe by default. Only source positions
and `UNKEYED` are left out. `tests/checker/test_cache_key.py` shows that no result depends on them.
"""

from __future__ import annotations

import functools
import hashlib
import os
import sys
from collections.abc import Callable, Iterator
from enum import Enum
from typing import Any

from dsmc.base.frozen import Frozen, Node
from dsmc.base.interpreter import refusing_deep_nesting
from dsmc.base.limits import poll

#: The fields that a report takes from the current spec, also when the result is cached.
UNKEYED = frozenset({"doc"})


def key_of(*values: Any) -> str:
    """64 hexadecimal digits: the same for values that mean the same to this version of the tool."""
    return hashlib.sha256("\n".join((tool(), *map(write_out, values))).encode()).hexdigest()


def select_fields(record: Frozen) -> dict[str, Any]:
    """Return the fields of a record that are part of a key."""
    return {field: getattr(record, field) for field in record._fields if field not in UNKEYED}


@refusing_deep_nesting()
def write_out(value: Any, select: Callable[[Frozen], dict[str, Any]] = select_fields) -> str:
    """Return a text that is the same for equal values, in every process."""
    written: dict[int, tuple[Frozen, str]] = {}

    def write(value: Any) -> str:
        match value:
            case Node():
                return write_record(value)
            case Frozen():  # mostly types, which every expression repeats
                if id(value) not in written:
                    written[id(value)] = value, write_record(value)
                return written[id(value)][1]
            case Enum():
                return str(value)
            case tuple():
                return f"({','.join(map(write, value))})"
            case frozenset():
                return f"{{{','.join(sorted(map(write, value)))}}}"
            case None | bool() | int() | float() | str():
                return repr(value)
            case _:
                raise AssertionError(f"{type(value).__name__} has no text that is always the same")

    def write_record(record: Frozen) -> str:
        poll()
        return f"{type(record).__name__}({','.join(map(write, select(record).values()))})"

    return write(value)


@functools.cache
def tool() -> str:
    """The version of the tool: also of sources that are being changed."""
    try:
        sources = sorted(_sources(sys.modules["dsmc"].__path__[0]))
    except OSError:  # it has no files of its own, but is in an archive: nobody changes it
        from importlib import metadata  # slow to import

        return f"{metadata.version('dsmc')} {sys.version}"
    return f"{sources} {sys.version}"


def _sources(folder: str) -> Iterator[tuple[str, int, int]]:
    """The files of a package, each with its size and when it was changed."""
    with os.scandir(folder) as files:
        for file in files:
            if file.is_dir():
                yield from _sources(file.path) if file.name != "__pycache__" else ()
            else:
                s = file.stat()
                yield file.path, s.st_size, s.st_mtime_ns
