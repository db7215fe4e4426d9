"""The standard components keep their guarantees whatever code calls them."""

import pytest

from tests.support.common import words

#: Code that runs `{call}` once with each value of `v` in 0..1.
CALLERS = {
    "handler": "start {{ if {first} {{ for v in 0..1 {{ send Go(v) to self }} }} }}\n"
    "on Go(v) when {ready} {{ {call} }}",
    "one process": "process {{ if {first} {{ for v in 0..1 {{ await {ready}; {call} }} }} }}",
    "two processes": "process v[2] {{ if {first} {{ {exclusive} }} }}",
}
BROADCAST = """import "std/broadcast.dsm"
message Go(v: 0..1)
role Peer[2] {{
  use net: {component}<Peer, 0..1> {{ const POSTS = 2 }}
  stable got: seq<0..1, 3> = []
  {caller}
  on net.deliver(_, payload) {{ got += payload }}
}}
invariant once {{ forall p in Peer: p.got.len < 2 or p.got == [0, 1] or p.got == [1, 0] }}
quiescent agreement {{ forall p, q in Peer: p.up implies forall v in q.got: v in p.got }}
quiescent delivered {{ Peer.1.up implies forall p in Peer: not p.up or p.got.len == 2 }}
"""
SAME_ORDER = """invariant same_order {
  Peer.1.got == [] or Peer.2.got == [] or Peer.1.got[0] == Peer.2.got[0]
}"""
RETRY = """import "std/retry.dsm"
message Go(v: 0..1)
var turn: mutex
role Shop {{
  use rpc: Retry<Shop, Bank, 0..1> {{ const REQUESTS = 2 }}
  {caller}
}}
role Bank {{
  use rpc: Retry<Shop, Bank, 0..1> {{ const REQUESTS = 2 }}
  stable log: seq<0..1, 3> = []
  on rpc.deliver(_, payload) {{ log += payload }}
}}
quiescent exactly_once {{ Bank.1.log == [0, 1] or Bank.1.log == [1, 0] }}
"""


def list_failed(report):
    found = words(report)
    assert found
    return [name for name, word in found.items() if word != "holds"]


@pytest.mark.not_in_ci(but=["ReliableBroadcast-handler", "ReliableBroadcast-one process"])
@pytest.mark.parametrize("caller", CALLERS)
@pytest.mark.parametrize("component", ["ReliableBroadcast", "CausalBroadcast"])
def test_broadcast(checked, component, caller):
    call = "net.post(v)"
    code = CALLERS[caller].format(first="self == Peer.1", ready="true", call=call, exclusive=call)
    text = BROADCAST.format(component=component, caller=code)
    text += SAME_ORDER if component == "CausalBroadcast" else ""
    assert not list_failed(checked(text, "crash Peer at most 1"))


@pytest.mark.parametrize("caller", CALLERS)
def test_retry(checked, caller):
    ready, call = "rpc.can_request()", "rpc.request(Bank.1, v)"
    exclusive = f"lock turn {{ await {ready}; {call} }}"
    code = CALLERS[caller].format(first="true", ready=ready, call=call, exclusive=exclusive)
    faults = "lose rpc.Request, rpc.Ack at most 1; duplicate rpc.Request at most 1"
    assert not list_failed(checked(RETRY.format(caller=code), faults))


def test_a_request_from_a_callback_does_not_overtake_that_of_a_process(checked):
    code = """process { rpc.request(Bank.1, 0) }
    on rpc.done(_, v) { if v == 0 { rpc.request(Bank.1, 1) } }"""
    assert not list_failed(checked(RETRY.format(caller=code)))


@pytest.mark.parametrize("component", ["ReliableBroadcast", "CausalBroadcast"])
@pytest.mark.parametrize("caller", ["action go when not tried", "process"])
def test_an_origin_may_restart_within_post(checked, component, caller):
    code = f"""stable tried: bool = false
    var posting: bool = false
    {caller} {{
      if self == Peer.1 and not tried {{ tried := true; posting := true; net.post(0); posting := false }}
    }}"""
    text = BROADCAST.format(component=component, caller=code)
    # A restart within a handler could skip a delivery, and only a process lets one run during `post`.
    flag = "between steps" if caller == "process" else ""
    found = words(checked(text, f"restart Peer.1 at most 1 {flag} when posting"))
    assert found["agreement"] == "holds"
