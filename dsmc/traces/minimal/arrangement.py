"""Orders the independent steps of a run so that each message arrives soon after it is sent."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from dsmc.base.limits import poll
from dsmc.ir.stmt import assigned
from dsmc.traces.minimal.attempts import Attempts
from dsmc.traces.record.messages import MessageLog

#: Two steps by their place in the original run, and the cost of each step between them.
Link = tuple[int, int, int]
#: A message pulls its ends together more strongly than a node pulls its consecutive steps.
_MESSAGE, _NODE = 4, 1
#: The links that may be measured in all. A long run then keeps the best order found so far.
_MEASURED = 1_000_000


def arrange_steps(attempts: Attempts) -> None:
    """Replace `attempts.best` by reorderings with shorter messages that replay to the same state."""
    acts, links = attempts.best.acts, _list_links(attempts)
    if not any(weight == _MESSAGE for _, _, weight in links):
        return
    order, refused = tuple(range(len(acts))), set[tuple[int, ...]]()
    for _ in range(_MEASURED // (2 * len(links) ** 2)):
        now = _measure(order, links)
        moves = set(_list_moves(order, links)) - refused
        for cost, moved in sorted((_measure(one, links), one) for one in moves):
            if cost < now and attempts.reorder([acts[n] for n in moved]):
                order = moved
                break
            refused.add(moved)
        else:
            return


def _list_links(attempts: Attempts) -> list[Link]:
    """The orders to keep: a send before its receipt, the steps of each node, and history events.

    What a node sends at the start has no step, so the receipts are linked to each other.
    """
    best, ledger = attempts.best, MessageLog()
    ledger.enter(-1, attempts.machine.starts.get(best.run.states[0], ()))
    observed = {observer.variable for observer in attempts.machine.system.observers}
    latest: dict[tuple[int | None, int], int] = {}
    links = []
    for number, (step, act) in enumerate(zip(best.steps, best.acts, strict=False)):
        traffic = ledger.enter(number, step.events, forged=step.action.origin.is_forgery)
        ended = [ledger.messages[n] for n in (*traffic.received, *traffic.lost, *traffic.dropped)]
        links += [(m.sent, number, _MESSAGE) for m in ended if 0 <= m.sent < number]
        actor = act.node.lane if act.node else None
        lanes = (actor, *(ledger.messages[n].receiver for n in traffic.received))
        starters = ((m.source, _MESSAGE) for m in ended if m.sent < 0)
        history = [(None, 0)] if observed.intersection(assigned(step.action.body)) else []
        for key in dict.fromkeys((*((lane, _NODE) for lane in lanes), *starters, *history)):
            if key in latest:
                links.append((latest[key], number, key[1]))
            latest[key] = number
    return links


def _measure(order: Sequence[int], links: Sequence[Link]) -> int:
    poll()
    places = {step: place for place, step in enumerate(order)}
    return sum((places[b] - places[a]) * weight for a, b, weight in links)


def _list_moves(order: Sequence[int], links: Sequence[Link]) -> Iterator[tuple[int, ...]]:
    """For each link, move the steps between its ends before the first or after the second."""
    earlier, later = defaultdict[int, set[int]](set), defaultdict[int, set[int]](set)
    for first, second, _ in links:
        earlier[second].add(first)
        later[first].add(second)
    for first, second, _ in links:
        start, end = order.index(first), order.index(second)
        if end - start > 1:
            window = order[start : end + 1]
            future, past = _close(window, earlier), _close(window[::-1], later)
            for late in (future, set(window) - past):
                yield (*order[:start], *sorted(window, key=late.__contains__), *order[end + 1 :])


def _close(window: Sequence[int], sources: Mapping[int, set[int]]) -> set[int]:
    """The first step of a window, and those that have one of the result among their sources."""
    found = {window[0]}
    for step in window[1:]:
        if not found.isdisjoint(sources[step]):
            found.add(step)
    return found
