"""Reads the headers of the runtime that are pasted into generated code, which includes no files."""

from __future__ import annotations

import functools
import re

from dsmc.backends.c import RUNTIME

_INCLUDE = re.compile(r'^#include "(.+)"$', re.MULTILINE)


@functools.cache
def read_header(name: str) -> str:
    """Return the text of a header, with the text of its parts in place of their `#include` lines."""
    text = (RUNTIME / name).read_text(encoding="utf-8")
    return _INCLUDE.sub(lambda include: read_header(include[1]), text)
