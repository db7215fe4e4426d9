"""Which names are interchangeable, and that they are: every permutation is an automorphism."""

from __future__ import annotations

import pytest
from hypothesis import given

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections.detectors.lost_paths import stores_first_name
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.frontend.project import Job
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.reduce.symmetry.detect import explain_asymmetry, restore_symmetry, symmetry
from dsmc.reduce.symmetry.permute import generators, permuted
from tests.support import automorphisms, plain_search, random_specs, random_systems
from tests.support.common import MODELS, VARIED_SPECS, compile_once, enumerable_jobs, system_of

#: Larger systems are not looked at state by state.
SMALL = 400

S = t.Symbols("S", 3)
A, B = t.Role("A", 2), t.Role("B", 2, 2)
NODES = t.NodeId((A, B))
SWAPPED = {S: (1, 0, 2), B: (1, 0)}


def system(model: str, name: str) -> System:
    path = next(path for path in MODELS if path.stem == model)
    return compile_job(next(job for job in load(path) if job.name == name))


# ---------------------------------------------------------------- values


@pytest.mark.parametrize(
    ("type", "value", "renamed"),
    [
        (S, 0, 1),
        (A, 0, 0),
        (NODES, 1, 1),
        (NODES, 2, 3),
        (t.Int(0, 2), 0, 0),
        (t.Option(S), (1, 1), (1, 0)),
        (t.Option(S), (0,), (0,)),
        (t.Set(S), frozenset({0, 2}), frozenset({1, 2})),
        (t.Map(S, t.BOOL), (True, False, False), (False, True, False)),
        (t.Map(S, S), (0, 0, 2), (1, 1, 2)),
        (t.Map(NODES, t.BOOL), (True, False, True, False), (True, False, False, True)),
        (t.Map(t.Tuple((S, t.BOOL)), t.BOOL), (True, *[False] * 5), (False, False, True, *[False] * 3)),
        (t.Seq(S), (2, 1, 0), (2, 0, 1)),
        (t.Bag(S), (0, 1, 1), (0, 0, 1)),
    ],
)  # fmt: skip
def test_renamed_values(type: t.Type, value: object, renamed: object) -> None:
    assert permuted(type, value, SWAPPED) == renamed


def test_generators() -> None:
    """An exchange and a rotation; of two values only the exchange, of one nothing."""
    assert list(generators(S)) == [{S: (1, 0, 2)}, {S: (1, 2, 0)}]
    assert list(generators(A)) == [{A: (1, 0)}]
    assert list(generators(t.Role("C", 1))) == []


# ---------------------------------------------------------------- what is symmetric

EXPECTED = {
    ("two_phase", "three"): ("RM",),
    ("tcommit", "three"): ("RM",),
    ("alternating_bit", "queues_of_two"): ("Data",),
    ("causal_broadcast", "corrected"): ("Peer",),
    ("causal_broadcast", "keeps_copies"): ("Peer",),
    ("fifo_broadcast", "corrected_loss"): ("Receiver",),
    ("forgetful_commit", "restart"): ("Participant",),
    ("quorum_store", "write_back_elsewhere"): ("Reader", "Replica"),
    ("transfers", "locks_in_order"): ("Teller",),
    ("two_phase_commit", "fenced_restart"): ("Participant",),
    ("chang_roberts", "three"): (),  # integers are no names
    ("ewd840", "three"): (),
    ("saga", "durable_restart"): (),
}


@pytest.mark.parametrize(("model", "job"), EXPECTED)
def test_symmetric_types(model: str, job: str) -> None:
    found = symmetry(system(model, job))
    assert tuple(of.name for of in found.types) == EXPECTED[model, job]
    assert found.reasons == ()


REASONS = {
    ("partition_handler", "bridge"): "`{(Replica.1, Replica.3), (Replica.3, Replica.1)}` is named",
    ("transfers", "deadlock"): "`Teller.2` is named, line 31",
    ("hlc_database", "corrected"): "its values are converted to or from indices, line 39",
}


@pytest.mark.parametrize(("model", "job"), REASONS)
def test_reasons(model: str, job: str) -> None:
    found = symmetry(system(model, job))
    assert found.types == ()
    told = [f"{r.text}, line {r.span.line}" for r in found.reasons]
    assert any(text.startswith(REASONS[model, job]) for text in told), told


def alone(text: str) -> tuple[tuple[str, ...], list[str]]:
    """The symmetric types, and the reasons, of a spec with `symbols S[3]`."""
    found = symmetry(system_of(f"spec s\nsymbols S[3]\n{text}\n"))
    return tuple(of.name for of in found.types), [r.text for r in found.reasons]


