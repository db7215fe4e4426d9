"""Lets the observers of histories, which take only known values, judge histories with unknowns.

Most observers only compare values for equality. So a state lists the distinct wide values that have been
reported to such an observer. A new value is compared with them, which may fork, and the observer receives
the token for its place in that list. The history of tokens has the same verdict as that of the values.

Example: a register starts at 0, and a client writes the unknown `a`. Where `a == 0` the observer sees 0, and
otherwise the token 1. A later read of `b` then gives it 0, 1 or 2.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import islice
from typing import NamedTuple

from dsmc.backends.codec import decode, encode
from dsmc.backends.python.machine import numbered
from dsmc.backends.symbolic.operations import (
    list_part_types,
    replace_item,
    settle,
    sort_bags,
    sort_set,
)
from dsmc.backends.symbolic.paths import Number, UnsupportedError
from dsmc.base.source import Span
from dsmc.ir import types as t
from dsmc.ir.history import RECOVER
from dsmc.ir.system import Observer, System
from dsmc.ir.types import Type, Value
from dsmc.ir.width import is_wide_integer

#: The most distinct values of one type in a history. Tokens are never released.
MOST_TOKENS = 32


class Table(NamedTuple):
    """The tokens for one type of integers in the events of one observer."""

    #: Its position in `Reported.values`.
    place: int
    #: The values that the observer knows from the start. Each is its own token.
    fixed: tuple[int, ...]
    tokens: tuple[int, ...]


class Reported:
    """Passes events to the observers of a system. Those in `receivers` may be given terms.

    `values` has the list for each table. Generated code loads it from the state, and stores it back.
    """

    def __init__(self, system: System, receivers: Collection[str], narrow: int) -> None:
        self._observers = {observer.variable: observer for observer in system.observers}
        self._narrow = narrow
        self.tables: dict[tuple[str, t.Int], Table] = {}
        self._tokenised = {name for name in receivers if _only_compares(self._observers[name])}
        for observer in system.observers:
            if observer.variable in self._tokenised:
                for of in self._list_wide_types(observer):
                    table = _make_table(len(self.tables) + 1, observer, of)
                    self.tables[observer.variable, of] = table
        self.type = t.Tuple(tuple(t.Seq(of) for _, of in self.tables))
        self.values: Value = t.default(self.type)

    def _list_wide_types(self, observer: Observer) -> list[t.Int]:
        """Return the integer types in an observer's events that get tokens. Those of the client get none."""
        given = (of for occasion in observer.occasions for of in occasion.types[2:])
        parts = dict.fromkeys(part for of in given for part in t.inside(of))
        if any(occasion.method == RECOVER for occasion in observer.occasions):
            # The keys of a recovered map are its positions, which tokens cannot replace.
            key_type, _ = observer.history.get_row_types()
            for part in t.inside(key_type):
                parts.pop(part, None)
        return [of for of in parts if isinstance(of, t.Int) and is_wide_integer(of, self._narrow)]

    def get_types(self, name: str, event: int) -> tuple[Type, ...]:
        """Return the types of the arguments of an observer's event."""
        return self._observers[name].occasions[event].types

    def continue_from(self, states: Mapping[str, int]) -> None:
        """Prepare for a step from a concrete state, in which the observers remember real values.

        Each value that has been reported is then its own token.
        """
        for (name, of), table in self.tables.items():
            observer = self._observers[name]
            reported = _list_reported(observer, states[name])
            self.tables[name, of] = _make_table(table.place, observer, of, reported)

    def observe(self, name: str, event: int, span: Span, state: int, *args: Value) -> int:
        """Return the state of an observer after an event. The first two arguments name the client."""
        observer = self._observers[name]
        types = self.get_types(name, event)
        if name in self._tokenised:
            values = zip(types[2:], args[2:], strict=True)
            args = (*args[:2], *(self._tokenise(name, of, value, span) for of, value in values))
        known = settle(args, "a value for a counter, a declared object or a refinement", span)
        registers = tuple(map(encode, types, map(sort_bags, types, known)))
        return numbered(observer).after(event, state, registers)

    def _tokenise(self, name: str, of: Type, value: Value, span: Span) -> Value:
        """Replace each wide integer in a value by its token for the named observer."""
        if isinstance(of, t.Set):
            elements = sort_set(of.of, value)
            return frozenset(self._tokenise(name, of.of, element, span) for element in elements)
        if isinstance(value, tuple):
            parts = zip(list_part_types(of, value), value, strict=True)
            return tuple([self._tokenise(name, own, part, span) for own, part in parts])
        table = self.tables.get((name, of)) if isinstance(of, t.Int) else None
        return self._find_token(table, value, span) if table else value

    def _find_token(self, table: Table, value: Number, span: Span) -> int:
        """Return the token of an equal earlier value, or else record the value under the next free token."""
        earlier = self.values[table.place]
        for other, token in zip((*table.fixed, *earlier), table.fixed + table.tokens, strict=False):
            if value == other:
                return token
        if len(earlier) == len(table.tokens):
            what = f"a history with more than {MOST_TOKENS} distinct wide values"
            raise UnsupportedError(what, span)
        self.values = replace_item(self.values, table.place, (*earlier, value))
        return table.tokens[len(earlier)]


def _list_reported(observer: Observer, state: int) -> Iterator[int]:
    """Yield the integers in the events that have led an observer to a state."""
    for _, (event, _, registers) in numbered(observer).list_origins([state]):
        for of, register in zip(observer.occasions[event].types, registers, strict=True):
            yield from _list_integers(of, decode(of, register))


def _only_compares(observer: Observer) -> bool:
    """Return whether an observer does nothing with values but compare them for equality."""
    history = observer.history
    return not (observer.refines or history.definition or history.object == "counter")


def _make_table(place: int, observer: Observer, of: t.Int, reported: Iterable[int] = ()) -> Table:
    """Return a table whose tokens differ from the initial values and from those already `reported`."""
    history = observer.history
    known = list(_list_integers(history.type, history.start)) if history.type else []
    if history.object == "replicas":  # each replica first shows the default value
        known.append(t.default(of))
    fixed = tuple(
        dict.fromkeys(value for value in (*known, *reported) if of.low <= value <= of.high)
    )
    free = (value for value in range(of.low, of.high + 1) if value not in fixed)
    return Table(place, fixed, tuple(islice(free, MOST_TOKENS)))


def _list_integers(of: Type, value: Value) -> Iterator[int]:
    """Yield the integers in a value, which may be None."""
    if isinstance(value, frozenset):
        element_type = t.parts(of)[0]
        for element in sort_set(element_type, value):
            yield from _list_integers(element_type, element)
    elif isinstance(value, tuple):
        parts = list(zip(list_part_types(of, value), value, strict=True))
        if isinstance(of, t.VARIANTS):
            del parts[0]  # the number of its case
        for part_type, part in parts:
            yield from _list_integers(part_type, part)
    elif isinstance(of, t.Int) and value is not None:
        yield value
