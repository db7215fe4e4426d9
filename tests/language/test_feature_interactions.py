"""Verdicts where language features meet, derived from the manual."""

import pytest

from tests.support.common import size, words

pytestmark = pytest.mark.verdicts

# ---------------------------------------------------------------- throwing calls

CALLS = """var charges: 0..2 = 0
role Client {{
  var paid: bool = false
  var failed: bool = false
  proc charge(): bool {{ charges += 1; return true }}
  proc remote(): bool {{ {remote} }}
  proc keep(ok: bool) {{ paid := ok }}
  {style} {{ try {{ {body} }} catch {{ failed := true }} }}
}}
reachable charged_and_failed {{ Client.1.failed and charges > 0 }}
reachable only_failed {{ Client.1.failed and charges == 0 }}
reachable paid_and_failed {{ Client.1.failed and Client.1.paid }}
reachable paid {{ Client.1.paid }}
"""


@pytest.mark.parametrize("style", ["on start", "process"])
@pytest.mark.parametrize(
    ("remote", "body"),
    [
        ("return charge()", "call: paid := charge()"),
        ("return charge()", "call: if remote() { paid := true }"),
        ("call: return charge()", "paid := remote()"),
        ("charges += 1; call: return true", "paid := remote()"),
        ("call: if charges == 0 { return charge() }; return false", "paid := remote()"),
    ],
)
def test_a_lost_reply_takes_the_result_with_it(checked, style, remote, body):
    text = CALLS.format(style=style, remote=remote, body=body)
    found = words(checked(text, "lose reply of call at most 1"))
    assert (found["charged_and_failed"], found["paid"]) == ("reachable", "reachable")
    assert (found["paid_and_failed"], found["only_failed"]) == ("unreachable", "unreachable")


@pytest.mark.parametrize("style", ["on start", "process"])
@pytest.mark.parametrize("faults", ["fail call", "fail call; lose reply of call"])
def test_a_failing_return_reaches_the_catch(checked, style, faults):
    text = CALLS.format(style=style, remote="call: return charge()", body="paid := remote()")
    found = words(checked(text, faults))
    assert (found["only_failed"], found["paid_and_failed"]) == ("reachable", "unreachable")
    assert (found["charged_and_failed"] == "reachable") == ("lose" in faults)


@pytest.mark.parametrize("style", ["on start", "process"])
@pytest.mark.parametrize(
    ("block", "verdict"),
    [
        ("if not paid { paid := charge() }", "reachable"),
        ("for i in 0..0 { let ok = charge(); paid := ok }", "reachable"),
        ("atomic { paid := charge() }", "reachable"),
        ("atomic { let ok = charge(); keep(ok); skip; paid := ok }", "unreachable"),
    ],
)
def test_a_call_in_a_labelled_block_can_lose_its_result(checked, style, block, verdict):
    text = CALLS.format(style=style, remote="return true", body=f"call: {block}")
    text += "reachable unnoticed { charges > 0 and Client.1.failed and not Client.1.paid }"
    assert words(checked(text, "lose reply of call at most 1"))["unnoticed"] == verdict


@pytest.mark.parametrize("fault", ["fail call", "lose reply of call"])
def test_nothing_throws_in_the_initial_state(explained, fault):
    text = CALLS.format(style="start", remote="call: return true", body="paid := remote()")
    text = text.replace("  start", "  action again { let ok = remote() }\n  start")
    report = explained(text + "invariant clean { not Client.1.failed }", fault)
    assert words(report)["clean"] == "holds"
    assert "D806" in [warning.code for warning in report.warnings]


def test_the_reply_of_the_outer_call_can_be_lost(checked):
    text = CALLS.format(style="process", remote="return true", body="call: keep(charge())")
    assert words(checked(text, "lose reply of call"))["paid_and_failed"] == "reachable"


def test_a_lost_reply_does_not_reach_a_local(checked):
    body = "var seen = false; try { call: seen := charges == 0 } catch { paid := seen; failed := true }"
    text = CALLS.format(style="process", remote="return true", body=body)
    found = words(checked(text, "lose reply of call"))
    assert (found["only_failed"], found["paid_and_failed"]) == ("reachable", "unreachable")


