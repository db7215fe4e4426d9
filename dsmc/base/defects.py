"""Keeps a bug in the code that explains a verdict from costing that verdict.

    trace = plain
    with contain_defect("the search for causes"):
        trace = add_causes(plain)

If the block raises an exception, the check goes on with the plain trace, and warns. Never put code that
decides a verdict into such a block. Code that qualifies one must also report that it is incomplete: see
`checker/review/loop.py`. The tests set `STRICT`, so that no defect is hidden there.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE

#: If this environment variable is not empty, a defect in a reduction or an explanation ends the check.
STRICT = "DSMC_STRICT_REDUCTIONS"
#: These are no bugs. Neither are limits and Ctrl-C, which do not derive from `Exception`.
_EXPECTED = (Mistakes, MemoryError, OSError)

_collected: ContextVar[list[Diagnostic] | None] = ContextVar("defects", default=None)


@contextmanager
def collect_defects() -> Iterator[list[Diagnostic]]:
    """Gather the warnings of `contain_defect`, which would otherwise go to standard error."""
    warnings: list[Diagnostic] = []
    token = _collected.set(warnings)
    try:
        yield warnings
    finally:
        _collected.reset(token)


@contextmanager
def contain_defect(activity: str, *handled: type[Exception]) -> Iterator[None]:
    """End the block with a warning if it raises an exception, other than those `handled` by the caller."""
    try:
        yield
    except Exception as error:
        if isinstance(error, (*_EXPECTED, *handled)) or os.environ.get(STRICT):
            raise
        _warn(activity, error)


def _warn(activity: str, error: Exception) -> None:
    from dsmc.base.diagnostics.render import render

    detail = f"{type(error).__name__}: {error}".partition("\n")[0].removesuffix(": ")
    message = f"{activity} failed with an internal error ({detail})"
    help = "the verdicts are not affected. This is a bug in dsmc: please report it"
    warning = Diagnostic("D847", message, NOWHERE, help=help)

    collected = _collected.get()
    if collected is None:
        sys.stderr.write(render(warning))
    elif warning not in collected:
        collected.append(warning)
