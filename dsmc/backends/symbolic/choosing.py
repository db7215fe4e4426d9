"""Makes the choices of a step. A narrow choice forks, and a wide one gives an unknown.

Example: a choice of `option<0..1000000>` has two paths: `none`, and `some(a)` with `0 <= a <= 1000000`. The
paths follow the structure of the type, so together they have each of its values.
"""

from __future__ import annotations

from dsmc.backends.symbolic.paths import Chosen, Explorer, Number
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value, rank_values
from dsmc.ir.width import has_wide_integer


class Chooser:
    """Records each wide choice with the explorer, so that a concrete run can repeat it."""

    def __init__(self, explorer: Explorer, narrow: int) -> None:
        self._explorer = explorer
        self.narrow = narrow
        self.pick = explorer.pick

    def choose_integer(self, name: str, of: Type, most: int, low: Number, high: Number) -> Number:
        """Return any integer of a range. It forks if the range is known and has up to `most` values."""
        value: Number
        if isinstance(low, int) and isinstance(high, int) and high - low < most:
            value = self.pick(range(low, high + 1))
        else:
            value = self._explorer.choose_between(low, high)
        self._explorer.chosen += (Chosen(name, value, of),)
        return value

    def choose_value(self, name: str, of: Type) -> Value:
        """Return any value of a type that has wide integers in it."""
        value = self._build(of)
        self._explorer.chosen += (Chosen(name, value, of),)
        return value

    def _build(self, of: Type) -> Value:
        """Return any value of a type, by forking on its structure and making its wide integers unknown."""
        if not has_wide_integer(of, self.narrow):
            return self.pick(tuple(rank_values(of)))
        match of:
            case t.Int(low, high):
                return self._explorer.choose_between(low, high)
            case t.Map(key, value):
                return tuple([self._build(value) for _ in rank_values(key)])
            case t.Seq(element, int(bound)):
                return tuple([self._build(element) for _ in range(self.pick(range(bound + 1)))])
            case _:
                assert isinstance(of, t.VARIANTS)
                case = self.pick(range(len(t.cases(of))))
                return (case, *map(self._build, t.field_types(of, case)))
