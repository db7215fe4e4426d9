"""Text logs of Jepsen and Maelstrom: lines that end in `PROCESS :TYPE :F VALUE`.

In `jepsen.log` and on the console the logger's name comes first; `history.txt` has no prefix. An error
may follow the value.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import Source
from dsmc.histories.formats import edn, jepsen
from dsmc.histories.formats.files import split_lines
from dsmc.histories.formats.log_clocks import LinesDecide, find_clock_step
from dsmc.histories.formats.mistakes import refuse
from dsmc.histories.formats.numbers import number, parse_name
from dsmc.histories.formats.skipped import Skip, discard

_GAP = r"[^\S\n]"
_TYPE = r"(?:invoke|ok|fail|info)"
_NUMBER = r"[+-]?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?"
_PREFIX = rf"(?:^{_GAP}*|\b(?:jepsen|maelstrom)\.[\w.-]+(?: -|:)?{_GAP}+)"
LINE = re.compile(
    rf"(?:{_PREFIX}|{_GAP}(?=(?:\d+|:nemesis) *\t))"
    rf'(?P<process>{_NUMBER}|(?!:type\b):?[a-zA-Z][\w.-]*|"[^"\n]*")'
    rf"{_GAP}+:(?P<type>{_TYPE}){_GAP}+:(?P<f>\S+){_GAP}*(?P<value>.*)",
    re.MULTILINE,
)
#: The remains of an event. Skipping such a line could change the verdict.
_DAMAGED = re.compile(
    rf"{_PREFIX}\d+\s+:[\w-]*(?:\s+:|\s*$)|{_PREFIX}\d+[\s,;]*:?{_TYPE}\b"
    rf"|(?<!:type)(?:^|\s|\d):{_TYPE}\s+:\w|\t:{_TYPE}\b|^\{{.*:type :(?:invoke|ok)\b.*\}}$",
    re.IGNORECASE,
)
_SECOND_EVENT = re.compile(rf"\d\s+:{_TYPE}\s+:[\w-]+\s")
_SPLIT_NUMBER = re.compile(r"[+-]?(?:[\d.]+,\d[\d.,]*|[1-9]\d{0,2}(?:[^\S\t]\d{3}\b)+)")
#: After a failure, or in a line without tabs, a space may separate the value from a status code.
_BEFORE_CODE = re.compile(r" (?!0\d\d\b)")
_COLOUR = re.compile(r"\x1b\[[0-9;]*[mK]")
_TIME = re.compile(r"\d{4}-\d\d-\d\d[\sT]\d\d:\d\d:\d\d(?:[.,]\d+)?")
_THREAD = re.compile(r"\bjepsen worker \d+")
_SHAPE = "an event line ends in `PROCESS :TYPE :F VALUE`, separated by tabs or spaces"


class Log(NamedTuple):
    """The events of clients, and what is known about their order."""

    events: tuple[jepsen.Event, ...]
    notes: tuple[str, ...] = ()
    lines_decide: LinesDecide = LinesDecide.NOTHING


def has_event(text: str) -> bool:
    """Whether some line of the text is an event."""
    return any(LINE.search(_COLOUR.sub("", line)) for line in split_lines(text))


def read(source: Source, skip: Skip = discard) -> Log:
    """Read a log, and drop its timestamps if the logger's clock was set back. Raises `Mistakes`."""
    rows = _read_rows(source, skip)
    step = find_clock_step(source, rows)
    if step is None:
        return Log(jepsen.events(source, rows, skip))

    if step.is_certain:
        for row in rows:
            row.pop("time", None)
    line, _ = source.position(step.offset)
    note = f"the log's clock steps back by line {line}, so the order of the lines is used"
    return Log(jepsen.events(source, rows, skip), (note,), step.lines_decide)


def _read_rows(source: Source, skip: Skip) -> list[edn.Map]:
    rows, at = [], 0
    for raw in split_lines(source.text):
        line = _COLOUR.sub("", raw.removesuffix("\n"))
        if found := LINE.search(line):
            rows.append(_parse_row(source, at, found))
        elif _DAMAGED.search(line):
            refuse(source, at, "this line looks like a malformed or truncated event", _SHAPE)
        elif line.strip():
            skip(source, at, "log line that is not an event")
        at += len(raw)
    if not rows:
        refuse(source, 0, "the log contains no events", _SHAPE)
    return rows


def _parse_row(source: Source, at: int, line: re.Match[str]) -> edn.Map:
    prefix = line.string[: line.start()]
    if _SECOND_EVENT.search(line["value"]) or _DAMAGED.search(prefix):
        refuse(source, at, "this line contains more than one event", "is a line break missing?")
    name = line["process"].removeprefix(":").strip('"')
    process = parse_name(name) if line["process"][0] == '"' else number(name)
    row = edn.Map(process=process, type=line["type"], f=line["f"])
    row.at = at
    if time := _TIME.search(prefix):
        row["time"] = time[0]
    if thread := _THREAD.search(prefix):
        row["thread"] = thread[0]
    if process != jepsen.NEMESIS and (values := _parse_values(source, at, line["value"])):
        text = line["value"]
        if line["type"] in ("fail", "info") or "\t" not in line[0].strip():
            text = _BEFORE_CODE.split(text)[0]
        split = _SPLIT_NUMBER.match(text)
        row["value"] = _join_number(source, at, split[0]) if split else values[0]
    return row


def _join_number(source: Source, at: int, text: str) -> int:
    """Return a number such as `1,000`, which EDN reads as several. Raises `Mistakes`."""
    value = number(re.sub(r"\s", ",", text))
    if not isinstance(value, int):
        help = "write one number, without commas or spaces"
        refuse(source, at, "the value of this event reads as several numbers", help)
    return value


def _parse_values(source: Source, at: int, text: str) -> tuple[Any, ...]:
    """The value, followed by the error unless a tab separates the two."""
    try:
        return edn.read(Source(source.name, text.partition("\t")[0]))
    except Mistakes as error:
        refuse(source, at, "the value of this event is not valid EDN", error.diagnostics[0].message)
