"""Reads and writes the states of the reference engine cell by cell, without decoding them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any, NamedTuple

from dsmc.backends import codec
from dsmc.backends.python.layout import Layout
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_value

#: The most elements of a random collection, and the chance that a set has all others instead.
_MOST_ELEMENTS, _DENSE = 4, 0.4


class Cell(NamedTuple):
    """A variable that is no map, or one entry of a map. Equal cells of two systems have the same codes."""

    variable: str
    keys: tuple[int, ...]
    type: t.Type

    def encode(self, value: t.Value) -> Any:
        """Return the code of a value."""
        register = codec.encode(self.type, value)
        return register - codec.low(self.type) if isinstance(register, int) else register

    def draw(self, random: Random) -> Any:
        """Return the code of a random value."""
        code = self.encode(draw_value(self.type, random, _MOST_ELEMENTS))
        is_dense = isinstance(self.type, t.Set) and random.random() < _DENSE
        return code ^ codec.mask(self.type) if is_dense else code


class Cells:
    """The cells of a system: first those in the integer of a state, then one for each other variable."""

    def __init__(self, layout: Layout) -> None:
        packed = [pair for name, of, at in layout.packed for pair in _split(Cell(name, (), of), at)]
        self._bits = [(shift, codec.mask(cell.type)) for cell, shift in packed]
        self.all = [cell for cell, _ in packed] + [Cell(name, (), of) for name, of in layout.boxed]

    def read(self, state: Any) -> list[Any]:
        """Return the codes of the cells."""
        word, *boxes = state if isinstance(state, tuple) else (state,)
        return [word >> shift & mask for shift, mask in self._bits] + boxes

    def write(self, codes: Sequence[Any]) -> State:
        """Return the state with some codes."""
        word = sum(code << shift for code, (shift, _) in zip(codes, self._bits, strict=False))
        boxes = codes[len(self._bits) :]
        return (word, *boxes) if boxes else word


def _split(cell: Cell, shift: int) -> Iterator[tuple[Cell, int]]:
    if not isinstance(of := cell.type, t.Map):
        yield cell, shift
        return
    for rank in range(t.size(of.key) or 0):
        entry = Cell(cell.variable, (*cell.keys, rank), of.value)
        yield from _split(entry, shift + codec.entry_shift(of, rank))
