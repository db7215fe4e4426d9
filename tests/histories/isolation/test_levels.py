"""The deciders of isolation levels agree with the definitions tried on every order."""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations, permutations, product
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from bench.real_systems.histories.stores import by_session, history
from dsmc.base.frozen import replace
from dsmc.histories.findings import strongest
from dsmc.histories.isolation.dependencies import WHOLE, Orders, known_edges
from dsmc.histories.isolation.levels import LEVELS, check_all, implied, named
from dsmc.histories.isolation.reading import read_history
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
from dsmc.histories.verdict import Holds, Undecided, Violated
from tests.support.definitions.driving import decide
from tests.support.isolation_oracle import ORACLE, Small, acyclic, adya, at_most_one, sources

Plan = list[tuple[int, list[tuple[str, bool]], int, int]]
"""For each transaction: its session, the keys it writes (or reads), and when it began and ended."""

ACCESSES = st.lists(st.tuples(st.sampled_from("xy"), st.booleans()), min_size=1, max_size=4)
PLANS = st.lists(
    st.tuples(st.integers(0, 2), ACCESSES, st.integers(0, 2), st.integers(0, 6)),
    min_size=1,
    max_size=4,
)


@st.composite
def histories(draw: st.DrawFn) -> Transactions:
    """Any reads of what was written somewhere."""
    plan: Plan = draw(PLANS)
    written = _written(plan)
    made, moment = [], 0
    for number, (session, accesses, later, took) in enumerate(plan):
        moment += later
        done: list[Access] = []
        for at, (key, writes) in enumerate(accesses):
            if writes:
                done.append(Write(key, (number, at)))
            else:
                own = [a.value for a in done if isinstance(a, Write) and a.key == key]
                seen = own[-1] if own else draw(st.sampled_from(written[key]))
                done.append(Read(key, seen))
        made.append(
            Transaction(number, session, tuple(done), Status.OK, moment, moment + took)
        )  # fmt: skip
    return Transactions(tuple(made))


def _written(plan: Plan) -> dict[str, list[Any]]:
    """The last values that transactions write, and None."""
    found: dict[str, dict[int, Any]] = {"x": {-1: None}, "y": {-1: None}}
    for number, (_, accesses, *_) in enumerate(plan):
        for at, (key, writes) in enumerate(accesses):
            if writes:
                found[key][number] = (number, at)
    return {key: list(values.values()) for key, values in found.items()}


def assert_right(history: Transactions) -> None:
    small = Small(history)
    for level, oracle in ORACLE.items():
        verdict = decide(history, level)
        assert isinstance(verdict, Holds) == oracle(small), (level, verdict)


@given(histories())
def test_every_level_is_decided_as_it_is_defined(history: Transactions) -> None:
    assert_right(history)


@given(histories())
def test_cycles_are_sought_in_every_order_of_the_versions(history: Transactions) -> None:
    small = Small(history)
    if small.sound and acyclic(sources(small)):
        single = adya(small, lambda ww, wr, rw, _: at_most_one(ww, wr, rw, set()))
        assert isinstance(decide(history, "read_skew"), Holds if single else Violated)
        kept = ORACLE["repeatable_read"](small)
        assert isinstance(decide(history, "g2_item"), Holds if kept else Violated)


@given(histories(), st.data())
def test_unknown_outcomes_may_be_either(history: Transactions, data: st.DataObject) -> None:
    """A level is kept if it is kept for some choice of those of unknown outcome that committed."""
    statuses = [data.draw(st.sampled_from(list(Status))) for _ in history.transactions]
    mixed = _with(history, statuses)
    unknown = [n for n, status in enumerate(statuses) if status is Status.INFO]
    for level in ("serializable", "snapshot_isolation", "causal", "read_committed"):
        expected = any(
            ORACLE[level](Small(_with(history, _decided(statuses, chosen))))
            for size in range(len(unknown) + 1)
            for chosen in combinations(unknown, size)
        )
        assert isinstance(decide(mixed, level), Holds) == expected, level


