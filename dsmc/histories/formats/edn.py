"""Extensible Data Notation, the notation of Jepsen's histories, read into Python values.

Vectors and lists become tuples, sets frozen sets, maps `Map`; keywords become `Keyword`, a text
without its colon, so that `:x` and `"x"` are equal; truth values become `Truth`. Tags and metadata
are dropped: what is tagged stands for itself. The readers that can be installed need minutes for a
file of some megabytes.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable
from fractions import Fraction
from typing import Any, Final

from dsmc.base.interpreter import limit_digits
from dsmc.base.limits import poll
from dsmc.base.source import Source
from dsmc.histories import words
from dsmc.histories.formats.mistakes import refuse
from dsmc.histories.formats.numbers import number, parse_decimal
from dsmc.histories.model import Truth


class Keyword(str):
    """A keyword: `:read` is the text `read`."""

    __slots__ = ()

    def __repr__(self) -> str:
        return f":{self}"


class Symbol(str):
    """A symbol, which equals the string of its name."""

    __slots__ = ()


class Map(dict[Any, Any]):
    """A map that is never changed, and where in the text it begins."""

    __slots__ = ("at",)
    at: int

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


class _Dropped:
    """Stands before a value that says nothing: `#_`, or the metadata after `^`."""


_DROPPED: Final = _Dropped()
_TOKEN = re.compile(
    r"""[\s,]+ | ;[^\n]* | \#_ | \^
    | (?P<open>\#\{|[(\[{]|\#:[^\s,{}]+[\s,]*\{) | (?P<close>[)\]}])
    | (?P<text>\#?"(?:[^"\\]|\\.)*") | (?P<char>\\(?:[a-zA-Z0-9]+|.))
    | (?P<tag>\#(?!')[^\s,()\[\]{}";#]+) | (?P<atom>[^\s,()\[\]{}";\\^]+)""",
    re.VERBOSE | re.DOTALL,
)
#: The most levels of nesting in a value. Deeper ones would overflow the stack when they are printed.
DEEPEST = 200
_CLOSER = {"(": ")", "[": "]", "{": "}"}
_WORDS = {
    "nil": None, "true": Truth.TRUE, "false": Truth.FALSE,
    "##Inf": float("inf"), "##-Inf": float("-inf"), "##NaN": float("nan"),
}  # fmt: skip
_ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|[0-7]{1,3}|.)", re.DOTALL)
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "b": "\b", "f": "\f", '"': '"', "\\": "\\", "/": "/"}
_CHARS = {
    "newline": "\n",
    "space": " ",
    "tab": "\t",
    "return": "\r",
    "formfeed": "\f",
    "backspace": "\b",
}
_NUMBERS: tuple[tuple[re.Pattern[str], Callable[[str], Any]], ...] = (
    (re.compile(r"([+-]?[0-9]+)N?"), int),
    (re.compile(r"([+-]?0[xX][0-9a-fA-F]{1,3000})N?"), lambda digits: int(digits, 16)),
    (re.compile(r"([+-]?[0-9]+(?:\.[0-9]*)?(?:[eE][+-]?[0-9]+)?)"), float),
    (re.compile(r"([+-]?[0-9]+(?:\.[0-9]*)?(?:[eE][+-]?[0-9]{1,3})?)M"), Fraction),
    (re.compile(r"([+-]?[0-9]+/[0-9]+)"), Fraction),
)


def read(source: Source) -> tuple[Hashable, ...]:
    """The values of a text, one after the other. Raises `Mistakes`."""
    return _Reader(source).read()


def read_exactly(source: Source, at: int) -> Map:
    """Read a map again that was valid before, with a `Decimal` in place of each float."""
    return _ExactReader(source).read_map(at)


