"""Takes the values of wide parameters and `pick`s from the logs, instead of trying them all.

A choice among many values is limited to those that the logs have, and to a few next to each constant that
they are compared with. A run with these values is a run of the spec. If the spec only copies wide values and
compares them with constants, then a value that no line has behaves like its neighbour in that list, so the
limit loses no run either. A choice of a record or another variant limits each wide field in this way,
unless that could lose a run and it has at most `MAX_DOMAIN` values.
"""

from __future__ import annotations

import functools
import math
from bisect import bisect_left
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import product
from typing import NamedTuple, TypeVar

from dsmc.backends.choices import MAX_CHOICES
from dsmc.backends.codec import Register, encode
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.traversal import map_blocks

_Choice = TypeVar("_Choice", y.Param, s.Pick)
#: A type with more values than this is wide.
_WIDE = 100
_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE)
#: The operators that move the elements of a collection without looking at them.
_COPYING = (Op.BAG_ADD, Op.BAG_LEN, Op.LEN, Op.FIRST, Op.LAST, Op.CONCAT)


class _Domain(NamedTuple):
    """The type of a choice, and the part of that type which it ranges over."""

    type: t.Type
    values: t.Type

    @property
    def size(self) -> int:
        return t.size(self.values) or 0


class Choices:
    """The wide choices of a spec. Each has a function that returns the values on offer."""

    def __init__(self) -> None:
        self._domains: dict[str, _Domain] = {}
        #: The numbers on offer, or None for all, and the registers that they give each choice.
        self._numbers: Sequence[int] | None = ()
        self._registers: dict[str, tuple[Register, ...]] = {}
        self._constants: set[int] = set()
        self._is_copied_only = True

    @property
    def is_exact(self) -> bool:
        """Do the logged values and their stand-ins give every run?"""
        return self._is_copied_only or not self._domains

    @property
    def can_offer_all(self) -> bool:
        """Are the values of each choice few enough to try them all?"""
        return all(one.size <= MAX_CHOICES for one in self._domains.values())

    def narrow(self, system: y.System) -> y.System:
        """Return the system whose wide choices call the functions. Its machine needs `attach`."""
        earlier = dict(self._domains)
        narrowed = self._narrow_actions(system)
        if not self._domains:
            return system
        self._inspect(narrowed)
        if not self._is_copied_only:  # now `_narrow` leaves more choices alone
            self._domains = earlier
            narrowed = self._narrow_actions(system)
        return self.fix(narrowed)

    def fix(self, system: y.System) -> y.System:
        """Return a narrowed system whose functions return what is on offer now."""
        kept = (function for function in system.functions if function.name not in self._domains)
        made = (
            y.Function(name, (), t.Seq(of), x.Lit(tuple(self._list_offered(name)), t.Seq(of)))
            for name, (of, _) in self._domains.items()
        )
        return replace(system, functions=(*kept, *made))

    def attach(self, machine: PythonMachine) -> None:
        """Make the machine of a narrowed system choose among what is on offer."""
        for name in self._domains:
            machine.redefine(name, functools.partial(self._encode_offered, name))

    def offer(self, logged: Iterable[t.Value]) -> None:
        """Offer the numbers in some logged values, and the stand-ins for the others."""
        numbers = dict.fromkeys(_list_numbers(logged)) if self._domains else {}
        numbers |= {edge + step: None for edge in sorted(self._constants) for step in (-1, 0, 1)}
        self._numbers, self._registers = tuple(numbers), {}

    def rename(
        self, system: y.System, events: Sequence[tuple[str, tuple[t.Value, ...]]]
    ) -> Hashable:
        """Return some logged events, without the differences in wide values that the spec cannot see."""
        fields = {event.name: [of for _, of in event.fields] for event in system.events}
        is_nested = any(_has_wide(of) != is_wide(of) for own in fields.values() for of in own)
        if is_nested or not (self._domains and self._is_copied_only):
            return tuple(events)
        edges = sorted(self._constants)
        numbers: dict[int, int] = {}

        def rename(of: t.Type, value: t.Value) -> t.Value:
            if value is None or value in self._constants or not is_wide(of):
                return value
            return bisect_left(edges, value), numbers.setdefault(value, len(numbers))

        return tuple((name, *map(rename, fields[name], values)) for name, values in events)

    def offer_all(self) -> None:
        """Lift the limit."""
        self._numbers, self._registers = None, {}

    def _list_offered(self, name: str) -> Iterator[t.Value]:
        domain = self._domains[name]
        if self._numbers is None:
            return polled(t.values(domain.values))
        return _list_values(domain.values, self._numbers)

    def _encode_offered(self, name: str) -> tuple[Register, ...]:
        if name not in self._registers:
            of = self._domains[name].type
            self._registers[name] = tuple(encode(of, one) for one in self._list_offered(name))
        return self._registers[name]

    def _narrow_actions(self, system: y.System) -> y.System:
        actions = (
            replace(a, params=tuple(map(self._narrow, a.params)), body=self._narrow_block(a.body))
            for a in system.actions
        )
        return replace(system, actions=tuple(actions))

    def _narrow_block(self, block: s.Block) -> s.Block:
        narrowed = (self._narrow(st) if isinstance(st, s.Pick) else st for st in block)
        return tuple(map_blocks(st, self._narrow_block) for st in narrowed)

    def _narrow(self, choice: _Choice) -> _Choice:
        match choice.domain:
            case x.Apply(Op.RANGE, (x.Lit(low), x.Lit(high))):
                values: t.Type = t.Int(low, high)
            case x.Apply(Op.ALL):
                values = choice.type
            case _:
                return choice
        if not _has_wide(values) or _count_shapes(values) > t.MAX_DOMAIN:
            return choice
        domain = _Domain(choice.type, values)
        is_small_variant = isinstance(values, t.VARIANTS) and domain.size <= t.MAX_DOMAIN
        if is_small_variant and not self._is_copied_only:
            return choice
        name = own(f"logged {t.show(choice.type)} {t.show(values)}")
        self._domains[name] = domain
        for numbers in map(_make_range, filter(is_wide, t.inside(values))):
            self._constants |= {numbers.start, numbers.stop - 1}
        return replace(choice, domain=x.Call(name, (), t.Seq(choice.type)))

    def _inspect(self, system: y.System) -> None:
        """Collect the constants and bounds, and find out whether wide values are used in any other way."""
        code = (*system.init, *(st for action in system.actions for st in action.body))
        roots = [function.body for function in system.functions]
        roots += (e for action in system.actions for e in head_of(action))
        for statement in s.walk(code):
            if isinstance(statement, s.Assign):
                self._note_copy(statement.value.type, statement.place.type)
                self._is_copied_only &= not any(
                    isinstance(step, s.Key) and _has_wide(step.key.type)
                    for step in statement.place.path
                )
            if not isinstance(statement, s.Assert):
                roots += s.exprs_of(statement)
        for _, of in (field for event in system.events for field in event.fields):
            if isinstance(of, t.Int):
                self._constants |= {of.low, of.high}
        functions = {function.name: function for function in system.functions}
        in_flight = {t.parts(system.variable(name).type)[0] for name in system.channels}
        for e in (part for root in roots for part in x.walk(root)):
            match e:
                case x.Apply(Op.EQ | Op.BAG_REMOVE, (_, message)) if message.type in in_flight:
                    pass  # the network finds a message, or its copies
                case x.Apply(op, args) if any(_has_wide(arg.type) for arg in args):
                    self._note_use(op, args)
                case x.Make(t.Set() | t.Bag()) | x.Fold() | x.Observe():
                    self._is_copied_only &= not _has_wide(e.type) or _is_filter(e)
                case x.Make(t.Option() | t.Tuple() | t.Record() | t.Message() as of, args, case):
                    for arg, field in zip(args, t.field_types(of, case), strict=True):
                        self._note_copy(arg.type, field)
                case x.Call(name, args) if args:
                    for arg, (_, of) in zip(args, functions[name].parameters, strict=True):
                        self._note_copy(arg.type, of)
                case x.Convert(value, of):
                    self._note_copy(value.type, of)
                case x.Lit(value, of) if _has_wide(of):
                    self._constants.update(_list_numbers((value,)))

    def _note_copy(self, source: t.Type, target: t.Type) -> None:
        if _has_wide(target) and not _has_wide(source):  # such as a constant
            ranges = (of for of in t.inside(source) if isinstance(of, t.Int))
            self._constants.update(n for of in ranges for n in range(of.low, of.high + 1))
        if _has_wide(source):
            self._is_copied_only &= _has_wide(target)
            ranges = (of for of in t.inside(target) if isinstance(of, t.Int))
            self._constants.update(bound for of in ranges for bound in (of.low, of.high))

    def _note_use(self, op: Op, args: tuple[x.Expr, ...]) -> None:
        constants = [arg.value for arg in args if isinstance(arg, x.Lit)]
        if op in _COMPARISONS and constants:
            self._constants.update(_list_numbers(constants))
        elif op in (Op.GET, Op.PUT, Op.AT, Op.SLICE, Op.REMOVE):
            self._is_copied_only &= not _has_wide(args[1].type)
        else:
            self._is_copied_only &= op in _COPYING


