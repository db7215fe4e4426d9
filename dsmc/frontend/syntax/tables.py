"""The cache of the parse tables: building them takes 1.5 s, loading them a few milliseconds.

A spec needs a fifth of the parser's states and rules. Lark would make objects of all of them, which
takes a third of the time of a small check. So each is pickled separately, and loaded on first use.
"""

from __future__ import annotations

import functools
import hashlib
import io
import pickle
import sys
from collections.abc import Iterator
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
_FORMAT = 3
_HASH = "[0-9a-f]" * 16
_NAMES = ("grammar.tables", f"grammar-{_HASH}.tables", f"library-{_HASH}.tree")


def load_parser(grammar: str, options: dict[str, Any]) -> Lark:
    """Load the parser from cached tables. Build and cache them if they are missing or damaged."""
    settings = options | {"postlex": options["postlex"].always_accept}
    versions = _FORMAT, lark_version, sys.version_info[:2]
    key = hashlib.sha256(f"{grammar} {settings} {versions}".encode())
    name = f"grammar-{key.hexdigest()[:16]}.tables"
    for body in read_stored(name):
        with suppress(pickle.UnpicklingError):
            saved = _unpickle(body)
            saved["data"]["options"]["_plugins"] = {"LALR_Parser": _LazyParser}
            return Lark.load(saved)
    parser = Lark(grammar, **options)
    store(name, _pickle_in_parts(parser))
    return parser


def read_stored(name: str) -> Iterator[bytes]:
    """Yield the content of each undamaged file that was stored under a name."""
    for path in _list_paths(name):
        with suppress(OSError):
            checksum, _, body = path.read_bytes().partition(b"\n")
            if checksum == _checksum(body):
                yield body


def store(name: str, body: bytes) -> None:
    """Write a file with a checksum to the first folder that allows it, if there is one."""
    for path in _list_paths(name):
        with suppress(OSError):
            path.parent.mkdir(parents=True, exist_ok=True)
            write_file(path, _checksum(body) + b"\n" + body)
            break


def _list_paths(name: str) -> list[Path]:
    return [folder / name for folder in (home(), _BYTECODE) if folder is not None]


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


def _pickle_in_parts(parser: Lark) -> bytes:
    """Serialise a parser with its states and rules where only `_LazyParser` finds them."""
    buffer = io.BytesIO()
    parser.save(buffer, exclude_options=("postlex",))  # it only affects which tokens are built
    saved = _unpickle(buffer.getvalue())
    data, memo = saved["data"], saved["memo"]
    table = data["parser"]["parser"]
    table["actions"] = {state: pickle.dumps(row) for state, row in table["states"].items()}
    table["rules"] = {rule["@"]: pickle.dumps(memo.pop(rule["@"])) for rule in data["rules"]}
    table["states"] = {}
    data["rules"] = data["parser"]["parser_conf"]["rules"] = []
    return pickle.dumps(saved)


def _unpickle(body: bytes) -> Any:
    return _TableUnpickler(io.BytesIO(body)).load()


class _TableUnpickler(pickle.Unpickler):
    """Loads plain data and tokens only, because the cache directory may be shared."""

    def find_class(self, module: str, name: str) -> type:
        if (module, name) != (Token.__module__, Token.__name__):
            raise pickle.UnpicklingError(name)
        return Token


class _States(dict[int, Any]):
    """The actions of each state, by token; made when they are first asked for."""

    def __init__(self, table: dict[str, Any]) -> None:
        super().__init__()
        self._table = table
        self._get_rule = functools.cache(self._load_rule)

    def __missing__(self, state: int) -> dict[str, Any]:
        actions = self[state] = {
            self._table["tokens"][token]: (Reduce, self._get_rule(arg["@"]))
            if is_reduce
            else (Shift, arg)
            for token, (is_reduce, arg) in _unpickle(self._table["actions"][state]).items()
        }
        return actions

    def _load_rule(self, number: int) -> Rule:
        rule: Rule = Rule.deserialize(_unpickle(self._table["rules"][number]), {})
        return rule


class _LazyParser(LALR_Parser):
    """Loads its states on demand, for `make_tree` and the `Recognizer`. It cannot parse by itself."""

    @classmethod
    def deserialize(cls, data: Any, memo: Any, callbacks: Any, debug: bool = False) -> Any:  # type: ignore[override]
        parser = super().deserialize(data, memo, callbacks, debug)  # type: ignore[no-untyped-call]
        parser._parse_table.states = _States(data)
        return parser
