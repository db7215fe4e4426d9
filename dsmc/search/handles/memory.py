"""Writes tables, boxes and states into memory that C reads."""

from __future__ import annotations

import ctypes
import functools
from array import array
from collections.abc import Iterable, Mapping, Sequence

from dsmc.backends.c.codegen.layout import WORD, Layout, words
from dsmc.backends.codec import Register, code, encode, low
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value

_MASK = (1 << WORD) - 1


def make_signed(word: int) -> int:
    """Return the integer that a word of C holds in two's complement."""
    return word - (1 << WORD) if word >> WORD - 1 else word


class Memory:
    """Owns what it has written, so the addresses are valid for as long as it lives."""

    def __init__(self) -> None:
        self._tables: list[array[int]] = []
        self._encode = functools.cache(code)  # states have most of their values in common

    def write_table(self, numbers: Iterable[int]) -> int:
        """Return the address of some words. Negative numbers are in two's complement."""
        self._tables.append(table := array("Q", [number & _MASK for number in numbers]))
        return table.buffer_info()[0]

    def write_box(self, items: Sequence[int], count: int) -> int:
        """Return the address of a box (`runtime/model.h`) whose words are so many elements."""
        head = ctypes.c_uint64.from_buffer_copy((ctypes.c_uint32 * 2)(count, count)).value
        return self.write_table((head, *items))

    def write_state(self, layout: Layout, values: Mapping[str, Value]) -> list[int]:
        """Return the words of a state, given the value of each variable."""
        packed = sum(
            self._encode(at.type, values[name]) << at.offset for name, at in layout.packed.items()
        )
        boxes = (
            self._list_words(of, encode(of, values[name])) for name, of in layout.boxed.items()
        )
        return [*_split(packed, layout.packed_words), *(address for (address,) in boxes)]

    def _list_words(self, of: Type, register: Register) -> list[int]:
        """Return the words that a value has as an element of a box."""
        if isinstance(register, int):
            return _split(register - low(of), words(of))
        if isinstance(of, t.VARIANTS):
            case, *fields = register
            assert isinstance(case, int)
            parts = map(self._list_words, t.field_types(of, case), fields)
            items = [case, *(word for part in parts for word in part)]
            return [self.write_box(items, len(items))]
        items = [
            word for element in register for word in self._list_words(t.parts(of)[-1], element)
        ]
        return [self.write_box(items, len(register))]


def _split(number: int, count: int) -> list[int]:
    return [number >> WORD * index & _MASK for index in range(count)]
