"""Orders the independent steps of a run so that each message arrives soon after it is sent."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.base.limits import poll
from dsmc.ir.stmt import assigned
from dsmc.traces.minimal.attempts import Attempts
from dsmc.traces.record.messages import MessageLog

#: A message pulls its ends together more strongly than a node pulls its consecutive steps.
_MESSAGE_WEIGHT = 4
_NODE_WEIGHT = 1
#: The links that may be measured in all. A long run then keeps the best order found so far.
_MEASURED = 1_000_000

#: A reordering of a run: for each place, the position that its step had in the original.
_Order: TypeAlias = tuple[int, ...]


class Link(NamedTuple):
    """Two steps that must keep their order. Each step between them costs the `weight`."""

    first: int
    second: int
    weight: int


class _Chain(NamedTuple):
    """Identifies a series of steps, each of which is linked to the one before."""

    lane: int | None
    weight: int


#: The events of a history keep their order, but need not be close.
_HISTORY = _Chain(lane=None, weight=0)


def arrange_steps(attempts: Attempts) -> None:
    """Replace `attempts.best` by reorderings with shorter messages that replay to the same state."""
    acts = attempts.best.acts
    links = _list_links(attempts)
    if not any(link.weight == _MESSAGE_WEIGHT for link in links):
        return

    order = tuple(range(len(acts)))
    refused: set[_Order] = set()
    measured_per_round = 2 * len(links) ** 2  # each link proposes two orders
    for _ in range(_MEASURED // measured_per_round):
        current_cost = _measure_cost(order, links)
        proposals = set(_propose_orders(order, links)) - refused
        by_cost = sorted((_measure_cost(proposal, links), proposal) for proposal in proposals)
        for cost, proposal in by_cost:
            if cost < current_cost and attempts.reorder([acts[step] for step in proposal]):
                order = proposal
                break
            refused.add(proposal)
        else:
            return  # no proposal is an improvement


def _list_links(attempts: Attempts) -> list[Link]:
    """Return the orders to keep: a send before its receipt, the steps of each node, and history events."""
    best = attempts.best
    log = MessageLog()
    log.enter(-1, attempts.machine.starts.get(best.run.states[0], ()))
    observed = {observer.variable for observer in attempts.machine.system.observers}

    last_steps: dict[_Chain, int] = {}
    links = []
    for number, (step, act) in enumerate(zip(best.steps, best.acts, strict=False)):
        traffic = log.enter(number, step.events, forged=step.action.origin.is_forgery)
        actor = act.node.lane if act.node else None
        receivers = [log.messages[index].receiver for index in traffic.received]
        chains = [_Chain(lane, _NODE_WEIGHT) for lane in (actor, *receivers)]

        for index in (*traffic.received, *traffic.lost, *traffic.dropped):
            message = log.messages[index]
            if message.sent < 0:
                # The initialisation has no step, so link the receipts from one sender to each other.
                chains.append(_Chain(message.source, _MESSAGE_WEIGHT))
            elif message.sent < number:
                links.append(Link(message.sent, number, _MESSAGE_WEIGHT))
        if observed.intersection(assigned(step.action.body)):
            chains.append(_HISTORY)

        for chain in dict.fromkeys(chains):
            if chain in last_steps:
                links.append(Link(last_steps[chain], number, chain.weight))
            last_steps[chain] = number
    return links


def _measure_cost(order: _Order, links: Sequence[Link]) -> int:
    """Return the weighted length of all links."""
    poll()
    places = {step: place for place, step in enumerate(order)}
    return sum((places[link.second] - places[link.first]) * link.weight for link in links)


def _propose_orders(order: _Order, links: Sequence[Link]) -> Iterator[_Order]:
    """For each link, move the steps between its ends before the first or after the second."""
    predecessors = defaultdict[int, set[int]](set)
    successors = defaultdict[int, set[int]](set)
    for link in links:
        predecessors[link.second].add(link.first)
        successors[link.first].add(link.second)

    for link in links:
        start = order.index(link.first)
        end = order.index(link.second)
        if end - start <= 1:
            continue
        window = order[start : end + 1]
        must_follow_first = _find_linked(window, predecessors)
        must_precede_second = _find_linked(window[::-1], successors)
        for postponed in (must_follow_first, set(window) - must_precede_second):
            early = [step for step in window if step not in postponed]
            late = [step for step in window if step in postponed]
            yield (*order[:start], *early, *late, *order[end + 1 :])


def _find_linked(window: Sequence[int], neighbours: Mapping[int, set[int]]) -> set[int]:
    """Return the first step of a window, and those from which a path of `neighbours` leads to it."""
    linked = {window[0]}
    for step in window[1:]:
        if not linked.isdisjoint(neighbours[step]):
            linked.add(step)
    return linked
