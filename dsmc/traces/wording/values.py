"""Shortens the values in the text of a picture."""

from __future__ import annotations

import re

from dsmc.ir import types as t
from dsmc.ir.show import show
from dsmc.traces.record.data import TraceData
from dsmc.traces.wording.labels import PLAIN_SOME, split_value

_LONG = 44  # a message with longer fields has their names only once
_ZEROS = ("0", "false", "none", "{}", "[]")
#: Quoted code, or the start of a value in brackets.
_START = re.compile(r"`[^`]*`|(?<!= )\bsome\(|\b[A-Z]\w*\(|(?<![\w\]])\[")


class Shortener:
    """Takes the lines of a picture from top to bottom, so that it names the fields of a record once."""

    def __init__(self, trace: TraceData) -> None:
        types = {part for _, of in trace.variables for part in t.inside(of)}
        records = (of for of in types if isinstance(of, t.Record))
        self._fields = {(f"{r.generic or r.name}(", *(n for n, _ in r.fields)) for r in records}
        self._keys = {of.key for of in types if isinstance(of, t.Map)}
        self._messages = {m.label for m in trace.messages}
        self._seen: set[object] = set()

    def shorten(self, text: str) -> str:
        """Omit `some`, the field names that an earlier line has, and the zero entries of maps."""
        done = ""
        while found := _START.search(text):
            value = _cut_value(text[found.start() :]) if found[0][0] != "`" else ""
            done += text[: found.start()] + (self._shorten_value(value) if value else found[0])
            text = text[found.start() + len(value or found[0]) :]
        return done + text

    def _shorten_value(self, value: str) -> str:
        head, parts = split_value(value)
        names = tuple(part.partition(": ")[0] for part in parts)
        is_message = value in self._messages
        if re.match(PLAIN_SOME, value):
            return self.shorten(value[len(head) : -1])
        is_known = (value if is_message else (head, *names)) in self._seen
        self._seen.update({value, (head, *names)} & (self._messages | self._fields))
        parts = [self.shorten(part) for part in parts]
        for zero in _ZEROS if head == "[" and self._is_domain(names) else ():
            rest = [part for part in parts if part.partition(": ")[2] != zero]
            if len(parts) - len(rest) > 1:
                parts = [*rest, f"{'others' if rest else 'all'}: {zero}"]
        if is_known and not (is_message and len(", ".join(parts)) <= _LONG):
            parts = [part.partition(": ")[2] for part in parts]
        parts = [re.sub(r"(?i)^(\w+): (?=\1\()", "", part) for part in parts]
        return f"{head}{', '.join(parts)}{value[-1]}"

    def _is_domain(self, names: tuple[str, ...]) -> bool:
        """Return whether these are all the keys of some map."""
        keys = (key for key in self._keys if t.size(key) == len(names))
        return any(names == tuple(show(key, k) for k in t.values(key)) for key in keys)


def _cut_value(text: str) -> str:
    """Return the text up to the bracket that closes its first one, or nothing."""
    depth = 0
    for bracket in re.finditer(r"[][(){}]", text):
        depth += 1 if bracket[0] in "([{" else -1
        if not depth:
            return text[: bracket.end()]
    return ""
