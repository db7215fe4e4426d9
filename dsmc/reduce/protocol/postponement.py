"""Decides whether the messages of a quorum may stay in flight until it fires.

Example: `on 3 of Vote` passes through a state for each set of one or two collected votes. If the votes
wait in flight, and one step receives all three, those states disappear. `transitions` builds that step,
and `quorums` defines the terms.

This preserves safety properties, `reachable` goals and range errors, provided that a waiting vote:

1. absorbs no equal message that is sent later (`_may_absorb_duplicate`);
2. blocks no FIFO queue (`_can_wait_in_queues`).

A vote in flight is work to do, so it could hide a deadlock. `quiescent` and `no deadlock` also need that:

3. enough entries always enable a firing (`_fires_when_complete`);
4. a collected vote counts, no other handler accepts it, and it is dead if its entry is dropped
   (`_is_reserved`). If firings leave their votes in flight, the sender of a received vote must instead
   keep counting for as long as the vote is usable (`_stays_counted`).

`_fires_once` and the limit on senders are heuristics, which avoid spurious runs and slow steps.
The argument is in docs/design/protocol-reductions.md, "Quorum transitions".
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, assign, conj, default, implies, picks, ranging, read
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Refusal, Remedy, decline
from dsmc.reduce.protocol.dead import strengthen_until_stable
from dsmc.reduce.protocol.formulas import NONE, evaluated, may_block
from dsmc.reduce.protocol.inert import inert_condition
from dsmc.reduce.protocol.network import Network, Route, Step, blocks
from dsmc.reduce.protocol.quorums import Collector, Quorum, list_collections, locate_quorum
from dsmc.reduce.protocol.step_proofs import is_stable, never_completes, never_ends_in

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: A firing goes through the subsets of its senders.
_MAX_SENDERS = 12
#: Spurious firings may run through all values of a place that has at most this many.
_MAX_VALUES = 1_000


def can_postpone(network: Network, prover: Prover, quorum: Quorum) -> bool:
    """Return whether a quorum's votes can wait in flight, until one step receives them all at once.

    If not, record the reason for the report.
    """
    obstacle = _find_obstacle(network, prover, quorum)
    if obstacle:
        decline("quorums", *obstacle)
    return not obstacle


def _find_obstacle(network: Network, prover: Prover, quorum: Quorum) -> Refusal | None:
    """Return the first reason why a quorum's votes cannot wait in flight and be received at once, if any."""
    span = locate_quorum(network, quorum.variable)
    for collector in quorum.collectors:
        route = collector.step.route
        if route and _may_absorb_duplicate(network, quorum, route):
            reason = f"a waiting `{route.kind}` could merge with its duplicates"
            return Refusal(reason, span, Remedy.NONE)

    if list_queued(quorum) and not _can_wait_in_queues(network, quorum):
        return Refusal("a waiting vote could block its FIFO link", span, Remedy.UNORDERED)
    if keeps_messages(network, quorum) and not _fires_once(network, prover, quorum):
        return Refusal("the handler could run again on the same votes", span, Remedy.FIRE_ONCE)

    sender_type = quorum.number.binders[0].type
    if (t.size(sender_type) or 0) > _MAX_SENDERS:
        reason = f"there are more than {_MAX_SENDERS} possible voters"
        return Refusal(reason, span, Remedy.FEWER_NODES)
    return None


def _may_absorb_duplicate(network: Network, quorum: Quorum, route: Route) -> bool:
    """Return whether a run could be lost because a second, equal vote merges with one that waits.

    Some channels keep only one of two equal messages. The original may have taken the first vote out
    before the second is sent, and so can receive both.
    """
    if route.channel.name not in network.merging:
        return False
    if network.checks_rest:
        return True  # whether a vote is left in flight can decide `quiescent` or `no deadlock`
    # If a vote can be received without being consumed, one copy is as good as two.
    receipts = (collector.step for collector in quorum.collectors)
    return all(step.consumes for step in receipts if step.route == route)


