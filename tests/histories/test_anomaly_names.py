"""An anomaly gets a specific name only if the history contains that pattern."""

import random

import pytest

from dsmc.histories.budget import Budget
from dsmc.histories.linearization.linearizable import linearizable
from dsmc.histories.model import Operation, Operations, Status
from dsmc.histories.naming import operations, transactions
from dsmc.histories.objects import SPECIFICATIONS
from dsmc.histories.verdict import Holds, Reason, Violated


def name(spec, calls):
    """Each call is its client, method, argument, result, and the times of its two ends."""
    history = [
        Operation(n, client, None, f, arg, result, Status.OK, invoked, returned)
        for n, (client, f, arg, result, invoked, returned) in enumerate(calls)
    ]
    verdict = linearizable(Operations(tuple(history)), spec, Budget())
    return (
        None
        if isinstance(verdict, Holds)
        else operations.name_anomaly("linearizable", history, spec, verdict)
    )


@pytest.mark.parametrize(
    ("kind", "start", "calls", "sentence"),
    [
        (
            "register",
            0,
            [("A", "read", None, 1, 1, 2)],
            "Phantom value: A read 1, which no client had written.",
        ),
        (
            "register",
            0,
            [
                ("A", "write", 1, None, 1, 5),
                ("B", "read", None, 1, 2, 3),
                ("C", "read", None, 0, 4, 6),
            ],
            "Non-monotonic read: C read 0 after B had read the newer value 1.",
        ),
        (
            "cas_register",
            0,
            [("A", "cas", (0, 1), True, 1, 3), ("B", "cas", (0, 2), True, 2, 4)],
            "Lost update: A and B both replaced 0 by compare-and-set.",
        ),
        (
            "counter",
            0,
            [("A", "add", 1, None, 1, 2), ("B", "read", None, 2, 3, 4)],
            "Overcount: B read 2, although all additions together give only 1.",
        ),
        (
            "set",
            frozenset(),
            [("A", "add", 1, None, 1, 2), ("B", "contains", 1, False, 3, 4)],
            "Stale read: B's contains(1) returned false after A's addition of 1 had completed.",
        ),
        (
            "queue",
            (),
            [
                ("A", "enqueue", 1, None, 1, 2),
                ("B", "dequeue", None, 1, 3, 4),
                ("C", "dequeue", None, 1, 5, 6),
            ],
            "Duplicate dequeue: C's dequeue returned 1, which had already been returned to B.",
        ),
        (
            "queue",
            (),
            [
                ("A", "enqueue", 1, None, 1, 2),
                ("A", "enqueue", 2, None, 3, 4),
                ("B", "dequeue", None, 2, 5, 6),
            ],
            "FIFO violation: B's dequeue returned 2 while 1, enqueued earlier by A, was still queued.",
        ),
        (
            "mutex",
            False,
            [("A", "acquire", None, None, 1, 2), ("B", "acquire", None, None, 3, 4)],
            "Mutual exclusion violation: B acquired the lock while A held it.",
        ),
    ],
)
def test_patterns_of_operations(kind, start, calls, sentence):
    assert name(SPECIFICATIONS[kind](start), calls).sentence == sentence


def test_the_cited_operations_and_the_writes_are_a_violation_by_themselves():
    rng, spec, seen = random.Random(1), SPECIFICATIONS["register"](0), set()
    for _ in range(600):
        times = rng.sample(range(10), 10)
        spans = sorted(sorted(times[n : n + 2]) for n in range(0, 10, 2))
        calls = [
            (f"C{n}", *rng.choice([("write", v, None), ("read", None, v)]), *span)
            for n, span in enumerate(spans)
            for v in [rng.randrange(3)]
        ]
        breach = name(spec, calls)
        if breach is not None and breach.is_specific:
            seen.add(breach.name)
            assert name(
                spec, [c for n, c in enumerate(calls) if c[1] == "write" or n in breach.cited]
            )
    assert seen == {"stale read", "non-monotonic read", "phantom value"}


@pytest.mark.parametrize(
    ("anomaly", "edges", "expected"),
    [
        ("G2-item", "rw x, rw y", "write skew"),
        ("G-single", "ww x, rw x", "lost update"),
        ("G-single", "rw x, wr y", "read skew"),
        ("G-single", "rw x, wr x", "non-repeatable read"),
        ("G-single", "rw x, ww y", "anti-dependency cycle"),
        ("G2-item", "rw x, rw y, rw z", "anti-dependency cycle"),
        ("G0", "ww x, ww y", "dirty write"),
    ],
)
def test_shapes_of_cycles(anomaly, edges, expected):
    pairs = [edge.split() for edge in edges.split(", ")]
    reasons = tuple(
        Reason(kind, n, (n + 1) % len(pairs), "", key) for n, (kind, key) in enumerate(pairs)
    )
    assert transactions.name_anomaly(Violated(anomaly, ("",), reasons)).name == expected
