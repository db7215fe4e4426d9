"""Writes reports, traces and pages so that one that fails does not cost the others."""

from __future__ import annotations

import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

import click

from dsmc.base.files import describe_os_error
from dsmc.base.limits import LimitReached, SharedCeiling
from dsmc.engine.stop import stop_of

T = TypeVar("T")
#: Context key: some output was left out, so the command must not exit with 0.
INCOMPLETE = "dsmc.incomplete_output"
#: Context key: the memory ceiling of all outputs.
_CEILING = "dsmc.output_ceiling"


def write_all(*writes: Callable[[], object]) -> None:
    """Call every function. Raise the last `OSError`, after printing the other ones."""
    errors: dict[str, OSError] = {}
    for write in writes:
        try:
            write()
        except BrokenPipeError:
            raise
        except OSError as error:
            errors[describe_os_error(error)] = error
    if errors:
        _, last = errors.popitem()
        for text in errors:
            click.echo(text, err=True)
        raise last


@contextmanager
def _pause_collection() -> Iterator[None]:
    """Output makes no reference cycles, and looking for them took a fifth of the time of a long trace."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


def within_memory(what: object, make: Callable[[], T]) -> T | None:
    """Return the result of `make`, or None after a message that `what` needs too much memory or met a bug."""
    from dsmc.base.defects import contain_defect

    context = click.get_current_context(silent=True)
    if context is None:
        return make()
    ceiling = context.meta.setdefault(_CEILING, SharedCeiling(context.params.get("max_memory")))
    try:
        with ceiling.enforce(), _pause_collection(), contain_defect(f"writing {what}"):
            return make()
    except (LimitReached, MemoryError) as error:
        if isinstance(error, LimitReached) and error.resource == "time":
            raise
        stop = stop_of(error)
    else:
        context.meta[INCOMPLETE] = True
        return None
    gc.collect()  # the next output may reuse this memory
    context.meta[INCOMPLETE] = True
    click.echo(f"error[D753]: {what} could not be written within memory ({stop})", err=True)
    return None
