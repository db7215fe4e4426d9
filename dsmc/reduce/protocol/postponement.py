"""Decides whether the messages of a quorum may stay in flight until it fires.

`transitions` then builds the steps that receive them together.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import (
    any_of,
    assign,
    conj,
    default,
    implies,
    picks,
    ranging,
    read,
)
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Refusal, Remedy, decline
from dsmc.reduce.protocol.dead import strengthen_until_stable
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.inert import inert_condition
from dsmc.reduce.protocol.network import Network, Route, Step, blocks
from dsmc.reduce.protocol.quorums import Collector, Quorum, locate_quorum, may_be_collection

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: A firing goes through the subsets of its senders.
_MAX_SENDERS = 12
#: Spurious firings may run through all values of a place that has at most this many.
_MAX_VALUES = 1_000


def can_postpone(network: Network, prover: Prover, quorum: Quorum) -> bool:
    """Can the quorum's messages wait in flight without blocking or absorbing others?"""
    obstacle = next(_list_obstacles(network, prover, quorum), None)
    if obstacle:
        decline("quorums", *obstacle)
    return not obstacle


def _list_obstacles(network: Network, prover: Prover, quorum: Quorum) -> Iterator[Refusal]:
    span = locate_quorum(network, quorum.variable)
    steps = [collector.step for collector in quorum.collectors]
    copied = {step.route for step in steps if not step.consumes}
    for step in steps:
        if step.route is None:
            continue
        merges = step.route.channel.name in network.merging
        if merges and (network.checks_rest or step.route not in copied):
            yield Refusal(
                f"a waiting `{step.route.kind}` could merge with its duplicates", span, Remedy.NONE
            )
    if list_queued(quorum) and not _can_wait_in_queues(network, quorum):
        yield Refusal("a waiting vote could block its FIFO link", span, Remedy.UNORDERED)
    if keeps_messages(network, quorum) and not _fires_once(network, prover, quorum):
        yield Refusal("the handler could run again on the same votes", span, Remedy.FIRE_ONCE)
    if (t.size(quorum.number.binders[0].type) or 0) > _MAX_SENDERS:
        yield Refusal(
            f"there are more than {_MAX_SENDERS} possible voters", span, Remedy.FEWER_NODES
        )


def list_queued(quorum: Quorum) -> set[int]:
    """The kinds of message that the quorum receives from FIFO queues."""
    routes = (step.route for step in quorum.steps)
    return {route.case for route in routes if route and route.case is not None}


def _can_wait_in_queues(network: Network, quorum: Quorum) -> bool:
    """Does no remaining step depend on where in their queues the quorum's messages are?"""
    routes = (route for route in network.routes if route.case in list_queued(quorum))
    return (
        not network.transport
        and fires_late(network, quorum)
        and all(step in quorum.steps for route in routes for step in network.deliveries(route))
    )


def keeps_messages(network: Network, quorum: Quorum) -> bool:
    """Does a firing leave its messages in flight? It may do so only where repeats are discarded."""
    is_counted = list_late_firings(quorum) == list(quorum.firings)
    return bool(quorum.partners or list_queued(quorum)) or (is_counted and network.checks_rest)


def _fires_once(network: Network, prover: Prover, quorum: Quorum) -> bool:
    """Does a firing prevent its own repetition? Otherwise keeping its messages would add spurious runs.

    If repetitions could fill a large variable, this must be proved to last. If not, they end soon, and
    it is enough that the firing updates its guard or that an immediate repetition is idle.
    """
    idle, limited = _idle_condition(network, quorum), _list_limited(network)
    is_small = not _has_large_updates(network)
    writers = (step for step in network.writers(idle) if step not in limited)
    trusts_idle = is_small or prover.proves_after(idle, blocks(writers), idle)

    @functools.cache
    def is_spent(route: Route) -> x.Expr:
        unusable = conj(*(c for step, c in quorum.inert_conditions() if step.route == route))
        goal, hidden = any_of((unusable, idle)), {quorum.variable.name}
        return strengthen_until_stable(network, prover, route, goal, hidden, limited)

    def is_final(step: Step) -> bool:
        if is_small and step.writes & network.reads(quorum.ready):
            return True
        holds = functools.partial(holds_after_firing, prover, quorum, step)
        if trusts_idle and holds(lambda _, usable: implies(usable, idle)):
            return True
        return holds(lambda route, _: is_spent(route))

    return all(is_final(step) for step in list_late_firings(quorum) if not step.crashes)


