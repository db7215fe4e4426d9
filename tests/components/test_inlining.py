"""Components mean the same as their code pasted in."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import Source
from dsmc.checker.api import check, compile_job
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.ir.print import print_system
from dsmc.traces.scenarios.export import export_scenario
from tests.support.agreement import assert_c_agrees, by_reference
from tests.support.common import ROOT, system_of, words
from tests.support.spec_files import check_verdicts, check_warnings, load_files

RELAY = """component Relay<Group, T> {
  const LIMIT = 1
  enum Phase { idle, busy }
  record Packet { sent: 0..LIMIT, value: T }
  message Data(packet: Packet)
  stable sent: 0..LIMIT = 0
  var phase: Phase = idle
  timer wait: 0..1 = 0
  callback deliver(origin: Group, value: T)
  on start { wait := 1 }
  proc post(value: T) {
    sent += 1
    broadcast Data(Packet(sent, value)) to others
  }
  on Data(packet) from origin in Group when packet.sent > 0 {
    self.phase := Phase.busy
    deliver(origin, packet.value)
  }
  timeout rest when wait == 0 and match phase { busy => true, idle => false } { phase := idle }
  invariant bounded { forall p in Group: p.sent <= LIMIT }
}
"""
#: The role and the file declare names that the component uses for its members and locals.
COMPOSED = f"""{RELAY}
role Peer[2] {{
  use relay: Relay<Peer, bool>
  var packet: bool = false
  var origin: bool = false
  var phase: bool = false
  on start {{ origin := true }}
  action go(b in bool) when relay.sent == 0 {{ relay.post(b) }}
  on relay.deliver(_, b) {{ packet := b }}
}}
"""
PASTED = """enum Phase { idle, busy }
message Data(value: bool)
role Peer[2] {
  stable sent: 0..1 = 0
  var phase: Phase = idle
  timer wait: 0..1 = 0
  var got: bool = false
  var started: bool = false
  on start { wait := 1; started := true }
  action go(b in bool) when sent == 0 { sent += 1; broadcast Data(b) to others }
  on Data(b) { phase := busy; got := b }
  timeout rest when wait == 0 and phase == busy { phase := idle }
}
"""


def count(system):
    found = by_reference(system)
    return found.states, found.transitions


@pytest.mark.parametrize(
    "faults",
    [
        "",
        "lose {}Data at most 1; partition at most 1",
        "restart Peer at most 1",
    ],
)
def test_the_state_count_is_that_of_the_pasted_code(faults):
    composed = system_of(f"{COMPOSED}faults {{ {faults.format('relay.')} }}")
    assert count(composed) == count(system_of(f"{PASTED}faults {{ {faults.format('')} }}"))
    if not faults:
        assert_c_agrees(composed)


def test_instances_do_not_interfere(tmp_path):
    (job,) = load_files(
        tmp_path,
        """import "relay.dsm"
        const value = 0
        enum Mine { idle, origin }
        component Outer<G> {
          use nested: Relay<G, 0..1>
          var got: bool = false
          action go when nested.sent == 0 { nested.post(1) }
          on nested.deliver(_, v) { got := v == 1 }
        }
        role Peer[2] {
          use relay: Relay<Peer, bool> { const LIMIT = value + 2 }
          use outer: Outer<Peer>
          var mine: Mine = idle
          on relay.deliver { mine := origin }
        }
        invariant untouched { forall p in Peer: p.mine == idle and p.relay.phase == relay.idle }
        invariant limits { relay.LIMIT == 2 and outer.nested.LIMIT == 1 }
        reachable inner { Peer.1.outer.got and Peer.1.outer.nested.phase == outer.nested.Phase.busy }
        reachable flying { outer.nested.Data(_) in network and relay.Data(_) not in network }
        reachable rests by action outer.nested.rest
        reachable can { enabled(Peer.1.outer.nested.rest) and not enabled(outer.go) }
        """,
        relay=RELAY,
    )
    found = check_verdicts(job)
    assert set(found.values()) == {"holds"}
    assert {"relay.bounded", "outer.nested.bounded", "inner"} < found.keys()
    assert not check_warnings(job)


@pytest.mark.parametrize("name", ["n", "index", "to", "network", "count", "majority"])
@pytest.mark.parametrize(
    "rival", ["role R { use c: C; var NAME: 0..1 = 0 }", "const NAME = 0\nrole R { use c: C }"]
)
def test_a_pattern_in_a_component_binds_although_the_user_has_the_name(tmp_path, name, rival):
    library = f"""component C {{
      message M(v: 0..1)
      var got: 0..1 = 0
      on start {{ send M(1) to self }}
      on M({name}) {{ got := {name} }}
    }}"""
    text = f'import "c.dsm"\n{rival.replace("NAME", name)}\nreachable got {{ R.1.c.got == 1 }}'
    assert "got" in by_reference(compile_job(*load_files(tmp_path, text, c=library))).decided


def test_an_instance_connects_two_roles(tmp_path):
    text = """component Call<A, B> {
      message Ask(n: 0..1)
      invariant alive { self.up }
      role A { on start { broadcast Ask(1) to B } }
      role B { callback answer(n: 0..1): 0..2; var last: 0..2 = 0; on Ask(n) { last := answer(n) } }
    }
    type Back = Server
    role Client { use c: Call<Client, Back> }
    role Server { use c: Call<Client, Back>; on c.answer(n) { return n + 1 } }
    quiescent answered { Server.1.c.last == 2 }"""
    names = ("Client.c.alive", "Server.c.alive", "answered")
    assert check_verdicts(*load_files(tmp_path, text)) == dict.fromkeys(names, "holds")


def test_a_bare_sync_covers_only_its_own_instance(tmp_path):
    text = """component Disk {
      buffered a: bool = false
      buffered b: bool = false
      proc write() { a := true; b := true }
      proc flush() { sync }
    }
    role R {
      use one: Disk
      use two: Disk
      stable done: bool = false
      on start { one.write(); two.write(); one.flush(); done := true }
    }
    faults { restart R at most 1 }
    invariant first { R.1.done implies R.1.one.a and R.1.one.b }
    invariant second { R.1.done implies R.1.two.a }"""
    assert check_verdicts(*load_files(tmp_path, text)) == {"first": "holds", "second": "violated"}


def test_processes_labels_and_events(tmp_path):
    text = """component Worker {
      event worked(n: 0..1)
      var n: 0..1 = 0
      process { try { work: n := 1; emit worked(n) } catch { skip } }
    }
    role R { use a: Worker; use b: Worker; process { skip } }
    faults { fail a.work at most 1 }
    quiescent only_a_fails { R.1.b.n == 1 }
    reachable apart { R.1.at(a.work) and not R.1.at(b.work) }
    reachable failed { R.1.finished and R.1.a.n == 0 }
    scenario order { R.1 step b.work; expect R.1.b.n == 1 and R.1.a.n == 0 }"""
    (job,) = load_files(tmp_path, text)
    assert set(check_verdicts(job).values()) == {"holds"}
    assert [event.name for event in compile_job(job).events] == ["a.worked", "b.worked"]


def test_traces_name_the_source_and_can_be_saved(tmp_path):
    text = f'import "composed.dsm"\n{COMPOSED.replace(RELAY, "")}'
    text += "invariant awake { forall p in Peer: p.relay.phase == relay.busy or not p.packet }"
    (job,) = load_files(tmp_path, text, composed=RELAY)
    trace = check(job).result("awake").trace
    shown = trace.render("text")
    assert "relay.rest   [composed.dsm:19]" in shown
    assert "relay.phase: relay.busy → relay.idle" in shown
    assert "~" not in shown + trace.render("svg")
    saved = export_scenario(job, trace, "main.dsm")
    assert ".relay.rest\n" in saved
    (tmp_path / "saved.dsm").write_text(saved.replace(" impossible {", " {"))
    assert check_verdicts(*load(tmp_path / "saved.dsm"))["awake_regression"] == "holds"


PING = "component Ping<Host> { const N = 1; callback got(n: 0..N); on start { got(N) } }\n"
CALLER = "fun one() = 1\ncomponent C { var n: 0..1 = max(0, one()) }\n"
USE = "use p: Ping<R>; on p.got(n) {}"


@pytest.mark.parametrize(
    ("text", "code", "place"),
    [
        ("role R { use p: Pong }", "D210", "Pong"),
        ("component A { use b: B }\ncomponent B { use a: A }\nrole R { use x: A }", "D211", "A"),
        (f"role R {{ {USE}; action a {{ p.stop_it() }} }}", "D212", "p.stop_it"),
        ("role R { use p: Ping<R> { const M = 2 }; on p.got(n) {} }", "D212", "M"),
        (f"role R {{ {USE}; action a(p in R) {{}} }}", "D203", "p"),
        (f"role R {{ {USE}; action a when p == 1 {{}} }}", "D213", "p"),
        ("role R { use p: Ping<R> }", "D214", "p"),
        (f"role R {{ {USE} ; on p.got(m) {{}} }}", "D214", "p.got(m)"),
        ("role R { use p: Ping<R>; on p.got(1) {} }", "D214", "p.got(1)"),
        ("role R { use p: Ping<R>; on p.got(n) when n > 0 {} }", "D214", "p.got(n)"),
        (f"role R {{ {USE} }}\nrole S {{ on p.got(m) {{}} }}", "D214", "p.got(m)"),
        (f"role R {{ {USE}; var n: bool }}", "D203", "n"),
        (f"role R {{ {USE}; use p: Ping<R> }}", "D202", "p"),
        (f"role R {{ {USE}; var p: bool }}", "D203", "p"),
        (f"role R {{ {USE} }}\nconst p = 1", "D202", "p"),
        (f"role R {{ {USE} }}\nrole S {{ use p: Ping<S>; on p.got(n) {{}} }}", "D215", "p"),
        ("role R { use p: Ping; on p.got(n) {} }", "D216", "Ping"),
        ("role R { use p: Ping<Q>; on p.got(n) {} }", "D201", "Q"),
        ("component C<A> { role A { var x: bool } }\nrole R { use c: C<bool> }", "D217", "c"),
        ("component C { role R { var x: bool } }\nrole R { use c: C }", "D217", "R"),
        ("component C { on start { x := true } }\nrole R { use c: C; var x: bool }", "D201", "x"),
        (
            "component C { on start { self.x := true } }\nrole R { use c: C; var x: bool }",
            "D201",
            "x",
        ),
        (f"role R {{ {USE}; on start {{}}; on start {{ skip }} }}", "D202", "on start { skip }"),
        (f"{CALLER}role R {{ use c: C; fun one() = 0 }}", "D203", "one"),
        ('import "none.dsm"', "D701", '"none.dsm"'),
        ('import "main.dsm"', "D703", '"main.dsm"'),
    ],
)
def test_misuse(tmp_path, text, code, place):
    with pytest.raises(Mistakes) as caught:
        compile_job(*load_files(tmp_path, PING + text))
    assert [(d.code, d.span.text) for d in caught.value.diagnostics] == [(code, place)]
    assert "~" not in str(caught.value)


def test_an_error_in_a_component_points_to_it_and_to_its_use(tmp_path):
    text = 'import "c.dsm"\nrole R { use flag: C<bool> }'
    with pytest.raises(Mistakes) as caught:
        compile_job(*load_files(tmp_path, text, c="component C<T> {\n  var x: T = 1\n}"))
    (error,) = caught.value.diagnostics
    assert str(error.span).endswith("c.dsm:2:14")
    assert [note.span.text for note in error.notes] == ["flag"]


def test_the_new_keywords_are_still_names():
    text = """message use
