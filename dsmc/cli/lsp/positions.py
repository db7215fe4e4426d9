"""Converts between dsmc's paths and offsets and the protocol's URIs and positions.

The conversions of pygls also break lines at form feeds and U+2028, which editors do not.
"""

from __future__ import annotations

import os
import re
from bisect import bisect_right
from importlib import resources
from itertools import accumulate
from pathlib import Path
from urllib.parse import quote

from lsprotocol import types as lsp
from pygls.uris import to_fs_path
from pygls.workspace import Workspace

from dsmc.base.source import Source, Span


def to_path(uri: str) -> Path:
    """Return the file of a URI. A buffer without one counts as a file in the current directory."""
    path = to_fs_path(uri) if uri.startswith("file:") else None
    return Path(os.path.normpath(path or quote(uri, safe=""))).absolute()


def normalise(text: str) -> str:
    """Return a buffer as the parser expects it, with every line and column unchanged."""
    text = re.sub("\r\n?", "\n", text).replace("\0", "\x1a")  # no path may contain NUL
    return re.sub("^\ufeff", "\u2003", text)  # a space of the same size


def to_offset(workspace: Workspace, source: Source, position: lsp.Position) -> int:
    """Return the offset of a position, clamped to its line and to the text."""
    lines = source.text.split("\n")
    if position.line >= len(lines):
        return len(source.text)
    ends = list(accumulate(map(workspace.position_codec.client_num_units, lines[position.line])))
    start = sum(len(line) + 1 for line in lines[: position.line])
    return start + bisect_right(ends, position.character)


def to_range(workspace: Workspace, span: Span) -> lsp.Range:
    """Return a span in the client's units."""

    def convert(offset: int) -> lsp.Position:
        line, column = span.source.position(offset)
        before = span.source.line(line)[: column - 1]
        return lsp.Position(line - 1, workspace.position_codec.client_num_units(before))

    return lsp.Range(convert(span.start), convert(span.end))


def to_location(workspace: Workspace, span: Span) -> lsp.Location:
    """Return a span with its URI. Only the prelude's files have relative names."""
    path = Path(str(resources.files("dsmc.frontend")), span.source.name)
    uris = (
        document.uri
        for document in workspace.text_documents.values()
        if to_path(document.uri) == path
    )
    return lsp.Location(next(uris, path.as_uri()), to_range(workspace, span))
