"""Each row of the manual's table of fairness: what it forces, and what it does not."""

import pytest

from dsmc.checker.api import Options, check, load
from tests.reference import explore
from tests.support.common import words

pytestmark = pytest.mark.verdicts


def verdict(checked, text, faults=None):
    return words(checked(text, faults))["p"]


@pytest.mark.parametrize(("kind", "expected"), [("timeout", "violated"), ("fair action", "holds")])
def test_a_timeout_is_fair_per_node(checked, kind, expected):
    text = f"""
    role R[2] {{
      var flag: map<0..1, bool>
      {kind} flip(i in 0..1) {{ flag[i] := not flag[i] }}
    }}
    eventually p {{ R.2.flag[1] }}
    eventually some_value {{ R.2.flag[0] or R.2.flag[1] }}
    """
    assert words(checked(text)) == {"p": expected, "some_value": "holds"}


@pytest.mark.parametrize("options", ["", "fifo", "fair"])
@pytest.mark.parametrize("rival", ["on Try", "on 1 of Try", "on[1] Try"])
def test_no_choice_between_handlers_is_forced(checked, rival, options):
    text = f"""
    message Try {options}
    role R {{
      var phase: bool = false
      var done: bool = false
      start {{ send Try to self }}
      on Try {{ phase := not phase; send Try to self }}
      {rival} {{ done := true }}
    }}
    eventually p {{ R.1.done }}
    eventually received {{ R.1.done or R.1.phase }}
    """
    found = words(checked(text))
    assert (found["p"], found["received"]) == ("violated", "holds")


@pytest.mark.parametrize("options", ["", "fifo"])
@pytest.mark.parametrize("threads", ["", "[1]"])
def test_one_sender_cannot_starve_another(checked, threads, options):
    text = f"""
    message Beat
    message Stop {options}
    role Other {{ start {{ send Stop to R.1 }} }}
    role R {{
      var phase: bool = false
      var done: bool = false
      start {{ send Beat to self }}
      on Beat {{ phase := not phase; send Beat to self }}
      on{threads} Stop {{ done := true }}
    }}
    eventually p {{ R.1.done }}
    """
    assert verdict(checked, text) == "holds"


@pytest.mark.parametrize("faults", ["duplicate", "restart R at most 1"])
def test_a_lasso_with_senders_of_several_types_is_replayed(checked, faults):
    text = """
    message Add
    message Note
    role Client { start { send Add to R.1; send Note to R.1 } }
    role R {
      stable total: 0..2 = 0
      start { send Note to self }
      on Add from c when total < 2 and c == Client.1 { total += 1 }
      on Note { skip }
    }
    eventually always p { R.1.total == 1 }
    """
    assert verdict(checked, text, faults) == "violated"


@pytest.mark.parametrize(
    ("beat", "stop", "expected"),
    [("", "", "violated"), ("fair", "", "violated"), ("", "fair", "holds")],
)
def test_any_message_of_a_sender_satisfies_its_handlers(checked, beat, stop, expected):
    text = f"""
    message Beat {beat}
    message Stop {stop}
    role R {{
      var phase: bool = false
      var done: bool = false
      start {{ send Beat to self; send Stop to self }}
      on Beat {{ phase := not phase; send Beat to self }}
      on Stop {{ done := true }}
    }}
    eventually p {{ R.1.done }}
    """
    assert verdict(checked, text) == expected


MONITOR = """
message Beat {options}
role Sender[2] {{
  var phase: bool = false
  {sender}
}}
role Monitor[2] {{
  var left: bool = false
  process watch[{threads}] {{ loop {{ receive {{ Beat {{ skip }} timeout {{ break }} }} }}; left := true }}
}}
eventually p {{ Monitor.1.left }}
eventually other {{ Monitor.2.left }}
"""
BEAT = "{ send Beat to Monitor.1; phase := not phase }"


@pytest.mark.parametrize(
    ("sender", "threads"),
    [
        (f"timeout beat {BEAT}", 1),
        (f"action beat {BEAT}", 2),
        (f"process {{ loop {{ atomic {BEAT} }} }}", 1),
    ],
)
def test_a_synchronous_receipt_is_a_step_of_its_thread(checked, sender, threads):
    found = words(checked(MONITOR.format(options="synchronous", sender=sender, threads=threads)))
    assert (found["p"], found["other"]) == ("violated", "holds")


