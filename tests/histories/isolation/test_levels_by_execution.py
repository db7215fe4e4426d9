"""Levels on lists, and with every outcome: small histories happen in every order that is allowed."""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dsmc.histories.model import (
    Access,
    Append,
    Read,
    ReadList,
    Status,
    Transaction,
    Transactions,
    Write,
)
from dsmc.histories.verdict import Holds, Violated
from tests.support.definitions.driving import decide
from tests.support.transactions import history

pytestmark = pytest.mark.quick

Store = dict[object, object]
Before = Callable[[Transaction, Transaction], bool]


def happens(one: Transaction, store: Store) -> Store | None:
    """What a transaction leaves if it runs alone; None if it cannot have read what it did."""
    left = dict(store)
    for access in one.accesses:
        held = left.get(access.key)  # type: ignore[union-attr]
        match access:
            case Write(key, value):
                left[key] = value
            case Append(key, value):
                left[key] = (*(held or ()), value)  # type: ignore[misc]
            case Read(_, value) if held != value:
                return None
            case ReadList(_, values) if (held or ()) != values:
                return None
    return left


def keys(one: Transaction) -> set[object]:
    return {a.key for a in one.accesses if isinstance(a, (Write, Append))}


def some_order(
    store: Store, waiting: frozenset[Transaction], running: dict[Transaction, Store],
    before: Before, *, snapshots: bool,
) -> bool:  # fmt: skip
    """Can all start and commit? Of two that write the same key one commits before the other starts."""
    if not waiting and not running:
        return True
    for one, left in running.items():
        others = {r: s for r, s in running.items() if r is not one}
        installed = store | {key: left[key] for key in keys(one)}
        if some_order(installed, waiting, others, before, snapshots=snapshots):
            return True
    if running and not snapshots:
        return False
    for one in waiting:
        late = any(before(o, one) for o in (*waiting, *running) if o is not one)
        if late or any(keys(o) & keys(one) for o in running):
            continue
        left_ = happens(one, store)
        started = {**running, one: left_} if left_ is not None else None
        if started and some_order(store, waiting - {one}, started, before, snapshots=snapshots):
            return True
    return False


def in_session(one: Transaction, other: Transaction) -> bool:
    """What is of unknown outcome may happen after what its session did next."""
    ended = one.status is Status.OK
    return ended and one.session == other.session and one.id < other.id  # type: ignore[operator]


def in_time(one: Transaction, other: Transaction) -> bool:
    ended = one.returned is not None and other.invoked is not None and one.returned < other.invoked
    return ended or in_session(one, other)


ORDERS: dict[str, tuple[Before, bool]] = {
    "strict_serializable": (in_time, False),
    "serializable": (in_session, False),
    "pl_3": (lambda _, __: False, False),
    "strong_snapshot_isolation": (in_time, True),
    "snapshot_isolation": (in_session, True),
    "generalized_snapshot_isolation": (lambda _, __: False, True),
}


def is_kept(found: Transactions, level: str) -> bool:
    """For some of the unknown outcomes and some order?"""
    before, snapshots = ORDERS[level]
    done, unknown = (
        [t for t in found.transactions if t.status is status] for status in (Status.OK, Status.INFO)
    )
    return any(
        some_order({}, frozenset((*done, *chosen)), {}, before, snapshots=snapshots)
        for size in range(len(unknown) + 1)
        for chosen in combinations(unknown, size)
    )


@st.composite
def histories(draw: st.DrawFn) -> Transactions:
    """Lists and registers; most of what is read can have been there."""
    count = draw(st.integers(1, 4))
    plans = [
        draw(st.lists(st.tuples(st.sampled_from("lr"), st.booleans()), min_size=1, max_size=3))
        for _ in range(count)
    ]
    written = {
        key: draw(st.permutations(
            [(n, at) for n, plan in enumerate(plans)
             for at, (k, writes) in enumerate(plan) if writes and k == key]
        ))
        for key in "lr"
    }  # fmt: skip
    made = []
    for n, plan in enumerate(plans):
        done: list[Access] = []
        for at, (key, writes) in enumerate(plan):
            own = [(n, a) for a, (k, w) in enumerate(plan[:at]) if w and k == key]
            others = [one for one in written[key] if one[0] != n]
            seen = [*others[: draw(st.integers(0, len(others)))], *own]
            if key == "l":
                done.append(Append(key, (n, at)) if writes else ReadList(key, tuple(seen)))
            else:
                done.append(
                    Write(key, (n, at)) if writes else Read(key, seen[-1] if seen else None)
                )
        status = draw(st.sampled_from([Status.OK, Status.OK, Status.OK, Status.INFO, Status.FAIL]))
        begun = n + draw(st.integers(0, 2))
        ended = begun + draw(st.integers(0, 3)) if status is Status.OK else None
        made.append(Transaction(n, draw(st.integers(0, 1)), tuple(done), status, begun, ended))
    return Transactions(tuple(made))


@given(histories())
def test_a_level_is_kept_if_all_can_happen_as_it_says(found: Transactions) -> None:
    for level in ORDERS:
        assert isinstance(decide(found, level), Holds) == is_kept(found, level), level


@pytest.mark.parametrize("level", ["read_uncommitted", "read_committed", "serializable"])
@pytest.mark.parametrize("seen", ["2", "2 1"])
def test_elements_stand_in_the_order_in_which_they_were_appended(level: str, seen: str) -> None:
    assert isinstance(decide(history("T1 a(x,1) a(x,2)", f"T2 l(x,{seen})"), level), Violated)


def test_aborted_elements_come_and_go() -> None:
    found = history("T1! a(x,1)", "T2 a(x,2)", "T3 l(x,1)", "T4 l(x,2)")
    assert isinstance(decide(found, "read_uncommitted"), Holds)
    assert isinstance(decide(found, "read_committed"), Violated)


def test_an_element_that_was_appended_twice_may_stand_there_twice() -> None:
    for seen, expected in ("1", Violated), ("1 1", Holds), ("1 1 1", Violated):
        found = history("T1 a(x,1) a(x,1)", f"T2 l(x,{seen})")
        assert isinstance(decide(found, "serializable"), expected)


@pytest.mark.parametrize("level", ["serializable", "snapshot_isolation", "causal", "read_atomic"])
def test_of_unknown_outcome_may_happen_after_what_its_session_did_next(level: str) -> None:
    found = history("T1@a? w(x,1)", "T2@a r(x,)", "T3 r(x,1)")
    assert isinstance(decide(found, level), Holds)
    ended = history("T1@a w(x,1)", "T2@a r(x,)", "T3 r(x,1)")
    assert isinstance(decide(ended, level), Violated)
