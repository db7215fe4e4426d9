"""Where a state has the values of the variables."""

from __future__ import annotations

import functools
from bisect import bisect_right
from collections.abc import Callable, Iterator
from typing import Any

from dsmc.backends.codec import Register, decode, encode, entry_shift, low, mask, width
from dsmc.base.caching import cached_property
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value

#: Most values of a state are those of many others: so many of each variable are remembered.
_REMEMBERED = 1 << 10
#: Generated code keeps more tuples than this in one list. With a variable for each, every action would
#: name them all, and the code would be quadratic in the number of message types.
MOST_NAMED = 48
BOXES = "boxes"


class Layout:
    """Where the variables are: fixed ones side by side in one number, the others as tuples.

    A state is that number if there are no others, else a tuple of the number and the tuples.
    """

    def __init__(self, system: System) -> None:
        self.packed: list[tuple[str, Type, int]] = []
        self.boxed: list[tuple[str, Type]] = []
        offset = 0
        for variable in system.variables:
            if t.fixed(variable.type):
                self.packed.append((variable.name, variable.type, offset))
                offset += width(variable.type)
            else:
                self.boxed.append((variable.name, variable.type))
        self.width = offset
        self.has_box_list = len(self.boxed) > MOST_NAMED
        self._plain = {v.name: _plain(v.type) for v in system.variables}
        self._offsets = [offset for _, _, offset in self.packed]
        #: The number that was decoded last, with the values of the fixed variables in it.
        self._last: tuple[int, dict[str, Value]] | None = None

    @cached_property
    def _codes(self) -> list[tuple[str, int, int, int]]:
        """Of each fixed variable: where it is, the bits of its code, and what that is raised by."""
        return [(name, offset, mask(of), low(of)) for name, of, offset in self.packed]

    @cached_property
    def _places(self) -> dict[str, int | str]:
        found: dict[str, int | str] = {name: offset for name, _, offset in self.packed}
        form = BOXES + "[{}]" if self.has_box_list else "b{}_"
        return found | {name: form.format(i) for i, (name, _) in enumerate(self.boxed)}

    @cached_property
    def box_numbers(self) -> dict[str, int]:
        """The position of each tuple among the tuples."""
        return {name: i for i, (name, _) in enumerate(self.boxed)}

    def places(self, prefix: str = "") -> dict[str, int | str]:
        """Where each variable is: an offset, or the Python expression for its tuple."""
        if not prefix:
            return self._places.copy()
        return {n: prefix + at if isinstance(at, str) else at for n, at in self._places.items()}

    def names(self, prefix: str = "") -> str:
        """The Python variables of a state, to unpack it into."""
        if self.has_box_list:
            return f"{prefix}p, *{prefix}{BOXES}"
        boxes = [f"{prefix}b{i}_" for i in range(len(self.boxed))]
        return ", ".join([f"{prefix}p", *boxes])

    def decode(self, state: State) -> dict[str, Value]:
        """The plain values of a state."""
        word, *boxes = state if isinstance(state, tuple) else (state,)
        last = self._last
        fixed = last[1].copy() if last else {}
        for name, offset, bits, least in (
            self._list_changed(word ^ last[0]) if last else self._codes
        ):
            fixed[name] = self._plain[name]((word >> offset & bits) + least)
        self._last, found = (word, fixed), fixed.copy()
        for (name, _), box in zip(self.boxed, boxes, strict=True):
            found[name] = self._plain[name](box)
        return found

    def _list_changed(self, difference: int) -> Iterator[tuple[str, int, int, int]]:
        """Yield the `_codes` of the variables that have some bits. Few change in one step of a run."""
        difference &= (1 << self.width) - 1
        while difference:
            number = bisect_right(self._offsets, difference.bit_length() - 1) - 1
            yield self._codes[number]
            difference &= (1 << self._offsets[number]) - 1

    def encode(self, values: dict[str, Value]) -> State:
        """The state of plain values."""
        word = 0
        for name, of, offset in self.packed:
            register = encode(of, values[name])
            assert isinstance(register, int)
            word |= register - low(of) << offset
        boxes: tuple[Register, ...] = tuple(encode(of, values[name]) for name, of in self.boxed)
        return (word, *boxes) if boxes else word


def _plain(of: Type) -> Callable[[Register], Value]:
    """What gives the plain values of registers of a type."""
    return functools.lru_cache(_REMEMBERED)(_build_decoder(of))


def _build_decoder(of: Type) -> Callable[[Any], Value]:
    """Timers and clocks are maps of integers, whose values seldom repeat. They get a faster decoder."""
    if not (isinstance(of, t.Map) and isinstance(of.value, t.Int) and t.fixed(of)):
        return functools.partial(decode, of)
    bits, least = mask(of.value), low(of.value)
    shifts = [entry_shift(of, rank) for rank in range(t.size(of.key) or 0)]
    return lambda register: tuple([(register >> shift & bits) + least for shift in shifts])
