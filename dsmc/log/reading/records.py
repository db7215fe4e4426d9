"""Splits a log into records: JSON objects, or the groups of a pattern for lines of text."""

from __future__ import annotations

import json
import re
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from dsmc.base.interpreter import parse_integer
from dsmc.base.limits import poll
from dsmc.base.line_errors import DAMAGED, LineError
from dsmc.base.source import Source
from dsmc.base.text import decode_text
from dsmc.histories.formats import files

#: What `look_up` returns for a key that a record lacks. A JSON `null` is None.
MISSING: Any = object()
#: A colour code, raw or as JSON escapes it.
_COLOUR = re.compile(r"(?:\x1b|\\(?<!\\\\)u001[bB])\[[0-9;]*[mK]")
_LINE = re.compile(r"(?m)^.*\S")
_VISIBLE = re.compile(r"\S")
_ARRAY = re.compile(r"\[\s*[]{]")
_JSON = re.compile(r'\s*(\[\s*)?\{\s*"')


def _poll_at_object(data: dict[str, Any]) -> dict[str, Any]:
    """Poll inside the decoder, because one batch of records may be the whole log."""
    poll()
    return data


class WrittenFloat(float):
    """A JSON number with its text. A timestamp has more digits than a float keeps."""

    def __init__(self, text: str) -> None:
        self.text = text


DECODER = json.JSONDecoder(
    object_hook=_poll_at_object, parse_int=parse_integer, parse_float=WrittenFloat
)


class Record(NamedTuple):
    """The text that begins at an offset of a file. `data` is None if it is not in the log's format."""

    offset: int
    text: str
    data: dict[str, Any] | None
    #: Whether `data` has the groups of a pattern, and the lines that continue such a record.
    is_text: bool = False
    more: str = ""
    #: Whether the end of the record is lost.
    is_cut: bool = False
    #: Whether it is part of an OTLP batch.
    is_batched: bool = False
    #: What a copy in a resent batch has in common with it, if that can be told.
    identity: Hashable = None


def load_source(path: Path, code: str = DAMAGED) -> Source:
    """Read a file or standard input. Invalid bytes are replaced: logs often have some.

    `copytruncate` leaves NUL bytes at the start of a file. Any other run of them stands for lost
    data, and becomes a single one.
    """
    text = decode_text(files.load(path, code), errors="replace").strip("\0")
    text = text.replace("\ufeff", "")  # the byte-order marks of files that were joined
    text = clean_text(re.sub(r"\r+\n?", "\n", text))
    text = re.sub("\0+", "\0", text)
    text = text.removesuffix("\x1a")  # the end-of-file mark of Windows
    source = Source("<stdin>" if path == files.STDIN else str(path), text)
    if text.count("\0") > text.count("\n") + 1:
        help = "the file is damaged, or is not UTF-8 text"
        error = LineError(code, "this line contains NUL bytes", help)
        line_start = text.rfind("\n", 0, text.index("\0")) + 1
        raise error.locate(source, line_start)
    return source


def clean_text(text: str) -> str:
    """Remove colour codes, and replace no-break spaces."""
    poll()
    return _COLOUR.sub("", text).replace("\xa0", " ").replace("\u202f", " ")


def is_json(source: Source) -> bool:
    """Return whether a file begins with a JSON object, or with an array of them."""
    return _JSON.match(source.text) is not None


def split_text(source: Source, pattern: re.Pattern[str]) -> Iterator[Record]:
    """Yield a record for each line. Without a group `text`, the text is what follows the match.

    The lines that the pattern does not match continue the record before them.
    """
    group: list[Record] = []
    for record in _match_lines(source.text, pattern):
        if group and record.data:
            yield from _attach_continuation(*group)
            group = []
        group.append(record)
    if group:
        yield from _attach_continuation(*group)


def _attach_continuation(first: Record, *rest: Record) -> list[Record]:
    """Return the records, the first of them with the text of the rest."""
    more = "".join(f"\n{record.text}" for record in rest)
    return [first._replace(more=more), *rest]


def _match_lines(text: str, pattern: re.Pattern[str]) -> Iterator[Record]:
    """Yield a record for each line that is not blank. A pattern with line breaks spans further lines."""
    breaks = pattern.pattern.replace(r"^\n", "").count(r"\n")  # not counting `[^\n]`
    several_lines = re.compile(rf"(?:.*\n){{{breaks}}}.*\S")
    offset = 0
    while line := _LINE.search(text, offset):
        poll()
        block = line
        if breaks:
            block = several_lines.match(text, line.start()) or line
        content = block[0].lstrip("\0")
        if match := pattern.match(content):
            groups = {name: value for name, value in match.groupdict().items() if value is not None}
            data = {"text": content[match.end() :].lstrip()} | groups
            yield Record(block.start(), block[0], data, is_text=True)
            offset = block.end()
        else:
            yield Record(line.start(), line[0], data=None, is_text=True)
            offset = line.end()


