"""The near-linear checks agree with the general searches."""

from __future__ import annotations

import random
from collections import Counter
from itertools import pairwise

import pytest

from bench.real_systems.histories import stores
from bench.real_systems.histories.scaling import generate
from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget
from dsmc.histories.consistency.workloads import counter_bounds
from dsmc.histories.isolation import deciders
from dsmc.histories.judging import Recorded
from dsmc.histories.linearization.blocks import IMPOSSIBLE
from dsmc.histories.linearization.lazily import found_at_once
from dsmc.histories.linearization.linearizability import Search, Stuck
from dsmc.histories.linearization.narrowing import decided, start_search
from dsmc.histories.model import PENDING, Operation, Operations, Read, Status, Transactions
from dsmc.histories.objects import (
    ILLEGAL,
    SPECIFICATIONS,
    counter,
    grow_set,
    queue,
    unordered_queue,
)
from dsmc.histories.verdict import Holds, Violated
from tests.support.definitions.driving import decide

SEEDS = 600


def simulate(rng, spec, functions, least=-1):
    """A sequential run whose times are perturbed, so that it may not be linearizable."""
    state, found, spread = spec.initial, [], rng.randint(1, 6)
    for n in range(rng.randint(2, 8)):
        f, start = rng.choice(functions), n + rng.randint(0, spread)
        end = None if f != "drain" and rng.random() < 0.2 else start + rng.randint(0, 4)
        arg = {"enqueue": n, "read": None, "dequeue": None, "drain": None}.get(
            f, rng.randint(least, least + 3)
        )
        for step in range(len(state) + 1 if f == "drain" else 1):
            name = f.replace("drain", "dequeue")
            after, result = spec.functions[name].apply(state, arg)
            if spec.name == "unordered_queue" and name == "dequeue" and state:
                result = rng.choice(state)
                after = tuple(value for value in state if value != result)
            state = after if rng.random() < 0.85 else state
            outcome = (PENDING, Status.INFO) if end is None else (result, Status.OK)
            found.append(Operation(len(found), n, None, name, arg, *outcome, start, end, step > 0))
    return sorted(found, key=lambda one: one.invoked)


@pytest.mark.not_in_ci(
    but=["counter-add read-0", "set-add read contains--1", "unordered_queue-enqueue dequeue--1"]
)
@pytest.mark.parametrize(
    ("spec", "functions", "least"),
    [
        (queue(), "enqueue dequeue", -1),
        (queue(), "enqueue enqueue enqueue dequeue drain", -1),
        (unordered_queue(), "enqueue dequeue", -1),
        (unordered_queue(), "enqueue enqueue enqueue dequeue drain", -1),
        (grow_set(), "add read contains", -1),
        (grow_set(), "add remove read contains", -1),
        (counter(), "add read", -1),
        (counter(), "add read", 0),
        (counter(3), "add add read", 1),
    ],
    ids=lambda value: getattr(value, "name", value),
)
def test_quick_checks_agree_with_the_search(spec, functions, least):
    outcomes = Counter()
    for seed in range(SEEDS):
        operations = simulate(random.Random(seed), spec, functions.split(), least)
        order = found_at_once(spec, operations, Budget())
        if order is None:
            order = decided(start_search(spec, operations), Budget())
        violated = isinstance(decided(Search(spec, operations), Budget()), Stuck)
        assert violated == (order is IMPOSSIBLE or isinstance(order, Stuck)), seed
        outcomes[violated] += 1
        if not violated:
            assert {one for one in operations if one.status is Status.OK} <= set(order)
            assert len(set(order)) == len(order)
            assert all(
                order.index(a) < order.index(b)
                for a, b in pairwise(operations)
                if b.goes_on and b in order
            ), seed
            state, now = spec.initial, 0
            for one in order:
                state, now = spec.step(state, one), max(now, one.invoked)
                assert state is not ILLEGAL, seed
                assert now <= one.deadline, seed
    assert min(outcomes[True], outcomes[False]) > SEEDS / 20


def test_counter_bounds_agree_with_the_definition():
    for seed in range(SEEDS):
        operations = simulate(random.Random(seed), SPECIFICATIONS["counter"](), ["add", "read"])
        expected = True
        for read in (one for one in operations if one.f == "read" and one.status is Status.OK):
            adds = [one for one in operations if one.f == "add" and one.invoked <= read.returned]
            options = [(one.arg, one.arg if one.deadline < read.invoked else 0) for one in adds]
            expected &= sum(map(min, options)) <= read.result <= sum(map(max, options))
        assert isinstance(counter_bounds(Operations(tuple(operations))), Holds) == expected, seed


@pytest.mark.parametrize("level", ["si", "ser", "pl_3", "pc", "strong_snapshot_isolation"])
def test_chronological_order_agrees_with_pruning(level, monkeypatch):
    monkeypatch.setattr(deciders, "has_replay", lambda *_: False)
    monkeypatch.setattr("dsmc.histories.isolation.chronological._NEARBY", 3)
    outcomes = set()
    for seed in range(SEEDS // 12):
        rng = random.Random(seed)
        made = list(stores.history(20, sessions=4, accesses=2, keys=3, seed=seed).transactions)
        n = rng.randrange(5, 20)
        older = rng.choice(made[n - rng.randint(1, 5)].accesses)
        made[n] = replace(made[n], accesses=(Read(older.key, older.value), *made[n].accesses))
        history = Transactions(tuple(made))
        history = stores.by_session(history) if seed % 3 == 0 else history
        monkeypatch.setattr(deciders, "LARGE", 1000)
        expected = type(decide(history, level))
        monkeypatch.setattr(deciders, "LARGE", 0)
        assert type(decide(history, level)) is expected, seed
        outcomes.add(expected)
    assert {Holds, Violated} <= outcomes


@pytest.mark.not_in_ci("amounts", "set", "stale read")
@pytest.mark.parametrize(
    ("workload", "guarantee", "object"),
    [
        ("set", "linearizable", None),
        ("queue", "linearizable", None),
        ("registers", "si", None),
        ("amounts", "linearizable", None),
        ("stale read", "linearizable", None),
        ("unordered queue", "linearizable", "unordered_queue"),
    ],
)
def test_long_histories_need_no_general_search(workload, guarantee, object, tmp_path, monkeypatch):
    monkeypatch.delattr(deciders, "Polygraph")
    monkeypatch.delattr(Search, "advance")
    (tmp_path / "history.edn").write_text(generate(workload, 2100))
    (finding,) = Recorded(tmp_path, object=object).judged(guarantee, None)
    assert isinstance(finding.verdict, Violated if workload == "stale read" else Holds)
