"""Relations between the verdicts of related specs, which need no oracle."""

from itertools import product
from random import Random

import pytest

from tests.support import agreement
from tests.support.common import is_many_profile, system_of

SEEDS = range(12 if is_many_profile() else 1)


def violations(text):
    return agreement.by_reference(system_of(text)).decided


def receiver(rng):
    """A spec with one invariant against each sequence that `B` could observe."""
    messages = rng.sample(["M(0)", "M(1)", "N"], 3)
    handler = rng.choice(["on M(v) { note(v) }", "on 1 of M(v) as vs { note(max(v for v in vs)) }"])
    logs = enumerate(product(range(3), repeat=3))
    return f"""spec s
        message M(v: 0..1)
        message N
        role A {{ on start {{ {"; ".join(f"send {m} to B.1" for m in messages)} }} }}
        role B {{
          stable log: seq<0..2, 3> = []
          proc note(n: 0..2) {{ if log.len < 3 {{ log += n }} }}
          {handler}
          on N {{ note(2) }}
        }}
        """ + "".join(f"invariant i{i} {{ B.1.log != {list(log)} }}\n" for i, log in logs)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("fault", "other"),
    [
        ("duplicate", "reorder at most 1"),
        ("duplicate", "reorder M"),
        ("duplicate", "reorder N"),
        ("duplicate M", "reorder"),
        ("duplicate", "corrupt at most 1"),
        ("duplicate", "lose at most 1"),
        ("reorder", "duplicate"),
        ("lose", "duplicate"),
        ("restart B", "duplicate at most 1"),
        ("partition heals", "reorder at most 1"),
    ],
)
def test_a_larger_budget_keeps_every_violation(seed, fault, other):
    text = receiver(Random(f"{seed} {fault} {other}")) + "network fifo\n"
    one, two, unlimited = (
        set(violations(f"{text}faults {{ {other}; {fault} {limit} }}"))
        for limit in ("at most 1", "at most 2", "")
    )
    assert set() < one <= two <= unlimited, text


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("faults", ["", "crash A", "restart A at most 1"])
def test_a_weaker_network_keeps_every_violation(seed, faults):
    text = receiver(Random(f"{seed} {faults}")) + f"faults {{ {faults} }}\n"
    synchronous, fifo, unordered = (
        set(violations(f"{text}network {network}"))
        for network in ("synchronous", "fifo", "unordered")
    )
    assert set() < synchronous <= fifo <= unordered, text


# ---------------------------------------------------------------- guarantees and ghost state

NODES = """spec s
{declarations}
role P[2] {{
  stable pc: 0..3 = 0
  ghost crashed: bool = false
  on crash {{ crashed := true }}
  {code}
  {steps}
}}
faults {{ {fault} P at most 1 between steps }}
"""


def delivered_to(live, origin):
    return f"quiescent forall p in P, q in P, m in 0..1: ({origin}) and {live} implies m in p.got"