def _has_large_updates(network: Network) -> bool:
    """Does a step compute the value of a place with very many values, other than a channel?"""
    code = (st for step in network.steps for st in s.walk(step.body))
    return any(
        (t.size(st.place.type) or math.inf) > _MAX_VALUES
        for st in code
        if isinstance(st, s.Assign)
        and not isinstance(st.value, x.Lit)
        and st.place.base.name not in network.system.channels
    )


def _list_limited(network: Network) -> list[Step]:
    """The faults and recoveries that a budget limits. Each can cause only one more firing."""
    budgets = y.Purpose.BUDGET.select(network.system.variables).keys()
    faults = [st for st in network.steps if budgets & st.writes]
    if any(step.crashes and step not in faults for step in network.steps):
        return faults
    return faults + [
        st
        for st in network.steps
        if st.action.origin.kind is y.Kind.RECOVERY
        and st.action.origin.construct is y.Construct.RESTART
    ]


def _idle_condition(network: Network, quorum: Quorum) -> x.Expr:
    """A condition under which the handler is disabled or changes nothing, whatever the votes."""
    idle = []
    for step in (step for step in list_late_firings(quorum) if not step.crashes):
        clear = assign(quorum.variable, default(quorum.held.type), quorum.node, *quorum.keys)
        body = tuple(st for st in drop_unused_votes(quorum, step.body) if st != clear)
        if quorum.is_read_by(*evaluated(body)):
            return x.negation(quorum.ready)
        handler = replace(step, guard=quorum.ready, body=body)
        idle.append(inert_condition(network, handler, lambda _: x.FALSE))
    return conj(*idle)


def holds_after_firing(
    prover: Prover, quorum: Quorum, firing: Step, claim: Callable[[Route, x.Expr], x.Expr]
) -> bool:
    """Does a claim hold afterwards of each message that the firing could use?

    `claim` is given the message's route and the condition under which it can be used.
    """
    failures = []
    for collector, lasting in quorum.lasting.items():
        if route := collector.step.route:
            parts = (one for one in route.locals if one.name not in quorum.scope)
            other = {one.name: x.Local(f"other.{one.name}", one.type) for one in parts}
            usable = (*picks(map(ranging, other.values())), s.Require(x.substitute(lasting, other)))
            fails = s.Require(x.negation(x.substitute(claim(route, lasting), other)))
            failures.append((*firing.head, *usable, *followed_by(firing.body, fails)))
    return prover.proves_after(x.TRUE, failures, x.FALSE)


def preserves_rest(
    network: Network, prover: Prover, quorum: Quorum, dead: Mapping[Route, x.Expr]
) -> bool:
    """Is every deadlock still one when the collected messages are left in flight?

    No other handler may accept a collected message, it must be dead once its entry is dropped, and enough
    entries must enable a firing.
    """
    if guard_reads_votes(quorum) or _may_reject_votes(quorum):
        return False
    if not (list_late_firings(quorum) or quorum.fires_at_threshold):
        return False
    if keeps_messages(network, quorum):
        return all(_stays_counted(network, prover, quorum, c, dead) for c in quorum.collectors)
    # A `receive` also drops the entries for the other values, whose messages stay in flight.
    drop_all = assign(
        quorum.variable, default(read(quorum.variable, quorum.node).type), quorum.node
    )
    exact = [f for f in quorum.firings if not (quorum.keys and drop_all in s.walk(f.body))]
    consuming = {step.action.name for step in exact}
    control = {v.name for v in network.system.variables if may_be_collection(v)}
    for collector, lasting in quorum.lasting.items():
        route = collector.step.route
        if route is None:
            continue
        stored = quorum.entry(collector.sender)
        held = conj(lasting, x.equal(stored, collector.entry))
        rivals = any_of(
            conj(*(c for c in x.conjuncts(step.guard) if not network.reads(c) & control))
            for step in network.deliveries(route)
            if step not in quorum.steps
        )
        harmless = any_of((held, dead.get(route, x.FALSE)))
        others = [step for step in network.writers(held) if step.action.name not in consuming]
        if not (
            any(map(quorum.newcomer, x.conjuncts(collector.step.guard)))
            and prover.proves(implies(held, quorum.counts(collector.sender)))
            and prover.proves(implies(held, x.negation(rivals)))
            and prover.proves_after(held, blocks(others), harmless)
            and prover.proves_after(held, blocks(exact), any_of((x.IsCase(stored, 0), harmless)))
        ):
            return False
    return True


