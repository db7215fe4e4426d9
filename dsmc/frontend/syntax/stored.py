"""Stores the syntax trees of the library beside the parse tables.

A spec of 50 lines may import several hundred lines of the library, which do not change between checks.
Loading their trees is much faster than parsing them.
"""

from __future__ import annotations

import functools
import hashlib
import io
import pickle
from contextlib import suppress
from pathlib import Path
from typing import Any

from dsmc.base.frozen import Node
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax import ast, tables
from dsmc.frontend.syntax.parser import Parsed, parse

#: The library's files in this process. A source is its own key, and is compared by identity.
_library: dict[Source, Parsed] = {}


@functools.lru_cache(maxsize=32)
def parse_once(source: Source) -> Parsed:
    """Like `parse`, for the files of a job, which traces look at again in order to quote them."""
    return _library.get(source) or parse(source)


@functools.cache
def load_library_file(name: str, text: str) -> Parsed:
    """Return the stored tree of a file. Parse and store it if that is missing or damaged."""
    source = Source(name, text)
    _library[source] = _load_or_parse(source)
    return _library[source]


def _load_or_parse(source: Source) -> Parsed:
    try:
        key = hashlib.sha256(_hash_parser() + source.text.encode())
    except OSError:  # dsmc runs from an archive
        return parse(source)

    name = f"library-{key.hexdigest()[:16]}.tree"
    for body in tables.read_stored(name):
        with suppress(pickle.UnpicklingError):
            stored: Parsed = _TreeUnpickler(body, source).load()
            return stored

    parsed = parse(source)
    buffer = io.BytesIO()
    _TreePickler(buffer, source).dump(parsed)
    tables.store(name, buffer.getvalue())
    return parsed


@functools.cache
def _hash_parser() -> bytes:
    """Return a hash of the grammar and of all code that builds a tree."""
    files = sorted(path for path in Path(__file__).parent.iterdir() if path.is_file())
    return hashlib.sha256(b"".join(path.read_bytes() for path in files)).digest()


def _build_node(
    kind: type[Node], fields: tuple[Any, ...], source: Source, start: int, end: int
) -> Node:
    return kind(*fields).at(Span(source, start, end))


class _TreePickler(pickle.Pickler):
    """Leaves out the source, because a loaded tree must refer to the reader's own."""

    def __init__(self, file: io.BytesIO, source: Source) -> None:
        super().__init__(file)
        self._source = source

    def persistent_id(self, value: object) -> str | None:
        return "source" if value is self._source else None

    def reducer_override(self, value: object) -> Any:
        # Pickle's own way of restoring a span would make each later read of a field slower.
        if isinstance(value, Node) and value.span.source is self._source:
            return _build_node, (type(value), value._key(value), *value.span)
        return NotImplemented


class _TreeUnpickler(pickle.Unpickler):
    """Loads only syntax, so that a stored tree cannot run code."""

    def __init__(self, body: bytes, source: Source) -> None:
        super().__init__(io.BytesIO(body))
        self._source = source

    def persistent_load(self, _name: object) -> Source:
        return self._source

    def find_class(self, module: str, name: str) -> Any:
        for allowed in (Parsed, Span, _build_node):
            if (module, name) == (allowed.__module__, allowed.__name__):
                return allowed
        kind = vars(ast).get(name)
        if module == ast.__name__ and isinstance(kind, type) and issubclass(kind, Node):
            return kind
        raise pickle.UnpicklingError(name)