def list_queued(quorum: Quorum) -> set[int]:
    """Return the kinds of vote that a quorum receives from FIFO queues, as cases of the message type."""
    routes = (step.route for step in quorum.steps)
    return {route.case for route in routes if route and route.case is not None}


def _can_wait_in_queues(network: Network, quorum: Quorum) -> bool:
    """Return whether a quorum's votes can wait at the back of their FIFO queues without any step noticing.

    There they block no other message. But their positions matter to a fault that loses or reorders
    messages, to a quorum handler that depends on the last vote, and to any other handler of the same
    messages.
    """
    if network.transport:
        return False  # a fault loses, copies or reorders messages
    if not fires_late(network, quorum):
        return False  # the handler has to run in the step that receives the last vote
    kinds = list_queued(quorum)
    routes = (route for route in network.routes if route.case in kinds)
    return not any(_list_rivals(network, quorum, route) for route in routes)


def _list_rivals(network: Network, quorum: Quorum, route: Route) -> list[Step]:
    """Return the other handlers that compete with a quorum for the messages on a route."""
    return [step for step in network.deliveries(route) if step not in quorum.steps]


def keeps_messages(network: Network, quorum: Quorum) -> bool:
    """Return whether the step that receives a whole quorum at once leaves its votes in flight.

    It does if another quorum (a *partner*) may still need them, or if they wait in FIFO queues. It also
    does for a `counted` message if deadlocks are checked, since the original discards the repeats of such
    a vote.
    """
    if quorum.partners or list_queued(quorum):
        return True
    # The handler of a `counted` message never runs in the step that receives a vote.
    is_counted = list_late_firings(quorum) == list(quorum.firings)
    return is_counted and network.checks_rest


# ---------------------------------------------------------------- repeated firings


def _fires_once(network: Network, prover: Prover, quorum: Quorum) -> bool:
    """Return whether running a quorum's handler (a *firing*) keeps it from running again on the same votes.

    The reduced system leaves these votes in flight, so it could repeat the handler. Such spurious runs are
    sound but waste time, so this is only a heuristic. If they could run through the values of a large
    variable, they must be impossible for good. Otherwise it is enough that an immediate one is unlikely.
    """
    # The handler is idle if it is disabled or would change nothing, whatever the votes.
    is_idle = _build_idle_condition(network, quorum)
    rare_faults = _list_budgeted_steps(network)  # these can cause only a few more firings
    repeats_end_soon = not _has_large_updates(network)
    writers = [step for step in network.writers(is_idle) if step not in rare_faults]
    # Where repetitions must be prevented for good, an idle handler has to stay idle.
    idle_suffices = repeats_end_soon or prover.proves_after(is_idle, blocks(writers), is_idle)

    @functools.cache
    def find_spent_condition(route: Route) -> x.Expr:
        """Return a condition under which a vote never again leads to a firing with an effect."""
        unusable = [
            condition for step, condition in quorum.inert_conditions() if step.route == route
        ]
        goal = any_of((conj(*unusable), is_idle))
        hidden = {quorum.variable.name}  # the result may not read the collected votes
        return strengthen_until_stable(network, prover, route, goal, hidden, ignored=rare_faults)

    def prevents_repetition(firing: Step) -> bool:
        """Return whether, after this run of the handler, the same votes cannot give it an effect again."""
        updates_own_guard = firing.writes & network.reads(quorum.ready)
        if repeats_end_soon and updates_own_guard:
            return True
        # After the firing, each vote must be unusable or find the handler idle: now, or else for good.
        holds_of_each_vote = functools.partial(holds_after_firing, prover, quorum, firing)
        if idle_suffices and holds_of_each_vote(lambda _route, usable: implies(usable, is_idle)):
            return True
        return holds_of_each_vote(lambda route, _usable: find_spent_condition(route))

    return all(prevents_repetition(step) for step in list_late_firings(quorum) if not step.crashes)


