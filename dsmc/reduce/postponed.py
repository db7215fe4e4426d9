"""Postpones faults to the end of a run, where `quiescent` or `no deadlock` keeps them from being omitted.

Such a fault only disables steps, so it commutes with all later ones. After the first of them, a state is
expanded only if the faults that are left could stop every delivery.
docs/design/fault-reductions.md has the conditions and the argument.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator, Mapping, Sequence

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of
from dsmc.ir.build import any_of, apply, conj, exists, quantify, ranging, read, up_of
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.reduce.budgets import most
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.late import Unnoticed
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Envelope, Network, Route
from dsmc.reduce.protocol.quorums import may_be_collection

_COUNT = t.Int(0, (1 << 31) - 1)


class Postponed(Frozen):
    """The budgets of the postponed faults."""

    crashes: tuple[tuple[t.Role, x.Expr], ...]
    losses: tuple[y.Variable, ...]
    partitions: tuple[y.Variable, ...]

    def describe(self) -> str:
        """Return the phrase for a report; empty if no fault is postponed."""
        roles = ", ".join(role.name for role, _ in self.crashes)
        kinds = {f"crashes of {roles}": roles, "losses": self.losses, "partitions": self.partitions}
        listed = ", ".join(kind for kind, applies in kinds.items() if applies)
        return listed and f"{listed} postponed"


def find_budgets(
    network: Network, faults: Sequence[y.Action], budgets: set[str], changed: set[str]
) -> tuple[y.Variable, ...]:
    """Return the budgets of some faults, or nothing unless each fault can be taken at any later time.

    It must spend one of the `budgets`, and no other step may change what it reads, apart from `changed`.
    """
    spent: set[str] = set()
    written = {name for action in network.system.actions for name in s.assigned(action.body)}
    for fault in faults:
        own_budgets = s.assigned(fault.body) & budgets
        used = network.reads(*head_of(fault), *evaluated(fault.body)) & written
        if len(own_budgets) != 1 or used - own_budgets - changed or fault.origin.kind.is_own:
            reason = f"`{fault.origin.fault or fault.origin.title}` is unlimited or has a condition"
            decline("unobserved_faults", reason, fault.origin.span, Remedy.PLAIN_FAULT)
            return ()
        spent |= own_budgets
    others = (action for action in network.system.actions if action not in faults)
    if any(s.assigned(action.body) & spent for action in others):
        return ()
    return tuple(map(network.system.variable, sorted(spent)))


def list_losses(network: Network) -> list[y.Action]:
    """Return the losses that cannot be omitted, if a message that stays in flight disables no step."""
    system = network.system
    losses = [a for a in system.actions if network.checks_rest and a.origin.fault == "lose"]
    if losses and (network.merging or not all(map(Unnoticed(system).is_loss, losses))):
        reason = "the lost messages are in queues, are inspected or merge with their duplicates"
        decline("unobserved_faults", reason, losses[0].origin.span, Remedy.OWN_MODEL)
        return []
    return losses


def may_come_to_rest(network: Network, postponed: Postponed) -> x.Expr:
    """No postponed fault has happened, or those that are left could stop all deliveries."""
    crashes = dict(postponed.crashes)
    budgets = (*postponed.losses, *postponed.partitions)
    untouched = [x.equal(read(budget), x.Lit(most(budget), budget.type)) for budget in budgets]
    losses = _add(list(map(read, postponed.losses)))
    deliverable = _list_deliverable(network)
    few = []
    for role, left in crashes.items():
        node = x.Local(own(f"{role.name}.busy"), role)
        untouched.append(quantify(x.Quantifier.FORALL, [ranging(node)], read(up_of(role), node)))
        is_busy = any_of(_list_waiting(deliverable, node))
        busy = x.Binder(node.name, role, x.whole(role), is_busy)
        count = x.Fold(x.Quantifier.SUM, (busy,), x.number(1), t.Int(0, role.size))
        few.append(apply(Op.LE, count, _add([left, *map(read, postponed.losses)])))
    counts = [
        x.Fold(x.Quantifier.SUM, (binder,), x.number(1), _COUNT)
        for route, (message, condition) in deliverable.items()
        if route.receiver not in crashes
        for binder in [x.Binder(message.name, message.type, route.channel, condition)]
    ]
    few.append(apply(Op.LE, _add(counts), losses))
    may_cut = (apply(Op.GT, read(budget), x.number(0)) for budget in postponed.partitions)
    return any_of((conj(*untouched), *may_cut, conj(*few)))


def _add(numbers: Sequence[x.Expr]) -> x.Expr:
    def add(a: x.Expr, b: x.Expr) -> x.Expr:
        highest = sum(of.high for of in (a.type, b.type) if isinstance(of, t.Int))
        return apply(Op.ADD, a, b, type=t.Int(0, highest))

    return functools.reduce(add, numbers) if numbers else x.number(0)


def _list_waiting(
    deliverable: Mapping[Route, tuple[x.Local, x.Expr]], node: x.Local
) -> Iterator[x.Expr]:
    for route, (element, condition) in deliverable.items():
        if route.receiver == node.type:
            receiver = route.bind(Envelope.in_bag(route.channel, element))[route.locals[1].name]
            yield exists(element, route.channel, conj(condition, x.equal(receiver, node)))


def _list_deliverable(network: Network) -> dict[Route, tuple[x.Local, x.Expr]]:
    """For each route, a message and a condition under which a plain handler can certainly consume it."""
    collections = {v.name for v in network.system.variables if may_be_collection(v)}
    guards: dict[Route, list[x.Expr]] = {}
    for number, step in enumerate(network.steps):
        route = step.route
        if route is None or route.is_fifo or step.params:
            continue
        if (
            step.consumes
            and step.action.origin.kind.is_work
            and route.channel.name not in step.writes
            and not network.reads(*evaluated(step.block)) & collections
            and total(step.guard, network.functions)
            and always_completes(step.body)
        ):
            names = {name: own(f"{name}.{number}") for name in x.bound_in(step.guard)}
            guards.setdefault(route, []).append(x.renamed(step.guard, names))
    found = {}
    for number, (route, alternatives) in enumerate(guards.items()):
        element = x.Local(own(f"waiting{number}"), route.element)
        message = Envelope.in_bag(route.channel, element)
        accepted = x.substitute(any_of(alternatives), route.bind(message))
        found[route] = element, conj(route.carries(message), accepted)
    return found


def always_completes(block: s.Block) -> bool:
    """Can nothing in the block disable the step?"""
    return not any(
        isinstance(st, s.Require | s.Pick | s.While) or st == s.Choose(()) for st in s.walk(block)
    )
