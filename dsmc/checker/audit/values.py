"""Restrict the choices that have too many values to enumerate, such as `pick n in 0..1000000`.

`narrow_choices` serves the random runs of one system. `thin_out` serves the tests of reductions, in which two
systems must choose alike. Both only remove steps.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from random import Random

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.codec import Register, encode, members
from dsmc.backends.python.iterations import IterationCounter
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_between, draw_value
from dsmc.ir.system import Param, System
from dsmc.ir.width import count_elements, list_wide_choices, most_choices
from dsmc.smt.following import following
from dsmc.smt.runs import Taken

#: The most choices that one step of a narrowed system should have.
_MOST_CHOICES = 1_000
#: The number that stands for the initialisation in a `Taken`.
_INITIALISATION = -1
#: The number of random values that `thin_out` draws for a choice.
_RANDOM_VALUES = 3


def narrow_choices(system: System) -> System:
    """Return the system with a few random values for each large choice.

    The choices within a step multiply, so ever fewer values are tried until every step is small enough.
    """
    random = Random(0)  # noqa: S311
    narrowed = system
    for count in (32, 8, 4, 2, 1):
        if most_choices(narrowed) <= _MOST_CHOICES:
            break
        in_actions = [
            Taken(number, _draw_choices(action.params, action.body, count, random))
            for number, action in enumerate(system.actions)
        ]
        in_init = Taken(_INITIALISATION, _draw_choices((), system.init, count, random))
        narrowed = following(system, [in_init, *in_actions])  # it allows only the listed values
    return narrowed


def _draw_choices(
    params: Iterable[Param], body: s.Block, count: int, random: Random
) -> tuple[tuple[str, t.Value], ...]:
    """Draw `count` values for each parameter or `pick` that has more. Return pairs of name and value."""
    picks = list(s.find_all(body, s.Pick))
    choices: list[Param | s.Pick] = [*picks, *params]
    drawn = []
    for choice in choices:
        if not t.fixed(choice.type):  # its values have no fixed size, as with an unbounded sequence
            continue
        size = t.size(choice.type)
        if not size or size > count:
            drawn += [(choice.name, draw_value(choice.type, random)) for _ in range(count)]
    return tuple(drawn)


def is_thinned(choices: Iterable[Param | s.Pick]) -> bool:
    """Return whether one of these choices has so many values that the audit tries only a few (`thin_out`)."""
    return any(count_elements(choice.domain) > t.MAX_DENSE for choice in choices)


def thin_out(system: System, count: IterationCounter) -> PythonMachine:
    """Return a machine in which a very wide choice takes a few values that depend only on its range.

    So a reduced system and its source make the same choices, and one can follow the other.
    The machine reports the iterations of its loops to `count`.
    """
    if not is_thinned(list_wide_choices(system)):
        return LeapingMachine(system, count=count)
    # Without `tries_all`, the engine would tighten each range by the guard, which differs in the two systems.
    untightened = replace(system, tries_all=True)
    # The same values are offered in every step and state.
    return LeapingMachine(untightened, lambda _step, _state: _list_values, count)


def _list_values(_name: str, type_: t.Type, *bounds: int) -> Iterable[Register]:
    """Return a few fixed values for a choice that has too many: within its `bounds`, if it is a range.

    The engine calls this as a `ValueLister`, which also gets the name of the choice.
    """
    return _sample_range(*bounds) if bounds else _sample_type(type_)


@functools.lru_cache(1024)
def _sample_type(type_: t.Type) -> Iterable[Register]:
    """Return all encoded values of a small type, or always the same few of a large one."""
    if (t.size(type_) or 0) <= t.MAX_DENSE:
        return members(type_)
    random = Random(0)  # noqa: S311
    values = [draw_value(type_, random) for _ in range(_RANDOM_VALUES)]
    return sorted({encode(type_, value) for value in values})


@functools.lru_cache(1024)
def _sample_range(low: int, high: int) -> Iterable[Register]:
    """Return all numbers in a small range, or the bounds of a large one and always the same few others."""
    if high - low < t.MAX_DENSE:
        return range(low, high + 1)
    random = Random(0)  # noqa: S311
    between = [draw_between(low, high, random) for _ in range(_RANDOM_VALUES)]
    return sorted({low, high, *between})
