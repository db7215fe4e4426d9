"""Smaller values: a value is replaced by a smaller one wherever it was chosen, or the two change places."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from itertools import takewhile
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.ir import types as t
from dsmc.ir.evaluate import make
from dsmc.ir.types import Type, Value
from dsmc.traces.minimal.acts import Act
from dsmc.traces.minimal.attempts import Attempts

#: What values of a type become.
_Change: TypeAlias = Callable[[Type, Value], Value]
#: So many smaller numbers are tried one by one.
_MANY = 100
_SIMPLE = (t.Int, t.Enum, t.Symbols, t.Role, t.Bool)


def list_smaller_values(attempts: Attempts) -> Iterator[list[Act]]:
    """Yield the best run's acts with one value replaced by a smaller one, or exchanged with it.

    The first act that changes must be enabled. Otherwise nothing has chosen its value: it is, for example,
    a computed field of the only message in flight.
    """
    acts = attempts.best.acts
    first_uses = _find_first_uses(acts)
    for of, large in sorted(first_uses, key=lambda pair: (str(pair[0]), pair[1])):
        for small in _below(of, large):
            first_large = first_uses[of, large]
            first_of_both = min(first_large, first_uses.get((of, small), first_large))
            for position, change in (
                (first_large, _replaced(of, large, small)),
                (first_of_both, _exchanged(of, large, small)),
            ):
                if attempts.is_enabled(position, _with(acts[position], change)):
                    yield [_with(act, change) for act in acts]


def _below(of: Type, large: Value) -> Iterator[Value]:
    """Smaller values: all of them, or of very many those that are 0, 1, 3, 7, … above the smallest."""
    if isinstance(of, t.Int) and large - of.low > _MANY:
        yield from (of.low + 2**n - 1 for n in range((large - of.low).bit_length()))
    else:
        yield from takewhile(lambda small: small != large, t.values(of))


def _with(act: Act, change: _Change) -> Act:
    labels = tuple((name, _inside(of, value, change), of) for name, value, of in act.labels)
    return replace(act, labels=labels)


def _replaced(which: Type, large: Value, small: Value) -> _Change:
    return lambda of, value: small if (of, value) == (which, large) else value


def _exchanged(which: Type, large: Value, small: Value) -> _Change:
    other = {large: small, small: large}
    return lambda of, value: other.get(value, value) if of == which else value


def _find_first_uses(acts: tuple[Act, ...]) -> dict[tuple[Type, Value], int]:
    """Return the simple values in the labels of some acts, each with the position of its first act."""
    found: dict[tuple[Type, Value], int] = {}

    def note(position: int, of: Type, value: Value) -> Value:
        found.setdefault((of, value), position)
        return value

    for position, act in enumerate(acts):
        _with(act, partial(note, position))
    return found


def _inside(of: Type, value: Value, change: _Change) -> Value:
    """A value with its simple parts changed; keys of maps stay."""
    match of:
        case t.NodeId():
            role, ordinal = t.node_role(of, value)
            return role.first + change(role, ordinal)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            kinds = zip(t.field_types(of, value[0]), value[1:], strict=True)
            return (value[0], *(_inside(kind, part, change) for kind, part in kinds))
        case t.Map(_, part):
            return tuple(_inside(part, v, change) for v in value)
        case t.Set(part) | t.Seq(part) | t.Bag(part):
            return make(of, [_inside(part, v, change) for v in value])
        case _:
            return change(of, value) if isinstance(of, _SIMPLE) else value
