"""A client reaches both sides of `partition servers` only if it needs one server for each operation."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.checker.details import evaluate_configuration

STORE = """message Put
message Stored
message Hint
history h: register<0..1> = 0
role Replica[2] {
  var is_warm: bool = false
  on Put { if is_warm { reply Stored } else { is_warm := true; reply Stored } }
  on Hint { is_warm := true }
}
role Client {
  var members: set<Replica> = Replica
  var home: Replica = Replica.1
  var busy: bool = false
  proc ask(r: Replica) { send Put to r; receive { Stored {} } }
  CODE
}
guarantee available(h)
faults { partition servers at most 1 }
"""
WAIT = "receive { Stored {} }"
BEGIN = "action go(r in Replica) when not busy { busy := true; begin h.write(1); send Put to r; home := r }"
END = "on Stored when busy { busy := false; end h.write }"
MOVE = "\naction move { home := Replica.2 }"
TWICE = "send Put to home; send Put to home"


def write_process(operation):
    return f"process {{ begin h.write(1); {operation}; end h.write }}"


SEVERAL = {
    "a name": write_process(f"let every = Replica; broadcast Put to every; {WAIT}; {WAIT}"),
    "a variable": write_process(f"broadcast Put to members; {WAIT}; {WAIT}"),
    "an index": write_process("for i in 0..1 { ask(Replica[i]) }"),
    "in turn": write_process("ask(Replica.1); ask(Replica.2)"),
    "a new home": write_process("ask(home); home := Replica.2; ask(home)"),
    "a counter": write_process("var i: 0..2 = 0; while i < 2 { ask(Replica[i]); i += 1 }"),
    "a catch": write_process("try { ask(Replica.1); throw } catch { ask(Replica.2) }"),
    "a rival": write_process("ask(home); ask(home)") + MOVE,
    "a rival between sends": write_process(f"{TWICE}; {WAIT}; {WAIT}") + MOVE,
    "a rival in a loop": write_process(f"for i in 0..1 {{ send Put to home }}; {WAIT}; {WAIT}")
    + MOVE,
    "a timer": write_process("ask(Replica[left]); ask(Replica[left])") + "\ntimer left: 0..1 = 1",
    "a stale retry": write_process(
        f"send Put to Replica.2; busy := true; home := Replica.2; {WAIT}; {WAIT}"
    )
    + "\ntimeout again when busy { busy := false; send Put to home }",
    "before begin": f"process {{ send Put to Replica.2; begin h.write(1); ask(home); {WAIT}; end h.write }}",
    "handlers": """on start { begin h.write(1); send Put to Replica.1 }
        on Stored { if busy { end h.write } else { busy := true; send Put to Replica.2 } }""",
}
ONE = {
    "two rounds": write_process("ask(home); ask(home)"),
    "one step": write_process(f"atomic {{ {TWICE} }}; {WAIT}; {WAIT}") + MOVE,
    "a choice": write_process("pick r in Replica; ask(r); ask(r)"),
    "branches": write_process("either { ask(Replica.1) } or { ask(Replica.2) }"),
    "a set of one": write_process(f"broadcast Put to {{home}}; {WAIT}"),
    "no answer": write_process("send Hint to Replica.2; ask(home)"),
    "a reply": write_process(f"send Put to home; receive {{ Stored {{ reply Put }} }}; {WAIT}"),
    "two operations": "process { for r in Replica { begin h.write(1); ask(r); end h.write } }",
    "handlers": f"{BEGIN}\n{END}",
    "a retry": f"{BEGIN}\n{END}\ntimeout again when busy {{ send Put to home }}",
}


def list_unpartitioned(path):
    return evaluate_configuration(*load(path)).unpartitioned


@pytest.mark.parametrize("spelling", SEVERAL)
def test_a_client_that_needs_both_replicas_is_unavailable(spec, spelling):
    path = spec(STORE.replace("CODE", SEVERAL[spelling]))
    report = check(*load(path), Options(properties=("available",), minimise=False))
    assert report.result("available").word == "violated"
    assert not report.configuration.unpartitioned


@pytest.mark.parametrize("spelling", ONE)
def test_a_client_that_needs_one_replica_reaches_both_sides(spec, spelling):
    assert list_unpartitioned(spec(STORE.replace("CODE", ONE[spelling]))) == ("Client",)


COMPONENTS = {
    "rpc": """use rpc: RemoteCall<Client, Replica, bool, bool>
        role Replica[2] { on rpc.serve(c, v) { return v } }
        role Client { proc ask(r: Replica) { rpc.call_until_answered(r, true) }""",
    "retry": """use link: Retry<Client, Replica, bool>
        role Replica[2] { on link.deliver(c, v) { skip } }
        role Client { proc ask(r: Replica) { link.request(r, true); await link.can_request() }""",
}


@pytest.mark.parametrize("component", COMPONENTS)
@pytest.mark.parametrize(
    ("code", "expected"), [(ONE["two operations"], ("Client",)), (SEVERAL["in turn"], ())]
)
def test_requests_are_followed_through_components(spec, component, code, expected):
    text = f"""import "std/{component}.dsm"
        history h: register<0..1> = 0
        faults {{ partition servers at most 1 }}
        {COMPONENTS[component]}\n{code} }}"""
    assert list_unpartitioned(spec(text)) == expected


@pytest.mark.parametrize(
    ("fault", "expected"),
    [("partition", "kv"), ("partition {1} | {2}", "App.3, kv"), ("partition at most 0", None)],
)
def test_the_report_names_what_both_sides_reach(spec, fault, expected):
    text = f"""import "std/store.dsm"
        use kv: Store<1..1, 0..1>
        role App[3] {{ process {{ kv.put(1, 1) }} }}
        faults {{ {fault} }}"""
    lines = evaluate_configuration(*load(spec(text))).describe()
    assert lines.get("both sides of a partition reach") == expected