def _is_filter(e: x.Expr) -> bool:
    """Does it keep some elements of a bag, or build a map, without comparing them?"""
    return isinstance(e, x.Fold) and e.quantifier in (x.Quantifier.BAG, x.Quantifier.MAP)


@functools.cache
def _has_wide(of: t.Type) -> bool:
    return any(map(is_wide, t.inside(of)))


def is_wide(of: t.Type) -> bool:
    """Is it a scalar type with too many values to try?"""
    return isinstance(of, t.Int | t.Symbols) and (t.size(of) or 0) > _WIDE


def _make_range(of: t.Type) -> range:
    return range(of.low, of.high + 1) if isinstance(of, t.Int) else range(t.size(of) or 0)


def _count_shapes(of: t.Type) -> float:
    """Count the values of a type if each wide field had one. A collection of wide values is not limited."""
    if isinstance(of, t.VARIANTS):
        return sum(math.prod(_count_shapes(one) for _, one in fields) for _, fields in t.cases(of))
    if _has_wide(of):
        return 1 if is_wide(of) else math.inf
    return t.size(of) or math.inf


def _list_values(of: t.Type, numbers: Sequence[int]) -> Iterator[t.Value]:
    """Yield the values of a type in which each wide field has one of the numbers."""
    if isinstance(of, t.VARIANTS):
        for case in range(len(t.cases(of))):
            fields = (_list_values(one, numbers) for one in t.field_types(of, case))
            yield from polled(product([case], *fields))
    elif is_wide(of):
        allowed = _make_range(of)
        yield from (number for number in numbers if number in allowed)
    else:
        yield from t.values(of)


def _list_numbers(values: Iterable[t.Value]) -> Iterator[int]:
    for value in values:
        if isinstance(value, tuple | frozenset):
            yield from _list_numbers(value)
        elif type(value) is int:
            yield value
