"""Writes tables, boxes and states into memory that C reads.

A *word* has 64 bits, and a *table* is an array of words. A *box* holds a value without a fixed width,
such as a sequence: it has a header, and then the words of the elements (`runtime/model/model.h`).
"""

from __future__ import annotations

import ctypes
import functools
from array import array
from collections.abc import Iterable, Mapping, Sequence

from dsmc.backends.c.codegen.layout import WORD, Layout, words
from dsmc.backends.codec import Register, code, encode, low
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value

_WORD_MASK = (1 << WORD) - 1
_SIGN_BIT = 1 << (WORD - 1)


def make_signed(word: int) -> int:
    """Return the integer that a word of C holds in two's complement."""
    return word - (1 << WORD) if word >= _SIGN_BIT else word


class Memory:
    """Owns what it has written, so the addresses are valid for as long as it lives."""

    def __init__(self) -> None:
        self._tables: list[array[int]] = []
        self._encode_bits = functools.cache(code)  # states have most of their values in common

    def write_table(self, numbers: Iterable[int]) -> int:
        """Write some words, and return their address. Negative numbers are in two's complement."""
        table = array("Q", [number & _WORD_MASK for number in numbers])
        self._tables.append(table)
        address, _ = table.buffer_info()
        return address

    def write_box(self, items: Sequence[int], count: int) -> int:
        """Write a box whose `count` elements consist of the words `items`, and return its address."""
        # The header has two 32-bit fields in the machine's byte order: the count and the capacity.
        fields = (ctypes.c_uint32 * 2)(count, count)
        header = ctypes.c_uint64.from_buffer_copy(fields).value
        return self.write_table((header, *items))

    def write_state(self, layout: Layout, values: Mapping[str, Value]) -> list[int]:
        """Return the words of a state: the bits of its packed variables, then the address of each box."""
        bits = 0
        for name, field in layout.packed.items():
            bits += self._encode_bits(field.type, values[name]) << field.offset
        state = _split_into_words(bits, layout.packed_words)

        for name, boxed_type in layout.boxed.items():
            (address,) = self._write_element(boxed_type, encode(boxed_type, values[name]))
            state.append(address)
        return state

    def _write_element(self, of: Type, encoded: Register) -> list[int]:
        """Return the words that stand for an encoded value in a box.

        These are its bits if it has a fixed width, and otherwise the address of a box of its own.
        """
        if isinstance(encoded, int):
            # An integer is stored as its distance from the lower bound of its type.
            return _split_into_words(encoded - low(of), words(of))

        if isinstance(of, t.VARIANTS):
            case, *fields = encoded
            assert isinstance(case, int)
            items = [case]
            for field_type, field in zip(t.field_types(of, case), fields, strict=True):
                items += self._write_element(field_type, field)
            return [self.write_box(items, count=len(items))]  # the box of a variant counts words

        element_type = t.parts(of)[-1]
        items = []
        for element in encoded:
            items += self._write_element(element_type, element)
        return [self.write_box(items, count=len(encoded))]


def _split_into_words(bits: int, count: int) -> list[int]:
    """Return the lowest `count` words of an integer, beginning with the least significant."""
    return [(bits >> (WORD * index)) & _WORD_MASK for index in range(count)]
