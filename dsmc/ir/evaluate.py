"""The meaning of expressions on plain values, straight from the table of operators.

It serves constants, `assume`, laws and explanations, where speed does not matter, and the tests,
as an independent oracle for the back ends.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from typing import assert_never

from dsmc.base.budget import ELEMENT, OPERATION, spend
from dsmc.base.limits import polled
from dsmc.ir import types as t
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.expr import (
    Apply,
    Binder,
    Call,
    Cond,
    Convert,
    Expr,
    Field,
    Fold,
    Function,
    Global,
    IsCase,
    Let,
    Lit,
    Local,
    Make,
    Observe,
    Quantifier,
)
from dsmc.ir.ops import OPS, CallDepthError, Op, RangeError
from dsmc.ir.types import Type, Value, rank

#: How deep functions may call each other.
MAX_DEPTH = 1000


class World:
    """What names stand for: functions by name, state variables now and before the step; and who answers
    for the observers of histories, where steps are evaluated.
    """

    def __init__(
        self,
        functions: Mapping[str, Function] | None = None,
        state: Mapping[str, Value] | None = None,
        old: Mapping[str, Value] | None = None,
        observe: Callable[[str, int, list[Value]], int] | None = None,
    ) -> None:
        self.functions = functions or {}
        self.state = state or {}
        self.old = old or {}
        self.observe = observe
        self.depth = 0
        #: If not None, the results of the calls so far. The state must then stay as it is.
        self.results: dict[tuple[str, tuple[Value, ...]], Value] | None = None


NOTHING = World()
#: The operators whose result depends on a type as well as on their arguments.
_TYPED = frozenset({Op.ALL, Op.BAG_ADD, Op.GET, Op.PUT})


def evaluate(e: Expr, world: World = NOTHING, names: Mapping[str, Value] | None = None) -> Value:
    """The value of an expression. Raises `RangeError` where it has none."""
    return _value(e, world, names or {})


def _value(e: Expr, world: World, names: Mapping[str, Value]) -> Value:
    match e:
        case Apply():
            return _apply(e, world, names)
        case Lit():
            return e.value
        case Local():
            return names[e.name]
        case Global():
            return (world.old if e.old else world.state)[e.name]
        case Make(type, args, case):
            return make(type, [_value(a, world, names) for a in args], case)
        case Field(of, case, index):
            variant = _value(of, world, names)
            if variant[0] != case and t.is_entry(of.type):
                raise RangeError("the map has no entry for this key")
            return field(variant, case, index)
        case IsCase(of, case):
            return _value(of, world, names)[0] == case
        case Cond(condition, yes, no):
            return _value(yes if _value(condition, world, names) else no, world, names)
        case Let(name, value, body):
            return _value(body, world, {**names, name: _value(value, world, names)})
        case Fold():
            return _fold(e, world, names)
        case Call(function, args):
            return _call(function, [_value(a, world, names) for a in args], world)
        case Convert(of, type):
            return convert(_value(of, world, names), of.type, type)
        case Observe(observer, event, args):
            assert world.observe is not None
            return world.observe(observer, event, [_value(a, world, names) for a in args])
        case _:
            assert_never(e)


def _apply(e: Apply, world: World, names: Mapping[str, Value]) -> Value:
    spend(OPERATION)
    op, info = e.op, OPS[e.op]
    if info.lazy:
        first = _value(e.args[0], world, names)
        decided = first if op is Op.OR else not first
        return (op is not Op.AND) if decided else _value(e.args[1], world, names)
    if op is Op.IN and isinstance(among := e.args[1], Apply) and among.op is Op.RANGE:
        element, low, high = (_value(a, world, names) for a in (e.args[0], *among.args))
        return low <= element <= high  # the set may have millions of elements
    args = [_value(a, world, names) for a in e.args]
    if op not in _TYPED:
        return info.evaluate(*args)
    if op is Op.ALL:
        assert isinstance(e.type, t.Set)
        spend((t.size(e.type.of) or 0) * ELEMENT)
        return frozenset(polled(t.values(e.type.of)))
    if op is Op.BAG_ADD:
        return make(e.type, [*args[0], args[1]])
    mapped = e.args[0].type
    assert isinstance(mapped, t.Map)
    index = rank(mapped.key, args[1])
    return args[0][index] if op is Op.GET else info.evaluate(args[0], index, args[2])


def make(type: Type, args: list[Value], case: int = 0) -> Value:
    """A variant or collection from its parts."""
    match type:
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            return (case, *args)
        case t.Set():
            return frozenset(args)
        case t.Bag(of):
            return t.sort_bag(of, args)
        case _:
            return tuple(args)


def field(value: Value, case: int, index: int) -> Value:
    """A field of a variant."""
    if value[0] != case:
        raise RangeError("`?` applied to `none`")
    return value[index + 1]


def _call(function: str, args: list[Value], world: World) -> Value:
    spend()
    if world.results and (function, tuple(args)) in world.results:
        return world.results[function, tuple(args)]
    definition = world.functions[function]
    if world.depth >= MAX_DEPTH:
        # Otherwise the results of the inner calls would let this one succeed next time.
        world.results = None
        raise CallDepthError(f"calls nested deeper than {MAX_DEPTH}")
    world.depth += 1
    try:
        names = {name: arg for (name, _), arg in zip(definition.parameters, args, strict=True)}
        result = _value(definition.body, world, names)
    finally:
        world.depth -= 1
    if world.results is not None:
        world.results[function, tuple(args)] = result
    return result


# ---------------------------------------------------------------- folds


def members(type: Type, value: Value) -> Iterator[Value]:
    """The elements of a collection in the order in which they are gone through."""
    if isinstance(type, t.Set):
        yield from t.sort_set(type.of, value)
    else:
        yield from value


def _list_domain(domain: Expr, world: World, names: Mapping[str, Value]) -> Iterable[Value]:
    """A range is never built as a set, which could take all memory."""
    if isinstance(domain, Apply) and domain.op is Op.RANGE:
        low, high = (_value(end, world, names) for end in domain.args)
        spend(OPERATION + max(0, high - low) * ELEMENT)
        return range(low, high + 1)
    return members(domain.type, _value(domain, world, names))


def _bindings(
    binders: tuple[Binder, ...], world: World, names: Mapping[str, Value]
) -> Iterator[Mapping[str, Value]]:
    if not binders:
        yield names
        return
    first, *rest = binders
    for value in _list_domain(first.domain, world, names):
        spend(OPERATION)
        inner = {**names, first.name: value}
        if _value(first.where, world, inner):
            yield from _bindings(tuple(rest), world, inner)


def _fold(e: Fold, world: World, names: Mapping[str, Value]) -> Value:
    if world.state:  # the cost of a constant condition decides whether it is folded
        e = restrict_quantifier(e, world.functions)
    bindings = _bindings(e.binders, world, names)
    if e.quantifier in (Quantifier.THE, Quantifier.CHOOSE):
        fits = (b[e.binders[0].name] for b in bindings if _value(e.body, world, b))
        found = dict.fromkeys(fits) if e.quantifier is Quantifier.THE else islice(fits, 1)
        return _chosen(e.quantifier, list(found))
    return combine(e, (_value(e.body, world, b) for b in bindings))


def _chosen(quantifier: Quantifier, found: list[Value]) -> Value:
    if not found:
        raise RangeError(f"`{quantifier.value}`: no value satisfies the condition")
    if quantifier is Quantifier.THE and len(found) > 1:
        raise RangeError("`the`: more than one value satisfies the condition")
    return found[0]


def combine(e: Fold, values: Iterator[Value]) -> Value:
    """What a fold makes of the values of its body."""
    match e.quantifier:
        case Quantifier.FORALL:
            return all(values)
        case Quantifier.EXISTS:
            return any(values)
        case Quantifier.SUM:
            return sum(values)
        case Quantifier.MIN | Quantifier.MAX:
            found = list(values)
            if not found:
                raise RangeError(f"`{e.quantifier.value}` of an empty collection")
            return min(found) if e.quantifier is Quantifier.MIN else max(found)
        case Quantifier.SET | Quantifier.SEQ | Quantifier.BAG | Quantifier.MAP:
            return make(e.type, list(values))
        case _:
            raise AssertionError(e.quantifier)


# ---------------------------------------------------------------- conversion


def convert(value: Value, source: Type, target: Type) -> Value:
    """The same value as another type. Raises `RangeError` if that type does not have it."""
    match source, target:
        case _ if source == target:
            return value
        case t.Int(), t.Int(low, high):
            if not low <= value <= high:
                raise RangeError(f"{value} is not in {t.show(target)}")
            return value
        case t.Role(), t.NodeId():
            return value + source.first
        case t.NodeId(), t.Role(name, size, first):
            if not first <= value < first + size:
                raise RangeError(f"the node does not have the role {name}")
            return value - first
        case t.Role(), t.Role(name):
            raise RangeError(f"the node does not have the role {name}")
        case t.Set(of), t.Set(to):
            return frozenset(convert(v, of, to) for v in value)
        case (t.Seq(of), t.Seq(to, bound)) | (t.Bag(of), t.Bag(to, bound)):
            if bound is not None and len(value) > bound:
                raise RangeError(f"{len(value)} elements exceed the capacity of {bound}")
            return make(target, [convert(v, of, to) for v in value])
        case t.Map(_, of), t.Map(_, to):
            return tuple(convert(v, of, to) for v in value)
        case (t.Option() | t.Tuple() | t.Record(), t.Option() | t.Tuple() | t.Record()):
            case = value[0]
            fields = zip(
                value[1:], t.field_types(source, case), t.field_types(target, case), strict=True
            )
            return (case, *(convert(v, of, to) for v, of, to in fields))
        case _:
            raise AssertionError((source, target))
