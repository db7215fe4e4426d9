"""The verdict on linearizability, and what is told of it."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.histories import words
from dsmc.histories.budget import LIMITS, Budget, Exhausted, describe_limit
from dsmc.histories.linearization.blocks import Impossible
from dsmc.histories.linearization.lazily import found_at_once
from dsmc.histories.linearization.linearizability import Search, Stuck
from dsmc.histories.linearization.narrowing import narrowed, start_search
from dsmc.histories.model import Operation, Operations, Value
from dsmc.histories.objects import ILLEGAL, Specification
from dsmc.histories.verdict import Holds, Reason, Undecided, Verdict, Violated

_MOST_STATES = 8  # so many are spelled out
_LAST = 6  # so many of the last operations of a long order are named


def linearizable(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Has each object an order that is legal and respects real time?"""
    try:
        found = linearized(history, spec, budget)
    except Exhausted as limit:
        return Undecided(f"{limit}")
    return _violated(spec, found, budget) if isinstance(found, list) else Holds(found)


def linearized(
    history: Operations, spec: Specification, budget: Budget
) -> tuple[int, ...] | list[Operation]:
    """An order of all, by their identities; or the operations on an object that has none.

    The objects are searched in turn, so that a violation of one is found whatever another needs.
    Raises `Exhausted`.
    """
    groups = by_object(history.operations)
    searches: dict[Value, Search] = {}
    orders: list[tuple[Operation, ...]] = []
    for object, group in groups.items():
        match found_at_once(spec, group, budget):
            case None:
                searches[object] = start_search(spec, group)
            case Impossible():
                return group
            case order:
                orders.append(order)
    while searches:
        for object, search in tuple(searches.items()):
            match search.advance(budget):
                case None:
                    continue
                case Stuck():
                    return groups[object]
                case order:
                    orders.append(order)
                    del searches[object]
    return _merged(orders)


def _violated(spec: Specification, operations: list[Operation], budget: Budget) -> Violated:
    try:
        return explained(spec, narrowed(spec, operations, budget))
    except LIMITS as error:
        limit = describe_limit(error)
        says = "No legal order of the operations respects real time."
        told = f"The first failing operation was not located: {limit}."
        return Violated("not linearizable", (says, told), (), tuple(o.id for o in operations))


def by_object(operations: Iterable[Operation]) -> dict[Value, list[Operation]]:
    """The operations on each object, in their order."""
    found: dict[Value, list[Operation]] = {}
    for one in operations:
        found.setdefault(one.object, []).append(one)
    return found


def _merged(orders: Iterable[tuple[Operation, ...]]) -> tuple[int, ...]:
    """One order from those of the objects: each operation at the first moment that its order allows."""
    points = []
    for order in orders:
        moment = -1
        for place, one in enumerate(order):
            moment = max(moment, one.invoked)
            points.append((moment, place, one.id))
    return tuple(id for _, _, id in sorted(points, key=lambda point: point[0]))


# ---------------------------------------------------------------- why not


def explained(spec: Specification, stuck: Stuck) -> Violated:
    """The longest legal order, and why nothing can follow it."""
    involved = dict.fromkeys(o.id for o in (*stuck.path[-_LAST:], *stuck.open_))
    sentences = (
        f"{words.named(stuck.operation)} cannot be placed in any legal order that"
        " respects real time.",
        _longest(spec, stuck),
        *(why_not(spec, stuck.state, one) for one in stuck.open_),
        *_elsewhere(spec, stuck),
    )
    return Violated("not linearizable", sentences, _reasons(spec, stuck), tuple(involved))


def _longest(spec: Specification, stuck: Stuck) -> str:
    held = f"{spec.state} {words.value(stuck.state)}"
    if not stuck.path:
        return f"No operation can come before it; initially, {held}."
    count = f"{len(stuck.path)} operation{'s' * (len(stuck.path) > 1)}"
    last = ", ".join(f"#{one.id}" for one in stuck.path[-_LAST:])
    end = f"{'and ends with ' if len(stuck.path) > _LAST else ''}{last}"
    return f"The longest legal prefix has {count}, {end}; after it, {held}."


def why_not(spec: Specification, state: Value, one: Operation) -> str:
    """A sentence on why no longer order goes on with an operation."""
    if spec.step(state, one) is not ILLEGAL:
        return f"Then {words.named(one)} could be next, but {clash(spec, state, one)}."
    return f"Then {words.named(one)} cannot be next: {clash(spec, state, one)}."


def clash(spec: Specification, state: Value, one: Operation) -> str:
    """Why an operation cannot follow in a state, as a clause."""
    answers = spec.answers(state, one)
    if not answers:
        return f"it is not enabled when {spec.state} {words.value(state)}"
    if spec.step(state, one) is ILLEGAL:
        if (
            spec.name == "set"
            and isinstance(state, frozenset)
            and isinstance(one.result, tuple | frozenset)
        ):
            if missing := state.difference(one.result):
                return f"its result lacks {words.value(missing)}"
            return f"the set does not contain {words.value(frozenset(one.result) - state)}"
        return f"it would return {' or '.join(map(words.value, answers))}"
    return "that order cannot be completed either"


def _elsewhere(spec: Specification, stuck: Stuck) -> tuple[str, ...]:
    """What else may be the case when the order comes to the end."""
    others = [s for s in stuck.states if s != stuck.state]
    if not others:
        return ()
    said = ", or ".join(words.value(s) for s in others[:_MOST_STATES])
    more = f", or {len(others) - _MOST_STATES} more" if len(others) > _MOST_STATES else ""
    return (
        f"After other prefixes that reach this point, {spec.state} {said}{more}; they"
        " cannot be extended either.",
    )


def _reasons(spec: Specification, stuck: Stuck) -> tuple[Reason, ...]:
    last = stuck.path[-1].id if stuck.path else None
    return tuple(
        Reason("illegal", last, one.id, clash(spec, stuck.state, one)) for one in stuck.open_
    )
