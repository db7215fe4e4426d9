"""Stores the parse tables: building them takes 1.5 s, loading them a few milliseconds.

`setup.py` ships them with the package. They fit one grammar and one version of Lark. With any other,
the first command builds its own tables and caches them.

A spec needs a fifth of the parser's states and rules. Lark would make objects of all of them, which
takes a third of the time of a small check. So each is pickled separately, and loaded on first use.

`store` also keeps the other files that depend only on the installation: see `_NAMES`.
"""

from __future__ import annotations

import functools
import hashlib
import io
import pickle
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Any

from lark import Lark, Token
from lark import __version__ as lark_version
from lark.grammar import Rule
from lark.parsers.lalr_analysis import Reduce, Shift
from lark.parsers.lalr_parser import LALR_Parser

from dsmc.base.cache_folder import find_cache, read_cached
from dsmc.base.files import write_file

#: Without a writable cache directory the tables are stored with the bytecode. Like it, they depend
#: only on the installed sources.
_BYTECODE = Path(__file__).parent / "__pycache__"
#: The folder of the shipped tables, relative to this file's.
_SHIPPED = "shipped"
_FORMAT = 4
#: Fixed, because the Python that builds a wheel may be newer than the one that runs it.
_PICKLE_PROTOCOL = 5
_HASH = "[0-9a-f]" * 16
_NAMES = (
    "grammar.tables",
    f"grammar-{_HASH}.tables",
    f"library-{_HASH}.tree",
    f"package-{_HASH}.hash",
)


def load_parser(grammar: str, options: dict[str, Any]) -> Lark:
    """Load the parser from shipped or cached tables. Build and cache them if none fit."""
    name = _name_tables(grammar, options)
    shipped = Path(__file__).parent / _SHIPPED / name
    for body in chain(_read_undamaged(shipped, Path.read_bytes), read_stored(name)):
        with suppress(pickle.UnpicklingError):
            saved = _unpickle(body)
            saved["data"]["options"]["_plugins"] = {"LALR_Parser": _LazyParser}
            return Lark.load(saved)
    parser = Lark(grammar, **options)
    store(name, _pickle_in_parts(parser))
    return parser


def ship_tables(grammar: str, options: dict[str, Any], package: Path) -> None:
    """Build the tables for the copy of this package in the folder `package`. Raises `OSError`."""
    folder = package / _SHIPPED
    for outdated in folder.glob("*.tables"):
        outdated.unlink()
    body = _pickle_in_parts(Lark(grammar, **options))
    _write_with_checksum(folder / _name_tables(grammar, options), body)


def _name_tables(grammar: str, options: dict[str, Any]) -> str:
    """Return a file name that changes with everything that the tables depend on."""
    settings = options | {"postlex": options["postlex"].always_accept}
    key = hashlib.sha256(f"{grammar} {settings} {_FORMAT} {lark_version}".encode())
    return f"grammar-{key.hexdigest()[:16]}.tables"


def read_stored(name: str) -> Iterator[bytes]:
    """Yield the content of each undamaged file that was stored under a name."""
    if cache := find_cache():
        yield from _read_undamaged(cache / name, read_cached)
    yield from _read_undamaged(_BYTECODE / name, Path.read_bytes)


def store(name: str, body: bytes) -> None:
    """Write a file with a checksum to the first folder that allows it, if there is one."""
    if cache := find_cache():
        with suppress(OSError):
            _write_with_checksum(cache / name, body, private=True)
            return
    with suppress(OSError):
        _write_with_checksum(_BYTECODE / name, body)


def _read_undamaged(path: Path, read: Callable[[Path], bytes]) -> Iterator[bytes]:
    with suppress(OSError):
        checksum, _, body = read(path).partition(b"\n")
        if checksum == _checksum(body):
            yield body


def _write_with_checksum(path: Path, body: bytes, *, private: bool = False) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    write_file(path, _checksum(body) + b"\n" + body, private=private)


def sizes() -> list[int]:
    """Return the size of each table file in the cache directory."""
    return [path.stat().st_size for path in _list_files()]


def clear() -> None:
    """Delete the tables in the cache directory. Raises `OSError`."""
    for path in _list_files():
        path.unlink(missing_ok=True)


def _list_files() -> list[Path]:
    folder = find_cache()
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
    table["actions"] = {state: _pickle(row) for state, row in table["states"].items()}
    table["rules"] = {rule["@"]: _pickle(memo.pop(rule["@"])) for rule in data["rules"]}
    table["states"] = {}
    data["rules"] = data["parser"]["parser_conf"]["rules"] = []
    return _pickle(saved)


def _pickle(value: object) -> bytes:
    return pickle.dumps(value, _PICKLE_PROTOCOL)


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