def test_a_call_whose_reply_is_lost_still_interleaves(checked):
    text = """var n: 0..2 = 0
        role T[2] {
          var failed: bool = false
          proc add() { let old_ = n; n := old_ + 1 }
          process { try { call: add() } catch { failed := true } }
        }
        reachable lost_update { n == 1 and forall t in T: t.failed }"""
    assert words(checked(text, "lose reply of call at most 2"))["lost_update"] == "reachable"


# ---------------------------------------------------------------- slow synchronous receivers

WRITES = """message Write synchronous
message Relay synchronous
message Go
role Client {{ {client} }}
role Proxy {{ on Relay {{ send Write to Store.1 }} }}
role Store[2] {{
  stable stored: bool = false
  on Write {{ stored := true }}
}}
eventually written {{ Store.1.stored }}
quiescent at_rest {{ Store.1.stored }}
"""


@pytest.mark.parametrize(
    "client",
    [
        "on start { send Write to Store.1 }",
        "on start { send Relay to Proxy.1; return }",
        "process { send Write to Store.1 }",
        "start { send Go to self }; on Go { send Write to Store.1 }",
    ],
)
@pytest.mark.parametrize(("node", "verdict"), [(1, "violated"), (2, "holds")])
def test_a_step_that_waits_for_a_slow_receiver_is_not_fair(checked, client, node, verdict):
    found = words(checked(WRITES.format(client=client), f"slow Store.{node}"))
    assert (found["written"], found["at_rest"]) == (verdict, verdict)


@pytest.mark.parametrize("fault", ["fail call at most 1", "crash Proxy at most 1"])
def test_a_slow_receiver_forces_no_other_fault(checked, fault):
    client = """var sent: bool = false
        on start { try { call: send Relay to Proxy.1 } catch { skip }; sent := true }"""
    text = WRITES.format(client=client).replace("Store.1.stored", "Client.1.sent")
    results = checked(text, f"slow Store.1; {fault}").results
    assert [[step.fault for step in r.trace.steps[1:]] for r in results] == [["slow"], ["slow"]]


@pytest.mark.parametrize("fault", ["slow", "omit send", "omit receive"])
def test_a_fault_condition_does_not_read_erased_variables(checked, fault):
    text = """message Ping
        role Server {
          var load: option<0..1> = none
          var got: bool = false
          start { load := some(1); send Ping to self }
          on restart { load := some(1) }
          on Ping { got := true }
        }
        quiescent arrives { Server.1.got }"""
    faults = f"restart Server at most 1 between steps; {fault} Server when load? > 0"
    assert words(checked(text, faults)) == {"arrives": "violated"}


def test_a_slow_receiver_can_still_receive(checked):
    """Started or not, and slow or not; each state has one step for each of these that is open."""
    text = WRITES.format(client="on start { send Write to Store.1 }").partition("eventually")[0]
    assert size(checked(text, "slow Store.1")) == (4, 4)


# ---------------------------------------------------------------- quorums of several roles


@pytest.mark.parametrize(
    ("quorum", "needed"),
    [
        ("quorum of Vote", 3),
        ("majority of Vote", 3),
        ("quorum of Vote from p", 3),
        ("quorum of Vote from Replica", 2),
        ("quorum of Vote from p in members", 2),
        ("quorum of Vote from Node", 5),
    ],
)
def test_a_quorum_is_a_majority_of_the_possible_voters(checked, quorum, needed):
    text = f"""message Vote
        role Replica[3] {{ start {{ send Vote to Leader.1 }} }}
        role Witness[2] {{ start {{ send Vote to Leader.1 }} }}
        role Client[3] {{}}
        role Leader {{
          var members: set<Replica> = Replica
          var votes: 0..9 = 0
          on {quorum} as acks {{ votes := acks.len }}
        }}
        reachable wins {{ Leader.1.votes == {needed} }}"""
    assert words(checked(text))["wins"] == "reachable"


def test_a_byzantine_outsider_does_not_complete_a_quorum(checked):
    text = """message Vote
        role Replica[2] { on start { if self == Replica.1 { send Vote to Leader.1 } } }
        role Witness { action vote when false { send Vote to Leader.1 } }
        role Client {}
        role Leader {
          var elected: bool = false
          on quorum of Vote { elected := true }
        }
        reachable wins { Leader.1.elected }"""
    assert words(checked(text, "byzantine Client"))["wins"] == "unreachable"
    assert words(checked(text, "byzantine Witness"))["wins"] == "reachable"


# ---------------------------------------------------------------- nodes that take no steps