def _has_large_updates(network: Network) -> bool:
    """Return whether a step computes the value of a place with very many values, other than a channel."""
    for step in network.steps:
        for store in list_assignments(step.body):
            if isinstance(store.value, x.Lit) or store.place.base.name in network.system.channels:
                continue
            if (t.size(store.place.type) or math.inf) > _MAX_VALUES:
                return True
    return False


def _list_budgeted_steps(network: Network) -> list[Step]:
    """Return steps that can occur only a few times in a run: the faults with a budget (`at most N`).

    If every crash has a budget, the restarts are limited too, and are included.
    """
    budgets = set(y.Purpose.BUDGET.select(network.system.variables))
    faults = [step for step in network.steps if budgets & step.writes]
    has_unlimited_crashes = any(step.crashes and step not in faults for step in network.steps)
    if has_unlimited_crashes:
        return faults

    recoveries = [step for step in network.steps if step.action.origin.kind is y.Kind.RECOVERY]
    restarts = [step for step in recoveries if step.action.origin.construct is y.Construct.RESTART]
    return faults + restarts


def _build_idle_condition(network: Network, quorum: Quorum) -> x.Expr:
    """Return a condition under which a quorum's handler is disabled or changes nothing, whatever the votes.

    For `on 3 of Vote { is_leader := true }`, it is that the node is the leader already.
    """
    # Every firing clears its collection. That is bookkeeping, and does not count as an effect.
    clear_votes = assign(quorum.variable, default(quorum.held.type), quorum.node, *quorum.keys)
    conditions = []
    for firing in list_late_firings(quorum):
        if firing.crashes:
            continue
        body = drop_unused_votes(quorum, firing.body)
        body = tuple(statement for statement in body if statement != clear_votes)
        if quorum.is_read_by(*evaluated(body)):
            # The effect depends on the votes, so only a false guard (`ready`) rules it out.
            return x.negation(quorum.ready)
        handler = replace(firing, guard=quorum.ready, body=body)
        conditions.append(inert_condition(network, handler))
    return conj(*conditions)


def holds_after_firing(
    prover: Prover, quorum: Quorum, firing: Step, claim: Callable[[Route, x.Expr], x.Expr]
) -> bool:
    """Return whether, after a quorum's handler has run (`firing`), a claim holds of each vote it could use.

    `claim` is given the vote's route and the condition under which the vote is usable. For each kind of
    vote, this builds code that picks a usable vote, runs the handler, and then requires the claim to be
    false. The claim holds if no such code can run to its end.
    """
    counterexamples = []
    for collector, is_usable in quorum.lasting.items():
        route = collector.step.route
        if route is None:
            continue  # a forged vote is never in flight

        # The firing may receive a message itself, so the arbitrary vote needs names of its own.
        parts = (part for part in route.locals if part.name not in quorum.scope)
        vote = {part.name: x.Local(f"other.{part.name}", part.type) for part in parts}
        choose_vote = (
            *picks(map(ranging, vote.values())),
            s.Require(x.substitute(is_usable, vote)),
        )

        claim_fails = s.Require(x.negation(x.substitute(claim(route, is_usable), vote)))
        counterexamples.append((*firing.head, *choose_vote, *followed_by(firing.body, claim_fails)))
    return never_completes(prover, counterexamples)


# ---------------------------------------------------------------- deadlock and quiescence


def preserves_rest(
    network: Network, prover: Prover, quorum: Quorum, dead: Mapping[Route, x.Expr]
) -> bool:
    """Return whether leaving a quorum's votes in flight hides no deadlock and no quiescent state.

    Where the original has collected some votes and is stuck, the reduced system still has them as
    messages. These must not enable any step. `dead` says when a message is discarded. A failure is
    recorded for the report.
    """
    span = locate_quorum(network, quorum.variable)
    if not _fires_when_complete(quorum):
        reason = (
            "enough votes may not run the handler, which `quiescent` or `no deadlock` could notice"
        )
        decline("quorums", reason, span, Remedy.NONE)
        return False

    check_vote = _stays_counted if keeps_messages(network, quorum) else _is_reserved
    for collector in quorum.collectors:
        route = collector.step.route
        if route is None:
            continue  # a forged vote is never in flight
        is_dead = dead.get(route, x.FALSE)
        if not check_vote(network, prover, quorum, collector, route, is_dead):
            reason = f"a waiting `{route.kind}` could hide a deadlock or a quiescent state"
            decline("quorums", reason, span, Remedy.NONE)
            return False
    return True


