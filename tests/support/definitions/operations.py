"""Consistency models by their definitions, for histories of a few operations.

Linearizability follows Herlihy and Wing (1990), the causal models Bouajjani et al. (2017), and the session
guarantees Terry et al. (1994), with the differences that docs/reference/semantics.md states.
"""

from __future__ import annotations

from itertools import permutations, product
from typing import Any, NamedTuple

from tests.support.histories import subsets
from tests.support.isolation_oracle import acyclic, closure


class Call(NamedTuple):
    """An operation. Its status is `ok`, `fail` or `info`, and with `info` it has no end."""

    session: Any
    key: Any
    method: str
    arg: Any
    start: int
    status: str = "info"
    result: Any = None
    end: int | None = None
    #: When its client crashed or gave up.
    abandoned: int | None = None


def list_outcomes(kind, state, method, arg):
    """Return the pairs of a next state and a result that a sequential object allows."""
    match kind, method:
        case _, "read":
            return [(state, state)]
        case _, "write":
            return [(arg, None)]
        case _, "cas":
            return [(arg[1], True)] if state == arg[0] else [(state, False)]
        case "counter", "add":
            return [(state + arg, None)]
        case "unordered_queue", "dequeue" if state:
            return [(state[:n] + state[n + 1 :], item) for n, item in enumerate(state)]
        case "set" | "pool", "add":
            return [(state | {arg}, None)]
        case _, "remove":
            return [(state - {arg}, None)]
        case _, "contains":
            return [(state, arg in state)]
        case _, "take":
            return [(state - {item}, item) for item in sorted(state)]
        case _, "enqueue":
            return [((*state, arg), None)]
        case _, "dequeue":
            return [(state[1:], state[0] if state else None)]
        case _, "acquire":
            return [] if state else [(True, None)]
        case _, "release":
            return [(False, None)] if state else []
    raise AssertionError(method)


def has_order(calls, before, step, state):
    """Is there a total order of the calls that includes the pairs `before`, and that `step` accepts?"""
    return not calls or any(
        has_order(calls - {call}, before, step, after)
        for call in calls
        if not any((other, call) in before for other in calls)
        for after in step(state, call)
    )


def session_order(calls):
    """A call of unknown outcome may take effect after the later calls of its session."""
    return {
        (a, b)
        for a, b in permutations(calls, 2)
        if a.session == b.session and a.status == "ok" and a.start < b.start
    }


def real_time_order(calls):
    return {(a, b) for a, b in permutations(calls, 2) if a.status == "ok" and a.end < b.start}


def strict_order(calls):
    """After Aguilera and Frølund (2003), a crash or a timeout ends a call as a response does."""
    abandoned = [call for call in calls if call.abandoned is not None]
    ended_earlier = {(a, b) for a in abandoned for b in calls if a.abandoned < b.start}
    return real_time_order(calls) | ended_earlier


def _has_legal_order(calls, kind, initial, order):
    def step(states, call):
        outcomes = list_outcomes(kind, states.get(call.key, initial), call.method, call.arg)
        fitting = (after for after, got in outcomes if call.status == "info" or got == call.result)
        return [{**states, call.key: after} for after in fitting]

    done = frozenset(call for call in calls if call.status == "ok")
    unknown = [call for call in calls if call.status == "info"]
    return any(has_order(done | {*some}, order(calls), step, {}) for some in subsets(unknown))