BROADCAST = (
    """history h: broadcast<0..1>
    var used: set<0..1> = {}
    ghost earlier: map<0..1, set<0..1>>
    ghost causes: map<0..1, set<0..1>>
    fun before(s: seq<0..1, 3>, a: 0..1, b: 0..1): bool = s.len > 1 and s[0] == a and b in s""",
    """ghost sent: set<0..1> = {}
    ghost got: seq<0..1, 3> = []
    ghost skipped: bool = false
    ghost premature: bool = false
    proc cast(m: 0..1) { if m not in used {
      used += m; h.send(m); earlier[m] := sent; causes[m] := sent union {g for g in got}; sent += m
    } }
    proc get(m: 0..1) {
      h.deliver(m)
      skipped := skipped or exists e in earlier[m]: e not in got
      premature := premature or exists e in causes[m]: e not in got
      got += m
    }
    action member when false { get(0) }""",
    [
        "cast(0); get(0)",
        "cast(1)",
        "cast(0); cast(1)",
        "get(1)",
        "require 0 in used; get(0)",
        "require 1 in used; get(1)",
    ],
    {
        "no_duplication(h)": "invariant forall p in P: p.got.len == count({m for m in p.got})",
        "no_creation(h)": "invariant forall p in P: forall m in p.got: m in used",
        "fifo_order(h)": "invariant forall p in P: not p.skipped",
        "causal_order(h)": "invariant forall p in P: not p.premature",
        "total_order(h)": "invariant not exists p, q in P: before(p.got, 0, 1) and before(q.got, 1, 0)",
        "uniform_total_order(h)": "invariant forall i in 0..2: i < P.1.got.len and i < P.2.got.len"
        " implies P.1.got[i] == P.2.got[i]",
        "reliable(h)": delivered_to(
            "not p.crashed", "not q.crashed and (m in q.sent or m in q.got)"
        ),
        "uniform(h)": delivered_to("not p.crashed", "not q.crashed and m in q.sent or m in q.got"),
        "reliable(h, recovered)": delivered_to("p.up", "q.up and (m in q.sent or m in q.got)"),
        "exactly_once(h, recovered)": delivered_to("p.up", "q.up and m in q.sent or m in q.got"),
    },
)
COMMIT = (
    "history h: commit<P>",
    """ghost votes: set<bool> = {}
    ghost decided: set<bool> = {}
    proc vote(v: bool) { h.vote(v); votes += v }
    proc decide(v: bool) { h.decide(v); decided += v }""",
    [
        "vote(true)",
        "vote(true); decide(false)",
        "vote(false)",
        "decide(true)",
        "vote(true); decide(true)",
    ],
    {
        "atomic_commit(h, ac1)": "invariant forall a in P.1.decided, b in P.2.decided: a == b",
        "atomic_commit(h, ac2)": "invariant forall p, q in P: true in p.decided implies q.votes == {true}",
        "atomic_commit(h, ac3)": "invariant forall p in P: (false in p.decided"
        " implies exists q in P: q.crashed or q.votes != {true})",
        "atomic_commit(h, ac4)": "invariant forall p in P: p.decided.len < 2",
        "atomic_commit(h, ac5)": "quiescent forall p in P: p.crashed or p.decided != {}",
        "atomic_commit(h, ac5, recovered)": "quiescent forall p in P: not p.up or p.decided != {}",
        "no_blocking(h)": "quiescent forall p in P: p.crashed or true not in p.votes or p.decided != {}",
        "no_blocking(h, recovered)": "quiescent forall p in P:"
        " not p.up or true not in p.votes or p.decided != {}",
    },
)
REPLICAS = (
    "history h: replicas<1..2, 0..2>\nghost seen: set<(set<1..2>, 0..2)> = {}",
    """stable x: 0..2 = 0
    ghost applied: set<1..2> = {}
    proc put(v: 1..2) { x := v; h.apply(v); h.show(x); applied += v; seen += (applied, x) }
    on restart { h.show(x) }""",
    ["put(1)", "put(2)", "require false", "skip"],
    {
        "convergent(h)": "quiescent forall p, q in P: p.up and q.up implies p.x == q.x",
        "strong_convergence(h)": "invariant forall a, b in seen: a.0 == b.0 implies a.1 == b.1",
    },
)
SAGA = (
    "history h: saga<0..1>",
    """ghost done: seq<0..1, 3> = []
    ghost seen: set<0..1> = {}
    ghost wrong: bool = false
    proc run(n: 0..1) { h.begin; h.step(n); wrong := wrong or n in seen; seen += n; done += n }
    proc undo(n: 0..1) {
      h.compensate(n)
      seen += n
      if n in done {
        wrong := wrong or done.last != n
        done := if done.len < 2 then [] else done[0..done.len - 2]
      }
    }""",
    ["run(0)", "run(1)", "run(0); undo(0)", "undo(1)"],
    {"all_or_compensated(h)": "invariant forall p in P: not p.wrong"},
)
REGISTER = (
    "history h: register<0..1> = 0\nghost latest: 0..1 = 0\nghost stale: bool = false",
    """proc put(v: 0..1) { begin h.write(v); end h.write; latest := v }
    proc get(v: 0..1) { begin h.read; end h.read -> v; stale := stale or v != latest }""",
    ["put(0)", "put(1)", "get(0)", "put(1); get(1)"],
    {"linearizable(h)": "invariant not stale"},
)
#: One writer writes increasing values, so the weaker models all forbid the same: a client going back.
SESSIONS = (
    "history h: register<0..3> = 0\nvar latest: 0..3 = 0\nghost regressed: bool = false",
    """stable alive: bool = true
    on crash { alive := false }
    ghost seen: 0..3 = 0
    proc put() { if alive and self == P.1 {
      latest += 1; begin h.write(latest); end h.write; seen := latest
    } }
    proc get(v: 0..3) { if alive {
      begin h.read; end h.read -> v; regressed := regressed or v < seen; seen := v
    } }""",
    ["put(); get(latest)", "put()", "pick v in 0..latest; get(v)"],
    {
        f"{name}(h)": "invariant not regressed"
        for name in ("sequential", "causal", "causal_memory", "causal_convergent", "pram")
    },
)
FAMILIES = {
    "sessions": SESSIONS,
    "broadcast": BROADCAST,
    "commit": COMMIT,
    "replicas": REPLICAS,
    "saga": SAGA,
    "register": REGISTER,
}


@pytest.mark.not_in_ci("0", "broadcast", "sessions-5", "3")
@pytest.mark.parametrize("seed", range(40 if is_many_profile() else 6))
@pytest.mark.parametrize("family", FAMILIES)
def test_a_guarantee_agrees_with_its_ghost_equivalent(family, seed):
    """Two nodes run random scripts. Both forms must be violated at the same depth, or not at all."""
    declarations, code, events, equivalents = FAMILIES[family]
    rng = Random(seed)
    steps = "\n".join(
        f"timeout t{node}{i} when self == P.{node} and pc == {i} {{ pc += 1; {rng.choice(events)} }}"
        for node in (1, 2)
        for i in range(rng.randint(1, 3))
    )
    text = NODES.format(
        declarations=declarations, code=code, steps=steps, fault=rng.choice(["crash", "restart"])
    )
    names = {}
    for guarantee, equivalent in equivalents.items():
        sort, _, condition = equivalent.partition(" ")
        name = guarantee.replace("(h", "").replace(", ", "_").rstrip(")")
        names[f"ghost_{name}"] = name + "_at_rest" * name.startswith("exactly_once")
        text += f"guarantee {guarantee}\n{sort} ghost_{name} {{ {condition} }}\n"
    found = violations(text)
    assert "no_range_error" not in found
    if "exactly_once_recovered" in found:  # a violated observer stays violated at rest
        del names["ghost_exactly_once_recovered"]
    assert {n: found.get(n) for n in names.values()} == {
        n: found.get(g) for g, n in names.items()
    }, text