FOLD = """var m: map<S, 0..2>; var n: 0..2 = 1
action b(s in S, v in 0..2) {{ m[s] := v }}; action a {{ for s in S {{ {} }} }}"""
SYMMETRIC = (
    "var x: S in S",
    "var m: map<S, 0..3>\naction a { for s in S { m[s] := m[s] + 1 } }",
    "var m: set<S>\nvar n: 0..3\naction a { for s in S { m += s; n += 1 } }",
    "var m: map<S, set<S>>\naction a(q in S) { for s in S { m[s] += q } }",
    "var m: map<S, set<S>>\naction a(q in S) { for s in S { m[q] += s } }",
    "var m: map<S, option<S>>\naction a when exists s in S: m[s] != none and m[s]? == s { skip }",
    "var m: map<S, option<S>>\ninvariant i { forall s in S: m[s]? == s }",
    "var m: map<S, bool>\naction a { for s in S { require m[s] } }",
    "var m: set<S>\naction a { m := {the s in m: true} }",
    "var m: seq<S, 3> = []\naction a(s in S) { for q in m { m += s } }",
    "var m: set<S>\naction a { for s in S { either { m += s } or { skip } } }",
    *(
        FOLD.format(code)
        for code in ("n := max(n, m[s])", "if m[s] < n { n := m[s] }", "if m[s] > 0 { n := 0 }")
    ),
)


@pytest.mark.parametrize("text", SYMMETRIC)
def test_symmetric(text: str) -> None:
    assert alone(text) == (("S",), [])


def test_messages_that_join_others() -> None:
    """Who sends to all what may be duplicated sends in no order."""
    text = """spec s
message M
role A[2] { var n: 0..2 = 0
  timeout t when n == 0 { n := 1; broadcast M to others }
  on M when n == 1 { n := 2 } }
"""
    for faults in ("", "faults { duplicate }", "faults { duplicate M at most 1 }"):
        system = system_of(text + faults)
        assert [of.name for of in symmetry(system).types] == ["A"]
        automorphisms.assert_symmetric(system, SMALL)


ORDER = "the order of a `for` over its values may matter"
EARLY = "may stop before or after an undefined expression"
NOT_SYMMETRIC = {
    "var x: S": "`x` defaults to the first value of its type",
    "var x: S in S\naction a { x := S.1 }": "`S.1` is named",
    "var x: S in S\ninvariant i { x != S.1 }": "`S.1` is named",
    "var m: set<S>\naction a { m := {choose s in S: true} }": "`choose` depends on the order of its values",
    "var m: seq<S, 3> = []\naction a { m := seq(s for s in S) }": "`seq` depends on the order of its values",
    "var x: S in S\naction a { for s in S { x := s } }": ORDER,
    "var m: seq<S, 3> = []\naction a { for s in S { m += s } }": ORDER,
    "var m: map<S, bool>\naction a { for s in S { m[s] := exists q in S: m[q] } }": ORDER,
    "var m: map<S, bool>\nvar n: 0..3\naction a { for s in S { m[s] := n > 1; n += 1 } }": ORDER,
    "var n: -1..1 = 0\nvar m: set<S>\naction a { for s in S { if s in m { n += 1 } else { n -= 1 } } }":
        ORDER,
    "var m: map<S, option<S>>\naction a { for s in S { require m[s]? == s } }": ORDER,
    "var m: map<S, option<S>>\naction a when exists s in S: m[s]? == s { skip }": f"`exists` {EARLY}",
    "var m: map<S, option<S>>\naction a when forall s in S: m[s]? == s { skip }": f"`forall` {EARLY}",
    "var m: map<S, option<S>>\ninvariant i { not forall s in S: m[s]? == s }": f"`forall` {EARLY}",
    "var m: set<S>\naction a { for s in S { if s in m { return } } }": ORDER,
    FOLD.format("if m[s] > 0 { n := 0 } else { n := 1 }"): ORDER,
    FOLD.format("if m[s] > n { n := m[s] }; if m[s] < n { n := m[s] }"): ORDER,
}  # fmt: skip


@pytest.mark.parametrize("text", NOT_SYMMETRIC)
def test_not_symmetric(text: str) -> None:
    types, reasons = alone(text)
    assert types == ()
    assert NOT_SYMMETRIC[text] in reasons


SERVED = """spec served
message Get
message Got(v: 0..1)
history reg: register<0..1>
role Server[2] { on Get { reply Got(0) } }
role Client[2] {
  process {
    begin reg.read
    broadcast Get to Server
    receive { Got(v) { end reg.read -> v } }
  }
}
guarantee linearizable(reg)
"""


