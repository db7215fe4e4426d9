"""Discards dead messages under endless retries, without changing which runs are fair.

Example: a client repeats `Chunk(1)` until `Ack(1)` arrives. In that step both messages *die*: from then on
they have no effect (see `protocol.dead`). Their remaining copies would multiply all later states.

The delivery of a dead message still satisfies a fairness constraint, so an endless supply of them can starve
a live one. That supply must stay. But fairness ignores any finite number of steps, and so does the rule that
a backlog is finite. Discarding therefore preserves temporal properties without `next`, provided that:

1. a run discards only finitely often. Here a step does so only if a message in flight dies in it
   (`_detect_deaths`), and each message dies only once;
2. a discarded message would have caused only finitely many fair steps. So a declared `duplicate` must not
   make it, or a message that it causes, be answered forever (`_can_act_forever`, `_list_caused`);
3. neither travels in a FIFO queue, where it could hold up other messages (`_must_stay`).

The argument is in docs/design/liveness-reductions.md, "Dead messages under retries".
"""

from __future__ import annotations

from collections.abc import Mapping

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.dead import build_dead_test, find_dead, sweep_bag
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step
from dsmc.reduce.protocol.predicates import THOROUGH
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded


def find_discardable(network: Network) -> dict[Route, x.Expr]:
    """Return the condition of a dead message, for each route that has one and meets conditions 2 and 3."""
    routes = [route for route in network.routes if not _must_stay(network, route)]
    if not routes:
        return {}
    with heeded():
        prover = Prover(network.system)
        dead = find_dead(network, prover, [], {}, heuristics=THOROUGH)
    return {route: dead[route] for route in routes if route in dead}


def _must_stay(network: Network, route: Route) -> bool:
    """Return whether a single dead message on a route could decide that a run is fair, and report why."""
    for caused in _list_caused(network, route):
        deliveries = network.deliveries(caused)
        if caused.is_fifo:
            reason = f"a dead `{caused.kind}` may hold up its queue"
        elif any(_can_act_forever(network, step) for step in deliveries):
            reason = f"the duplicates of a dead `{caused.kind}` may starve other messages"
        else:
            continue
        if deliveries:
            decline("dead_messages", reason, deliveries[0].action.origin.span, Remedy.NONE)
        return True
    return False


def _list_caused(network: Network, route: Route) -> list[Route]:
    """Return a route, and those on which its messages may be answered or forwarded, also indirectly."""
    found = [route]
    for cause in found:  # the list grows meanwhile
        for step in network.deliveries(cause):
            for message in network.list_sent(step.body):
                carriers = (other for other in network.routes if other.may_carry(message))
                found += [other for other in carriers if other not in found]
    return found


def _can_act_forever(network: Network, delivery: Step) -> bool:
    """Return whether a delivery can repeat for one sent message, and is fair or sends something."""
    action = delivery.action
    # The abstraction of a backlog leaves a message in flight too, but stands for taking a real copy.
    if delivery.consumes or action.origin.copy_of is not None:
        return False
    return action.fairness is not y.Fairness.NONE or network.sends(delivery.body)


def discard_at_deaths(network: Network, dead: Mapping[Route, x.Expr]) -> y.System:
    """Discard all dead messages at the start, and after each step in which a message in flight dies."""
    bags: dict[x.Global, dict[Route, x.Expr]] = {}
    for route, condition in dead.items():
        bags.setdefault(route.channel, {})[route] = condition
    sweeps = simplify_block(tuple(sweep_bag(n, routes) for n, routes in enumerate(bags.values())))

    def add_sweeps(action: y.Action) -> y.Action:
        written = s.assigned(action.body)
        snapshots = []
        deaths = []
        for bag, conditions in bags.items():
            if written & network.reads(*conditions.values()):
                snapshot, has_died = _detect_deaths(bag, conditions)
                snapshots.append(snapshot)
                deaths.append(has_died)
        if not deaths:
            return action
        body = followed_by(action.body, s.If(any_of(deaths), sweeps))
        return replace(action, body=(*snapshots, *body))

    system = network.system
    actions = tuple(map(add_sweeps, system.actions))
    return replace(system, init=followed_by(system.init, *sweeps), actions=actions)


def _detect_deaths(bag: x.Global, dead: Mapping[Route, x.Expr]) -> tuple[s.Statement, x.Expr]:
    """Return code that saves the live messages of a bag, and the later test that one of them has died."""
    message = x.Local(own(f"dying.{bag.name}"), next(iter(dead)).element)
    is_dead = simplify(build_dead_test(dead, Envelope.in_bag(bag, message)))

    saved = x.Local(own(f"live.{bag.name}"), bag.type)
    each_live = x.Binder(message.name, message.type, bag, x.negation(is_dead))
    snapshot = s.Let(saved.name, x.Fold(x.Quantifier.BAG, (each_live,), message, bag.type))

    each_saved = x.Binder(message.name, message.type, saved, x.TRUE)
    return snapshot, x.Fold(x.Quantifier.EXISTS, (each_saved,), is_dead, t.BOOL)
