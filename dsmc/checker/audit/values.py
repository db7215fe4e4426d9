"""Random values, for choices that are too many to enumerate."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable
from random import Random

from dsmc.backends.codec import Register, encode, members
from dsmc.backends.python.access import ValueLister
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_between, draw_value
from dsmc.ir.system import Param, System
from dsmc.ir.width import WideChoices, count_elements, list_wide_choices, most_choices
from dsmc.smt.following import following
from dsmc.smt.runs import Taken

#: The most choices that one step of a narrowed system should have.
_MOST_CHOICES = 1_000
#: The random values that `thin_out` draws for a choice.
_SOME_VALUES = 3
#: How often one step of such a machine may begin a wide choice.
_MOST_LISTS = 10_000


def narrow_choices(system: System) -> System:
    """Return the system with a few random values for each large choice. Its steps are steps of the system."""
    random = Random(0)  # noqa: S311

    def draw(number: int, params: Iterable[Param], block: s.Block, count: int) -> Taken:
        picks: list[Param | s.Pick] = [st for st in s.walk(block) if isinstance(st, s.Pick)]
        picks += params
        large = (p for p in picks if t.fixed(p.type) and (t.size(p.type) or count + 1) > count)
        values = ((p.name, draw_value(p.type, random)) for p in large for _ in range(count))
        return Taken(number, tuple(values))

    narrowed = system
    for count in (32, 8, 4, 2, 1):
        if most_choices(narrowed) > _MOST_CHOICES:
            taken = [draw(n, a.params, a.body, count) for n, a in enumerate(system.actions)]
            narrowed = following(system, [draw(-1, (), system.init, count), *taken])
    return narrowed


def is_thinned(choices: Iterable[Param | s.Pick]) -> bool:
    """Return whether `thin_out` leaves out values of one of these choices."""
    return any(count_elements(choice.domain) > t.MAX_DENSE for choice in choices)


def thin_out(system: System) -> PythonMachine:
    """Return a machine in which a very wide choice takes a few values that depend only on its range.

    So a reduced system and its source make the same choices, and one can follow the other.
    """
    if not is_thinned(list_wide_choices(system)):
        return PythonMachine(system)
    # Narrowing would move the ends of a range, and differently in the two systems.
    return PythonMachine(replace(system, tries_all=True), _begin_step)


class TooManyValuesError(Exception):
    """The choices of a step have more combinations than an audit can try."""


def _begin_step(_step: WideChoices, _state: object) -> ValueLister:
    """The effort counts successors, so it would not end a step whose conditions reject all values."""
    lists = itertools.count()

    def list_values(_name: str, of: t.Type, *ends: int) -> Iterable[Register]:
        if next(lists) > _MOST_LISTS:
            raise TooManyValuesError
        return _list_some_values(of, *ends)

    return list_values


@functools.lru_cache(1024)
def _list_some_values(of: t.Type, *ends: int) -> Iterable[Register]:
    random = Random(0)  # noqa: S311
    if not ends:
        if (t.size(of) or 0) <= t.MAX_DENSE:
            return members(of)
        return sorted({encode(of, draw_value(of, random)) for _ in range(_SOME_VALUES)})
    low, high = ends
    if high - low < t.MAX_DENSE:
        return range(low, high + 1)
    return sorted({low, high, *(draw_between(low, high, random) for _ in range(_SOME_VALUES))})
