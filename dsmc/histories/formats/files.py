"""Finds and loads a history: a file, a pipe, standard input or a Jepsen store folder."""

from __future__ import annotations

import gzip
import io
import os
import re
import sys
import zlib
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO

from dsmc.base.limits import poll, waiting_for_input
from dsmc.base.source import Source
from dsmc.base.text import decode_text, describe_invalid_byte, unify_line_ends
from dsmc.histories.formats.mistakes import UNREADABLE, refuse_all

STDIN = Path("-")
_CHUNK = 1 << 20
_LINE = re.compile(r".*\n|.+")
_GZIP = b"\x1f\x8b"
#: The files of a store folder that contain the history, the most complete first.
_STORED = ("history.edn", "history.json", "history.txt", "jepsen.log")


def locate(path: Path) -> Path:
    """Return the history file of a store folder. Any other path is returned unchanged."""
    if path == STDIN or not path.is_dir():
        return path
    for run in ("", "latest/", "*/", "*/*/"):
        for name in _STORED:
            matches = sorted(path.glob(run + name)) or sorted(path.glob(f"{run}{name}.gz"))
            if len(set(map(os.path.realpath, matches))) > 1:
                help = f"name one of them, such as `{matches[-1]}`"
                refuse_all(f"`{path}` contains several test runs", help, UNREADABLE)
            if matches:
                return matches[0]
    if not any(path.glob("*.log")):
        help = f"expected {', '.join(_STORED)} or Cobra's *.log files"
        refuse_all(f"the folder `{path}` contains no history", help, UNREADABLE)
    return path


def load(path: Path, damaged: str = UNREADABLE) -> bytes:
    """Read a file once, so that pipes work. Decompresses gzip."""
    try:
        with ExitStack() as stack:
            with waiting_for_input():  # opening a named pipe waits for its writer
                stream = sys.stdin.buffer if path == STDIN else stack.enter_context(path.open("rb"))
            content = _read_all(stream)
        if content.startswith(_GZIP):
            content = _read_all(gzip.GzipFile(fileobj=io.BytesIO(content)))
    except (EOFError, gzip.BadGzipFile, zlib.error):
        refuse_all(f"`{path}` is a damaged gzip file", "is it truncated?", damaged)
    except OSError as error:
        refuse_all(f"cannot read `{path}`: {error.strerror}", "", "D701")
    return content


def _read_all(stream: BinaryIO | gzip.GzipFile) -> bytes:
    """Poll between chunks, because a stream may be endless."""
    content = io.BytesIO()
    while True:
        with waiting_for_input():
            size = content.write(stream.read(_CHUNK))
        if size < _CHUNK:
            return content.getvalue()
        poll()


def decode(path: Path, content: bytes) -> Source:
    """Return the text with LF line endings and without byte order marks, of which there may be several."""
    try:
        text = decode_text(content)
    except UnicodeDecodeError as error:
        help = "save it as UTF-8, or name its binary format with --format"
        refuse_all(f"`{path}` is not UTF-8 text: {describe_invalid_byte(error)}", help, "D702")
    text = unify_line_ends(text).replace("\n\ufeff", "\n")
    return Source(str(path), text)


def list_lines(source: Source) -> Iterator[tuple[int, str]]:
    """Yield the offset and the stripped text of each line that is not blank."""
    offset = 0
    for chunk in split_lines(source.text):
        for line in chunk.splitlines(keepends=True):  # a form feed, for one, also ends a line
            if text := line.strip():
                yield offset, text
            offset += len(line)


def split_lines(text: str) -> Iterator[str]:
    """Yield each line with its line feed, and poll. A list of all lines might not fit the memory limit."""
    for line in _LINE.finditer(text):
        poll()
        yield line[0]
