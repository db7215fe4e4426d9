"""How far does an order of the operations get? Asked once it is known that none gets to the end."""

from __future__ import annotations

from collections.abc import Sequence
from functools import reduce
from itertools import pairwise

from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget
from dsmc.histories.linearization.blocks import Impossible
from dsmc.histories.linearization.lazily import COLLECTIONS, found_at_once
from dsmc.histories.linearization.linearizability import Search, Stuck
from dsmc.histories.linearization.sets import share_states
from dsmc.histories.model import PENDING, Operation, Status, Value
from dsmc.histories.objects import ILLEGAL, Specification

#: The slices of a search for looking at every order that gets far. Halving is quicker beyond that.
_MOST_SLICES = 6
#: A slice more is allowed for so many operations. That is enough for a history in which few overlap.
_OPERATIONS_PER_SLICE = 200
_SMALL = 100  # operations; the states of larger sets and queues are too costly to enumerate


def narrowed(spec: Specification, operations: Sequence[Operation], budget: Budget) -> Stuck:
    """The first operation whose end no order gets past, and a longest order before it.

    All orders are looked at if that is quick; otherwise one is shown. Raises `Exhausted`.
    """
    if len(operations) > _SMALL and _has_costly_states(spec, operations):
        return _first(spec, operations, budget)
    search = Search(spec, operations, foresight=False)
    for _ in range(_MOST_SLICES + len(operations) // _OPERATIONS_PER_SLICE):
        if (found := search.advance(budget)) is not None:
            assert isinstance(found, Stuck)
            return found
    return _first(spec, operations, budget)


def _has_costly_states(spec: Specification, operations: Sequence[Operation]) -> bool:
    """Return whether listing every order is too costly. A counter has only one unless operations overlap."""
    if spec.name != "counter":
        return spec.name in COLLECTIONS
    in_order = sorted(operations, key=lambda operation: operation.invoked)
    return any(
        earlier.returned is None or earlier.returned >= later.invoked
        for earlier, later in pairwise(in_order)
    )


def start_search(spec: Specification, operations: Sequence[Operation]) -> Search:
    """A search for a verdict only: its states may be encoded, so they cannot be shown."""
    is_set = spec.name == "set" and isinstance(spec.initial, frozenset)
    return Search(share_states(spec, operations) if is_set else spec, operations)


def decided(search: Search, budget: Budget) -> tuple[Operation, ...] | Stuck:
    """A legal order of all, or where orders end. Raises `Exhausted`."""
    while True:
        found = search.advance(budget)
        if found is not None:
            return found


def _first(spec: Specification, operations: Sequence[Operation], budget: Budget) -> Stuck:
    """Halve the history until it is known which end is one too many."""
    ends = sorted((o for o in operations if o.returned is not None and not o.is_optional), key=_end)
    good, bad = 0, len(ends) - 1  # so many ends are possible; those up to that one are not
    while good < bad:
        budget.spend()
        middle = (good + bad) // 2
        until = until_end(operations, _end(ends[middle]))
        if _order(spec, until, budget) is None:
            bad = middle
        else:
            good = middle + 1
    before = _end(ends[bad]) - 1
    order = _order(spec, until_end(operations, before), budget)
    assert order is not None
    path = list(order)
    while path and path[-1].returned is None:
        path.pop()
    state = _replay(spec, path)
    while bad + 1 < len(ends) and ends[bad + 1].goes_on:  # find the failing step of a drain
        after = spec.step(state, ends[bad])
        if after is ILLEGAL:
            break
        path.append(ends[bad])
        state, bad = after, bad + 1
    return Stuck(ends[bad], tuple(path), state, (state,), (ends[bad],))


def _replay(spec: Specification, order: Sequence[Operation]) -> Value:
    """The state after a legal order. A set is not copied at each step."""
    if spec.name == "set" and isinstance(spec.initial, frozenset):
        last = dict.fromkeys(spec.initial, "add")
        last |= {one.arg: one.f for one in order if one.f in ("add", "remove")}
        return frozenset(element for element, f in last.items() if f == "add")
    return reduce(spec.step, order, spec.initial)


def _order(
    spec: Specification, operations: Sequence[Operation], budget: Budget
) -> tuple[Operation, ...] | None:
    """A legal order, if there is one."""
    match found_at_once(spec, operations, budget):
        case None:
            found = decided(start_search(spec, operations), budget)
            return None if isinstance(found, Stuck) else found
        case Impossible():
            return None
        case order:
            return order


def _end(one: Operation) -> int:
    assert one.returned is not None
    return one.returned


def until_end(operations: Sequence[Operation], moment: int) -> tuple[Operation, ...]:
    """What was known at a moment: what had not returned then is pending."""
    return tuple(
        one
        if one.returned is not None and one.returned <= moment
        else replace(one, returned=None, result=PENDING, status=_then(one))
        for one in operations
        if one.invoked <= moment
    )


def _then(one: Operation) -> Status:
    return Status.FAIL if one.status is Status.FAIL else Status.INFO
