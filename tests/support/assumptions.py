"""Specs with assumptions, each with its state space derived from the manual.

A `Case` shares no code with the lowering passes. Both must reach the same number of states.
"""

from collections.abc import Callable
from itertools import product
from typing import NamedTuple


class Case(NamedTuple):
    text: str
    first: tuple
    successors: Callable


def count_states(case):
    seen, waiting = {case.first}, [case.first]
    while waiting:
        new = set(case.successors(waiting.pop())) - seen
        seen |= new
        waiting += new
    return len(seen)


def put(items, index, value):
    return (*items[:index], value, *items[index + 1 :])


_LATE = 9


class _Timed(NamedTuple):
    period: int | None
    sent: int
    lease: int
    got: frozenset
    flight: tuple
    status: str
    budget: int


def timed(network, fault):
    """Two renewals of a lease. A message is its number and its remaining delay."""
    text = f"""network {network} delay at most 2
message Renew(n: 0..1)
role A {{
  timer period: option<0..1> = some(1)
  var sent: 0..2 = 0
  deadline renew when period == some(0) {{
    send Renew(sent) to B.1
    sent += 1
    period := if sent < 2 then some(1) else none
  }}
}}
role B {{
  timer lease: 0..4 = 4
  stable got: set<0..1> = {{}}
  on Renew(n) {{ lease := 4; got += n }}
}}
faults {{ {fault} }}
reachable lapses {{ B.1.lease == 0 and count(B.1.got) < 2 }}
reachable overtaken {{ B.1.got == {{1}} }}
"""
    arrange = tuple if network == "fifo" else lambda flight: tuple(sorted(flight))

    def tick(s, *parts):
        new = {
            "period": s.period and s.period - 1,
            "lease": s.lease if s.status == "down" else max(s.lease - 1, 0),
            "flight": arrange((n, d if d == _LATE else max(d - 1, 0)) for n, d in s.flight),
        }
        return s._replace(**{part: new[part] for part in parts})

    def successors(s):
        if s.period == 0:
            flight = arrange((*s.flight, (s.sent, 2)))
            yield s._replace(period=None if s.sent else 1, sent=s.sent + 1, flight=flight)
        for i, (n, _) in enumerate(s.flight):
            if s.status == "up" and (i == 0 or network != "fifo"):
                yield s._replace(lease=4, got=s.got | {n}, flight=s.flight[:i] + s.flight[i + 1 :])
        waits = s.period == 0 or (s.status == "up" and any(d == 0 for _, d in s.flight))
        if not waits:
            yield tick(s, "period", "lease", "flight")
        yield s._replace(status="up")
        if s.budget:
            yield from faults(s._replace(budget=0), waits)

    def faults(s, waits):
        kind = fault.partition(" ")[0]
        if kind == "pause":
            yield s._replace(status="paused")
        if kind == "restart":
            yield s._replace(status="down", lease=4)
        for own, other in (("period", "lease"), ("lease", "period")):
            if kind == "drift" and getattr(s, own):
                yield from [tick(s, own)] + [tick(s, other, "flight")] * (not waits)
        for i, (n, d) in enumerate(s.flight):
            instead = {
                "delay": [(n, _LATE)],
                "corrupt": [(1 - n, d)],
                "duplicate": [(n, d)] * 2,
                "lose": [],
            }
            if kind in instead and (kind != "lose" or n == 0):
                yield s._replace(
                    flight=arrange((*s.flight[:i], *instead[kind], *s.flight[i + 1 :]))
                )

    return Case(text, _Timed(1, 0, 4, frozenset(), (), "up", 1), successors)


def late_start(fault):
    """A node with `on start` has a deadline, and a quorum handler for a bounded message."""
    text = f"""message Vote counted delay at most 2
role A {{ start {{ send Vote to B.1 }} }}
role B {{
  timer lease: 0..3 = 3
  stable won: bool = false
  stable expired: bool = false
  on start {{ skip }}
  on 1 of Vote {{ won := true }}
  deadline expire when lease == 0 and not expired {{ expired := true }}
}}
faults {{ {fault} }}
reachable late {{ B.1.lease == 0 and not B.1.won }}
reachable both {{ B.1.won and B.1.expired }}
"""

    def successors(state):
        lease, vote, started, expired, paused, budget = state
        in_flight = isinstance(vote, int)
        is_due = lease == 0 and not expired
        if not paused and not started:
            yield put(state, 2, True)
        if not paused and started:
            yield put(state, 1, "held" if in_flight else "lost" if vote == "lost" else "won")
            yield put(state, 3, expired or is_due)
        if paused or not (is_due or vote in (0, "held")):
            yield (max(lease - 1, 0), max(vote - 1, 0) if in_flight else vote, *state[2:])
        yield put(state, 4, False)
        if budget and fault.startswith("pause"):
            yield (*state[:4], True, 0)
        if budget and fault.startswith("lose") and in_flight:
            yield (lease, "lost", started, expired, paused, 0)

    return Case(text, (3, 2, False, False, False, 1), successors)


