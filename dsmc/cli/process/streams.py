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
from typing import Any, TextIO

from dsmc.base.escaping import escape_workflow_commands

#: The real standard output, once `detach_output` has taken it from `sys.stdout`.
_detached: TextIO | None = None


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
    """Make the standard streams safe to use, and their output UTF-8.

    A command that `only_prints` ends with its reader.
    """
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        stream = getattr(sys, name)
        if stream is None:  # closed: a file would otherwise get its descriptor
            stream = open(os.devnull, "w" if number else "r", encoding="utf-8")  # noqa: PTH123, SIM115
        elif os.name == "nt" and stream.isatty():  # a console is not a file there
            continue
        elif number and stream is getattr(sys, f"__{name}__"):
            stops = only_prints and os.path.sameopenfile(number, 1)
            stream = _open_guarded(number, stops=stops)
        else:
            continue
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)

    for output in (sys.stdout, sys.stderr):
        if isinstance(output, io.TextIOWrapper):
            output.reconfigure(encoding="utf-8", errors="backslashreplace")


def _open_guarded(descriptor: int, *, stops: bool) -> io.TextIOWrapper:
    raw = _Output(descriptor, "w", closefd=False)
    raw.stops = stops
    return io.TextIOWrapper(_DefusingWriter(raw), "utf-8", "backslashreplace", line_buffering=True)


def _find_guard(stream: TextIO) -> _Output | None:
    """Return the file below a stream of `guard_streams`, or None for any other stream."""
    raw = getattr(getattr(stream, "buffer", None), "raw", None)
    return raw if isinstance(raw, _Output) else None


def detach_output() -> TextIO:
    """Return a stream to standard output, and send all other writes to its descriptor to standard error.

    That includes those of native code and child processes. Without `guard_streams`, the descriptors belong
    to a program that merely calls a command, so they stay as they are.
    """
    global _detached  # noqa: PLW0603 - one per process
    guard = _find_guard(sys.stdout)
    if guard is None:
        return sys.stdout
    sys.stdout.flush()
    stream = _open_guarded(os.dup(1), stops=guard.stops)
    os.dup2(2, 1)
    guard.stops = False
    _detached = stream
    return stream


def flush_output() -> None:
    """Flush standard output. Raises the `OSError` by which some of it was lost, if any."""
    stream = _detached or sys.stdout
    stream.flush()
    guard = _find_guard(stream)
    if guard and guard.failure:
        guard.failure.filename = "standard output"
        raise guard.failure
