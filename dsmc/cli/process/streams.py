"""The standard streams, through which all output passes.

They may be closed or full, and a failed write does not abandon the work. They may be the log of a CI
job, whose runner must not take text from a spec or a recording for a command.
"""

from __future__ import annotations

import errno
import io
import os
import stat
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from dsmc.base.escaping import escape_workflow_commands


class _Output(io.FileIO):
    """Records the first failed write, and discards everything from then on."""

    failure: OSError | None = None
    #: Whether a closed pipe raises its error once, which ends the command.
    stops = False

    def write(self, data: Any) -> int:
        """Write the data, or discard it."""
        if self.failure is None:
            try:
                return super().write(data)
            except OSError as error:
                self.failure = error
                if self._is_closed_windows_pipe(error):
                    self.failure = BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE))
                if self.stops and isinstance(self.failure, BrokenPipeError):
                    raise self.failure from None
        return len(data)

    def _is_closed_windows_pipe(self, error: OSError) -> bool:
        """Windows reports a write to a pipe without a reader as an invalid argument."""
        if sys.platform != "win32" or error.errno != errno.EINVAL:
            return False
        return stat.S_ISFIFO(os.fstat(self.fileno()).st_mode)


class _DefusingWriter(io.BufferedWriter):
    """Escapes runner commands. It works on bytes, because Click may bypass the text layer."""

    is_enabled = True

    def write(self, data: Any) -> int:
        """Write one whole message."""
        text = str(data, "utf-8", "surrogateescape")
        text = escape_workflow_commands(text) if self.is_enabled else text
        super().write(text.encode(errors="surrogateescape"))
        return len(data)


@contextmanager
def print_verbatim() -> Iterator[None]:
    """Leave unchanged what a block prints with `click.echo`, such as dsmc's own annotations."""
    _DefusingWriter.is_enabled = False
    try:
        yield
    finally:
        _DefusingWriter.is_enabled = True


def guard_streams(*, only_prints: bool) -> None:
    """Make the standard streams safe to use. A command that `only_prints` ends with its reader."""
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        stream = getattr(sys, name)
        if stream is None:  # closed: a file would otherwise get its descriptor
            stream = open(os.devnull, "w" if number else "r", encoding="utf-8")  # noqa: PTH123, SIM115
        elif os.name == "nt" and stream.isatty():  # a console is not a file there
            continue
        elif number and stream is getattr(sys, f"__{name}__"):
            raw = _Output(number, "w", closefd=False)
            raw.stops = only_prints and os.path.sameopenfile(number, 1)
            stream = io.TextIOWrapper(_DefusingWriter(raw), stream.encoding, line_buffering=True)
        else:
            continue
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)


def flush_output() -> None:
    """Flush standard output. Raises the `OSError` by which some of it was lost, if any."""
    sys.stdout.flush()
    raw = getattr(getattr(sys.stdout, "buffer", None), "raw", None)
    if isinstance(raw, _Output) and raw.failure:
        raw.failure.filename = "standard output"
        raise raw.failure
