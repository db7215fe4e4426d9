"""The late replies of `call_until_answered` and `ENDLESS` are discarded, unless something can tell."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.sampling import list_nearest, sample_successors
from dsmc.ir import system as y
from dsmc.ir.access import find_counted_channels
from dsmc.ir.expr import TRUE
from dsmc.reduce.protocol.late_replies import discard_late_replies, find_discardable

ASK = "got := rpc.call_until_answered(Server, {})"
TWICE = f"process {{ {ASK.format(1)}; {ASK.format(2)} }}"


def write(constants="", client=TWICE, rest=""):
    return f"""import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, 1..2, 1..2> {{ {constants} }}
role Client {{ var got: 0..2 = 0; {client} }}
role Server {{ var last: 0..2 = 0; on rpc.serve(_, n) {{ last := n; return n }} }}
{rest}
"""


def list_states(system):
    machine = PythonMachine(system)
    states = list_nearest(
        machine.initial()[0], lambda state: sample_successors(machine, state), 10**5
    )
    return list(map(machine.decode, states))


@pytest.mark.parametrize(
    ("constants", "faults"),
    [
        ("", ""),
        ("const ENDLESS = true", ""),
        ("", "crash Client at most 1"),
        ("const CALLS = 1", ""),
    ],
    ids=["fresh", "reused", "crash", "exceeded"],
)
def test_the_states_differ_only_in_their_replies(lowered, constants, faults):
    system = lowered(write(constants), faults)
    (calls,) = find_discardable(system, ())
    full = list_states(system)
    reduced = list_states(discard_late_replies(system, [calls]))

    def hide_replies(states):
        return {tuple({**state, calls.replies: None}.values()) for state in states}

    assert hide_replies(reduced) == hide_replies(full)
    if "CALLS" in constants:  # a later call accepts them
        assert len(reduced) == len(full)
        return
    assert len(reduced) < len(full)
    for state in reduced:
        (pending,) = state[calls.pending[0]]
        assert all(number in pending for *_, number, _response in state[calls.replies])


INTERFERING = {
    "handler": write(client=f"process {{ {ASK.format(1)} }}; on rpc.Reply(_, n) {{ got := n }}"),
    "property": write(rest="invariant few { network.len < 3 }"),
    "fault": write(rest="faults { cascade Client over 1 }"),
    "delay": write("const DELAY = 1"),
}


@pytest.mark.parametrize("name", INTERFERING)
def test_messages_that_others_use_are_neither_discarded_nor_merged(lowered, name):
    system = lowered(INTERFERING[name])
    assert not system.private_calls
    assert find_counted_channels(system)


@pytest.mark.parametrize("fault", ["lose rpc.Reply at most 1", "duplicate rpc.Reply"])
def test_a_fault_of_a_late_reply_frees_a_timeout(lowered, fault):
    client = """process {
      let first = rpc.call(Server, 1)
      require first == none and not served
      if rpc.call(Server, 2) == none { got := 2 }
    }"""
    spec = write("const SLOW_TIMEOUTS = 1", client, rest="var served: bool = false")
    system = lowered(spec.replace("last := n", "require n == 1; served := true"), fault)
    reduced = discard_late_replies(system, list(find_discardable(system, ())))
    assert any(state["Client.got"] == (2,) for state in list_states(reduced))


@pytest.mark.parametrize(
    ("condition", "is_discarded"), [("response == 1", True), ("1 div (response - 1) == 1", False)]
)
def test_the_condition_of_a_fault_must_be_defined(lowered, condition, is_discarded):
    system = lowered(write(), f"lose rpc.Reply at most 1 when {condition}")
    assert bool(list(find_discardable(system, ()))) == is_discarded


def test_the_pending_numbers_must_be_exact(lowered):
    system = lowered(write())
    assert not list(find_discardable(system, reset=system.private_calls[0].pending))


def test_a_probe_may_ask_for_the_step_that_drops_a_reply(lowered):
    system = lowered(
        write(
            client=f"process {{ {ASK.format(1)} }}; action idle {{ got := 0 }}",
            rest="reachable p by action Client.idle",
        )
    )
    (goal,) = (prop for prop in system.properties if isinstance(prop, y.Fires))
    assert list(find_discardable(system, ()))
    probe = replace(goal, actions=tuple(action.name for action in system.actions))
    assert not list(find_discardable(replace(system, properties=(probe,)), ()))


def test_a_transition_property_still_sees_a_step_without_effect(lowered):
    system = lowered(write(rest="transition moves { Server.last != old(Server.last) }"))
    reduced = discard_late_replies(system, system.private_calls)
    assert any(action.guard == TRUE and not action.body for action in reduced.actions)


def test_replies_that_can_starve_a_request_are_kept_for_liveness(lowered):
    peers = """import "std/rpc.dsm"
use rpc: RemoteCall<Peer, Peer, bool, bool> { const ENDLESS = true }
role Peer[2] {
  var asked: bool = false
  timeout ask(other in Peer) { rpc.call(other, true) }
  on rpc.serve(_, _) { asked := true; return true }
}
"""
    assert list(find_discardable(lowered(peers), ()))
    assert not list(find_discardable(lowered(peers + "eventually p { Peer.1.asked }"), ()))
    assert list(find_discardable(lowered(write(rest="eventually p { Client.got == 2 }")), ()))