def _fires_when_complete(quorum: Quorum) -> bool:
    """Return whether a quorum's handler can always run once its guard holds and enough votes are collected.

    If it could reject the collected votes, the original would be stuck. The reduced system chooses among
    the votes in flight, so it might go on with only some of them, and hide that deadlock.
    """
    if guard_reads_votes(quorum) or _may_reject_votes(quorum):
        return False
    # Either the handler can run without a further vote, or it always runs as the last needed one arrives.
    runs_on_stored_votes = bool(list_late_firings(quorum))
    return runs_on_stored_votes or quorum.fires_at_threshold


def _is_reserved(
    network: Network,
    prover: Prover,
    quorum: Quorum,
    collector: Collector,
    route: Route,
    is_dead: x.Expr,
) -> bool:
    """Return whether a vote that waits in flight enables no step that it would not enable once collected.

    The original has received the vote in the step `collector`, and holds an *entry* for it. The reduced
    system still has the message, which must not hide a deadlock. `is_dead` is the condition under which
    that message is discarded.
    """
    takes_only_new_senders = any(map(quorum.newcomer, x.conjuncts(collector.step.guard)))
    if not takes_only_new_senders:
        return False  # the original could consume a vote without storing it

    # While the entry is held, it counts, and no other handler accepts the vote.
    entry = quorum.entry(collector.sender)
    is_acceptable = quorum.lasting[collector]
    is_held = conj(is_acceptable, x.equal(entry, collector.entry))
    if not prover.proves(implies(is_held, quorum.counts(collector.sender))):
        return False
    rival_accepts = _build_rival_test(network, quorum, route)
    if not prover.proves(implies(is_held, x.negation(rival_accepts))):
        return False

    # It stays held until the vote is dead, or the quorum's handler consumes the vote together with the entry.
    consuming = _list_consuming_firings(quorum)
    consuming_actions = {step.action.name for step in consuming}
    others = [
        step for step in network.writers(is_held) if step.action.name not in consuming_actions
    ]
    is_held_or_dead = any_of((is_held, is_dead))
    if not prover.proves_after(is_held, blocks(others), is_held_or_dead):
        return False
    is_consumed = x.IsCase(entry, NONE)
    return prover.proves_after(is_held, blocks(consuming), any_of((is_consumed, is_held_or_dead)))


def _build_rival_test(network: Network, quorum: Quorum, route: Route) -> x.Expr:
    """Return a condition that holds whenever a handler other than the quorum's accepts one of its votes."""
    collections = list_collections(network.system)
    guards = []
    for rival in _list_rivals(network, quorum, route):
        # Tests of collected votes are left out, since the reduced system may have collected none.
        tests = x.conjuncts(rival.guard)
        other_tests = [test for test in tests if collections.isdisjoint(network.reads(test))]
        guards.append(conj(*other_tests))
    return any_of(guards)


def _list_consuming_firings(quorum: Quorum) -> list[Step]:
    """Return the steps that run a quorum's handler, and discard only the collected votes that they use.

    A `receive` of a quorum on equal values also drops the votes for the other values. In the reduced
    system, those would stay in flight.
    """
    if not quorum.keys:  # its votes need not agree on a value
        return list(quorum.firings)
    all_entries = read(quorum.variable, quorum.node)
    clear_all = assign(quorum.variable, default(all_entries.type), quorum.node)
    return [firing for firing in quorum.firings if clear_all not in s.walk(firing.body)]


