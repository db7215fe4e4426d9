"""Reads the headers of the runtime that are pasted into generated code, which includes no files."""

from __future__ import annotations

import functools
import re

from dsmc.backends.c import RUNTIME

_INCLUDE = re.compile(r'#include "(.+)"')


def read_header(name: str) -> str:
    """Return the text of a header, including its parts."""
    return expand_includes(read_file(name))


def expand_includes(text: str) -> str:
    """Return C code with the text of a header in place of each `#include` line."""
    return _INCLUDE.sub(lambda include: read_header(include[1]), text)


@functools.cache
def read_file(name: str) -> str:
    """Return the text of one file, given its path within the runtime."""
    return (RUNTIME / name).read_text(encoding="utf-8")
