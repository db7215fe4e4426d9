"""Translates a spec's values, events and objects into those that observers of histories take."""

from __future__ import annotations

import functools
from collections.abc import Container, Sequence
from typing import TYPE_CHECKING, Any, NoReturn, Self

from dsmc.histories.model import Name, Value
from dsmc.histories.objects import ILLEGAL, SPECIFICATIONS, Choice, Function, Specification
from dsmc.histories.observing.observers import HistoryEvent
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.history import HANDLE, RECOVER, Definition, History, Method, Rule
from dsmc.ir.ops import RangeError
from dsmc.ir.show import show
from dsmc.ir.types import Type

if TYPE_CHECKING:
    from dsmc.histories.observing.database import DatabaseEvent
    from dsmc.histories.observing.recovery import Rows

#: What is asked of a map, as what is asked of one of its registers.
_OF_A_KEY = {"put": "write", "get": "read"}
#: Objects that have another name in recorded histories, and those that hold nothing first.
_NAMES = {"lock": "mutex", "kv": "register"}
_NOTHING = ("register", "cas_register", "kv")


def build_event(
    history: History, kind: str, method: str, types: Sequence[Type], told: Sequence[t.Value]
) -> HistoryEvent:
    """An event with what it is about. A map is a register for each key, the first that it is asked."""
    node, thread = map(plain, types[:2], told[:2])
    if history.is_database:
        return HistoryEvent(kind, (node, thread), value=build_database_event(method, types, told))
    if method == RECOVER and kind in ("does", "rest"):
        rows = _list_rows(history, types[2], told[2])
        mirrors = _list_mirror_rows(history, types[3:], told[3:])
        return HistoryEvent(kind, (node, thread), None, method, rows, mirrors=mirrors)
    said = (
        Typed
        if history.definition is not None
        else functools.partial(plain, options=history.options)
    )
    values = list(map(said, types[2:], told[2:]))
    if method in ("send", "deliver", HANDLE) and kind == "does":
        key = plain(t.parts(types[2])[0], told[2][1]) if history.has_keys else None
        destinations = values[1] if len(values) > 1 else None
        assert isinstance(destinations, frozenset | None)
        return HistoryEvent(kind, (node, thread), key, method, values[0], destinations)
    if history.id_type and kind == "does":
        is_yes, transaction = values
        return HistoryEvent(kind, (node, thread), transaction, method, is_yes)
    of, by_key = None, history.object == "kv"
    method = _OF_A_KEY.get(method, method) if by_key else method
    if by_key and kind == "begin":
        of, *values = values
    value = values[0] if len(values) == 1 else tuple(values) or None
    return HistoryEvent(kind, (node, thread), of, method, value)


def _list_mirror_rows(
    history: History, types: Sequence[Type], maps: Sequence[t.Value]
) -> tuple[tuple[Value, Rows], ...]:
    """Return each mirror with its rows, given a map from nodes to rows for each role."""
    rows: list[Rows] = []
    for map_type, by_node in zip(types, maps, strict=True):
        _, rows_type = t.parts(map_type)
        rows += [_list_rows(history, rows_type, stored) for stored in by_node]
    return tuple(zip(map(Name, history.list_mirrors()), rows, strict=False))


def _list_rows(history: History, of: Type, recovered: t.Value) -> Rows:
    """Return the keys and values that a map or a partial map has."""
    key_type, slot_type = t.parts(of)
    rows = {}
    for key, slot in zip(t.values(key_type), recovered, strict=True):
        if not t.is_entry(slot_type):
            rows[key] = plain(slot_type, slot, history.options)
        elif slot[0]:
            rows[key] = plain(t.parts(slot_type)[0], slot[1], history.options)
    return frozenset((plain(key_type, key, history.options), value) for key, value in rows.items())


def build_database_event(
    method: str, types: Sequence[Type], values: Sequence[t.Value]
) -> DatabaseEvent:
    """Return an event of a database from its client and arguments (`database_history.py`)."""
    from dsmc.histories.observing.database import Connection, DatabaseEvent

    node, thread, reconnects, *access = values
    node_type, _, _, *access_types = types
    connection = Connection(plain(node_type, node), thread, reconnects)
    if not access:
        return DatabaseEvent(method, connection)

    table, keys, *existence = access
    table_type, keys_type, *_ = access_types
    assert isinstance(keys_type, t.Set)
    rows = frozenset(f"{show(table_type, table)}.rows[{show(keys_type.of, key)}]" for key in keys)
    return DatabaseEvent(method, connection, rows, *existence)


def plain(type: Type, value: t.Value, options: Container[Type] = ()) -> Value:
    """A value as histories have it: names as texts, an option as its content or None.

    None means that there is no value, so the `none` of `History.options` is a name.
    """
    match type:
        case t.Option() if not value[0] and type in options:
            return Name("none")
        case t.Bool() | t.Int():
            return value  # type: ignore[no-any-return]
        case t.Option(of):
            return plain(of, value[1], options) if value[0] else None
        case t.Set(of):
            return frozenset(_convert_element(of, element, options) for element in value)
        case t.Record() if member := t.element_of(type):
            return frozenset(_convert_element(member, element, options) for element in value[1])
        case t.Seq(of):
            return tuple(_convert_element(of, element, options) for element in value)
        case _:
            return Name(show(type, value))


