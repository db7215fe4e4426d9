"""Keeps a clock from jumping to the end of its range, where time would stand still for the rest of a run.

Nothing marks a choice as a time, so the rules apply to every wide integer that a step chooses.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.analyses.testgen.steps import CHOICE, INTERNAL_CHOICE
from dsmc.backends.codec import decode
from dsmc.backends.python.machine import RawStep
from dsmc.engine.simulate import Choice
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.width import has_wide_integer, is_wide_domain

#: An action is stuck if its values span less than this share of the most that they have ever spanned.
_STUCK = 1 / 64
#: How often a run takes a stuck action before it leaves it alone.
_MOST_STUCK_STEPS = 3

#: The number of an action, and the node that takes it.
_Source: TypeAlias = tuple[int, int]


class Pacer:
    """Selects the steps of runs by the size of their wide values, measured as shares of their ranges.

    In a gradual run, a value exceeds the smallest one offered by so little that all steps together
    could just cross the range. Any other run takes values of any size, but soon drops an action that
    has hardly any values left.
    """

    def __init__(self, system: System, depth: int) -> None:
        self._stride, self._is_gradual = 1 / depth, False
        self._parameters = [
            [(n, one.type) for n, one in enumerate(action.params) if is_wide_domain(one.domain)]
            for action in system.actions
        ]
        self._widest: dict[_Source, float] = defaultdict(float)
        #: For each action that is stuck in the current run, the steps that it has taken since.
        self._stuck_steps: dict[_Source, int] = {}

    def begin_run(self, *, is_gradual: bool) -> None:
        """Forget the previous run."""
        self._is_gradual, self._stuck_steps = is_gradual, {}

    def allow(self, steps: Sequence[tuple[Choice, RawStep]]) -> list[bool]:
        """Return for each step from a state whether the run may take it."""
        measured = [((one.action, one.actor), self._measure(step)) for one, step in steps]
        offered: dict[_Source, list[float]] = defaultdict(list)
        for source, share in measured:
            if share is not None:
                offered[source].append(share)
        limits = {source: self._find_limit(source, shares) for source, shares in offered.items()}
        return [share is None or share <= limits[source] for source, share in measured]

    def record(self, choice: Choice) -> None:
        """Note that the run takes a step."""
        if (source := (choice.action, choice.actor)) in self._stuck_steps:
            self._stuck_steps[source] += 1

    def _find_limit(self, source: _Source, shares: Sequence[float]) -> float:
        """Return the largest share that an action may choose now, and note whether it is stuck."""
        if self._is_gradual:
            return min(shares) + self._stride
        span = max(shares) - min(shares)
        self._widest[source] = max(self._widest[source], span)
        if span >= self._widest[source] * _STUCK:
            self._stuck_steps.pop(source, None)
        elif self._stuck_steps.setdefault(source, 0) >= _MOST_STUCK_STEPS:
            return -math.inf
        return math.inf

    def _measure(self, step: RawStep) -> float | None:
        """Return the largest share of its range that a chosen integer has, if the step chooses one."""
        action, labels, events, _ = step
        chosen = [(of, labels[n]) for n, of in self._parameters[action]]
        chosen += [(e[2][0], e[1][0]) for e in events if e[0] in (CHOICE, INTERNAL_CHOICE)]
        values = ((of, decode(of, register)) for of, register in chosen)
        return max((share for pair in values for share in _list_shares(*pair)), default=None)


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
