"""Keeps a clock from jumping to the end of its range, where time would stand still for the rest of a run.

Nothing marks a choice as a time, so the rules apply to every wide integer that a step chooses.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from dsmc.analyses.testgen.steps import CHOICE, INTERNAL_CHOICE
from dsmc.backends.codec import decode
from dsmc.backends.python.machine import RawStep
from dsmc.engine.simulate import Choice
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.width import has_wide_integer, is_wide_domain

#: A value is extreme if it lies beyond this share of its range, counted from the value nearest to zero.
_EXTREME = 63 / 64
#: How many steps of one action may choose an extreme value in a run that is not gradual.
_MOST_EXTREMES = 3


class Pacer:
    """Selects the steps of one run by the size of their wide values.

    In a gradual run, a value exceeds the smallest one offered by so little that all steps together
    could just cross the range. Any other run takes values of any size, but only a few extreme ones.
    """

    def __init__(self, system: System, depth: int, *, is_gradual: bool) -> None:
        self._stride, self._is_gradual = 1 / depth, is_gradual
        self._extremes: Counter[int] = Counter()
        self._parameters = [
            [(n, one.type) for n, one in enumerate(action.params) if is_wide_domain(one.domain)]
            for action in system.actions
        ]

    def allow(self, steps: Sequence[tuple[Choice, RawStep]]) -> list[bool]:
        """Return for each step from a state whether the run may take it."""
        shares = [(choice, self._measure(step)) for choice, step in steps]
        if not self._is_gradual:
            spent = {action for action, count in self._extremes.items() if count >= _MOST_EXTREMES}
            return [share <= _EXTREME or choice.action not in spent for choice, share in shares]
        least: dict[tuple[int, int], float] = {}
        for (action, actor, _), share in shares:
            least[action, actor] = min(share, least.get((action, actor), share))
        return [share <= least[one.action, one.actor] + self._stride for one, share in shares]

    def record(self, step: RawStep) -> None:
        """Note that the run takes a step."""
        self._extremes[step[0]] += self._measure(step) > _EXTREME

    def _measure(self, step: RawStep) -> float:
        """Return the largest share of its range that a chosen integer has."""
        action, labels, events, _ = step
        chosen = [(of, labels[n]) for n, of in self._parameters[action]]
        chosen += [(e[2][0], e[1][0]) for e in events if e[0] in (CHOICE, INTERNAL_CHOICE)]
        values = ((of, decode(of, register)) for of, register in chosen)
        return max((share for pair in values for share in _list_shares(*pair)), default=0)


def _list_shares(of: t.Type, value: t.Value) -> Iterator[float]:
    if not has_wide_integer(of):
        return
    if isinstance(of, t.Int):
        origin = min(max(0, of.low), of.high)
        yield abs(value - origin) / max(of.high - origin, origin - of.low)
    elif isinstance(of, t.VARIANTS):
        for field, part in zip(t.field_types(of, value[0]), value[1:], strict=True):
            yield from _list_shares(field, part)
    else:
        for part in value:
            yield from _list_shares(t.parts(of)[-1], part)
