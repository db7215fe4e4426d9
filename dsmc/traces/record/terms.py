"""Values with their types, and the trees from which their short forms are printed."""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from dsmc.ir import types as t
from dsmc.ir.names import DUE
from dsmc.ir.show import show, show_message
from dsmc.ir.types import Type, Value, sort_key


class Shown(NamedTuple):
    """A value with its type. A message is printed with its field names if it `is_named`."""

    type: Type
    value: Value
    is_named: bool = False

    def __str__(self) -> str:
        return (show_message if self.is_named else show)(self.type, self.value)


class Form(enum.Enum):
    """The kinds of terms."""

    ATOM = enum.auto()
    NONE = enum.auto()
    SOME = enum.auto()
    TUPLE = enum.auto()
    RECORD = enum.auto()
    CASE = enum.auto()  # of an enum with fields, or a message without its field names
    MESSAGE = enum.auto()
    SET = enum.auto()
    SEQUENCE = enum.auto()
    MAP = enum.auto()


_BRACKETS = {Form.SET: ("{", "}"), Form.SEQUENCE: ("[", "]"), Form.MAP: ("[", "]")}


class Item(NamedTuple):
    """A part of a term: a field with its `name`, an entry with its `key`, or an element."""

    term: Term
    name: str = ""
    key: Term | None = None
    copies: int = 1

    @property
    def label(self) -> str:
        """Its field name or key, if it has one."""
        return self.name if self.key is None else str(self.key)

    @property
    def prefix(self) -> str:
        """What is printed before its term: the label, or the number of copies."""
        if self.label:
            return f"{self.label}: "
        return f"{self.copies} × " if self.copies > 1 else ""

    def __str__(self) -> str:
        return f"{self.prefix}{self.term}"


class Term(NamedTuple):
    """The structure of a printed value. `source` is the value, even if parts of it are omitted."""

    form: Form
    head: str
    items: tuple[Item, ...] = ()
    source: Shown | None = None

    @property
    def brackets(self) -> tuple[str, str]:
        """What is printed before and after its items."""
        return _BRACKETS.get(self.form, ("(", ")"))

    def __str__(self) -> str:
        if not self.items and self.head:
            return self.head
        opening, closing = self.brackets
        return f"{self.head}{opening}{', '.join(map(str, self.items))}{closing}"

    def walk(self) -> Iterator[Term]:
        """Yield the term and all terms inside it."""
        yield self
        for item in self.items:
            if item.key is not None:
                yield from item.key.walk()
            yield from item.term.walk()


def expand(shown: Shown | Term) -> Term:
    """Return the structure of a value. It prints as the value does."""
    if isinstance(shown, Term):
        return shown
    value_type = shown.type
    value = shown.value
    match value_type:
        case t.Option(inner) if value[0]:
            return Term(Form.SOME, "some", (Item(expand(Shown(inner, value[1]))),), shown)
        case t.Option():
            return Term(Form.NONE, "none", (), shown)
        case t.Record() if element := t.element_of(value_type):
            return expand(Shown(t.Set(element), value[1]))
        case t.Message() if t.is_entry(value_type) and value[0]:
            return expand(Shown(t.parts(value_type)[0], value[1]))
        case t.Tuple() | t.Record() | t.Message():
            return _expand_variant(value_type, shown)
        case t.Map():
            return _expand_map(value_type, shown)
        case t.Set(inner):
            elements = sorted(value, key=lambda member: sort_key(inner, member))
            items = [Item(expand(Shown(inner, member))) for member in elements]
            return Term(Form.SET, "", tuple(items), shown)
        case t.Seq(inner):
            items = [Item(expand(Shown(inner, member))) for member in value]
            return Term(Form.SEQUENCE, "", tuple(items), shown)
        case t.Bag(inner):
            counts: Counter[Value] = Counter(value)
            items = [Item(expand(Shown(inner, member)), copies=n) for member, n in counts.items()]
            return Term(Form.SEQUENCE, "", tuple(items), shown)
        case _:
            return Term(Form.ATOM, str(shown), (), shown)


def _expand_variant(of: t.Tuple | t.Record | t.Message, shown: Shown) -> Term:
    """Return the structure of a tuple, a record, or a case of an enum or message."""
    case, *values = shown.value
    head, fields = t.cases(of)[case]
    if isinstance(of, t.Record):
        form = Form.RECORD
        head = of.generic or of.name
    elif isinstance(of, t.Message):
        form = Form.MESSAGE if shown.is_named else Form.CASE
    else:
        form = Form.TUPLE
    has_names = form in (Form.RECORD, Form.MESSAGE)
    items = []
    for (name, field_type), value in zip(fields, values, strict=True):
        if name != DUE:  # the remaining delay is not part of a message's content
            items.append(Item(expand(Shown(field_type, value)), name if has_names else ""))
    return Term(form, head if items else str(shown), tuple(items), shown)


def _expand_map(of: t.Map, shown: Shown) -> Term:
    items = []
    for key, value in zip(t.values(of.key), shown.value, strict=True):
        if not t.is_entry(of.value) or value[0]:
            items.append(Item(expand(Shown(of.value, value)), key=expand(Shown(of.key, key))))
    return Term(Form.MAP if items else Form.SET, "", tuple(items), shown)


def is_zero(term: Term) -> bool:
    """Is it `0`, `false`, `none` or an empty collection?"""
    if term.form is Form.ATOM:
        source = term.source
        return bool(source and isinstance(source.type, t.Int | t.Bool) and not source.value)
    return term.form in (Form.NONE, Form.SET, Form.SEQUENCE) and not term.items