PICKS = """spec picks
message Put
role Server[2] {
  var got: bool = false
  on Put { got := true }
}
role Client {
  process {
    pick s in Server
    send Put to s
  }
}
invariant one { not forall s in Server: s.got }
"""
VOTES = """spec votes
history h: commit<Server>
role Server[3] {
  var done: bool = false
  action vote(yes in bool) when not done { done := true; h.vote(yes) }
  action quit when done { h.decide(false) }
}
guarantee atomic_commit(h)
"""
WRITES = """spec writes
symbols V[2]
history reg: register<V>
var held: option<V>
role Client[2] {
  process {
    pick v in V
    begin reg.write(v)
    atomic { held := some(v); end reg.write }
    atomic { begin reg.read; end reg.read -> held }
  }
}
guarantee linearizable(reg)
"""
KEPT = {
    "history": (SERVED, ["Client", "Server"]),
    "crash": (SERVED + "faults { crash Server at most 1 }", ["Client", "Server"]),
    "outage": (VOTES.replace("[3]", "[2]") + "faults { outage Server at most 1 }", ["Server"]),
    "local": (PICKS, ["Server"]),
    "restart": (PICKS + "faults { restart Client at most 1 }", ["Server"]),
    "threads": (
        PICKS.replace("process", "process worker[2]") + "faults { crash Client }",
        ["Server"],
    ),
    "partition": (PICKS + "faults { partition at most 1 }", ["Server"]),
    "commit": (VOTES + "faults { crash Server at most 1 }", ["Server"]),
    "primary": (
        VOTES.replace("when done", "when done and self == Server.1"),
        ["Server.2 to Server.3"],
    ),
    "two named": (
        PICKS.replace("[2]", "[5]") + "invariant i { Server.2.got }",
        ["Server.3 to Server.5"],
    ),
    "values": (WRITES, ["Client", "V"]),
    "sessions": (WRITES.replace("linearizable", "sequential"), ["Client", "V"]),
    "first value": (WRITES.replace("register<V>", "register<V> = V.1"), ["Client"]),
}


@pytest.mark.parametrize("name", KEPT)
def test_lowering_keeps_symmetry(name):
    text, expected = KEPT[name]
    original = system_of(text)
    system = restore_symmetry(original)
    types = symmetry(system).group
    assert [of.name for of in types] == expected
    assert not {reason.type for reason in explain_asymmetry(original)} & set(types)
    automorphisms.assert_symmetric(system, 3_000)
    python, c = (
        plain_search.search(
            PythonMachine(system),
            frozenset(),
            SearchConfig(engine=engine, compiler="tcc"),
            limits=Limits(),
            to_the_end=True,
            watch=None,
            symmetric=types,
        ).statistics
        for engine in ("python", "c")
    )
    assert python.states == c.states < c.unreduced
    assert c.unreduced == len(automorphisms.reachable(PythonMachine(original), 3_000))


@pytest.mark.parametrize("value", ["Server.1", "Server.2"])
def test_a_local_name_can_still_name_a_node(value):
    system = system_of(PICKS.replace("pick s in Server", f"let s = {value}"))
    assert symmetry(restore_symmetry(system)).types == ()
    assert {reason.text for reason in explain_asymmetry(system)} == {f"`{value}` is named"}


#: Code that stores the node `NODE` in a step whose trace does not show the assignment.
UNSHOWN_STORES = {
    "handler": """message M
        role D { start { send M to C } }
        role C { on M { var p: P = NODE; await ready; used := {p} } }""",
    "synchronous": """network synchronous
        message M(p: P)
        role D { action go { send M(NODE) to C } }
        role C { on M(p) { await ready; used := {p} } }""",
}


@pytest.mark.parametrize("name", UNSHOWN_STORES)
@pytest.mark.parametrize("node", ["P.1", "P.2"])
def test_a_stored_first_node_is_no_reset(spec, name, node):
    head = "role P[2] { }\nvar used: set<P>\nvar ready: bool in bool\n"
    (job,) = load(spec(head + UNSHOWN_STORES[name].replace("NODE", node)))
    system = compile_job(job)
    assert symmetry(restore_symmetry(system)).types == ()
    assert stores_first_name(job, system) == (node == "P.1")


def test_only_what_is_asked_for() -> None:
    """A property that names a node counts only if it is asked for."""
    whole = system_of("spec s\nsymbols S[3]\nvar x: S in S\ninvariant i { x != S.1 }\n")
    asked = replace(whole, properties=tuple(p for p in whole.properties if p.name != "i"))
    assert (symmetry(whole).types, symmetry(asked).types) == ((), (t.Symbols("S", 3),))


# ---------------------------------------------------------------- they are automorphisms


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(SMALL))
def test_models(job: Job) -> None:
    automorphisms.assert_symmetric(compile_once(job), SMALL)


@pytest.mark.parametrize("text", SYMMETRIC)
def test_small(text: str) -> None:
    automorphisms.assert_symmetric(system_of(f"spec s\nsymbols S[3]\n{text}\n"), SMALL)


test_random = random_systems.test_of(
    lambda one: automorphisms.assert_symmetric(one, SMALL), random_systems.with_names()
)


@given(random_specs.specs())
def test_random_systems(text: str) -> None:
    """They have no names: nothing is said to be symmetric."""
    assert symmetry(system_of(text)).types == ()