def detector(kind):
    """Two nodes note when they suspect each other; one may restart."""
    text = f"""detector {kind}
role P[2] {{
  stable alone: bool = false
  action notice(p in others) when suspects(p) {{ alone := true }}
}}
faults {{ restart P at most 1 between steps }}
reachable split {{ forall p in P: p.alone }}
reachable wrong {{ exists p in P, q in P: q.up and p.suspects(q) }}
"""

    def successors(state):
        down, suspects, alone, stable, budget = state
        yield down, suspects, alone, True, budget
        for p in (0, 1):
            if p == down:
                yield None, (False, False) if kind == "perfect" else suspects, alone, stable, budget
                continue
            if budget:
                yield p, put(suspects, p, False), alone, stable, 0
            if suspects[p]:
                yield down, suspects, put(alone, p, True), stable, budget
            truth = down is not None
            errs = not stable or (kind == "unreliable" and not truth)
            for opinion in (True, False) if errs else (truth,):
                yield down, put(suspects, p, opinion), alone, stable, budget

    return Case(text, (None, (False, False), (False, False), kind == "perfect", 1), successors)


def equal_values():
    """A learner needs two equal votes, and verifies a third signature."""
    text = """message Vote(v: bool) signed
role P[3] { on start { pick v in bool; send Vote(v) to L.1 } }
role L {
  var learnt: option<(bool, bool)> = none
  on 2 of Vote(v) { learnt := some((v, signed(Vote(v), P))) }
}
reachable unanimous { L.1.learnt == some((true, true)) }
invariant majority { forall v in bool: L.1.learnt == some((v, false))
  implies count(p for p in P if signed(Vote(v), p)) >= 2 }
"""

    def successors(state):
        votes, places, learnt = state
        for p, v in product(range(3), (False, True)):
            if places[p] == "unsent":
                yield put(votes, p, v), put(places, p, "sent"), learnt
            if (votes[p], places[p]) == (v, "sent"):
                held = [q for q in range(3) if (votes[q], places[q]) == (v, "held")]
                if held:
                    yield (
                        votes,
                        put(put(places, p, "used"), held[0], "used"),
                        (v, set(votes) == {v}),
                    )
                else:
                    yield votes, put(places, p, "held"), learnt

    return Case(text, ((None,) * 3, ("unsent",) * 3, None), successors)


def workers(fault, may_crash=lambda node, done, waiting: False):
    """Three nodes in two roles each do one of their two jobs."""
    code = """stable done: 0..2 = 0; start { send Job to self; send Job to self }
on Job when done < K { done += 1 }"""
    text = f"""const K = 1
message Job
role A[2] {{ {code} }}
role B {{ {code} }}
faults {{ {fault} }}
reachable extra {{ exists a in A: a.done == 2 }}
reachable stopped {{ exists a in A: a.done == 1 and not a.up }}
reachable both {{ not B.1.up and exists a in A: not a.up }}
"""

    def successors(state):
        nodes, budget = state
        for p, (up, done, limit) in enumerate(nodes):
            if up and done < limit:
                yield put(nodes, p, (up, done + 1, limit)), budget
            if budget and may_crash(p, done, 2 - done):
                yield put(nodes, p, (False, done, limit)), 0
            if budget and fault.startswith("mutate") and done == limit:
                yield put(nodes, p, (up, done + 1, limit)), 0
            if budget and fault.startswith("misconfigure"):
                yield from ((put(nodes, p, (up, done, k)), 0) for k in (0, 2))

    return Case(text, (((True, 0, 1),) * 3, 1), successors)


_TIMING_FAULTS = (
    "",
    "pause B at most 1",
    "restart B at most 1 between steps",
    "drift at most 1",
    "delay at most 1",
    "corrupt at most 1",
    "duplicate at most 1",
    "lose Renew at most 1 when n == 0 and from == A.1 and to == B.1",
)
CASES = {
    **{
        f"{network} {fault.partition(' ')[0]}".strip(): timed(network, fault)
        for network, fault in product(("unordered", "fifo"), _TIMING_FAULTS)
    },
    **{kind: detector(kind) for kind in ("perfect", "eventually perfect", "unreliable")},
    "late start": late_start(""),
    "late start, pause": late_start("pause B at most 1"),
    "late start, lose": late_start("lose at most 1"),
    "equal values": equal_values(),
    "one node": workers("crash A.2", lambda p, *_: p == 1),
    "shared": workers("crash A.1, B at most 1", lambda p, *_: p != 1),
    "condition": workers("crash A, B at most 1 when done == 1", lambda _, done, __: done == 1),
    "cascade": workers("cascade A, B over 1 at most 1", lambda _, __, waiting: waiting > 1),
    "mutate": workers("mutate Job at most 1"),
    "misconfigure": workers("misconfigure K in 0..2 at most 1"),
}