enum component { callback, use2 }
role callback2 {
  var use: bool = false
  proc callback(component: bool) { use := component }
  on use { callback(use) }
}
use3: true leads to true
record R { low: 0..1 }
const C = R(0)
var x: (C.low) + 1..3
scenario s { use step }
"""
    assert not parse(Source("names", text)).problems
    assert format_source("names", text) == text
    assert format_source("relay", COMPOSED) == COMPOSED


def test_the_two_sets_differ_in_one_line():
    causal, reliable = (
        {
            line
            for line in (ROOT / f"specs/{name}.dsm").read_text().splitlines()[1:]
            if line[:2] not in ("##", "sp")
        }
        for name in ("op_based_set", "op_based_set_reliable")
    )
    assert [line.split()[:2] for line in causal ^ reliable] == [["use", "net:"]] * 2


def test_instances_have_their_own_deadlines_and_parameter_types(tmp_path):
    text = """component Cell<T> {
      timer t: 0..1 = 1
      var value: option<T> = none
      action put(x in T) { value := some(x) }
      deadline expire when t == 0 { t := 1 }
    }
    role R { use a: Cell<bool>; use b: Cell<2..3> }
    scenario both { R.a.put(true); R.1.b.put(3); expect R.1.a.value == some(true) }"""
    names = ("both", "deadline_a.expire", "deadline_b.expire")
    assert check_verdicts(*load_files(tmp_path, text)) == dict.fromkeys(names, "holds")


@pytest.mark.parametrize(("limit", "verdict"), [(2, "holds"), (1, "violated")])
def test_a_refinement_sets_the_constant_of_an_abstract_instance(tmp_path, limit, verdict):
    counter = """component C { const MAX = 2; var n: 0..2 = 0; action up_one when n < MAX { n += 1 } }
    role R { use c: C }\n"""
    text = counter + f'refines other of "other.dsm" {{ const c.MAX = {limit} }}'
    assert check_verdicts(*load_files(tmp_path, text, other=counter)) == {"other": verdict}


def test_the_lowered_text_can_be_read_again(tmp_path):
    system = compile_job(*load_files(tmp_path, 'import "peers.dsm"', peers=COMPOSED))
    assert count(system_of(print_system(system))) == count(system)


ACTING = "var ran: set<Node>\nrecord P { c: bool }\ntype Other = S\n"
SIDES = "component C<A, B> { role A { var v: bool }\nrole B { action a { ran += self } } }\n"
PLAIN = "component C { proc f() { skip }\naction a { ran += self } }\nuse c: C\n"


@pytest.mark.parametrize(
    ("text", "verdict"),
    [
        (SIDES + "use c: C<R, Other>\nrole R {}\nrole S {}", "reachable"),
        (SIDES + "use c: C<R, Node>\nrole R {}\nrole S {}", "unreachable"),
        (
            PLAIN.replace("C {", "C<A, B> {").replace(": C", ": C<R, set<S>>")
            + "role R {}\nrole S {}",
            "unreachable",
        ),
        (SIDES + "use c: C<S, R>\nrole R {}\nrole S {}", "unreachable"),
        (
            PLAIN + "role R { start { c.f() } }\nrole S { var p: P\nstart { p.c := true } }",
            "unreachable",
        ),
        (
            PLAIN
            + "component D { start { c.f() } }\nrole R { start { c.f() } }\nrole S { use d: D }",
            "reachable",
        ),
    ],
)
def test_which_roles_get_an_instance_outside_the_roles(checked, text, verdict):
    assert words(checked(f"{ACTING}{text}\nreachable runs {{ S.1 in ran }}"))["runs"] == verdict


@pytest.mark.parametrize(
    ("body", "faults"),
    [("throw", None), ("here: v := true", "fail c.here"), ("try { v := true } or { skip }", None)],
)
def test_an_exception_ends_only_its_own_on_start(checked, body, faults):
    text = f"""component C {{ var v: bool\non start {{ {body} }} }}
    role R {{ use c: C\nvar v: bool\non start {{ v := true }} }}
    quiescent started {{ R.1.v }}"""
    assert words(checked(text, faults))["started"] == "holds"


def test_a_component_can_have_two_unnamed_processes(checked):
    text = """var n: 0..2
    component C { process { n += 1 }\nprocess { n += 1 } }
    role R { use c: C }
    quiescent both { n == 2 }"""
    assert words(checked(text))["both"] == "holds"
