"""Z3's bindings replace some exceptions by their own. This restores them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from ctypes import ArgumentError

from z3 import Z3Exception


@contextmanager
def heeded() -> Iterator[None]:
    """Let a second Ctrl-C and lack of memory leave the block as their usual exceptions."""
    try:
        yield
    except (ArgumentError, Z3Exception) as error:
        if KeyboardInterrupt.__name__ in str(error):
            raise KeyboardInterrupt from error
        if "out of memory" in str(error):
            raise MemoryError from error
        raise
