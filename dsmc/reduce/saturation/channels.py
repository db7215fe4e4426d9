"""Recognises what statements do to unordered channels, and finds the channels that are monotone.

An unordered channel is a variable that holds a *bag* of messages. A statement may use it in three ways:
`Send`, `Take` and `Sweep`. The channel is *monotone* if more messages in it only allow more steps, and
change nothing that a step does. Only such a channel may be over-approximated by keeping its messages.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import (
    list_conditions,
    variables_in,
)
from dsmc.ir.build import (
    build_head,
    conj,
    exists,
    implies,
)
from dsmc.ir.channels import (
    Clear,
    Send,
    Sweep,
    Take,
    build_send,
    build_sweep,
    classify_write,
    is_queued,
)
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.ir.traversal import map_blocks

#: The result of these operations never shrinks, or turns false, when an operand grows or turns true.
_INCREASING = (Op.AND, Op.OR, Op.ADD, Op.UNION, Op.COUNT, Op.SUBSETS)


Use = Send | Take | Sweep


def build_set_send(channel: x.Global, message: x.Expr) -> s.Statement:
    """Return code that adds a message unless it is there already, so that the bag stays a set."""
    is_there = x.Apply(Op.BAG_HAS, (message, channel), t.BOOL)
    mark_merge = s.Mark("join", ())  # it changes nothing, but identifies this code as a send
    return s.If(is_there, (mark_merge,), (build_send(s.Place(channel), message),))


def build_set_sweep(sweep: Sweep) -> s.Statement:
    """Return code that drops or rewrites the messages of a bag as a *sweep* says, and leaves no duplicates.

    The code first tests whether any message would change, because rebuilding a bag is costly.
    """
    write = build_sweep(s.Place(sweep.channel), sweep.element, kept=sweep.kept, image=sweep.image)
    if not sweep.only_discards:  # two images may be equal
        write = replace(write, value=x.Apply(Op.BAG_DISTINCT, (write.value,), sweep.channel.type))

    is_unchanged = conj(sweep.kept, x.equal(sweep.element, sweep.image))
    has_effect = exists(sweep.element, sweep.channel, x.negation(is_unchanged))
    return s.If(has_effect, (write,))


def classify(statement: s.Statement, channels: Collection[str]) -> Use | None:
    """Recognise a statement that only sends to, takes from, or *sweeps* one of some channels, or return None.

    A sweep filters or rewrites all messages in flight, as a crash does. Unlike `classify_write`, this
    ignores the number of copies, and accepts a sweep under a condition.
    """
    match classify_write(statement, channels) or statement:
        case Send() | Sweep() | Take(chosen=x.Local()) as use if not is_queued(use):
            return use  # the channel is a bag, and no FIFO queue
        case Clear(x.Global(type=t.Bag(of)) as bag):
            # Emptying a bag is a sweep that keeps nothing.
            element = x.Local(own("dropped"), of)
            return Sweep(bag, element, kept=x.FALSE, image=element)
        case s.Assign(place, x.Apply(Op.BAG_DISTINCT, (with_copies,))):
            return classify(s.Assign(place, with_copies), channels)
        case s.If(condition, (inner,), ()):
            inner_use = classify(inner, channels)
            if isinstance(inner_use, Sweep):
                return _absorb_condition(condition, inner_use)
    return None


def _absorb_condition(condition: x.Expr, sweep: Sweep) -> Sweep | None:
    """Return a single filter of a channel that does the same as `if condition { sweep }`, or None.

    A *sweep* keeps the messages that satisfy `kept`. The result keeps those with `condition implies kept`.
    """
    match condition:
        case x.Fold(x.Quantifier.EXISTS, (binder,)):
            # Generated code searches the swept bag only to skip a sweep that would have no effect.
            return sweep if binder.domain == sweep.channel else None
    # The condition is then not evaluated for an empty bag, so it must have no range error.
    if sweep.only_discards and total(condition, {}):
        return replace(sweep, kept=implies(condition, sweep.kept))
    return None


def map_uses(
    block: s.Block, channels: Collection[str], change: Callable[[Use], s.Block]
) -> s.Block:
    """Replace each statement that sends to, takes from or filters one of some channels by `change(use)`."""
    code: list[s.Statement] = []
    for statement in block:
        use = classify(statement, channels)
        if use is None:
            code.append(map_blocks(statement, lambda inner: map_uses(inner, channels, change)))
        else:
            code += change(use)
    return tuple(code)


def remove_uses(block: s.Block, channels: Collection[str]) -> s.Block:
    """Return a block without the statements that send to, take from or sweep some bags."""
    return map_uses(block, channels, lambda _: ())


def list_sends(block: s.Block, channels: Collection[str]) -> list[Send]:
    """Return the sends to some bags. One that merges is listed twice, the second time without `merges`."""
    uses = (classify(statement, channels) for statement in s.walk(block))
    return [use for use in uses if isinstance(use, Send)]


def list_merging(actions: Iterable[y.Action], channels: Collection[str]) -> set[str]:
    """Return those of some bags in which a message from these actions may merge with an equal one."""
    merging: set[str] = set()
    for action in actions:
        merging |= {send.channel.name for send in list_sends(action.body, channels) if send.merges}
    return merging


def flatten(action: y.Action) -> s.Block:
    """Return an action as one block, which begins by picking its parameters."""
    return (*build_head(action), *action.body)


def get_inbox(action: y.Action) -> str:
    """Return the variable from which an action picks its first parameter, or the empty string.

    For a receipt or a loss, that is the channel of its message.
    """
    domain = action.params[0].domain if action.params else None
    return domain.name if isinstance(domain, x.Global) else ""


def list_unbounded(system: y.System) -> frozenset[str]:
    """Return the channels that are bags without a capacity."""
    channels = map(system.variable, system.channels)
    return frozenset(
        channel.name
        for channel in channels
        if isinstance(channel.type, t.Bag) and channel.type.bound is None
    )


def list_monotone(system: y.System) -> frozenset[str]:
    """Return the unbounded channels in which more messages only allow more steps.

    Saturation may leave the received messages of such a channel in flight, since that loses no run. A
    channel does not qualify if a property, a function or a branch depends on its contents.
    """
    bags = list_unbounded(system)
    # `watched` has the channels in which one more message is already known to matter to a guard.
    inspected = set(system.watched)
    inspected |= variables_in(list_conditions(system))
    inspected |= variables_in(function.body for function in system.functions)
    for block in (system.init, *map(flatten, system.actions)):
        inspected.update(_Monotonicity(bags).list_inspected(block))
    return bags - inspected


class _Monotonicity:
    """Follows the values that the code of one step computes from some bags."""

    def __init__(self, bags: frozenset[str]) -> None:
        self._bags = bags
        #: For each local name, the bags with which its value grows.
        self._bags_of_local: dict[str, set[str]] = {}

    def list_inspected(self, block: s.Block) -> Iterator[str]:
        """Yield the bags in which one more message may disable the block, or change what it does.

        Example: if `n` counts the senders of votes in a bag, `require n >= 2` is harmless. But `if n >= 2`
        inspects the bag, since one more vote takes the `else` branch away.
        """
        for statement in block:
            match classify(statement, self._bags) or statement:
                case Send(message=message):
                    yield from self._list_bags(message)
                case Sweep(kept=kept, image=image):
                    yield from self._list_bags(kept, image)
                case Take() | s.Mark():
                    pass
                case s.Let(name, value) if self._grows(value):
                    self._bags_of_local[name] = self._list_bags(value)
                case s.Require() | s.Pick() if all(map(self._grows, s.exprs_of(statement))):
                    pass  # more messages only enable it, or give it more choices
                case _:
                    yield from self._list_bags(*s.exprs_of(statement))
                    if isinstance(statement, s.Assign):
                        yield from self._list_bags(statement.place.base)
                    for inner in s.blocks_of(statement):
                        yield from self.list_inspected(inner)

    def _list_bags(self, *expressions: x.Expr) -> set[str]:
        """Return the bags on which expressions depend, directly or through local names."""
        bags = variables_in(expressions) & self._bags
        for expr in expressions:
            for name in x.free_names(expr):
                bags.update(self._bags_of_local.get(name, ()))
        return bags

    def _grows(self, expr: x.Expr) -> bool:
        """Return whether more messages can never make a number or set smaller, or a condition false."""
        match expr:
            case x.Global() | x.Local():
                # If a `let` gave the name a value that may shrink, its bags are listed as inspected already.
                return True
            case x.Apply(op, operands) if op in _INCREASING:
                return all(map(self._grows, operands))
            case x.Apply(Op.GE | Op.GT, (growing, fixed)) | x.Apply(Op.IN, (fixed, growing)):
                return self._grows(growing) and not self._list_bags(fixed)
            case x.Fold(x.Quantifier.SET | x.Quantifier.EXISTS, binders, body):
                domains_grow = all(self._grows(binder.domain) for binder in binders)
                filters_grow = all(self._grows(binder.where) for binder in binders)
                return domains_grow and filters_grow and not self._list_bags(body)
        return not self._list_bags(expr)