class _Reader:
    def __init__(self, source: Source) -> None:
        self._source = source
        self._items: list[Any] = []
        self._open: list[tuple[str, int, list[Any], bool]] = []
        self._has_dropped = False
        self._known: dict[str, Any] = dict(_WORDS)

    def read(self) -> tuple[Hashable, ...]:
        text, at, match = self._source.text, 0, _TOKEN.match
        while found := match(text, at):
            self._add_token(found, at)
            at = found.end()
        self._complete(at)
        return tuple(self._finished(at))

    def _add_token(self, token: re.Match[str], at: int) -> None:
        poll()
        kind = token.lastgroup
        if kind == "atom":
            self._items.append(self._atom(token[0], at))
        elif kind is not None:
            self._take(kind, token[0], at)
        elif token[0] in ("#_", "^"):
            self._items.append(_DROPPED)
            self._has_dropped = True

    def _atom(self, word: str, at: int) -> Any:
        """A keyword, a number or a symbol; histories repeat few of them often."""
        if word not in self._known:
            try:
                self._known[word] = Keyword(word[1:]) if word[0] == ":" else _number(word)
            except (ValueError, ZeroDivisionError):
                refuse(self._source, at, "this number is invalid or too long")
        return self._known[word]

    def _take(self, kind: str, word: str, at: int) -> None:
        if kind == "open":
            if len(self._open) == DEEPEST:
                refuse(self._source, at, f"brackets are nested more than {DEEPEST} levels deep")
            self._open.append((word, at, self._items, self._has_dropped))
            self._items, self._has_dropped = [], False
        elif kind == "close":
            self._close(word, at)
        elif kind != "tag":
            try:
                self._items.append(_parse_string(word) if kind == "text" else _parse_char(word[1:]))
            except KeyError as error:
                refuse(self._source, at, f"unknown escape `\\{error.args[0]}`")

    def _close(self, word: str, at: int) -> None:
        if not self._open or _CLOSER[self._open[-1][0][-1]] != word:
            refuse(self._source, at, f"unmatched `{word}`", "is a bracket missing before it?")
        opener, start, outer, dropped = self._open.pop()
        value = self._collection(opener, start, self._finished(at))
        self._items, self._has_dropped = outer, dropped
        outer.append(value)

    def _collection(self, opener: str, start: int, items: list[Any]) -> Any:
        if opener == "#{":
            if len({(type(item), item) for item in items}) < len(items):
                refuse(self._source, start, "duplicate element in a set")
            return frozenset(items)
        if opener[-1] != "{":
            return tuple(items)
        if len(items) % 2:
            refuse(self._source, start, "a map has a key without a value", "write `{key value …}`")
        keys = items[::2]
        if opener != "{":
            keys = [_qualify(key, opener[2:-1].rstrip(", \t\n")) for key in keys]
        made = Map(zip(keys, items[1::2], strict=True))
        if len(made) < len(keys):
            refuse(self._source, start, describe_duplicate(keys))
        made.at = start
        return made

    def _finished(self, at: int) -> list[Any]:
        """The values read, without what is dropped: it stands after its mark, so look from the end."""
        if not self._has_dropped:
            return self._items
        kept: list[Any] = []
        for item in reversed(self._items):
            if item is not _DROPPED:
                kept.append(item)
            elif kept:
                kept.pop()
            else:
                refuse(self._source, at, "expected a value after `#_` or `^`")
        return kept[::-1]

    def _complete(self, at: int) -> None:
        if at < len(self._source.text):
            refuse(self._source, at, "invalid EDN", "is a quotation mark missing?")
        if self._open:
            opener, start, _, _ = self._open[-1]
            refuse(self._source, start, f"`{opener}` is never closed", "is the file truncated?")


class _ExactReader(_Reader):
    """Reads a single map, and rounds none of its numbers."""

    def read_map(self, at: int) -> Map:
        for token in _TOKEN.finditer(self._source.text, at):
            self._add_token(token, token.start())
            if not self._open:
                break
        found: Map = self._items[0]
        return found

    def _atom(self, word: str, at: int) -> Any:
        value = super()._atom(word, at)
        if isinstance(value, float) and word not in _WORDS:
            return parse_decimal(word)
        return value


def describe_duplicate(keys: list[Any]) -> str:
    """The error message for a map with a repeated key."""
    return f"duplicate key {words.value(Counter(keys).most_common(1)[0][0])} in a map"


def _qualify(key: Any, namespace: str) -> Any:
    """A key of the map `#:namespace{…}`; the namespace `_` opts out."""
    if not isinstance(key, Keyword | Symbol):
        return key
    return type(key)(key.removeprefix("_/") if "/" in key else f"{namespace}/{key}")


def _number(word: str) -> Any:
    """A number, or else a symbol. Decimals (`0.1M`) and ratios are exact."""
    for pattern, convert in _NUMBERS:
        if found := pattern.fullmatch(word):
            return convert(limit_digits(found[1]))
    value = number(word)
    return value if isinstance(value, int) else Symbol(word)


def _parse_char(name: str) -> str:
    if re.fullmatch(r"u[0-9a-fA-F]{4}|o[0-7]{1,3}", name):
        return join_surrogates(chr(int(name[1:], 16 if name[0] == "u" else 8)))
    return name if len(name) == 1 else _CHARS[name]


def _parse_string(token: str) -> str:
    """A string. A regular expression (`#"…"`) stands for its own notation."""
    if token[0] == "#":
        return token
    text = token[1:-1]
    return join_surrogates(_ESCAPE.sub(_unescape, text)) if "\\" in text else text


def _unescape(escape: re.Match[str]) -> str:
    word = escape[1]
    if word[0] in "01234567":
        return chr(int(word, 8))
    return chr(int(word[1:], 16)) if len(word) == 5 else _ESCAPES[word]


def join_surrogates(text: str) -> str:
    """Combine UTF-16 surrogate pairs. A lone surrogate cannot be printed, so it stays escaped."""
    joined = text.encode("utf-16", "surrogatepass").decode("utf-16", "surrogatepass")
    return joined.encode("utf-8", "backslashreplace").decode()