class Execution:
    """A history of registers in which each read has a source: a write, or None for the initial value."""

    def __init__(self, calls, source):
        self.source = source
        self.calls = frozenset(c for c in calls if c.status == "ok" or c in source.values())
        self.writes = frozenset(call for call in self.calls if call.method == "write")
        self.so = session_order(self.calls)
        self.rf = {(write, read) for read, write in source.items() if write}
        self.co = closure(self.so | self.rf)
        self.sessions = [
            sorted((read for read in source if read.session == name), key=lambda read: read.start)
            for name in {read.session for read in source}
        ]

    def has_view(self, writes, reads, before):
        """Can one replica apply the writes in an allowed order, and serve the reads in between?"""

        def step(held, call):
            if call.method == "write":
                return [{**held, call.key: call}]
            return [held] if held.get(call.key) == self.source[call] else []

        return has_order(frozenset({*writes, *reads}), before | session_order(reads), step, {})

    def has_write_order(self, reads, visible, before):
        """Is there an order of the writes in which each read returns the last one visible to it?"""
        required = set()
        for read in reads:
            rivals = {w for w in visible(read) if w.key == read.key} - {self.source[read]}
            if rivals and self.source[read] is None:
                return False
            required |= {(rival, self.source[read]) for rival in rivals}
        return has_order(self.writes, before | required, lambda *_: [None], None)

    def past(self, read):
        return {write for write in self.writes if (write, read) in self.co}


def _is_causal(e):
    return acyclic(e.co) and all(e.has_view(e.past(read), [read], e.co) for read in e.source)


def _sees(e, visible, is_timed):
    order = set(e.so)
    if is_timed:
        order = real_time_order(e.calls)
        order |= {(a, b) for a, read in e.rf for b in e.writes if (read, b) in order}
    overwrites = {(a, b) for a, b in order if a.key == b.key}
    if not acyclic({(a, b) for a, b in overwrites if a in e.writes and b in e.writes}):
        return False
    return all(e.has_write_order(reads, visible, overwrites) for reads in e.sessions)


def _propagates_in_order(e, dependencies):
    """Each longest sequence of a session's reads that some replica can serve, an orderly one can too."""
    for reads in e.sessions:
        while reads:
            lengths = range(1, len(reads) + 1)
            longest = max(n for n in lengths if e.has_view(e.writes, reads[:n], set()))
            if not e.has_view(e.writes, reads[:longest], dependencies):
                return False
            reads = reads[longest:]
    return True


OF_REGISTERS = {
    "causal": _is_causal,
    "causal_memory": lambda e: (
        acyclic(e.co) and all(e.has_view(e.writes, reads, e.co) for reads in e.sessions)
    ),
    "causal_convergent": lambda e: acyclic(e.co) and e.has_write_order(e.source, e.past, e.co),
    "pram": lambda e: all(e.has_view(e.writes, reads, e.so) for reads in e.sessions),
    "read_your_writes": lambda e, is_timed=False: _sees(
        e, lambda r: {w for w in e.writes if (w, r) in e.so}, is_timed
    ),
    "monotonic_reads": lambda e, is_timed=False: _sees(
        e, lambda r: {w for w, by in e.rf if (by, r) in e.so}, is_timed
    ),
    "monotonic_writes": lambda e: _propagates_in_order(
        e, {(a, b) for a, b in e.so if a in e.writes and b in e.writes}
    ),
    "writes_follow_reads": lambda e: _propagates_in_order(
        e, {(a, b) for a, read in e.rf for b in e.writes if (read, b) in e.so}
    ),
}
OF_ANY_OBJECT = {
    "strict_linearizable": strict_order,
    "linearizable": real_time_order,
    "sequential": session_order,
}


def list_executions(calls, initial):
    reads = [call for call in calls if (call.method, call.status) == ("read", "ok")]
    writes = [call for call in calls if call.method == "write" and call.status != "fail"]
    options = []
    for read in reads:
        equal = [write for write in writes if (write.key, write.arg) == (read.key, read.result)]
        options.append([None, *equal] if read.result == initial else equal)
    return [Execution(calls, dict(zip(reads, one, strict=True))) for one in product(*options)]


def find_violated(calls, kind, initial, names):
    """Return those of the named guarantees that a history violates."""
    executions = list_executions(calls, initial) if kind == "register" else []

    def holds(name):
        if name in OF_ANY_OBJECT:
            return _has_legal_order(calls, kind, initial, OF_ANY_OBJECT[name])
        return any(map(OF_REGISTERS[name], executions))

    return {name for name in names if not holds(name)}
