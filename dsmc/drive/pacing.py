"""Keeps a clock from jumping to the end of its range, where time would stand still for the rest of a run.

Nothing marks a choice as a time, so the rules apply to every wide integer that a step chooses.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.backends.codec import decode
from dsmc.backends.python.events import CHOICE, INTERNAL_CHOICE
from dsmc.backends.python.machine import RawStep
from dsmc.engine.simulate import Choice
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.width import has_wide_integer, is_wide_domain

#: An action is stuck if the span of its values has shrunk by more than this factor from its widest.
_STUCK_RATIO = 64
#: How often a run takes a stuck action before it leaves it alone.
_MOST_STUCK_STEPS = 2

#: The number of an action, and the node that takes it.
_Source: TypeAlias = tuple[int, int]


class _Size(NamedTuple):
    """How far an integer is from the value of its range that is nearest to zero, and how far it can be."""

    distance: int
    extent: int


class Pacer:
    """Selects the steps of runs by the size of their wide values.

    In a gradual run, a value exceeds the smallest one offered by at most the run's stride, and by so
    little that all steps together could just cross its range. Any other run takes values of any size.
    """

    def __init__(self, system: System, depth: int) -> None:
        self._depth = depth
        #: For each action, the position and the type of each wide parameter.
        self._parameters = [
            [
                (n, param.type)
                for n, param in enumerate(action.params)
                if is_wide_domain(param.domain)
            ]
            for action in system.actions
        ]
        #: The widest span of values that each source has ever offered.
        self._widest: dict[_Source, int] = defaultdict(int)
        self.begin_run(None, drops_stuck=False)

    def begin_run(self, stride: float | None, *, drops_stuck: bool) -> None:
        """Begin a run, which is gradual if it has a stride. It may drop the actions that are stuck."""
        self._stride = stride
        self._drops_stuck = drops_stuck
        #: For each action that is stuck, the steps that it has taken since.
        self._stuck_steps: dict[_Source, int] = {}

    @property
    def is_spinning(self) -> bool:
        """Whether the run has kept taking an action that is stuck, such as a clock at its maximum."""
        return any(steps >= _MOST_STUCK_STEPS for steps in self._stuck_steps.values())

    def allow(self, steps: Sequence[tuple[Choice, RawStep]]) -> list[bool]:
        """Return for each step from a state whether the run may take it."""
        measured = []
        offered: dict[_Source, list[_Size]] = defaultdict(list)
        for choice, step in steps:
            source = (choice.action, choice.actor)
            size = self._measure(step)
            measured.append((source, size))
            if size is not None:
                offered[source].append(size)

        limits = {source: self._find_limit(source, sizes) for source, sizes in offered.items()}
        return [size is None or size.distance <= limits[source] for source, size in measured]

    def record(self, choice: Choice) -> None:
        """Note that the run takes a step."""
        if (source := (choice.action, choice.actor)) in self._stuck_steps:
            self._stuck_steps[source] += 1

    def _find_limit(self, source: _Source, sizes: Sequence[_Size]) -> int:
        """Return the largest distance that an action may choose now, and note whether it is stuck."""
        least = min(sizes)
        most = max(sizes)
        span = most.distance - least.distance
        self._widest[source] = max(self._widest[source], span)
        is_stuck = span * _STUCK_RATIO < self._widest[source]
        if is_stuck:
            stuck_steps = self._stuck_steps.setdefault(source, 0)
            if self._drops_stuck and stuck_steps >= _MOST_STUCK_STEPS:
                return -1  # this excludes every value
        else:
            self._stuck_steps.pop(source, None)

        if self._stride is None:
            return most.distance
        share_per_step = max(most.extent // self._depth, 1)
        return least.distance + int(min(self._stride, share_per_step))

    def _measure(self, step: RawStep) -> _Size | None:
        """Return the size of the largest wide integer that a step chooses, if it chooses one."""
        action, labels, events, _ = step
        chosen = [(of, labels[position]) for position, of in self._parameters[action]]
        for kind, values, types, _ in events:
            if kind in (CHOICE, INTERNAL_CHOICE):
                chosen.append((types[0], values[0]))

        sizes: list[_Size] = []
        for of, encoded in chosen:
            sizes += _list_sizes(of, decode(of, encoded))
        return max(sizes, default=None)


def _list_sizes(of: t.Type, value: t.Value) -> Iterator[_Size]:
    """Yield the size of each wide integer in a value."""
    if not has_wide_integer(of):
        return
    if isinstance(of, t.Int):
        origin = min(max(0, of.low), of.high)
        yield _Size(distance=abs(value - origin), extent=max(of.high - origin, origin - of.low))
    elif isinstance(of, t.VARIANTS):
        case, *parts = value
        for field_type, part in zip(t.field_types(of, case), parts, strict=True):
            yield from _list_sizes(field_type, part)
    else:
        element_type = t.parts(of)[-1]
        for element in value:
            yield from _list_sizes(element_type, element)