def split_json(source: Source, skip: Sequence[re.Pattern[str]]) -> Iterator[Record]:
    """Yield the objects of a file, which may span lines or be in an array. Raises `Mistakes`.

    Other lines are errors, unless they match a `skip` pattern or are a last object that is cut short.
    """
    text = source.text.replace("\0", " ")
    offset = 0
    line_end = -1
    in_array = False
    while visible := _VISIBLE.search(text, offset):
        start = visible.start()
        is_array_syntax = text[start] in ",]" if in_array else _ARRAY.match(text, start)
        if is_array_syntax:
            in_array = text[start] != "]"
            offset = start + 1
            continue

        if start > line_end:
            line_end = _find_line_end(text, start)
            # Skip such a line now, because a failure in `_decode` takes time in proportion to `start`.
            if not in_array and _is_stray(text[start:line_end], skip):
                yield Record(start, text[start:line_end], data=None)
                offset = line_end
                continue

        try:
            data, offset = _decode(text, start)
        except LineError as error:
            if not in_array and _is_cut_short(text[start:]):
                yield Record(start, text[start:], data=None, is_cut=True)
                return
            if not any(pattern.search(text[start:line_end]) for pattern in skip):
                raise error.locate(source, start) from None
            data = None
            offset = line_end
        yield Record(start, text[start:offset], data)

    if in_array:
        unclosed = LineError(DAMAGED, "the array is not closed", "is the file truncated?")
        last_line_start = text.rstrip().rfind("\n") + 1
        raise unclosed.locate(source, last_line_start)


def _find_line_end(text: str, start: int) -> int:
    end = text.find("\n", start)
    return len(text) if end < 0 else end


def _is_stray(line: str, skip: Sequence[re.Pattern[str]]) -> bool:
    """Does a line match a `skip` pattern, and neither open an object nor hold one?"""
    is_skipped = any(pattern.search(line) for pattern in skip)
    return is_skipped and line.rstrip() != "{" and parse_object(line) is None


def _is_cut_short(rest: str) -> bool:
    """Return whether the rest of a file is one object that lacks its end, and no further one."""
    without_strings = re.sub(r'"[^"\\\n]*(?:\\.?[^"\\\n]*)*"?', "", rest)
    is_unclosed = without_strings.count("{") > without_strings.count("}")
    return rest[0] == "{" and "\n{" not in rest and is_unclosed


def parse_object(text: str) -> dict[str, Any] | None:
    """Return the JSON object that a text is, if it is one."""
    with suppress(ValueError, RecursionError):
        if text.startswith("{"):
            return dict(DECODER.decode(text))
    return None


def _decode(text: str, start: int) -> tuple[dict[str, Any], int]:
    """Return the JSON object at an offset, and the offset of its end. Raises `LineError`."""
    if text[start] != "{":
        help = "a text log needs `--rules`; there, `skip` can also match stray lines of a JSON log"
        raise LineError(DAMAGED, "this line is not a JSON object", help)
    try:
        return DECODER.raw_decode(text, start)
    except json.JSONDecodeError as error:
        reason = f"{error.msg.removesuffix(' at')} at line {error.lineno}, column {error.colno}"
    except (ValueError, RecursionError):
        reason = "a value is too large or nested too deeply"
    raise LineError(DAMAGED, f"invalid JSON: {reason}", "if the line was cut short, remove it")


def look_up(data: Any, key: str) -> Any:
    """Return the value of a key. A dot leads into an object, an array or a string that holds JSON."""
    if isinstance(data, str):
        with suppress(ValueError, RecursionError):
            data = DECODER.decode(data)
    if isinstance(data, list):
        data = {str(index): value for index, value in enumerate(data)}
    if not isinstance(data, dict):
        return MISSING
    if key in data:
        return data[key]
    # Keys may contain dots themselves, so try to split at each one.
    for dot, char in enumerate(key):
        if char == "." and key[:dot] in data:
            value = look_up(data[key[:dot]], key[dot + 1 :])
            if value is not MISSING:
                return value
    return MISSING
