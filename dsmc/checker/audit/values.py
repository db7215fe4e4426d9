"""Random values, for choices that are too many to enumerate."""

from __future__ import annotations

from collections.abc import Iterable
from random import Random

from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import sort_key
from dsmc.ir.system import Param, System
from dsmc.ir.width import most_choices
from dsmc.smt.following import following
from dsmc.smt.runs import Taken

#: The most choices that one step of a narrowed system should have.
_MOST_CHOICES = 1_000
#: The most elements of a random collection.
_MOST_ELEMENTS = 8


def draw_value(of: t.Type, random: Random) -> t.Value:
    """Return a value of a type. Half of the integers are at or next to a bound or zero."""
    match of:
        case t.Bool():
            return random.random() < 0.5
        case t.Int(low, high):
            edge = random.choice((low, low + 1, 0, 1, high - 1, high))
            return (
                edge if low <= edge <= high and random.randrange(2) else random.randint(low, high)
            )
        case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
            return random.randrange(t.names_count(of))
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            case = random.randrange(len(t.cases(of)))
            return (case, *(draw_value(field, random) for field in t.field_types(of, case)))
        case t.Map(key, value):
            return tuple(draw_value(value, random) for _ in t.values(key))
        case t.Set(element):
            return frozenset(_draw_elements(element, None, random))
        case t.Seq(element, bound):
            return tuple(_draw_elements(element, bound, random))
        case t.Bag(element, bound):
            elements = _draw_elements(element, bound, random)
            return tuple(sorted(elements, key=lambda one: sort_key(element, one)))
        case _:
            raise AssertionError(of)


def _draw_elements(of: t.Type, bound: int | None, random: Random) -> list[t.Value]:
    most = _MOST_ELEMENTS if bound is None else min(bound, _MOST_ELEMENTS)
    return [draw_value(of, random) for _ in range(random.randint(0, most))]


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
