"""The cache of the parse tables: building them takes 1.5 s, loading them 20 ms.

A spec goes through a fifth of the parser's states. Lark makes objects of all of them each time that
a table is loaded, which takes a third of the time of a small check.
"""

from __future__ import annotations

import hashlib
import io
import pickle
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from lark import Lark, Token
from lark import __version__ as lark_version
from lark.grammar import Rule
from lark.parsers.lalr_analysis import Reduce, Shift
from lark.parsers.lalr_parser import LALR_Parser

from dsmc.base.files import home, write_file

#: Without a writable cache directory the tables are stored with the bytecode. Like it, they depend
#: only on the installed sources.
_BYTECODE = Path(__file__).parent / "__pycache__"
_NAMES = ("grammar.tables", f"grammar-{'[0-9a-f]' * 16}.tables")


def load_parser(grammar: str, options: dict[str, Any]) -> Lark:
    """Load the parser from cached tables. Build and cache them if they are missing or damaged."""
    settings = options | {"postlex": options["postlex"].always_accept}
    key = hashlib.sha256(f"{grammar} {settings} {lark_version} {sys.version_info[:2]}".encode())
    name = f"grammar-{key.hexdigest()[:16]}.tables"
    paths = [folder / name for folder in (home(), _BYTECODE) if folder is not None]
    for path in paths:
        with suppress(OSError, pickle.UnpicklingError):
            checksum, _, body = path.read_bytes().partition(b"\n")
            if checksum == _checksum(body):
                saved = _TableUnpickler(io.BytesIO(body)).load()
                saved["data"]["options"]["_plugins"] = {"LALR_Parser": _LazyParser}
                return Lark.load(saved)
    parser, buffer = Lark(grammar, **options), io.BytesIO()
    parser.save(buffer, exclude_options=("postlex",))  # it only affects which tokens are built
    body = buffer.getvalue()
    for path in paths:
        with suppress(OSError):
            path.parent.mkdir(parents=True, exist_ok=True)
            write_file(path, _checksum(body) + b"\n" + body)
            break
    return parser


def sizes() -> list[int]:
    """Return the size of each table file in the cache directory."""
    return [path.stat().st_size for path in _list_files()]


def clear() -> None:
    """Delete the tables in the cache directory. Raises `OSError`."""
    for path in _list_files():
        path.unlink(missing_ok=True)


def _list_files() -> list[Path]:
    folder = home()
    return [] if folder is None else [p for name in _NAMES for p in folder.glob(name)]


def _checksum(body: bytes) -> bytes:
    return hashlib.sha256(body).hexdigest().encode()


class _TableUnpickler(pickle.Unpickler):
    """Loads plain data and tokens only, because the cache directory may be shared."""

    def find_class(self, module: str, name: str) -> type:
        if (module, name) != (Token.__module__, Token.__name__):
            raise pickle.UnpicklingError(name)
        return Token


class _States(dict[int, Any]):
    """The actions of each state, by token; made when they are first asked for."""

    def __init__(self, kept: dict[int, Any], tokens: Any, memo: Any) -> None:
        super().__init__()
        self._kept, self._tokens, self._memo = kept, tokens, memo

    def __missing__(self, state: int) -> dict[str, Any]:
        actions = self[state] = {
            self._tokens[token]: (Reduce, Rule.deserialize(arg, self._memo))
            if is_reduce
            else (Shift, arg)
            for token, (is_reduce, arg) in self._kept[state].items()
        }
        return actions


class _LazyParser(LALR_Parser):
    """Loads its states on demand. It does not work with contextual lexers."""

    @classmethod
    def deserialize(cls, data: Any, memo: Any, callbacks: Any, debug: bool = False) -> Any:  # type: ignore[override]
        parser = super().deserialize(data | {"states": {}}, memo, callbacks, debug)  # type: ignore[no-untyped-call]
        parser._parse_table.states = _States(data["states"], data["tokens"], memo)
        return parser