@given(histories(), st.lists(st.sampled_from([None, 1, 2]), min_size=16, max_size=16))
def test_of_equal_values_any_may_have_been_read(history: Transactions, few: list[Any]) -> None:
    """A level is kept if it is kept for some choice of whose write each read saw."""

    def fewer(value: Any) -> Any:
        return None if value is None else few[4 * value[0] + value[1]]

    equal = _with_values(history, lambda _, access: fewer(access.value))
    sources = {
        (number, at): [v for v in _sources(history, number, at) if fewer(v) == fewer(access.value)]
        or [access.value]
        for number, transaction in enumerate(history.transactions)
        for at, access in enumerate(transaction.accesses)
    }
    for level in ("serializable", "snapshot_isolation", "causal", "read_committed"):
        expected = any(
            ORACLE[level](Small(_with_values(history, lambda place, _, told=told: told[place])))
            for chosen in product(*sources.values())
            for told in [dict(zip(sources, chosen, strict=True))]
        )
        assert isinstance(decide(equal, level), Holds) == expected, level


EQUAL = st.lists(
    st.lists(st.tuples(st.sampled_from("xy"), st.integers(0, 2)), min_size=1, max_size=3),
    min_size=2,
    max_size=3,
)


@given(EQUAL, st.permutations(range(4)), st.lists(st.integers(0, 2), min_size=4, max_size=4))
def test_of_equal_elements_any_may_stand_in_a_list(
    plan: list[list[tuple[str, int]]], order: list[int], sessions: list[int]
) -> None:
    """Transactions append 1 or 2, or read (0), in an order that is perhaps not that of the record."""
    lists: dict[str, tuple[int, ...]] = {"x": (), "y": ()}
    done: dict[int, tuple[Access, ...]] = {}
    for number in (n for n in order if n < len(plan)):
        done[number] = ()
        for key, value in plan[number]:
            lists[key] += (value,) if value else ()
            done[number] += (Append(key, value) if value else ReadList(key, lists[key]),)
    made = tuple(
        Transaction(n, sessions[n], done[n], Status.OK, None, None) for n in range(len(plan))
    )
    kept = {(a, b) for a, b in combinations(range(len(plan)), 2) if sessions[a] == sessions[b]}
    for level, before in (("serializable", kept), ("pl_3", set[tuple[int, int]]())):
        expected = any(
            all(order.index(a) < order.index(b) for a, b in before) and _runs(made, order)
            for order in permutations(range(len(plan)))
        )
        assert isinstance(decide(Transactions(made), level), Holds) == expected, level


def _runs(transactions: tuple[Transaction, ...], order: tuple[int, ...]) -> bool:
    """Do they read what they did, one after the other?"""
    lists: dict[Any, tuple[Any, ...]] = {}
    for access in (access for number in order for access in transactions[number].accesses):
        known = lists.get(access.key, ())  # type: ignore[union-attr]
        if isinstance(access, Append):
            lists[access.key] = (*known, access.value)
        elif isinstance(access, ReadList) and access.values != known:
            return False
    return True


def _with_values(
    history: Transactions, value: Callable[[tuple[int, int], Any], Any]
) -> Transactions:
    return Transactions(
        tuple(
            replace(t, accesses=tuple(
                replace(a, value=value((number, at), a)) for at, a in enumerate(t.accesses)
            ))
            for number, t in enumerate(history.transactions)
        )
    )  # fmt: skip


def _sources(history: Transactions, number: int, at: int) -> list[Any]:
    """All that an access can have seen, if it saw another's write or what was there first."""
    *before, access = history.transactions[number].accesses[: at + 1]
    if isinstance(access, Write) or any(
        isinstance(a, Write) and a.key == access.key for a in before
    ):
        return []
    others = (t for t in history.transactions if t.id != number)
    written = [
        a.value for t in others for a in t.accesses if isinstance(a, Write) and a.key == access.key
    ]
    return [None, *written]


def _with(history: Transactions, statuses: list[Status]) -> Transactions:
    pairs = zip(history.transactions, statuses, strict=True)
    return Transactions(tuple(replace(t, status=status) for t, status in pairs))


def _decided(statuses: list[Status], committed: tuple[int, ...]) -> list[Status]:
    return [
        Status.FAIL if status is Status.INFO and n not in committed
        else Status.OK if n in committed else status
        for n, status in enumerate(statuses)
    ]  # fmt: skip


