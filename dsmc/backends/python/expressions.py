"""Expressions as Python expressions on registers."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from dsmc.backends.codec import (
    encode,
    entry_shift,
    is_scalar,
    low,
    ranks,
    slots,
    width,
)
from dsmc.backends.python.access import Access, Pool
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import escape_name
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions
from dsmc.ir.types import Type


class Expressions(ABC):
    """Writes expressions. `globals_` says where each state variable is.

    A place is an offset in the packed word, or a Python variable or list item that holds a tuple.
    """

    def __init__(
        self, pool: Pool, places: dict[str, int | str], functions: Functions | None = None
    ) -> None:
        self.pool = pool
        self.functions = functions or {}
        self.places = dict(places)
        self.word = "p"
        self.old_word = "old_p"
        self.old_places: dict[str, int | str] = {}
        self.locals: dict[str, str] = {}
        self._facts: list[tuple[x.Expr, int]] = []
        self._count = 0
        self.may_name = True  # may a value be named inside an expression (`:=`)?

    # ------------------------------------------------------------ names

    def temporary(self) -> str:
        """A name for a value inside an expression."""
        self._count += 1
        return f"t{self._count}"

    def local(self, name: str) -> str:
        """The Python name of a local name."""
        if name not in self.locals:
            self.locals[name] = f"v_{name}" if name.isidentifier() else f"w_{_escaped(name)}"
        return self.locals[name]

    @contextmanager
    def unnamed(self) -> Iterator[None]:
        """Write what stands after `in` in a comprehension: Python forbids `:=` there."""
        outer, self.may_name = self.may_name, False
        try:
            yield
        finally:
            self.may_name = outer

    def named(self, value: str, use: Callable[[str], str]) -> str:
        """An expression that uses a value more than once."""
        name = self.temporary()
        if self.may_name:
            return f"(({name} := {value}), {use(name)})[1]"
        return f"(lambda {name}: {use(name)})({value})"

    @contextmanager
    def knowing(self, condition: x.Expr) -> Iterator[None]:
        """Write what is evaluated only where a condition is true."""
        found = [(c.of, c.case) for c in x.conjuncts(condition) if isinstance(c, x.IsCase)]
        self._facts += found
        try:
            yield
        finally:
            del self._facts[len(self._facts) - len(found) :]

    # ------------------------------------------------------------ registers

    def let(self, name: str, value: str, body: str) -> str:
        """A local name for a value, in what is written."""
        local = self.local(name)
        if self.may_name:
            return f"(({local} := {value}), {body})[1]"
        return f"(lambda {local}: {body})({value})"

    def function(self, name: str) -> str:
        """The Python name of a function of the spec."""
        return f"f_{escape_name(name)}"

    def code(self, e: x.Expr, type: Type) -> str:
        """The code of an expression in a place of a fixed type (an integer's may be wider)."""
        least = low(type)
        if isinstance(e, x.Lit):
            register = encode(type, e.value)
            assert isinstance(register, int)
            return str(register - least)
        return f"({self.value(e)} - {least})" if least else self.value(e)

    def rank(self, e: x.Expr, type: Type) -> str:
        """The place of a value among all values of a type (an integer's may be wider)."""
        if is_scalar(type):
            return self.code(e, type)
        if isinstance(e, x.Lit):
            return str(ranks(type)[encode(type, e.value)])
        return f"{self.pool.name('ranks', ranks(type), ('ranks', type))}[{self.value(e)}]"

    # ------------------------------------------------------------ parts of packed values

    def access(self, e: x.Expr) -> Access | None:
        """Where an expression is inside a packed value; None if it must be computed."""
        match e:
            case x.Global(name, type, old):
                place = (self.old_places if old else self.places)[name]
                word = self.old_word if old else self.word
                return None if isinstance(place, str) else Access(word, place, (), type)
            case x.Apply(Op.GET, (mapped, key)) if t.fixed(mapped.type):
                return self._entry(self.base(mapped), mapped.type, key)
            case x.Field(of, _, index) if t.fixed(of.type) and self.is_sure(e):
                slot = slots(of.type, e.case)[index]
                return self.base(of).inner(slot.shift, slot.type)
            case _:
                return None

    def base(self, e: x.Expr) -> Access:
        """Return the bits of a value of a fixed type."""
        found = self.access(e)
        if found is not None:
            return found
        return Access(self.value(e), 0, (), e.type)

    def _entry(self, base: Access, mapped: Type, key: x.Expr) -> Access:
        assert isinstance(mapped, t.Map)
        rank = self.rank(key, mapped.key)
        size = width(mapped.value)
        if rank.isdigit():
            return base.inner(entry_shift(mapped, int(rank)), mapped.value)
        move = f" - {rank} * {size}" if size != 1 else f" - {rank}"
        return base.inner(entry_shift(mapped, 0), mapped.value, move)

    def entry_shift(self, mapped: t.Map, key: x.Expr) -> str:
        """How far from the right a map has the value of a key."""
        return self._entry(Access("", 0, (), mapped), mapped, key).amount

    def is_sure(self, e: x.Field) -> bool:
        """Is the value surely of the field's case?"""
        assert isinstance(e.of.type, t.Option | t.Tuple | t.Record | t.Message)
        return len(t.cases(e.of.type)) == 1 or (e.of, e.case) in self._facts

    # ------------------------------------------------------------ what `Emitter` implements

    @abstractmethod
    def value(self, e: x.Expr) -> str:
        """Return the register of an expression."""

    @abstractmethod
    def test(self, e: x.Expr) -> str:
        """Return a Python expression that is truthy where the expression is true."""

    @abstractmethod
    def items(self, domain: x.Expr, *, distinct: bool = False) -> str:
        """Return a Python iterable over the registers of a domain's elements."""


def _escaped(name: str) -> str:
    """A name that Python does not know as one, and no two alike."""
    return re.sub(r"\W|_", lambda m: f"_{ord(m.group()):x}_", name)
