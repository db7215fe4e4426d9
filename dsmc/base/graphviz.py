"""Runs Graphviz, within limits of time and memory. No other module starts the program `dot`.

The time of a layout is hard to foresee, so callers keep the DOT text of a picture that cannot be drawn.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from dsmc.base.lifeline import kill_on_close
from dsmc.base.limits import LimitReached, find_memory_limit, poll

#: The time for one picture without a time limit, and the time that it gets under any limit.
_DEFAULT_SECONDS = 60.0
_LEAST_SECONDS = 5.0
_POLL_SECONDS = 0.1
#: A graph is dense if it has more arrows than these, both in all and for each box.
_MANY_ARROWS = 200
_MANY_ARROWS_PER_BOX = 4


class DrawingError(Exception):
    """Graphviz made no picture. The text says why."""


class DrawingLimitError(DrawingError):
    """Graphviz was stopped at a limit."""


def is_installed() -> bool:
    """Return whether the program `dot` is on the PATH."""
    return shutil.which("dot") is not None


def advise_on_limit(source: Path, picture: Path) -> str:
    """Say how to draw the kept DOT text of a picture at which Graphviz was stopped."""
    command = ["dot", f"-T{picture.suffix[1:]}", str(source), "-o", str(picture)]
    return f"`{shlex.join(command)}` draws it without a limit"


def choose_layout(boxes: int, arrows: int) -> list[str]:
    """Return the DOT statements that make a dense graph cheap to draw, or none for another graph."""
    if arrows <= max(_MANY_ARROWS, _MANY_ARROWS_PER_BOX * boxes):
        return []
    # Spend few rounds on positions and crossings, and route no arrow around the boxes.
    return ["graph [nslimit=1, mclimit=0.1, splines=line]"]


def draw_picture(
    source: str, extension: str, seconds: float | None = None, memory: int | None = None
) -> bytes:
    """Return DOT text as an SVG, PNG or PDF file. Raises `DrawingError`, and whatever `poll` raises."""
    if not is_installed():
        raise DrawingError("The program `dot` is not installed")
    allowed = _DEFAULT_SECONDS if seconds is None else max(seconds, _LEAST_SECONDS)

    try:
        # With a pipe, `communicate` could not resume writing after it has returned for a poll.
        with tempfile.TemporaryFile() as file:
            file.write(source.encode())
            file.seek(0)
            with _start(file, extension) as child:
                return _await_picture(child, allowed, memory)
    except (OSError, ValueError) as error:  # the latter for an unknown format
        raise DrawingError(f"`dot` could not run ({error})") from error


@contextmanager
def _start(source: IO[bytes], extension: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run `dot` until the block ends. On Linux, it also ends if this process is killed."""
    from graphviz.backend.dot_command import command

    is_posix = os.name == "posix"
    reader, writer = os.pipe()
    try:
        with subprocess.Popen(  # noqa: S603 - a fixed program
            command("dot", extension),
            stdin=source,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            pass_fds=(reader,) if is_posix else (),
            creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
        ) as child:
            try:
                if is_posix:
                    kill_on_close(reader, child.pid)
                yield child
            finally:
                child.kill()
                child.wait()  # after Ctrl-C, `Popen` itself does not wait
    finally:
        os.close(reader)
        os.close(writer)


def _await_picture(child: subprocess.Popen[bytes], seconds: float, memory: int | None) -> bytes:
    deadline = time.monotonic() + seconds
    while True:
        with suppress(subprocess.TimeoutExpired):
            picture, errors = child.communicate(timeout=_POLL_SECONDS)
            break

        poll()
        if time.monotonic() > deadline:
            raise DrawingLimitError(f"`dot` did not finish in {seconds:.0f} seconds")
        most_bytes = memory or find_memory_limit()
        if _measure_memory(child.pid) > most_bytes:
            raise DrawingLimitError(f"`dot` reached {LimitReached('memory', most_bytes)}")

    poll()  # Ctrl-C in a terminal reaches `dot` too, which then may write half a picture
    if child.returncode or not picture:
        complaint, _, _ = errors.decode(errors="replace").strip().partition("\n")
        reason = complaint or f"exit code {child.returncode}"
        raise DrawingError(f"`dot` could not draw it ({reason})")
    return picture


def _measure_memory(pid: int) -> int:
    import psutil

    try:
        return int(psutil.Process(pid).memory_info().rss)
    except psutil.Error:  # it has just ended
        return 0
