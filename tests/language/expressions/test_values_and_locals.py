"""Procedure results, mutable locals, enum fields, partial maps, sparse sets, senders and role properties."""

from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.syntax.format import format_source
from dsmc.traces.render.text import render
from tests.support import random_forms
from tests.support.agreement import assert_agree, assert_c_agrees
from tests.support.common import is_many_profile, size, system_of, words
from tests.support.laws.termination import explore_graph
from tests.support.reduced import EAGER, assert_same_answers

pytestmark = pytest.mark.verdicts


@pytest.mark.not_in_ci("process-0")
@pytest.mark.parametrize("seed", range(50 if is_many_profile() else 2))
@pytest.mark.parametrize("style", ["action run when not done", "process"])
def test_random_programs_agree_with_python(style, seed):
    code = random_forms.generate(Random(seed), 5 if style == "process" else 20)
    role = (
        f"role R {{ var seed: 0..2 in 0..2; var done: bool\n{style} {{ {code}; done := true }} }}"
    )
    system = system_of(f"{random_forms.DECLARATIONS}{role}")
    found = assert_agree(system)
    assert not found.decided
    assert found.states > 20 if style == "process" else found.states == 6
    if not seed:
        assert_c_agrees(system)


RPC = """spec rpc
message Get
message Put(v: 0..2)
message Val(v: 0..2)
role Db {
  stable n: 0..2
  on Get { reply Val(n) }
  on Put(v) { n := v }
}
role C[2] {
  proc get(): 0..2 { send Get to Db.1; receive { Val(v) from Db.1 { return v } } }
  process { CALL }
}
quiescent counted { Db.1.n == 2 }
eventually ends { forall c in C: c.finished }
"""


@pytest.mark.parametrize(("faults", "ends"), [("", "holds"), ("crash C at most 1", "violated")])
def test_an_rpc_has_the_states_of_its_expansion(checked, faults, ends):
    by_hand = "send Get to Db.1; receive { Val(v) { send Put(v + 1) to Db.1 } }"
    expected = size(checked(RPC.replace("CALL", by_hand), faults))
    for call in ("let v = get(); send Put(v + 1) to Db.1", "send Put(get() + 1) to Db.1"):
        report = checked(RPC.replace("CALL", call), faults)
        assert size(report) == expected
        assert words(report) == {"counted": "violated", "ends": ends, "no_deadlock": "holds"}


LOCALS = """spec locals
message M(n: 0..2)
role A[2] {
  stable sent: bool
  stable total: 0..3
  action go(p in others) when not sent { sent := true; SEND }
  on M(n) { HANDLE }
  on restart { HOOK }
  invariant small { total < 3 }
}
"""
WITH_LOCALS = {
    "SEND": "var to = self; to := p; var k = 1; send M(k) to to; k += 1; send M(k) to to; require k == 2",
    "HANDLE": "var k = n; k += total; if k > 3 { return }; total := k",
    "HOOK": "var k = total; k := k div 2; total := k",
}
WITHOUT_LOCALS = {
    "SEND": "send M(1) to p; send M(2) to p",
    "HANDLE": "if n + total <= 3 { total += n }",
    "HOOK": "total := total div 2",
}


def fill(text, parts):
    for word, code in parts.items():
        text = text.replace(word, code)
    return text


@pytest.mark.not_in_ci("fifo", "unordered")
@pytest.mark.parametrize("network", ["unordered", "fifo", "synchronous"])
def test_locals_add_no_states_and_keep_symmetry(network):
    text = f"{LOCALS}network {network}\nfaults {{ restart A at most 1 }}"
    system = system_of(fill(text, WITH_LOCALS))
    found, expected = assert_agree(system), assert_agree(system_of(fill(text, WITHOUT_LOCALS)))
    assert (found.states, found.decided) == (expected.states, expected.decided)
    if network == "unordered":
        assert "symmetry" in assert_same_answers(system, EAGER)


def test_a_local_keeps_its_value_after_a_throw(checked):
    text = """spec s
var seen: 0..9
role A { process { var n = 0; try { atomic { n := 1; call: n := 2 } } catch { n += 4 }; seen := n } }
invariant only { seen in {0, 2, 5} }
reachable thrown { seen == 5 }"""
    assert set(words(checked(text, "fail call")).values()) == {"holds", "reachable"}


@pytest.mark.parametrize(
    ("sender", "count"),
    [
        ("self.leader", 1),
        ("self.nobody", 0),
        ("self.known", 1),
        ("others", 2),
        ("P.2", 1),
        ("== peers", 2),
        ("self", 1),
    ],
)
def test_from_a_value(checked, sender, count):
    text = f"""spec s
message M
role Q {{ start {{ send M to P.1 }} }}
role P[3] {{
  var leader: P = P.3; var nobody: option<P>; var known: option<Q> = some(Q.1)
  var peers: set<P> = {{P.1, P.2}}; var got: 0..4
  start {{ send M to P.1 }}
  on M from {sender} {{ got += 1 }}
}}
quiescent accepted {{ P.1.got == {count} }}"""
    assert words(checked(text)) == {"accepted": "holds"}


@pytest.mark.parametrize("network", ["unordered", "fifo"])
def test_each_thread_waits_for_its_own_server(checked, network):
    text = f"""spec s; network {network}
message Get; message Val(v: 0..1)
role Db[2] {{ on Get {{ reply Val(self.index) }} }}
role C {{
  var leader: option<Db>
  on Val from leader? when leader != none {{ assert false }}
  proc get(p: Db): 0..1 {{ send Get to p; receive {{ Val(v) from == p {{ return v }} }} }}
  process w[2] {{ try {{ call: let v = get(Db[w]); assert v == w }} catch {{ skip }} }}
}}"""
    assert set(words(checked(text, "fail call")).values()) == {"holds"}