def _stays_counted(
    network: Network,
    prover: Prover,
    quorum: Quorum,
    collector: Collector,
    dead: Mapping[Route, x.Expr],
) -> bool:
    """Once a message has been received, does its sender count for as long as a firing could use it?"""
    route = collector.step.route
    if route is None:
        return True

    def is_stable(e: x.Expr) -> bool:
        return prover.proves_stable(e, blocks(network.writers(e)))

    needed = x.conjuncts(conj(quorum.ready, quorum.lasting[collector]))
    reasons = (x.FALSE, _idle_condition(network, quorum), *map(x.negation, needed))
    useless = (any_of((dead.get(route, x.FALSE), reason)) for reason in reasons)
    covered = any_of((quorum.counts(collector.sender), *filter(is_stable, useless)))
    deliveries, missed = network.deliveries(route), s.Require(x.negation(covered))
    failures = ((*step.head, *followed_by(step.body, missed)) for step in deliveries)
    return (
        all(step in quorum.steps for step in deliveries)
        and is_stable(covered)
        and prover.proves_after(x.TRUE, failures, x.FALSE)
    )


def _may_reject_votes(quorum: Quorum) -> bool:
    """Can the handler's body block for one set of votes and not for another?"""
    bodies = (drop_unused_votes(quorum, st.body) for st in quorum.firings if not st.crashes)
    return any(
        quorum.is_read_by(*evaluated(body))
        and any(isinstance(st, s.Require | s.Pick) for st in s.walk(body))
        for body in bodies
    )


def guard_reads_votes(quorum: Quorum) -> bool:
    """Does the guard of a firing test more than the number of votes?"""
    return any(
        quorum.is_read_by(c) and not quorum.newcomer(c) and not quorum.threshold(c)
        for step in quorum.firings
        for c in x.conjuncts(step.guard)
    )


def list_late_firings(quorum: Quorum) -> list[Step]:
    """The firings that receive no message themselves."""
    return [step for step, threshold in quorum.firings.items() if not threshold.arriving]


def fires_late(network: Network, quorum: Quorum) -> bool:
    """Do the late firings suffice, because the others differ only in naming the last message?"""
    names_last = any(_uses_message(quorum, step) for step in quorum.firings)
    return bool(list_late_firings(quorum)) and not (network.checks_rest or names_last)


def drop_unused_votes(quorum: Quorum, body: s.Block) -> s.Block:
    """The body without the bag of votes, if nothing uses it."""
    used = {name for e in s.all_exprs(body) for name in x.free_names(e)}
    return tuple(st for st in body if not _binds_votes(quorum, st) or used & set(s.binds(st)))


def _binds_votes(quorum: Quorum, statement: s.Statement) -> bool:
    return isinstance(statement, s.Let) and quorum.is_read_by(statement.value)


def _uses_message(quorum: Quorum, step: Step) -> bool:
    """Does a firing depend on its parameters, other than through the bag of votes?"""
    names = ({one.name for one in step.locals} | {one.name for one in step.params}) - quorum.scope
    body = tuple(st for st in step.body if not _binds_votes(quorum, st))
    return any(x.free_names(e) & names for e in evaluated(body))
