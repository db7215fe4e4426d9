"""Standard streams that may be closed or full. A failed write does not abandon the work."""

from __future__ import annotations

import io
import os
import sys
from typing import Any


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
                if self.stops and isinstance(error, BrokenPipeError):
                    raise
        return len(data)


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
            stream = io.TextIOWrapper(io.BufferedWriter(raw), stream.encoding, line_buffering=True)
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