def _convert_element(type: Type, value: t.Value, options: Container[Type]) -> Value:
    """Return an element of a collection as a plain value. `some(none)` must differ from `none`."""
    if isinstance(type, t.Option) and isinstance(type.of, t.Option):
        return Name(show(type, value))
    return plain(type, value, options)


def specification(history: History) -> Specification:
    """The object of a history, with what it holds first."""
    if history.definition is not None:
        return declared(history, history.definition)
    make = SPECIFICATIONS[_NAMES.get(history.object, history.object)]
    if history.type is not None and history.start is not None:
        return make(plain(history.type, history.start, history.options))
    return make(None) if history.object in _NOTHING else make()


def find_initial_value(history: History) -> Value:
    """Return the value with which every key of a history of transactions starts."""
    if history.type is None:
        return None
    return plain(history.type, history.start or (0,), history.options)


# ---------------------------------------------------------------- objects
# Declared objects as sequential specifications: their rules are evaluated as they are written.


class Typed(Name):
    """A value as the language writes it, and as it is."""

    __slots__ = ("plain",)
    plain: t.Value

    def __new__(cls, type: Type, value: t.Value) -> Self:
        """The value of a type."""
        made = super().__new__(cls, show(type, value))
        made.plain = value
        return made


def declared(history: History, definition: Definition) -> Specification:
    """The object of a history, with what it holds first."""
    assert history.type is not None
    rules = zip(history.methods, definition.rules, strict=True)
    functions = {
        method.name: _function(_Rule(history, definition, method, rule)) for method, rule in rules
    }
    initial = Typed(history.type, history.start)
    return Specification(history.object, initial, functions, f"`{definition.state}` is")


def _function(rule: _Rule) -> Function:
    """What it does is kept, by what it is asked in which state."""
    observes = rule.observes
    if rule.is_function:
        return Function(functools.cache(rule.apply), observes)
    return Function(_never, observes, choice=Choice(rule.answers, functools.cache(rule.after)))


def _never(state: Any, arg: Any) -> NoReturn:
    raise AssertionError("what can be answered in several ways is no function")


class _Rule:
    """A rule with the types that it is about."""

    def __init__(
        self, history: History, definition: Definition, method: Method, rule: Rule
    ) -> None:
        assert history.type is not None
        self._holds: Type = history.type
        self._of = method.answers
        self._state, self._rule = definition.state, rule
        self._world = World({function.name: function for function in definition.functions})
        self._what = f"`{method.name}` of a `{history.object}`"

    @property
    def is_function(self) -> bool:
        """Does the state say what is answered?"""
        return self._of is None or self._rule.answered is not None

    @property
    def answers(self) -> tuple[Typed, ...]:
        """Everything that can be answered."""
        assert self._of is not None
        return tuple(Typed(self._of, value) for value in t.values(self._of))

    def observes(self, arg: Any, result: Any) -> bool:
        """Does it leave what it found?"""
        return self._rule.after == x.Local(self._state, self._holds)

    def apply(self, state: Typed, arg: Any) -> tuple[Value, Value]:
        """The state afterwards, and the answer. Raises `RangeError`."""
        names = self._names(state, arg)
        if not self._value(self._rule.possible, names):
            return state, ILLEGAL
        if self._of is None or self._rule.answered is None:
            return self._left(names), None
        answer = Typed(self._of, self._value(self._rule.answered, names))
        after = self.after(state, arg, answer)
        return (state, ILLEGAL) if after is ILLEGAL else (after, answer)

    def after(self, state: Typed, arg: Any, answer: Typed) -> Value:
        """The state afterwards if it is answered so, or `ILLEGAL`. Raises `RangeError`."""
        names = {**self._names(state, arg), self._rule.answer: answer.plain}
        return self._left(names) if self._value(self._rule.legal, names) else ILLEGAL

    def _left(self, names: dict[str, t.Value]) -> Typed:
        return Typed(self._holds, self._value(self._rule.after, names))

    def _names(self, state: Typed, arg: Any) -> dict[str, t.Value]:
        several = len(self._rule.parameters) > 1
        given = arg if several else (arg,) if self._rule.parameters else ()
        named = zip(self._rule.parameters, given, strict=True)
        return {self._state: state.plain, **{name: value.plain for name, value in named}}

    def _value(self, e: x.Expr, names: dict[str, t.Value]) -> t.Value:
        try:
            return evaluate(e, self._world, names)
        except RangeError as error:
            here = Typed(self._holds, names[self._state])
            what = f"{self._what} is undefined when `{self._state}` is {here}"
            raise RangeError(f"{what}: {error.reason}") from None