def test_all_histories_of_three_small_transactions() -> None:
    """Each reads one key and writes one, of two keys, in every session and with every value."""
    count = 0
    for shape in product("xy", repeat=6):
        keys = list(zip(shape[:3], shape[3:], strict=True))
        options = [
            [None, *(n for n, (_, w) in enumerate(keys) if w == read and n != number)]
            for number, (read, _) in enumerate(keys)
        ]
        for seen, sessions in product(product(*options), [(0, 1, 2), (0, 0, 1)]):
            count += 1
            assert_right(_history(keys, seen, sessions))
    assert count > 1000


def _history(
    keys: list[tuple[str, str]], seen: tuple[Any, ...], sessions: tuple[int, ...]
) -> Transactions:
    return Transactions(
        tuple(
            Transaction(
                n, sessions[n], (Read(read, seen[n]), Write(write, n)), Status.OK, 3 * n, 3 * n + 4
            )
            for n, (read, write) in enumerate(keys)
        )
    )


@given(histories())
def test_a_level_that_holds_has_those_that_it_implies(history: Transactions) -> None:
    verdicts = {level: decide(history, level) for level in LEVELS}
    for level, verdict in verdicts.items():
        if isinstance(verdict, Holds):
            weaker = {name: verdicts[name] for name in implied(level)}
            assert all(isinstance(v, Holds) for v in weaker.values()), (level, weaker)


@given(histories())
def test_all_levels_are_what_each_is_by_itself(history: Transactions) -> None:
    """What follows may be known where the level alone would be open."""
    for finding in check_all(read_history(history), None):
        own = decide(history, finding.guarantee)
        assert type(own) is type(finding.verdict) or isinstance(own, Undecided)


@given(histories())
def test_the_strongest_imply_none_of_each_other(history: Transactions) -> None:
    every = check_all(read_history(history), None)
    for one, other in product(strongest(every, implied), repeat=2):
        assert one not in implied(other)


@st.composite
def lists(draw: st.DrawFn) -> Transactions:
    """The same on lists: what is read of a key is a beginning of one order of its appends."""
    plan: Plan = draw(PLANS)
    appended = {
        key: [(n, at) for n, (_, accesses, *_) in enumerate(plan)
              for at, (k, writes) in enumerate(accesses) if writes and k == key]
        for key in "xy"
    }  # fmt: skip
    order = {key: draw(st.permutations(values)) for key, values in appended.items()}
    made = []
    for number, (session, accesses, *_) in enumerate(plan):
        done: list[Access] = []
        touched: set[str] = set()
        for at, (key, writes) in enumerate(accesses):
            if writes:
                done.append(Append(key, (number, at)))
                touched.add(key)
            elif key not in touched:
                length = draw(st.integers(0, len(order[key])))
                done.append(ReadList(key, tuple(order[key][:length])))
        made.append(Transaction(number, session, tuple(done), Status.OK))
    return Transactions(tuple(made))


@given(lists())
def test_a_known_order_of_versions_only_adds_violations(history: Transactions) -> None:
    """A list is a register whose value is its last element, with more known of the order."""
    for level in ("serializable", "snapshot_isolation", "prefix_consistency", "causal"):
        if isinstance(decide(history, level), Holds):
            assert isinstance(decide(_registers(history), level), Holds), level


def _registers(history: Transactions) -> Transactions:
    return Transactions(
        tuple(
            Transaction(t.id, t.session, tuple(map(_register, t.accesses)), t.status)
            for t in history.transactions
        )
    )


def _register(access: Access) -> Access:
    match access:
        case ReadList(key, values):
            return Read(key, values[-1] if values else None)
        case Append(key, value):
            return Write(key, value)
        case _:
            return access


@pytest.mark.parametrize("level", ["strict_serializable", "strong_snapshot_isolation"])
def test_real_time_is_asked_for_only_where_it_could_order_two(level: str) -> None:
    def transactions(*ended: tuple[Status, int | None]) -> Transactions:
        return Transactions(
            tuple(
                Transaction(n, n, (Write("x", n),), status, begun, None)
                for n, (status, begun) in enumerate(ended)
            )
        )

    assert isinstance(decide(transactions((Status.OK, None), (Status.OK, None)), level), Undecided)
    for none in (), ((Status.OK, None),), ((Status.INFO, 0), (Status.INFO, 1)):
        assert isinstance(decide(transactions(*none), level), Holds)