def test_properties_in_a_role_hold_for_every_node(checked):
    text = """spec s
role A[2] {
  var n: 0..2
  process w[2] { n += 1 }
  process waiter { await self.index == 0 }
  invariant counted { self.finished(w) iff n == 2 }
  invariant first { self.index == 0 or n < 2 }
  transition grows { n >= old(n) and (old(self.finished) implies self.finished) }
  eventually full { n == 2 }
  eventually ends { self.finished }
}"""
    violated = {name for name, word in words(checked(text)).items() if word != "holds"}
    assert violated == {"first", "ends", "no_deadlock"}


VALUES = """spec values
enum Cmd { noop, put(by: P, v: 0..9999) }
message Sync(log: set<Cmd>, index: partial_map<P, Cmd>)
fun size<T>(s: set<T>) = s.len
fun has<K, V>(m: partial_map<K, V>, k: K) = k in m
role P[2] {
  var log: set<Cmd> = {noop}
  var last: map<P, Cmd> = {}
  action write when not last.has(self) {
    last[self] := put(self, 7)
    log += last[self]
    broadcast Sync(log, last) to others
  }
  on Sync(more, _) { log += more; assert size(log) < 3, "too many {entries}" }
}
invariant few { {p.log for p in P}.len <= 2 }
"""


def test_values_in_the_state_and_in_messages():
    system = system_of(VALUES)
    assert assert_agree(system).decided == {"assert_line_14": 3}
    assert_c_agrees(system)
    assert "symmetry" in assert_same_answers(system, EAGER)


def test_traces_show_values_as_written(explained):
    report = explained(VALUES + "invariant idle { P.1 not in P.1.last or noop not in P.1.log }")
    text = "".join(render(result.trace) for result in report.results if result.trace)
    assert "last[P.1]: absent → put(P.1, 7)" in text
    assert "Sync(log: {noop, put(P.1, 7)}, index: [P.1: put(P.1, 7)])" in text
    assert "`P.1 not in P.1.last` is false" in text
    assert "`P.1.log` is {noop, put(P.1, 7)}" in text
    assert "too many {entries}" in text


@pytest.mark.parametrize("style", ["on start", "process"])
def test_calls_in_ranges_maps_and_updates_run_in_order(checked, style):
    text = f"""record R {{ a: 0..9, b: 0..9 }}
    var n: 0..9
    var r: R
    var m: map<0..1, 0..9>
    var s: set<0..9>
    proc draw(): 0..9 {{ n += 1; return n }}
    role A {{ {style} {{
      m := [0: draw(), 1: 0] with [draw() - 1: draw()]
      r := r with {{ b: draw(), a: draw() }}
      for i in draw()..draw() {{ s += i }}
    }} }}
    quiescent ordered {{ m == [0: 1, 1: 3] and r == R(5, 4) and s == {{6, 7}} and n == 7 }}"""
    assert words(checked(text))["ordered"] == "holds"


def test_formatting_keeps_the_forms():
    for text in (VALUES, RPC, fill(LOCALS, WITH_LOCALS)):
        assert format_source("s", text) == text


@pytest.mark.parametrize(
    ("code", "text"),
    [
        ("D209", "action a when p() == 1 { skip }"),
        ("D209", "action a { assert x == 0 or p() == 1 }"),
        ("D209", "action a { while p() == 0 { skip } }"),
        ("D209", "invariant i { p() == 1 }"),
        ("D311", "action a { x := p(1) }"),
        ("D509", "proc q(): bool { return q() }; action a { q() }"),
        ("D520", "proc q(): bool { return }; action a { q() }"),
        ("D520", "proc q(): bool { loop { break } }; role B { process { q() } }"),
        ("D520", "action a { return 1 }"),
        ("D502", "ghost g: bool; action a { if g { let y = p() } }"),
        ("D502", "ghost g: bool; action a { var y = 0; if g { y := 1 }; x := y }"),
        (
            "D405",
            "proc q() { receive { M {} } }; role B { process { l: q() } }; faults { lose reply of l }",
        ),
        ("D324", "action a { var y = none }"),
        ("D321", "action a { if x == 0 { var y = 0 }; let y = 0; y := 1 }"),
        ("D508", "var l: mutex; role B { process { var k = l; lock k { skip } } }"),
        ("D311", "var c: E = put"),
        ("D204", "enum L { nil, cons(tail: L) }"),
        ("D301", "role B { start { send noop to self } }"),
        ("D313", "fun f(e: E) = match e { noop => 0 }"),
        ("D301", "role B { on M from == x { skip } }"),
        ("D301", "var m: partial_map<bool, bool> = [1: true]"),
        ("D301", "var s: set<0..9999>; action a { s += true }"),
        ("D307", "invariant i { max((x, true), (x, false)).1 }"),
        ("D311", "invariant i { M in network(A.1) }"),
        ("D504", "invariant i { A.1.finished }"),
        ("D604", "fun idle() = network.len == 0; action a when idle() { skip }"),
        ("D604", "invariant i { M in network }; faults { duplicate }"),
    ],
)
def test_misuse(lowered, code, text):
    common = "spec s; var x: 0..1; message M; role A {}; enum E { noop, put(v: bool) }"
    with pytest.raises(Mistakes) as error:
        lowered(f"{common}\nproc p(): 0..1 {{ x := 0; return 1 }}\n{text}")
    assert {problem.code for problem in error.value.diagnostics} == {code}


def test_a_wide_tuple_is_sought_in_a_narrow_set():
    text = """var n: 0..2**20 = 1
    var seen: set<(bool, 1..3)> = {(true, 1), (true, 2), (true, 3)}
    action count_up when (true, n) in seen { n += 1 }"""
    assert len(explore_graph(system_of(text))) == 4
