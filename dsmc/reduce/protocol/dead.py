"""Dead messages: those whose delivery has no effect, now or in any later state.

For each route the solver finds a condition on a message and the state that implies that every delivery is
inert and that no step, faults included, makes false again. Messages that satisfy it are discarded.
"""

from __future__ import annotations

import functools
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import of_property
from dsmc.ir.build import any_of, conj, fields_of, implies, narrowed, quantify
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.expiry import guess_expired
from dsmc.reduce.protocol.formulas import unbound
from dsmc.reduce.protocol.inert import inert_condition
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, blocks
from dsmc.reduce.protocol.predicates import choose_features, express
from dsmc.reduce.protocol.quorums import Quorum, list_inert_conditions
from dsmc.reduce.protocol.stale import guess_stale

if TYPE_CHECKING:
    from dsmc.reduce.protocol.decisions import Decisions
    from dsmc.reduce.protocol.detours import Detours
    from dsmc.reduce.protocol.echoes import Echo
    from dsmc.reduce.protocol.tallies import Tally
    from dsmc.reduce.rounds.order import Order
    from dsmc.smt.abstraction import Prover

_MAX_FEATURES = 10
#: The most expression nodes in a guessed condition. Many steps get a copy of it, which every later analysis
#: and back end must translate. The conditions for Raft, Paxos and PBFT have fewer than 100.
_MAX_NODES = 2_000


def find_dead(
    network: Network,
    prover: Prover,
    quorums: Sequence[Quorum],
    unstored: Mapping[Route, x.Expr],
    tallies: Sequence[Tally] = (),
    order: Order | None = None,
    *,
    decisions: Decisions | None = None,
    detours: Sequence[Detours] = (),
    echoes: Sequence[Echo] = (),
    copies_last: bool = False,
) -> dict[Route, x.Expr]:
    """When a message is dead, for each route where it can be.

    Being collected by one of the `quorums` is no effect if the quorum never fires with the message.
    Nor is being recorded in one of the `tallies` that no step reads.
    Messages that are `unstored` count as dead. A delivery that the `order` of rounds disables is inert.
    With `decisions`, a condition needs to be stable only under the messages that can be in flight.
    A message is also dead once its process would receive it only on `detours`.
    A reply that repeats the number of one of the `echoes` may be dead once a counter has passed it.
    """
    conditions: dict[Route, x.Expr] = {}
    special = (
        list_inert_conditions(quorums, order.blocks) if order else list_inert_conditions(quorums)
    )
    unread = {step: x.negation(tally.ready) for tally in tallies for step in tally.recorders}
    collections = {quorum.variable.name for quorum in quorums}
    stepping, prover = (order.network, order.prover) if order else (network, prover)

    def is_dead(message: Envelope) -> x.Expr:
        for route in network.routes:
            if route.carries(message) != x.FALSE:
                solve(route)
        return _is_dead(conditions, message)

    def is_inert(step: Step) -> x.Expr:
        inert = special.get(step) or inert_condition(network, step, is_dead)
        inert = any_of((unread[step], inert)) if step in unread else inert
        return any_of((order.blocks(step), inert)) if order and step not in special else inert

    def find_stale(own_detours: Detours, route: Route, passes: x.Expr) -> x.Expr:
        steps = network.deliveries(route)
        ignored = {st: own_detours.ignored[st] for st in steps if st in own_detours.ignored}
        if not ignored or ignored.keys() & special:
            return x.FALSE
        goal = conj(*(ignored.get(step) or is_inert(step) for step in steps), passes)
        stale = guess_stale(own_detours.process, goal)
        return stale if is_right(stale, goal) else x.FALSE

    def find_expired(route: Route, goal: x.Expr) -> x.Expr:
        replies = [(echo, one) for echo in echoes for one in echo.replies if one.route == route]
        steps = network.deliveries(route) if replies else []
        receipts = [step for step in steps if not prover.proves(is_inert(step))]
        guesses = (one for pair in replies for one in guess_expired(network, *pair, receipts))
        return next((guess for guess in guesses if is_right(guess, goal)), x.FALSE)

    def is_right(guess: x.Expr, goal: x.Expr) -> bool:
        is_inert_now = guess != x.FALSE and prover.proves(implies(guess, goal))
        is_dead = is_inert_now and prover.proves_stable(guess, blocks(network.writers(guess)))
        return is_dead and not network.reads(guess) & collections

    def solve(route: Route) -> None:
        if route in conditions:
            return
        conditions[route] = x.FALSE  # a reply that leads back here counts as an effect
        may_block = route.is_fifo and network.checks_rest  # otherwise unblocking only adds runs
        passes = _does_not_block(network, route) if may_block else x.TRUE
        goal = conj(*map(is_inert, network.deliveries(route)), passes)
        found = strengthen_until_stable(
            stepping, prover, route, goal, collections, copies_last=copies_last
        )
        if decisions:
            found = _extend_by_decisions(decisions, prover, route, goal, collections, found)
        stale = any_of(find_stale(one, route, passes) for one in detours)
        for guess in (stale, find_expired(route, goal)):
            if guess != x.FALSE and not prover.proves(implies(guess, found)):
                found = guess if prover.proves(implies(found, guess)) else any_of((guess, found))
        found = any_of((unstored.get(route, x.FALSE), found))
        prefix = f"dead{network.routes.index(route)}"
        conditions[route] = x.renamed(found, {n: own(f"{prefix}.{n}") for n in x.bound_in(found)})

    _decline_observed(network)
    for route in network.routes:
        solve(route)
        if conditions[route] == x.FALSE and (steps := network.deliveries(route)):
            reason = f"no state was found after which `{route.kind}` can never have an effect"
            decline("dead_messages", reason, steps[0].action.origin.span, Remedy.NONE)
    return {route: conditions[route] for route in network.routes if conditions[route] != x.FALSE}