#: Whichever of `a p` and `b p` comes first, and of `a q` and `b q`, a cycle of two overwritings is
#: closed, and a different one each time. A row is a reader: the writers that it read from.
READERS = (
    ("a p", "b q"), ("a q", "b p"),  # both a first
    ("a p", "a q"), ("b q", "b p"),  # a p and b q first
    ("b p", "b q"), ("a q", "a p"),  # b p and a q first
    ("b p", "a q"), ("b q", "a p"),  # both b first
)  # fmt: skip


def _each_order_has_its_cycle(rows: tuple[tuple[str, str], ...]) -> Transactions:
    """The first is read on the key that both write, the second on a key of its own."""
    writes: dict[str, list[Access]] = {name: [] for name in ("a p", "b p", "a q", "b q")}
    for name, done in writes.items():
        done.append(Write(name[-1], name))
    readers = []
    for n, (one, other) in enumerate(rows):
        writes[other].append(Write(n, other))
        accesses = (Read(one[-1], one), Read(n, other))
        readers.append(Transaction(f"reader {n}", n, accesses, Status.OK))
    writers = [Transaction(n, n, tuple(done), Status.OK) for n, done in writes.items()]
    return Transactions((*writers, *readers))


@pytest.mark.parametrize("level", ["serializable", "snapshot_isolation"])
def test_where_no_order_of_versions_is_left_the_verdict_says_of_which(level: str) -> None:
    verdict = decide(_each_order_has_its_cycle(READERS), level)
    assert isinstance(verdict, Violated)
    assert verdict.anomaly == "G2-item in every version order"
    assert set(verdict.involved) == {"a p", "b p", "a q", "b q"}
    assert "4 dependency cycles" in verdict.sentences[-1]


@pytest.mark.parametrize("level", ["serializable", "snapshot_isolation"])
def test_no_time_is_no_verdict(level: str) -> None:
    assert isinstance(decide(_each_order_has_its_cycle(READERS), level, 1e-9), Undecided)


def test_without_one_of_the_cycles_an_order_is_left() -> None:
    for start in range(0, len(READERS), 2):
        rows = READERS[:start] + READERS[start + 2 :]
        assert isinstance(decide(_each_order_has_its_cycle(rows), "serializable"), Holds)


def test_snapshots_of_blind_writes_need_no_search() -> None:
    """Of two that write the same key one commits before the other starts: some order of all does it."""
    made = history(2_000, sessions=20, accesses=15, keys=10_000, reads=0.0)
    assert isinstance(decide(made, "snapshot_isolation", 10.0), Holds)


def test_of_many_readers_and_writers_of_one_key_each_is_looked_at_once() -> None:
    """Whoever read nothing comes before whoever wrote: there are a million such pairs."""
    made = [
        Transaction(n, n, (Write("x", n) if n % 2 else Read("x", None),), Status.OK)
        for n in range(2_000)
    ]
    facts = read_history(Transactions(tuple(made)))
    assert sum(map(len, known_edges(facts, WHOLE, Orders()).out)) < 3 * len(made)
    for level in ("read_uncommitted", "snapshot_isolation", "serializable"):
        assert isinstance(named(facts, level), Holds)


def test_versions_of_few_keys_are_read_in_an_order_of_their_own() -> None:
    """Without the order of sessions a thousand writers may come in any order that the readers allow."""
    writes = [Transaction(n, n % 20, (Write(n % 10, n),), Status.OK) for n in range(1_000)]
    reads = [
        Transaction(1_000 + n, n % 20, (Read(n % 10, n * 37 % 100 * 10 + n % 10),), Status.OK)
        for n in range(1_000)
    ]
    assert isinstance(decide(Transactions((*writes, *reads)), "pl_3", 10.0), Holds)


def test_an_order_is_found_where_neither_time_nor_sessions_tell_it() -> None:
    made = by_session(history(2_000, sessions=25, accesses=8, keys=4_000)).transactions
    alone = tuple(replace(one, session=one.id) for one in made)
    assert isinstance(decide(Transactions(alone), "serializable", 25.0), Holds)
