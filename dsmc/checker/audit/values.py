"""Random values, for choices that are too many to enumerate."""

from __future__ import annotations

from collections.abc import Iterable
from random import Random

from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_value
from dsmc.ir.system import Param, System
from dsmc.ir.width import most_choices
from dsmc.smt.following import following
from dsmc.smt.runs import Taken

#: The most choices that one step of a narrowed system should have.
_MOST_CHOICES = 1_000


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