@pytest.mark.parametrize("parameter", ["i in 0..limit?", "i in 0..1 where i <= most()"])
@pytest.mark.parametrize(
    ("start", "faults"), [("start", "restart Server at most 1"), ("on start", "pause Server")]
)
def test_an_inactive_node_evaluates_no_parameters(checked, parameter, start, faults):
    text = f"""role Server {{
          var limit: option<0..1> = none
          var chosen: 0..1 = 0
          fun most(): 0..1 = limit?
          {start} {{ limit := some(1) }}
          on restart {{ limit := some(1) }}
          action select({parameter}) {{ chosen := i }}
        }}
        invariant configured {{ Server.1.chosen == 1 implies Server.1.limit != none }}"""
    assert set(words(checked(text, faults)).values()) == {"holds"}


def test_only_the_named_node_forges(checked):
    text = """message Vote
        role Server[3] { on start { if self != Server.3 { send Vote to Client.1 } } }
        role Client {
          var fooled: bool = false
          on Vote from Server.3 { fooled := true }
        }
        invariant needs_forger { Client.1.fooled implies not Server.1.up }
        reachable fooled { Client.1.fooled }"""
    found = words(checked(text, "byzantine Server.1 forging; byzantine Server.2"))
    assert found == {"needs_forger": "holds", "fooled": "reachable"}


def test_what_a_hook_sends_as_its_node_turns_byzantine_is_not_forged(checked):
    text = """message Note
        message Bye synchronous
        var leaving: bool = false
        role Server {
          on crash { leaving := true; send Note to Client.1; send Bye to Client.1; leaving := false }
        }
        role Client {
          var told: bool = false
          on Note { skip }
          on Bye { told := leaving }
        }
        invariant silent { not Client.1.told }"""
    (trace,) = (r.trace for r in checked(text, "byzantine Server").results if r.name == "silent")
    (received,) = map(trace.message, trace.steps[-1].received)
    assert (received.kind, received.forger) == ("Bye", None)


# ---------------------------------------------------------------- what time waits for

LEASE = """network {network}
message Revoke {options}
role Leader {{
  timer lease: 0..2 = 2
  var leading: bool = true
  var term: option<0..1> = none
  {code}
}}
role Standby {{
  timer wait: 0..3 = 3
  var leading: bool = false
  start {{ send Revoke to Leader.1 }}
  timeout take_over when wait == 0 {{ leading := true }}
}}
invariant one_leader {{ not (Leader.1.leading and Standby.1.leading) }}
"""
START = "on start { term := some(0) }\n"
YIELD = "{ leading := false }"
BOUNDED = "unordered delay at most 2"


@pytest.mark.parametrize(
    ("network", "options", "code"),
    [
        ("unordered", "", f"{START}deadline d when leading and lease == 0 {YIELD}"),
        ("unordered", "", f"{START}deadline d when leading and lease == term? {YIELD}"),
        (BOUNDED, "", f"{START}on Revoke {YIELD}"),
        ("fifo delay at most 2", "", f"{START}on Revoke {YIELD}"),
        (BOUNDED, "counted", f"on 1 of Revoke {YIELD}"),
        (BOUNDED, "counted", f"{START}on 1 of Revoke {YIELD}"),
        (BOUNDED, "", f"on 1 of Revoke when lease == 0 {YIELD}"),
        ("synchronous", "counted", f"{START}on 1 of Revoke {YIELD}"),
    ],
)
def test_time_waits_unless_the_node_is_paused(checked, network, options, code):
    text = LEASE.format(network=network, options=options, code=code)
    found = words(checked(text + "eventually takes_over { Standby.1.leading }"))
    assert set(found.values()) == {"holds"}
    assert words(checked(text, "pause Leader at most 1"))["one_leader"] == "violated"


@pytest.mark.parametrize(
    ("network", "code"),
    [
        ("unordered", "deadline d when leading and lease == 0"),
        ("unordered", "deadline d when leading and term != none and lease == term?"),
        ("fifo delay at most 1", "on Revoke when not leading"),
    ],
)
def test_time_does_not_wait_for_a_start_that_nothing_needs(checked, network, code):
    text = LEASE.format(network=network, options="", code=f"{START}{code} {YIELD}")
    text += "reachable late { Leader.1.term == none and Leader.1.lease == 0 }"
    assert words(checked(text))["late"] == "reachable"


