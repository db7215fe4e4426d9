"""Interprets core statements for analyses that explain a step.

`Interpreter` has the control flow. A subclass says what it knows at a point of a step, and how assignments
and conditions change that.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Generic, TypeAlias, TypeVar

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Value, rank

Point = TypeVar("Point")
#: The end of each path through some code, with the name of the block that it is leaving, if any.
Ends: TypeAlias = Iterator[tuple[Point, str | None]]


class Interpreter(ABC, Generic[Point]):
    """Follows the paths through a block lazily, depth-first and in the order of the text."""

    def __init__(self, max_rounds: int) -> None:
        self._max_rounds = max_rounds

    @abstractmethod
    def assign(self, statement: s.Assign, at: Point) -> Point:
        """Execute an assignment."""

    @abstractmethod
    def bind(self, name: str, value: x.Expr, at: Point) -> Point:
        """Give a local name a value."""

    @abstractmethod
    def list_elements(self, statement: s.Pick | s.For, at: Point) -> Sequence[Value]:
        """Return the elements of the statement's domain."""

    @abstractmethod
    def require(self, condition: x.Expr, at: Point) -> Point | None:
        """Pass a condition, or return None to block."""

    @abstractmethod
    def branch(self, statement: s.If | s.While, at: Point) -> Iterable[tuple[bool, Point]]:
        """Return the values of the statement's condition to continue with."""

    def end_block(self, before: Point, after: Point) -> Point:
        """Forget the names that a block has bound, if that matters."""
        return after

    def run(self, block: s.Block, at: Point) -> Iterator[Point]:
        """Yield the end of each path through a step. Raises `RangeError`."""
        return (end for end, _ in self._run(block, at))

    def execute(self, statement: s.Statement, at: Point) -> Ends[Point]:
        """Follow the paths through one statement. Marks and assertions have no effect."""
        match statement:
            case s.Assign():
                yield self.assign(statement, at), None
            case s.Let(name, value):
                yield self.bind(name, value, at), None
            case s.Pick(name, of, _, where):
                for element in self.list_elements(statement, at):
                    yield from self._pass(where, self.bind(name, x.Lit(element, of), at))
            case s.Require(condition):
                yield from self._pass(condition, at)
            case s.Choose(branches):
                for branch in branches:
                    yield from self._enter(branch, at)
            case s.If(_, then, orelse):
                for holds, point in self.branch(statement, at):
                    yield from self._enter(then if holds else orelse, point)
            case s.For():
                yield from self._iterate(statement, self.list_elements(statement, at), at)
            case s.While():
                yield from self._repeat(statement, at, 0)
            case s.Scoped(name, body):
                for end, leaving in self._enter(body, at):
                    yield end, None if leaving == name else leaving
            case s.Leave(name):
                yield at, name
            case s.Mark() | s.Assert():
                yield at, None
            case _:
                raise AssertionError(statement)

    def _pass(self, condition: x.Expr, at: Point) -> Ends[Point]:
        if (after := self.require(condition, at)) is not None:
            yield after, None

    def _run(self, block: s.Block, at: Point) -> Ends[Point]:
        if not block:
            yield at, None
            return
        for end, leaving in self.execute(block[0], at):
            if leaving is None:
                yield from self._run(block[1:], end)
            else:
                yield end, leaving

    def _enter(self, block: s.Block, at: Point) -> Ends[Point]:
        return ((self.end_block(at, end), leaving) for end, leaving in self._run(block, at))

    def _iterate(self, loop: s.For, elements: Sequence[Value], at: Point) -> Ends[Point]:
        if not elements:
            yield at, None
            return
        body = (s.Let(loop.name, x.Lit(elements[0], loop.type)), *loop.body)
        for end, leaving in self._enter(body, at):
            if leaving is None:
                yield from self._iterate(loop, elements[1:], end)
            else:
                yield end, leaving

    def _repeat(self, loop: s.While, at: Point, rounds: int) -> Ends[Point]:
        if rounds > self._max_rounds:
            raise RangeError("the loop does not end")
        for holds, point in self.branch(loop, at):
            if not holds:
                yield point, None
                continue
            for end, leaving in self._enter(loop.body, point):
                if leaving is None:
                    yield from self._repeat(loop, end, rounds + 1)
                else:
                    yield end, leaving


def update_variable(
    place: s.Place, old: Value, new: Value, value_of: Callable[[x.Expr], Value]
) -> Value:
    """Return the value of a variable after `new` is assigned to a place in it."""

    def update(whole: Value, of: Any, path: Sequence[s.Step]) -> Value:
        if not path:
            return new
        step, *rest = path
        if isinstance(step, s.Key):
            index = rank(of.key, value_of(step.key))
            inner = of.value
        else:
            index = step.index + 1  # the value of a variant begins with its case
            inner = t.field_types(of, step.case)[step.index]
        return (*whole[:index], update(whole[index], inner, rest), *whole[index + 1 :])

    return update(old, place.base.type, place.path)
