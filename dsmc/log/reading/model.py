"""Logs in the terms of a spec."""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.ir.types import Role, Symbols, Value


class Entry(Frozen):
    """A log line that is an event. `node` is an ordinal among all nodes.

    `values` has a value for each field of the event, or None where the log leaves the field open.
    `time` is in nanoseconds, and `text` is the line's message with control characters escaped.
    `cut` is the field whose number is the last thing in its file, and so may have lost digits.
    """

    node: int
    event: str
    values: tuple[Value | None, ...]
    time: float | None
    file: str
    line: int
    text: str
    cut: int | None = None

    @property
    def place(self) -> str:
        """`FILE:LINE`"""
        return f"{self.file}:{self.line}"


class LogFile(Frozen):
    """A summary of one file. Each line that is not blank is either matched or skipped."""

    name: str
    matched: int
    skipped: int
    nodes: tuple[int, ...]
    #: The latest timestamp, including those of skipped lines.
    end: float | None
    #: The event names in skipped lines that the spec does not declare.
    undeclared: tuple[str, ...] = ()
    #: What was damaged or unreadable, and what was done about it.
    notes: tuple[str, ...] = ()
    #: The place of lost data that further events follow. It may explain a divergence.
    gap: str = ""
    #: In a file that is written in batches, the events that show a restart.
    restarts: frozenset[str] = frozenset()
    #: The number of the last line, if it ends in an id that may be the beginning of another.
    doubtful: int = 0


class Guess(Frozen):
    """The ordinals that went to ids only by order of appearance, and all that they could have had."""

    used: tuple[int, ...]
    free: tuple[int, ...]
    #: The id that took each of the used ordinals.
    ids: tuple[str, ...] = ()


class Logs(Frozen):
    """The entries of each node that has any, in order, and the id by which the logs call each node."""

    entries: dict[int, tuple[Entry, ...]]
    ids: dict[int, str]
    files: tuple[LogFile, ...]
    guesses: dict[Role | Symbols, Guess]
    #: The same logs with rotated files in the other orders that their names and times allow.
    alternatives: tuple[Logs, ...] = ()
