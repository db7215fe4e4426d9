"""What statements do to unordered channels, and the channels in which more messages disable nothing."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import list_conditions, variables_in
from dsmc.ir.build import build_head, conj, implies
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total

#: These grow with all their operands.
_INCREASING = (Op.AND, Op.OR, Op.ADD, Op.UNION, Op.COUNT, Op.SUBSETS)


class Send(Frozen):
    """Adds a message. If it `merges`, it does nothing where enough equal ones are in flight."""

    channel: x.Global
    message: x.Expr
    merges: bool = False

    @property
    def statement(self) -> s.Statement:
        """The send to a channel that is a set."""
        more = x.Apply(Op.BAG_ADD, (self.channel, self.message), self.channel.type)
        is_there = x.Apply(Op.BAG_HAS, (self.message, self.channel), t.BOOL)
        return s.If(is_there, (s.Mark("join", ()),), (s.Assign(s.Place(self.channel), more),))


class Take(Frozen):
    """Removes a message that the step has picked from the channel."""

    channel: x.Global


class Sweep(Frozen):
    """Replaces each `element` that is `kept` by its `image`, and drops the others.

    The lowering and the reductions may first test whether it has an effect.
    """

    channel: x.Global
    element: x.Local
    kept: x.Expr
    image: x.Expr

    @property
    def statement(self) -> s.Statement:
        """The sweep of a channel that is a set."""
        each = x.Binder(self.element.name, self.element.type, self.channel, x.TRUE)
        is_same = conj(self.kept, x.equal(self.element, self.image))
        is_due = x.Fold(x.Quantifier.EXISTS, (each,), x.negation(is_same), t.BOOL)
        of = self.channel.type
        rest: x.Expr = x.Fold(x.Quantifier.BAG, (replace(each, where=self.kept),), self.image, of)
        if self.image != self.element:
            rest = x.Apply(Op.BAG_DISTINCT, (rest,), of)
        return s.If(is_due, (s.Assign(s.Place(self.channel), rest),))


def classify(statement: s.Statement, channels: Collection[str]) -> Send | Take | Sweep | None:
    """Return what a statement does to one of some bags, if that is all it does."""
    match statement:
        case s.If(_, (s.Mark("merge" | "join"),), (inner,)):
            if isinstance(send := classify(inner, channels), Send):
                return replace(send, merges=True)
        case s.If(x.Fold(x.Quantifier.EXISTS, (each,)), (inner,), ()):
            if isinstance(sweep := classify(inner, channels), Sweep):
                return sweep if each.domain == sweep.channel else None
        case s.If(test, (inner,), ()) if isinstance(sweep := classify(inner, channels), Sweep):
            if sweep.image == sweep.element and total(test, {}):
                return replace(sweep, kept=implies(test, sweep.kept))
        case s.Assign(s.Place(bag, ()), value) if bag.name in channels:
            assert isinstance(bag.type, t.Bag)
            match value:
                case x.Apply(Op.BAG_ADD, (old, message)) if old == bag:
                    return Send(bag, message)
                case x.Apply(Op.BAG_REMOVE, (old, x.Local())) if old == bag:
                    return Take(bag)
                case x.Apply(Op.BAG_DISTINCT, (rest,)):
                    return classify(s.Assign(statement.place, rest), channels)
                case x.Fold(x.Quantifier.BAG, (each,), image) if each.domain == bag:
                    return Sweep(bag, x.Local(each.name, each.type), each.where, image)
                case x.Lit(()):
                    element = x.Local(own("dropped"), bag.type.of)
                    return Sweep(bag, element, x.FALSE, element)
    return None


def map_uses(
    block: s.Block, channels: Collection[str], f: Callable[[Send | Take | Sweep], s.Block]
) -> s.Block:
    """Replace each statement that changes one of some bags."""

    def rewrite(st: s.Statement) -> s.Block:
        if use := classify(st, channels):
            return f(use)
        return (s.map_parts(st, lambda e: e, lambda inner: map_uses(inner, channels, f)),)

    return tuple(made for st in block for made in rewrite(st))


def list_sends(block: s.Block, channels: Collection[str]) -> list[Send]:
    """Return the sends to some bags. One that merges is listed twice."""
    return [use for st in s.walk(block) if isinstance(use := classify(st, channels), Send)]


def flatten(action: y.Action) -> s.Block:
    """Return an action as one block, which begins by picking its parameters."""
    return (*build_head(action), *action.body)


def get_inbox(action: y.Action) -> str:
    """Return the variable from which an action takes its first parameter, or the empty string."""
    domain = action.params[0].domain if action.params else None
    return domain.name if isinstance(domain, x.Global) else ""


def list_unbounded(system: y.System) -> frozenset[str]:
    """Return the channels that are bags without a capacity."""
    types = {name: system.variable(name).type for name in system.channels}
    return frozenset(n for n, of in types.items() if isinstance(of, t.Bag) and of.bound is None)


def list_monotone(system: y.System) -> frozenset[str]:
    """Return the unbounded bags in which more messages only allow more steps."""
    bags = list_unbounded(system)
    read = variables_in([*list_conditions(system), *(f.body for f in system.functions)])
    for block in (system.init, *map(flatten, system.actions)):
        read.update(_list_inspected(block, set(bags), {}))
    return bags.difference(read, system.watched)


def _list_inspected(block: s.Block, bags: set[str], named: dict[str, set[str]]) -> Iterator[str]:
    """Yield the bags on which a block depends in any other way. `named` values grow with some bags."""

    def find(*parts: x.Expr) -> set[str]:
        names = (name for e in parts for name in x.free_names(e))
        return (variables_in(parts) & bags).union(*(named.get(name, ()) for name in names))

    def grows(e: x.Expr) -> bool:
        match e:
            case x.Apply(op, args) if op in _INCREASING:
                return all(map(grows, args))
            case x.Apply(Op.GE | Op.GT, (more, fixed)) | x.Apply(Op.IN, (fixed, more)):
                return grows(more) and not find(fixed)
            case x.Fold(x.Quantifier.SET | x.Quantifier.EXISTS, binders, body):
                return not find(body) and all(grows(b.domain) and grows(b.where) for b in binders)
        return isinstance(e, x.Global | x.Local) or not find(e)

    for st in block:
        match classify(st, bags) or st:
            case Send(_, message):
                yield from find(message)
            case Sweep(_, _, kept, image):
                yield from find(kept, image)
            case Take() | s.Mark():
                pass
            case s.Let(name, value) if grows(value):
                named[name] = find(value)
            case s.Require() | s.Pick() if all(map(grows, s.exprs_of(st))):
                pass
            case _:
                yield from find(*s.exprs_of(st))
                yield from [st.place.base.name] if isinstance(st, s.Assign) else ()
                for inner in s.blocks_of(st):
                    yield from _list_inspected(inner, bags, named)
