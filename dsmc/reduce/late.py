"""A message that is lost is no worse than one that never arrives: steps that only lose one are left out.

Whatever happens after a loss can happen without it, while the message is still in flight: no step needs that
it is *not* there. So the same states are found, but for what is in flight, and no run to them is longer. That
is not so where somebody asks what is in flight, or whether the system rests (a message that may still arrive
is no rest), or of each step what it does; nor in queues, where a message is in the way of others.

Under unlimited duplication, to consume a message is to receive a copy and lose the original. So only the
delivery that leaves the message in flight is kept.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, of_property, variables_in
from dsmc.ir.faults import STOPPING
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions, total
from dsmc.reduce.budgets import is_only_spent
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.slice import taking

#: Who asks for one of these sees whether a message is lost.
NOTICE = (y.Quiescent, y.NoDeadlock, y.Transition, y.Scenario, y.Temporal)


def without_losses(system: y.System) -> y.System:
    """The system without steps that lose a message, where nobody notices."""
    losses = [action for action in system.actions if action.origin.fault == "lose"]
    twins = pair_deliveries(system)
    consuming = twins.values()
    if not (losses or consuming):
        return system
    for prop in system.properties:
        if isinstance(prop, NOTICE):
            decline(
                "late",
                f"`{prop.name}` can tell a lost message from a slow one",
                prop.span,
                Remedy.APART,
            )
            return system
    unnoticed = Unnoticed(system)
    left_out = {*filter(unnoticed.is_loss, losses), *filter(unnoticed.is_consumption, consuming)}
    for loss in (loss for loss in losses if loss not in left_out):
        reason = "the messages are in queues or inspected, or the condition may be undefined"
        decline("late", reason, loss.origin.span, Remedy.OWN_MODEL)
    # Later analyses know by its origin that a crash interrupts a delivery.
    origins = {
        action: replace(twin.origin, whole=action.origin.whole)
        for action, twin in twins.items()
        if twin in left_out and twin.origin.fault in STOPPING
    }
    kept = tuple(
        replace(action, origin=origins[action]) if action in origins else action
        for action in system.actions
        if action not in left_out
    )
    return replace(system, actions=kept) if left_out else system


def pair_deliveries(system: y.System) -> dict[y.Action, y.Action]:
    """For each delivery that leaves its message in a bag, the one that differs only in consuming it."""
    copying = [action for action in system.actions if action.origin.fault == "duplicate"]
    if not copying:
        return {}
    takes = taking(system)

    def strip(action: y.Action) -> tuple[object, ...]:
        body = (st for st in action.body if not isinstance(st, s.Mark) and st not in takes)
        return action.params, action.names, action.guard, *body

    consuming = {strip(a): a for a in system.actions if not takes.isdisjoint(a.body)}
    pairs = ((a, consuming.get(strip(a))) for a in copying if takes.isdisjoint(a.body))
    return {action: twin for action, twin in pairs if twin is not None}


class Unnoticed:
    """Recognises the steps that remove a message whose presence no step or property can observe."""

    def __init__(self, system: y.System) -> None:
        self._functions: Functions = system.functions_by_name
        self._taking = taking(system)
        self._fired = {n for p in system.properties if isinstance(p, y.Fires) for n in p.actions}
        budgets = y.Purpose.BUDGET.select(system.variables).values()
        self._budgets = {v.name for v in budgets if is_only_spent(system, v)}
        asked = [e for prop in system.properties for e in of_property(prop)]
        asked += [system.within, *(f.body for f in system.functions)]
        noticed = variables_in([*asked, *self._looked_at(system)])
        bags = {v.name for v in system.variables if _is_endless(v.type)}
        #: The channels in which more messages disable nothing.
        self.bags = bags.intersection(system.channels) - noticed

    def is_loss(self, action: y.Action) -> bool:
        """Does it take a message out of flight, and nothing else but for what that costs?"""
        changes = [st for st in s.walk(action.body) if not isinstance(st, s.Mark)]
        taken = [st for st in changes if st in self._taking]
        return (
            len(taken) == 1
            and all(st in taken or _written(st) in self._budgets for st in changes)
            and _written(taken[0]) in self.bags
            and action.name not in self._fired
            and all(total(e, self._functions) for e in head_of(action))
        )

    def is_consumption(self, action: y.Action) -> bool:
        """Could the message that it receives stay in flight without anything depending on that?"""
        bags = {_written(st) for st in action.body if st in self._taking}
        return bags <= self.bags and action.name not in self._fired

    # ------------------------------------------------------------ who looks at messages in flight

    def _looked_at(self, system: y.System) -> Iterator[x.Expr]:
        """What steps look at, but for the ways to do so by which more messages in flight never mean that less
        can be done.
        """
        yield from self._in_block(system.init)
        for action in system.actions:
            chosen = [p.domain for p in action.params if isinstance(p.domain, x.Global)]
            yield from (e for e in head_of(action) if e not in chosen)
            yield from self._in_block(action.body)

    def _in_block(self, block: Iterable[s.Statement]) -> Iterator[x.Expr]:
        for st in block:
            match st:
                case s.Mark():
                    pass
                case s.If(_, (s.Mark("merge" | "join"),), sends):  # where enough are in flight
                    yield from self._in_block(sends)
                case s.Assign(s.Place(x.Global() as bag, ()), value) if _is_endless(bag.type):
                    yield from self._kept(bag, value, st)
                case _:
                    yield from s.exprs_of(st)
                    for inner in s.blocks_of(st):
                        yield from self._in_block(inner)

    def _kept(self, bag: x.Global, value: x.Expr, st: s.Statement) -> Iterator[x.Expr]:
        """What is looked at beside the bag itself, where it is given something more, or less."""
        match value:
            case x.Apply(Op.BAG_ADD, (old, message)) if old == bag:
                yield message
            case x.Apply(Op.BAG_REMOVE) if st in self._taking:
                pass
            case x.Fold(x.Quantifier.BAG, (binder,), x.Local(name)) if (
                binder.domain == bag and binder.name == name
            ):
                yield binder.where
            case _:
                yield value


def _is_endless(type: t.Type) -> bool:
    """Is it a bag that holds any number?"""
    return isinstance(type, t.Bag) and type.bound is None


def _written(statement: s.Statement) -> str:
    return statement.place.base.name if isinstance(statement, s.Assign) else ""
