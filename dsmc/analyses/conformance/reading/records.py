"""Splits a log into records: JSON objects, or the groups of a pattern for lines of text."""

from __future__ import annotations

import json
import re
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

from dsmc.analyses.conformance.reading.errors import DAMAGED, LineError
from dsmc.base.interpreter import parse_integer
from dsmc.base.limits import poll
from dsmc.base.source import Source
from dsmc.histories.formats import files

#: What `look_up` returns for a key that a record lacks. A JSON `null` is None.
MISSING: Any = object()
#: A colour code, raw or as JSON escapes it.
_COLOUR = re.compile(r"(?:\x1b|\\(?<!\\\\)u001[bB])\[[0-9;]*[mK]")
_LINE, _VISIBLE = re.compile(r"(?m)^.*\S"), re.compile(r"\S")
_ARRAY = re.compile(r"\[\s*[]{]")
_JSON = re.compile(r'\s*(\[\s*)?\{\s*"')


def _poll_at_object(data: dict[str, Any]) -> dict[str, Any]:
    """Poll inside the decoder, because one batch of records may be the whole log."""
    poll()
    return data


DECODER = json.JSONDecoder(object_hook=_poll_at_object, parse_int=parse_integer)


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
    """Read a file or standard input. Bytes that are not UTF-8 are replaced: logs often have some.

    `copytruncate` leaves NUL bytes at the start of a file. Any other run of them stands for lost
    data, and becomes a single one.
    """
    text = files.load(path, code).strip(b"\0").decode(errors="replace").replace("\ufeff", "")
    text = re.sub("\0+", "\0", clean_text(re.sub(r"\r+\n?", "\n", text))).removesuffix("\x1a")
    source = Source("<stdin>" if path == files.STDIN else str(path), text)
    if text.count("\0") > text.count("\n") + 1:
        help = "the file is damaged, or is not text"
        error = LineError(code, "this line contains NUL bytes", help)
        raise error.locate(source, text.rfind("\n", 0, text.index("\0")) + 1)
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
    held: list[Record] = []
    for record in chain(_match_lines(source.text, pattern), [None]):
        if held and (record is None or record.data):
            yield held[0]._replace(more="".join(f"\n{one.text}" for one in held[1:]))
            yield from held[1:]
            held = []
        if record:
            held.append(record)


def _match_lines(text: str, pattern: re.Pattern[str]) -> Iterator[Record]:
    """A pattern that contains line breaks sees one more line for each."""
    breaks = pattern.pattern.replace(r"^\n", "").count(r"\n")
    header, offset = re.compile(rf"(?:.*\n){{{breaks}}}.*\S"), 0
    while line := _LINE.search(text, offset):
        poll()
        lines = (breaks and header.match(text, line.start())) or line
        data, whole = None, lines[0].lstrip("\0")
        if found := pattern.match(whole):
            groups = {name: value for name, value in found.groupdict().items() if value is not None}
            data, line = {"text": whole[found.end() :].lstrip()} | groups, lines
        yield Record(line.start(), line[0], data, is_text=True)
        offset = line.end()


def split_json(source: Source, skip: Sequence[re.Pattern[str]]) -> Iterator[Record]:
    """Yield the objects of a file, which may span lines or be in an array. Raises `Mistakes`."""
    text, offset, end, in_array = source.text.replace("\0", " "), 0, -1, False
    while visible := _VISIBLE.search(text, offset):
        start, first = visible.start(), visible[0]
        if (first in ",]") if in_array else _ARRAY.match(text, start):
            in_array, offset = first != "]", start + 1
            continue
        if start > end:
            end = found if (found := text.find("\n", start)) >= 0 else len(text)
            line = text[start:end]
            # A failure in `_decode` takes time in proportion to the offset.
            is_stray = line.rstrip() != "{" and any(pattern.search(line) for pattern in skip)
            if is_stray and not in_array and parse_object(line) is None:
                yield Record(start, line, None)
                offset = end
                continue
        try:
            data, offset = _decode(text, start)
        except LineError as error:
            if not in_array and _is_cut_short(text[start:]):
                yield Record(start, text[start:], None, is_cut=True)
                return
            if not any(pattern.search(text[start:end]) for pattern in skip):
                raise error.locate(source, start) from None
            data, offset = None, end
        yield Record(start, text[start:offset], data)
    if in_array:
        cut = LineError(DAMAGED, "the array is not closed", "is the file truncated?")
        raise cut.locate(source, text.rstrip().rfind("\n") + 1)


def _is_cut_short(rest: str) -> bool:
    """Return whether the rest of a file is one object that lacks its end, and no further one."""
    bare = re.sub(r'"[^"\\\n]*(?:\\.?[^"\\\n]*)*"?', "", rest)
    return rest[0] == "{" and "\n{" not in rest and bare.count("{") > bare.count("}")


def parse_object(text: str) -> dict[str, Any] | None:
    """Return the JSON object that a text is, if it is one."""
    with suppress(ValueError, RecursionError):
        if text.startswith("{"):
            return dict(DECODER.decode(text))
    return None


def _decode(text: str, start: int) -> tuple[dict[str, Any], int]:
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
    heads = (key[:dot] for dot, char in enumerate(key) if char == "." and key[:dot] in data)
    values = (look_up(data[head], key[len(head) + 1 :]) for head in heads)
    return next((value for value in values if value is not MISSING), MISSING)