def _stays_counted(
    network: Network,
    prover: Prover,
    quorum: Quorum,
    collector: Collector,
    route: Route,
    is_dead: x.Expr,
) -> bool:
    """Return whether the sender of a received vote counts towards the quorum for as long as that matters.

    The reduced system keeps a copy of the vote in flight. If the original stopped counting its sender,
    that copy could complete a quorum where the original is stuck, and hide a deadlock. `is_dead` is the
    condition under which the copy is discarded.
    """
    # A vote is useless if it is dead, the handler would change nothing, or a test fails that the handler
    # makes of its node (`ready`) or of the vote (`lasting`).
    needed_tests = x.conjuncts(conj(quorum.ready, quorum.lasting[collector]))
    is_idle = _build_idle_condition(network, quorum)
    # Each reason is tried together with `is_dead`, and `FALSE` tries `is_dead` alone.
    other_reasons = (x.FALSE, is_idle, *map(x.negation, needed_tests))
    useless_now = [any_of((is_dead, reason)) for reason in other_reasons]
    useless_forever = [reason for reason in useless_now if is_stable(network, prover, reason)]
    counts_or_is_useless = any_of((quorum.counts(collector.sender), *useless_forever))

    # Every receipt of the vote must establish this, and every later step must preserve it.
    return (
        not _list_rivals(network, quorum, route)
        and is_stable(network, prover, counts_or_is_useless)
        and never_ends_in(prover, network.deliveries(route), x.negation(counts_or_is_useless))
    )


# ---------------------------------------------------------------- how firings use their votes


def _may_reject_votes(quorum: Quorum) -> bool:
    """Return whether the handler's body may block for one set of votes and not for another."""
    bodies = (drop_unused_votes(quorum, step.body) for step in quorum.firings if not step.crashes)
    return any(quorum.is_read_by(*evaluated(body)) and may_block(body) for body in bodies)


def guard_reads_votes(quorum: Quorum) -> bool:
    """Return whether the guard of a quorum's handler tests more than the number of distinct voters."""
    for firing in quorum.firings:
        for test in x.conjuncts(firing.guard):
            if not quorum.is_read_by(test):
                continue
            # The number is tested by "the sender is new" and by "there are enough votes".
            only_counts = quorum.newcomer(test) or quorum.threshold(test)
            if not only_counts:
                return True
    return False


def list_late_firings(quorum: Quorum) -> list[Step]:
    """Return the steps that run a quorum's handler on votes collected earlier, and receive no message."""
    return [step for step, threshold in quorum.firings.items() if not threshold.arriving]


def fires_late(network: Network, quorum: Quorum) -> bool:
    """Return whether the steps that receive a quorum's last vote and run its handler are redundant.

    They are if the same can be done in two steps: collect that vote, and run the handler afterwards. They
    are always kept if `quiescent` or `no deadlock` is checked.
    """
    runs_on_stored_votes = bool(list_late_firings(quorum))
    if network.checks_rest or not runs_on_stored_votes:
        return False
    return not any(_uses_last_vote(quorum, firing) for firing in quorum.firings)


def drop_unused_votes(quorum: Quorum, body: s.Block) -> s.Block:
    """Remove from the body of a quorum's handler the `let` that builds the bag of votes, if it is unused."""
    used: set[str] = set()
    for expr in s.all_exprs(body):
        used |= x.free_names(expr)

    def is_unused(statement: s.Statement) -> bool:
        return _binds_votes(quorum, statement) and used.isdisjoint(s.binds(statement))

    return tuple(statement for statement in body if not is_unused(statement))


def _binds_votes(quorum: Quorum, statement: s.Statement) -> bool:
    """Return whether a statement is a `let` that reads the votes which a quorum has collected."""
    return isinstance(statement, s.Let) and quorum.is_read_by(statement.value)


def _uses_last_vote(quorum: Quorum, firing: Step) -> bool:
    """Return whether a quorum's handler depends on which vote came last, and not only on the bag of all.

    It does if it uses the message that it receives, or a parameter of its step.
    """
    names = {local.name for local in firing.locals} | {param.name for param in firing.params}
    names -= quorum.scope  # the node and the keys are the same for all votes
    body = tuple(statement for statement in firing.body if not _binds_votes(quorum, statement))
    return any(x.free_names(expr) & names for expr in evaluated(body))