def test_a_deadline_that_stays_enabled_is_explained(checked):
    code = "deadline warn when lease == 0 { skip }"
    report = checked(LEASE.format(network="unordered", options="", code=code))
    assert report.result("deadline_warn").trace.reasons == ("`lease == 0` is true",)


# ---------------------------------------------------------------- the faults that a violation needs


@pytest.mark.parametrize(
    ("faults", "needed"),
    [
        ("crash Store at most 1", "needs: crash of Store in `on Write`, or another crash;"),
        ("fail seal at most 1", "needs: `seal` throws, or another failure;"),
    ],
)
def test_a_fault_in_a_synchronous_handler_is_not_the_senders(explained, faults, needed):
    text = """message Write synchronous
        role Client { on start { send Write to Store.1 } }
        role Store {
          stable data: bool = false
          stable checksum: bool = false
          on Write { data := true; seal: checksum := true }
        }
        invariant whole { Store.1.data == Store.1.checksum }"""
    (need,) = explained(text, faults).result("whole").trace.needs
    assert need.text.startswith(needed)


@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize(
    ("ready", "faults", "verdict"),
    [("true", None, "holds"), ("false", None, "violated"), ("true", "pause Server", "violated")],
)
def test_a_due_message_waits_for_the_start_that_enables_it(
    checked, network, ready, faults, verdict
):
    text = f"""message Request
        network {network} delay at most 1
        role Client {{ timer wait: 0..2 = 2; start {{ send Request to Server.1 }} }}
        role Server {{
          var ready: bool = false
          var served: bool = false
          on start {{ ready := {ready} }}
          on Request when ready {{ served := true }}
        }}
        invariant timely {{ Client.1.wait == 0 implies Server.1.served }}"""
    assert words(checked(text, faults))["timely"] == verdict


BUSY_SERVER = """message Call synchronous
    message Relay synchronous
    role Store {{
      var open: bool = {is_open}
      on Call when open {{ skip }}
    }}
    role Proxy {{ on Relay {{ send Call to Store.1 }} }}
    role Client {{
      var done: bool = false
      fair action go when not done {{
        try {{ call: send Relay to Proxy.1 }} catch {{ skip }}
        done := true
      }}
    }}
    eventually finishes {{ Client.1.done }}
    quiescent finished {{ Client.1.done }}
    reachable can_finish {{ Client.1.done }}"""


@pytest.mark.parametrize("fault", ["fail call at most 1", "fail call"])
@pytest.mark.parametrize(("is_open", "verdict"), [("false", "violated"), ("true", "holds")])
def test_fairness_forces_no_fault_on_a_blocked_step(checked, fault, is_open, verdict):
    found = words(checked(BUSY_SERVER.format(is_open=is_open), fault))
    assert found == {"finishes": verdict, "finished": verdict, "can_finish": "reachable"}


def test_a_step_that_may_always_throw_is_not_forced_to_succeed(checked):
    text = BUSY_SERVER.format(is_open="true").replace("catch { skip }", "catch { return }")
    assert words(checked(text, "fail call"))["finishes"] == "violated"
    assert words(checked(text, "fail call at most 2"))["finishes"] == "holds"


RETRY = "loop { try { call: done := true; stop } catch { skip } }"


@pytest.mark.parametrize(
    ("code", "verdict"),
    [
        (RETRY, "violated"),
        (RETRY.replace("skip", "try { back: done := true; stop } catch { skip }"), "violated"),
        (
            "send Go to self; " + RETRY.replace("call:", "call: receive { Go { skip } };"),
            "violated",
        ),
        ("try { call: done := true } catch { done := true }", "holds"),
    ],
)
def test_a_process_may_throw_forever(checked, code, verdict):
    text = f"""message Go
        role R[2] {{ var done: bool; process {{ {code} }} }}
        eventually finishes {{ forall r in R: r.done }}"""
    labels = [label for label in ("call", "back") if f"{label}:" in code]
    assert words(checked(text, "; ".join(f"fail {one}" for one in labels)))["finishes"] == verdict
    assert words(checked(text, "fail call at most 2"))["finishes"] == "holds"


def test_a_blocked_process_need_not_throw_while_another_throws_forever(checked):
    text = f"""role R {{ var done: bool; process {{ {RETRY} }} }}
        role W {{ var done: bool; process {{ try {{ wait: await done }} catch {{ done := true }} }} }}
        eventually finishes {{ R.1.done or W.1.done }}"""
    assert words(checked(text, "fail call; fail wait"))["finishes"] == "violated"