def test_the_receipt_of_a_fair_message_is_a_step_of_its_thread(checked):
    text = """
    message Beat fair
    role Sender { timeout beat { send Beat to Monitor.1 } }
    role Monitor { process { loop { receive { Beat { skip } timeout { break } } } } }
    explore while network.len <= 1
    eventually p { Monitor.1.finished }
    """
    assert verdict(checked, text) == "violated"


def test_a_waiting_thread_does_not_force_a_synchronous_sender(checked):
    text = """
    message Beat synchronous
    role Sender { var sent: bool = false; action beat { send Beat to Monitor.1; sent := true } }
    role Monitor { process { loop { receive { Beat { skip } timeout when false { break } } } } }
    eventually p { Sender.1.sent }
    """
    assert verdict(checked, text) == "violated"


@pytest.mark.parametrize(
    ("faults", "expected"),
    [("", "holds"), ("duplicate", "violated"), ("byzantine Sender", "violated")],
)
def test_a_forged_or_copied_message_is_a_step_of_its_thread(checked, faults, expected):
    text = """
    message Beat(n: 0..1)
    role Sender { start { send Beat(0) to Monitor.1; send Beat(1) to Monitor.1 } }
    role Monitor {
      process {
        var last = 0
        loop { receive { Beat(n) when n != last { last := n } timeout { break } } }
      }
    }
    eventually p { Monitor.1.finished }
    """
    assert verdict(checked, text, faults) == expected


def test_the_c_engine_numbers_shared_constraints(spec):
    """The actions of one constraint have keys of different names."""
    text = MONITOR.format(options="synchronous", sender=f"timeout beat {BEAT}", threads=2)
    text += """
    message Try
    message Stop fifo
    role R {
      var phase: bool = false
      var stopped: bool = false
      start { send Try to self }
      on Try { phase := not phase; send Try to self }
      on Stop { stopped := true }
    }
    role Other { start { send Stop to R.1 } }
    eventually stops { R.1.stopped }
    """
    (job,) = load(spec(text))
    found = words(check(job, Options(engine="c", threads=1)))
    assert (found["p"], found["other"], found["stops"]) == ("violated", "holds", "holds")


HEARTBEAT = """
message Ping
message Pong
role A { on start { send Ping to B.1 }; on Pong { send Ping to B.1 }; CALLER }
role B { var got: bool; on Ping { reply Pong }; RECEIVER }
eventually p { B.1.got }
"""
OWN_COMPONENT = """component Post<From, To> {
  message Letter
  role From { proc post(to: To) { send Letter to to } }
  role To { callback deliver(); on Letter { deliver() } }
}
use c: Post<A, B>"""
COMPONENTS = {
    "call": (
        'import "std/rpc.dsm"\nuse c: RemoteCall<A, B, bool, bool>',
        "process { let done = c.call_until_answered(B.1, true) }",
        "on c.serve(_, _) { got := true; return true }",
    ),
    "retry": (
        'import "std/retry.dsm"\nuse c: Retry<A, B, bool>',
        "process { c.request(B.1, true) }",
        "on c.deliver(_, _) { got := true }",
    ),
}


@pytest.mark.parametrize(("faults", "expected"), [("", "holds"), ("lose", "violated")])
@pytest.mark.parametrize("name", COMPONENTS)
def test_a_heartbeat_does_not_starve_a_component(checked, name, faults, expected):
    use, caller, receiver = COMPONENTS[name]
    text = use + HEARTBEAT.replace("CALLER", caller).replace("RECEIVER", receiver)
    text += f"faults {{ {faults} }}"
    assert verdict(checked, text) == expected
    assert explore("heartbeat.dsm", text=text).verdicts["p"] == expected


@pytest.mark.parametrize(("option", "expected"), [("", "violated"), ("fair", "holds")])
def test_a_users_component_declares_its_own_messages_fair(checked, option, expected):
    text = OWN_COMPONENT.replace("message Letter", f"message Letter {option}") + HEARTBEAT
    text = text.replace("CALLER", "process { c.post(B.1) }")
    text = text.replace("RECEIVER", "on c.deliver() { got := true }")
    assert verdict(checked, text) == explore("own.dsm", text=text).verdicts["p"] == expected


def test_a_heartbeat_does_not_starve_a_nested_component(checked):
    text = """import "std/broadcast.dsm"
    message Beat
    role R[2] {
      use c: CausalBroadcast<R, bool>
      var got: bool
      on start { if self == R.1 { c.post(true); send Beat to R.2 } }
      on Beat { reply Beat }
      on c.deliver(_, _) { got := true }
    }
    eventually p { R.2.got }
    """
    assert verdict(checked, text) == explore("beat.dsm", text=text).verdicts["p"] == "holds"
