"""The histories that are measured, and what is asked of each."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from bench.real_systems.histories.clients import Clients, registers, swaps, telling, texts
from bench.real_systems.histories.stores import by_session, history
from bench.real_systems.histories.table import Row
from dsmc.base.frozen import Frozen, replace
from dsmc.histories.budget import Budget
from dsmc.histories.check import check
from dsmc.histories.formats.reading import read_operations
from dsmc.histories.isolation.levels import decide_facts
from dsmc.histories.isolation.reading import read_history
from dsmc.histories.model import Operations, Transactions
from dsmc.histories.objects import SPECIFICATIONS

#: So many times as long as it may take is waited for a verdict.
PATIENCE = 2

# ---------------------------------------------------------------- operations


class Asked(Frozen):
    """The object that operations are on, how they are made, and how many seconds they may take."""

    object: str
    made: Callable[[], Operations]
    most: float


OPERATIONS: dict[str, Asked] = {
    "64 pending writes": Asked(
        "register",
        lambda: Clients("register", registers(5), clients=10, pending=64).history(400),
        10.0,
    ),
    "84 pending, with cas": Asked(
        "cas_register",
        lambda: Clients("cas_register", swaps(5), clients=10, pending=84).history(600),
        10.0,
    ),
    "50 clients, a register": Asked(
        "cas_register",
        lambda: Clients("cas_register", telling, clients=50, pending=100).history(2_000),
        5.0,
    ),
    "50 clients, 10 keys": Asked(
        "kv", lambda: Clients("kv", texts, clients=50, keys=10).history(2_000), 5.0,
    ),
    "50 clients, one key": Asked(
        "kv", lambda: Clients("kv", texts, clients=50).history(2_000), 5.0,
    ),
    "50 clients, one key, bad": Asked(
        "kv", lambda: stale(Clients("kv", texts, clients=50).history(2_000)), 10.0,
    ),
}  # fmt: skip


def stale(made: Operations) -> Operations:
    """The same, but that the last read returns what the first one did."""
    reads = [one for one in made.operations if one.f == "get"]
    late = replace(reads[-1], result=reads[0].result)
    return Operations(tuple(late if o is reads[-1] else o for o in made.operations))


def of_operations(name: str) -> Iterator[Row]:
    """Is what clients got of a simulated object linearizable?"""
    asked = OPERATIONS[name]
    yield _linearizable(name, asked.made(), asked.object, asked.most)


def _linearizable(name: str, made: Operations, object: str, most: float) -> Row:
    began = time.perf_counter()
    verdict = check(made, "linearizable", SPECIFICATIONS[object](), Budget(PATIENCE * most))
    seconds = time.perf_counter() - began
    return Row(name, len(made.operations), "linearizable", verdict, seconds, most)


def of_recorded(_: str) -> Iterator[Row]:
    """The logs of etcd that Jepsen recorded: the slowest."""
    folder = os.environ.get("DSMC_ETCD_LOGS")
    paths = sorted(Path(folder).glob("*.log")) if folder else []
    found = [_linearizable(p.stem, read_operations(p), "cas_register", 2.0) for p in paths]
    yield from sorted(found, key=lambda row: -row.seconds)[:3]


# ---------------------------------------------------------------- transactions

WEAK = ("read_committed", "read_atomic", "causal")
STRONG = ("snapshot_isolation", "serializable", "pl_3")
EVERY = (*WEAK, *STRONG, "strict_serializable")
#: At most so many seconds, for 10,000 transactions and for lists.
QUICK, SLOW, LONG = 5.0, 120.0, 60.0
LISTS: dict[str, object] = {"sessions": 20, "accesses": 4, "keys": 20, "lists": True}
GENERAL: dict[str, object] = {"sessions": 25, "accesses": 8, "keys": 10_000}


class Stored(Frozen):
    """So many transactions of a store, and the levels that are asked for."""

    count: int
    shape: dict[str, object]
    levels: tuple[str, ...] = (*WEAK, *STRONG)
    told: Callable[[Transactions], Transactions] = lambda made: made

    def made(self) -> Transactions:
        return self.told(history(self.count, **self.shape))  # type: ignore[arg-type]

    def most(self, level: str) -> float:
        """How many seconds a level may take."""
        if self.shape.get("lists"):
            return LONG
        return QUICK if level in WEAK else SLOW


TRANSACTIONS: dict[str, Stored] = {
    "snapshots": Stored(10_000, GENERAL),
    "snapshots, zipf": Stored(10_000, GENERAL | {"skew": 1.0}),
    "snapshots, hot": Stored(10_000, GENERAL | {"keys": 1_000}),
    "snapshots, by session": Stored(10_000, GENERAL, told=by_session),
    "serial": Stored(10_000, GENERAL | {"serial": True}),
    "serial, zipf": Stored(10_000, GENERAL | {"serial": True, "skew": 1.0}),
    "serial, hot": Stored(10_000, GENERAL | {"serial": True, "keys": 1_000}),
    "serial, by session": Stored(10_000, GENERAL | {"serial": True}, told=by_session),
    "lists, snapshots": Stored(100_000, LISTS, EVERY),
    "lists, serial": Stored(100_000, LISTS | {"serial": True}, EVERY),
}


def of_transactions(name: str) -> Iterator[Row]:
    """How long each level takes, with what all of them need first."""
    stored = TRANSACTIONS[name]
    made = stored.made()
    began = time.perf_counter()
    facts = read_history(made)
    needed = time.perf_counter() - began
    for level in stored.levels:
        most = stored.most(level)
        began = time.perf_counter()
        verdict = decide_facts(facts, level, Budget(PATIENCE * most))
        seconds = needed + time.perf_counter() - began
        yield Row(name, stored.count, level, verdict, seconds, most)


CASES: dict[str, Callable[[str], Iterable[Row]]] = {
    "etcd": of_recorded,
    **dict.fromkeys(OPERATIONS, of_operations),
    **dict.fromkeys(TRANSACTIONS, of_transactions),
}