def _decline_observed(network: Network) -> None:
    """Name the properties that leave a channel without routes."""
    for prop in network.system.properties:
        if network.reads(*of_property(prop)).intersection(network.system.channels):
            reason = f"`{prop.name}` reads the messages in flight"
            decline("dead_messages", reason, prop.span, Remedy.GHOST)


def _extend_by_decisions(
    decisions: Decisions, prover: Prover, route: Route, goal: x.Expr, hidden: set[str], dead: x.Expr
) -> x.Expr:
    """Weaken the condition of a message that announces a decision, or is answered by one that does."""
    own_invariant = decisions.find_invariant(route) if decisions.may_settle(route) else x.TRUE
    if own_invariant == x.TRUE and decisions.variables.isdisjoint(decisions.network.reads(goal)):
        return dead
    goal = conj(own_invariant, goal)
    network, assumed = decisions.restrict_writers(goal)
    more = strengthen_until_stable(network, prover, route, goal, hidden) if assumed else x.FALSE
    if prover.proves(implies(more, dead)):
        return dead
    decisions.assumed |= assumed
    return any_of((dead, more))


def strengthen_until_stable(
    network: Network,
    prover: Prover,
    route: Route,
    goal: x.Expr,
    hidden: set[str],
    ignored: Collection[Step] = (),
    *,
    copies_last: bool = False,
) -> x.Expr:
    """A condition that implies the goal, reads no `hidden` variable, and survives all steps not `ignored`."""
    features = choose_features(network, prover, route, goal, copies_last=copies_last)
    features = [f for f in features if not network.reads(*f) & hidden][:_MAX_FEATURES]
    while True:
        predicates = list(dict.fromkeys(simplify(p) for feature in features for p in feature))
        steps = (step for step in network.writers(*predicates) if step not in ignored)
        region = prover.stable_region(goal, predicates, blocks(steps))
        if region is not None or not features:
            condition = any_of(express(cube, predicates) for cube in sorted(region or (), key=len))
            if sum(1 for _ in x.walk(condition)) <= _MAX_NODES:
                return condition
            _decline_large(network, route)
        features = features[: len(features) * 2 // 3]


def _decline_large(network: Network, route: Route) -> None:
    if steps := network.deliveries(route):
        reason = f"the full test of whether `{route.kind}` can still have an effect is too large"
        decline("dead_messages", reason, steps[0].action.origin.span, Remedy.NONE)


def _does_not_block(network: Network, route: Route) -> x.Expr:
    """A message at the head of a queue is accepted whenever one behind it could be."""
    listening = any_of(
        conj(*(c for c in x.conjuncts(step.guard) if unbound(c) <= {SELF, FROM}))
        for other in network.routes
        if other.link == route.link
        for step in network.deliveries(other)
    )
    accepted = any_of(
        quantify(x.Quantifier.EXISTS, step.params, step.guard)
        for step in network.deliveries(route)
        if step.consumes
        and step.action.origin.kind.is_work
        and not any(isinstance(st, s.Require | s.Pick) for st in s.walk(step.body))
    )
    return implies(x.negation(accepted), x.negation(listening))


def _is_dead(conditions: Mapping[Route, x.Expr], message: Envelope) -> x.Expr:
    return any_of(
        conj(carried, x.substitute(condition, route.bind(message)))
        for route, condition in conditions.items()
        if (carried := route.carries(message)) != x.FALSE
    )


# ---------------------------------------------------------------- discarding


def discard_dead(system: y.System, network: Network, dead: Mapping[Route, x.Expr]) -> y.System:
    """Make each step end by discarding the dead messages that it may have sent or made dead."""
    reads = {route: network.reads(condition) for route, condition in dead.items()}

    @functools.cache  # most steps end with the same sweeps
    def sweep(number: int, routes: tuple[Route, ...]) -> s.Block:
        return simplify_block((_sweep(system, number, {route: dead[route] for route in routes}),))

    def extend(body: s.Block) -> s.Block:
        written = s.assigned(body)
        sent = [message for message in map(network.sent_by, s.walk(body)) if message]
        groups: dict[object, list[Route]] = {}
        for route in dead:
            if reads[route] & written or any(route.carries(m) != x.FALSE for m in sent):
                groups.setdefault(route.link if route.is_fifo else route.channel, []).append(route)
        sweeps = (sweep(number, tuple(routes)) for number, routes in enumerate(groups.values()))
        return followed_by(body, *(statement for block in sweeps for statement in block))

    actions = tuple(replace(action, body=extend(action.body)) for action in system.actions)
    return replace(system, init=extend(system.init), actions=actions)


def _sweep(system: y.System, number: int, dead: Mapping[Route, x.Expr]) -> s.Statement:
    """Discard the dead messages from one bag, or from the queues between one pair of roles."""
    first = next(iter(dead))
    channel, element = first.channel, x.Local(own(f"swept{number}"), first.element)
    if not first.is_fifo:
        return _remove(s.Place(channel), element, _is_dead(dead, Envelope.in_bag(channel, element)))
    source = x.Local(own(f"source{number}"), first.sender)
    target = x.Local(own(f"target{number}"), first.receiver)
    sender, receiver = (narrowed(end, t.NodeId(system.roles)) for end in (source, target))
    condition = any_of(
        conj(
            x.IsCase(element, case),
            _is_dead(dead, Envelope(channel, case, sender, receiver, fields_of(element, case))),
        )
        for case in (route.case or 0 for route in dead)
    )
    sweep = _remove(s.Place(channel, (s.Key(sender), s.Key(receiver))), element, condition)
    for end in (target, source):
        sweep = s.For(end.name, end.type, x.whole(end.type), (sweep,))
    return sweep


def _remove(place: s.Place, element: x.Local, condition: x.Expr) -> s.Statement:
    """Remove the elements that satisfy a condition. Looking first saves rebuilding the collection."""
    every = x.Binder(element.name, element.type, place.value, x.TRUE)
    collect = x.Quantifier.BAG if isinstance(place.type, t.Bag) else x.Quantifier.SEQ
    kept = x.Fold(collect, (replace(every, where=x.negation(condition)),), element, place.type)
    return s.If(x.Fold(x.Quantifier.EXISTS, (every,), condition, t.BOOL), (s.Assign(place, kept),))
