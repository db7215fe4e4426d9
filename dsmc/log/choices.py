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
from itertools import chain, product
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
from dsmc.log.timeline import collect_field_types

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
        #: Whether the spec only copies wide values and compares them with constants.
        self._is_copied_only = True
        #: How often a step has chosen among values that may lack the one it needs.
        self.incomplete_offers = 0

    @property
    def is_exact(self) -> bool:
        """Do the logged values and their stand-ins give every run?"""
        return self._is_copied_only or not self._domains

    @property
    def can_offer_all(self) -> bool:
        """Are the values of each choice few enough to try them all?"""
        return all(domain.size <= MAX_CHOICES for domain in self._domains.values())

    def narrow(self, system: y.System) -> y.System:
        """Return the system whose wide choices range over the offered values. Its machine needs `attach`."""
        earlier = dict(self._domains)
        narrowed = self._narrow_actions(system)
        if not self._domains:
            return system
        self._inspect(narrowed)
        if not self._is_copied_only:  # now `_narrow` leaves more choices alone
            self._domains = earlier
            narrowed = self._narrow_actions(system)
        return self.freeze_offers(narrowed)

    def freeze_offers(self, system: y.System) -> y.System:
        """Return a narrowed system whose functions return what is on offer now."""
        functions = [
            function for function in system.functions if function.name not in self._domains
        ]
        for name, domain in self._domains.items():
            sequence = t.Seq(domain.type)
            offered = x.Lit(tuple(self._list_offered(name)), sequence)
            functions.append(y.Function(name, (), sequence, offered))
        return replace(system, functions=tuple(functions))

    def attach(self, machine: PythonMachine) -> None:
        """Make the machine of a narrowed system choose among what is on offer."""
        for name in self._domains:
            machine.redefine(name, functools.partial(self._encode_offered, name))

    def offer(self, logged: Iterable[t.Value]) -> None:
        """Offer the numbers in some logged values, and the stand-ins for the others."""
        numbers = list(_list_numbers(logged)) if self._domains else []
        for constant in sorted(self._constants):
            numbers += (constant - 1, constant, constant + 1)
        self._numbers = tuple(dict.fromkeys(numbers))
        self._registers = {}

    def normalise(
        self, system: y.System, events: Sequence[tuple[str, tuple[t.Value, ...]]]
    ) -> Hashable:
        """Return a key that is equal for lists of events that the spec cannot distinguish.

        A wide value is replaced by the interval between constants that it lies in, and a serial number.
        """
        fields = collect_field_types(system)
        all_types = chain.from_iterable(fields.values())
        is_nested = any(_has_wide(field) and not is_wide(field) for field in all_types)
        if is_nested or not self._domains or not self._is_copied_only:
            return tuple(events)
        constants = sorted(self._constants)
        serials: dict[int, int] = {}

        def normalise_value(field: t.Type, value: t.Value) -> t.Value:
            if value is None or value in self._constants or not is_wide(field):
                return value
            return bisect_left(constants, value), serials.setdefault(value, len(serials))

        return tuple((name, *map(normalise_value, fields[name], values)) for name, values in events)

    def copy_offers(self, other: Choices) -> None:
        """Offer what is on offer to the choices of a related system."""
        if self._numbers != other._numbers:
            self._numbers = other._numbers
            self._registers = {}

    def offer_all(self) -> None:
        """Let each choice range over all of its values."""
        self._numbers = None
        self._registers = {}

    def _list_offered(self, name: str) -> Iterator[t.Value]:
        domain = self._domains[name]
        if self._numbers is None:
            return polled(t.values(domain.values))
        return _list_values(domain.values, self._numbers)

    def _encode_offered(self, name: str) -> tuple[Register, ...]:
        if not self._is_copied_only and self._numbers is not None:
            self.incomplete_offers += 1
        if name not in self._registers:
            of = self._domains[name].type
            self._registers[name] = tuple(encode(of, value) for value in self._list_offered(name))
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
        """Return a wide choice with a call of its function as the domain. Leave others unchanged."""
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
        code = list(system.init)
        expressions = [function.body for function in system.functions]
        for action in system.actions:
            code += action.body
            expressions += head_of(action)
        for statement in s.walk(tuple(code)):
            if isinstance(statement, s.Assign):
                self._note_assignment(statement)
            if not isinstance(statement, s.Assert):
                expressions += s.exprs_of(statement)
        self._inspect_expressions(system, expressions)

        for event in system.events:
            for _, field in event.fields:
                if isinstance(field, t.Int):
                    self._constants |= {field.low, field.high}

    def _inspect_expressions(self, system: y.System, roots: Iterable[x.Expr]) -> None:
        """Record each way in which some expressions, or their parts, copy or use a wide value."""
        functions = system.functions_by_name
        message_types = {t.parts(system.variable(name).type)[0] for name in system.channels}
        for e in chain.from_iterable(map(x.walk, roots)):
            match e:
                case x.Apply(Op.EQ | Op.BAG_REMOVE, (_, message)) if message.type in message_types:
                    pass  # the network finds a message, or its copies
                case x.Apply(op, args) if any(_has_wide(arg.type) for arg in args):
                    self._note_use(op, args)
                case x.Make(t.Set() | t.Bag()) | x.Fold() | x.Observe():
                    if _has_wide(e.type) and not _is_filter(e):
                        self._is_copied_only = False
                case x.Make(
                    t.Option() | t.Tuple() | t.Record() | t.Message() as variant, args, case
                ):
                    for arg, field in zip(args, t.field_types(variant, case), strict=True):
                        self._note_copy(arg.type, field)
                case x.Call(name, args) if args:
                    for arg, (_, target) in zip(args, functions[name].parameters, strict=True):
                        self._note_copy(arg.type, target)
                case x.Convert(value, target):
                    self._note_copy(value.type, target)
                case x.Lit(value) if _has_wide(e.type):
                    self._constants.update(_list_numbers((value,)))

    def _note_assignment(self, assignment: s.Assign) -> None:
        self._note_copy(assignment.value.type, assignment.place.type)
        for step in assignment.place.path:
            if isinstance(step, s.Key) and _has_wide(step.key.type):
                self._is_copied_only = False

    def _note_copy(self, source: t.Type, target: t.Type) -> None:
        """Record the constants that matter when a value is copied from one type to another."""
        if _has_wide(source):
            self._is_copied_only &= _has_wide(target)
            # The range check of the copy compares the value with the target's bounds.
            for part in t.inside(target):
                if isinstance(part, t.Int):
                    self._constants |= {part.low, part.high}
        elif _has_wide(target):
            # Each of the source's few values counts as a constant.
            for part in t.inside(source):
                if isinstance(part, t.Int):
                    self._constants.update(_make_range(part))

    def _note_use(self, op: Op, args: tuple[x.Expr, ...]) -> None:
        """Record an operator on a wide value. It may only copy it, or compare it with a constant."""
        constants = [arg.value for arg in args if isinstance(arg, x.Lit)]
        if op in _COMPARISONS and constants:
            self._constants.update(_list_numbers(constants))
        elif op in (Op.GET, Op.PUT, Op.AT, Op.SLICE, Op.REMOVE):
            key = args[1]
            self._is_copied_only &= not _has_wide(key.type)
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
        return sum(
            math.prod(_count_shapes(field) for _, field in fields) for _, fields in t.cases(of)
        )
    if _has_wide(of):
        return 1 if is_wide(of) else math.inf
    return t.size(of) or math.inf


def _list_values(of: t.Type, numbers: Sequence[int]) -> Iterator[t.Value]:
    """Yield the values of a type in which each wide field has one of the numbers."""
    if isinstance(of, t.VARIANTS):
        for case in range(len(t.cases(of))):
            fields = (_list_values(field, numbers) for field in t.field_types(of, case))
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
