"""Where dead messages are not discarded: under some retries, and if their test is too large."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.ir.system import Fairness
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.dying import find_discardable
from dsmc.reduce.interface import list_switches
from dsmc.reduce.plan import NO_REDUCTIONS, Generation, at_once, only
from dsmc.reduce.protocol import dead
from dsmc.reduce.protocol.network import Network
from tests.support.common import system_of, words
from tests.support.rewritten import PROTOCOL, reduce_whole

# ----------------------------------------------------------------
# Under retries, dead messages are discarded only where that changes no temporal verdict.

ALONE = at_once(only("dead_messages"))
WITHOUT_WAIVER = replace(ALONE, keep_fairness=True)
OPTIONS = Options(
    ("p",), engine="c", compiler="tcc", threads=1, minimise=False, limits=Limits(states=5_000)
)


def run(path, reductions=ALONE):
    return check(load(path)[0], replace(OPTIONS, reductions=reductions), on_smaller=None)


def list_discardable(system):
    return sorted(route.kind for route in find_discardable(Network(system)))


def write_upload(chunks=2, client=""):
    return f"""message Chunk(n: 1..{chunks}); message Ack(n: 1..{chunks})
    role Client {{
      var acked: 0..{chunks}
      timeout resend when acked < {chunks} {{ send Chunk(acked + 1) to Store }}
      on Ack(n) {{ if n > acked {{ acked := n }} }}
      {client}
    }}
    role Store {{ on Chunk(n) {{ reply Ack(n) }} }}
    eventually p {{ Client.acked == {chunks} }}"""


def test_the_states_of_successive_retries_add_up(spec):
    report = run(spec(write_upload(chunks=6)))
    assert (words(report)["p"], report.statistics.states) == ("holds", 6 * 4 + 1)


def test_a_request_dies_although_its_server_may_still_restart(spec):
    report = run(spec(write_upload(chunks=3) + "\nfaults { restart Store at most 1 }"))
    assert (words(report)["p"], report.statistics.states) == ("holds", 3 * (3 * 4 + 1))


#: The first two jobs are dead from the start. The lamp puts every state on a cycle.
BLINKING = """message Job(n: 0..2)
role Worker {
  var done: bool; var lamp: bool
  start { for n in 0..2 { send Job(n) to self } }
  on Job(n) { if n == 2 { done := true } }
  action blink { lamp := not lamp }
}
eventually p { Worker.done }"""


@pytest.mark.parametrize(
    ("reductions", "states"),
    [(ALONE, 4), (NO_REDUCTIONS, 16), (ALONE.revert(Generation.RELEASE_C78C0539), 16)],
    ids=["reduced", "unreduced", "older checkpoint"],
)
def test_a_waiver_that_defeats_the_proof_is_withdrawn(spec, reductions, states):
    report = run(spec(BLINKING), reductions)
    assert (words(report)["p"], report.statistics.states) == ("holds", states)


#: Only `Job(true)` has an effect.
STARVED = """message Job(real: bool); message Ask; message First
role Worker {{
  var done: bool
  start {{ send Job(true) to self; send {first} to self }}
  on Job(real) {{ if real {{ done := true }} }}
  on First {{ send Ask to self }}
  on Ask {{ send Job(false) to self }}
}}
faults {{ duplicate Ask }}
eventually p {{ Worker.done }}"""

VIOLATED = {
    # The assignment lets the step look as if it could kill a message.
    "nagging": write_upload(client="action nag { acked := max(acked, 1); send Chunk(1) to Store }"),
    "duplicated": STARVED.format(first="Ask"),
    "duplicated later": STARVED.format(first="First"),
    "blocked queue": """network fifo; message Job(real: bool)
        role Worker {
          var done: bool
          start { send Job(false) to self; send Job(true) to self }
          on Job(real) when real { done := true }
        }
        eventually p { Worker.done }""",
    "next": """message Job(real: bool)
        role Worker {
          var done: bool
          start { send Job(false) to self; send Job(true) to self }
          on Job(real) { if real { done := true } }
        }
        ltl p { next Worker.done }""",
}


@pytest.mark.parametrize("name", VIOLATED)
def test_violations_stay(spec, name):
    assert words(run(spec(VIOLATED[name]), WITHOUT_WAIVER))["p"] == "violated"


def test_a_duplicated_request_is_declined_at_its_handler():
    with collect_declined() as declined:
        assert list_discardable(system_of(VIOLATED["duplicated later"])) == ["Job"]
    reason = "the duplicates of a dead `Ask` may starve other messages"
    assert {(refusal.reason, refusal.line) for refusal in declined} == {(reason, 7)}


def test_a_message_stays_if_its_duplicates_are_fair():
    system = system_of(BLINKING + "\nfaults { duplicate }")
    all_fair = tuple(replace(action, fairness=Fairness.WEAK) for action in system.actions)
    assert list_discardable(system) == ["Job"]
    assert list_discardable(replace(system, actions=all_fair)) == []


@pytest.mark.parametrize("steps", ["pay, pack, ship", "pack, ship, pay"])
def test_the_replies_to_earlier_stages_are_dead(spec, steps):
    text = f"""enum Step {{ pay, pack, ship }}; const STEPS = [{steps}]
    message Done(step: Step)
    role Flow {{
      var at: 0..2
      start {{ send Done(STEPS[0]) to self }}
      on Done(step) {{ if at < 2 and step == STEPS[at] {{ at += 1; send Done(STEPS[at]) to self }} }}
    }}
    faults {{ duplicate }}
    invariant p {{ Flow.at <= 2 }}"""
    assert run(spec(text)).statistics.states == 3
    assert run(spec(text), ALONE.revert(Generation.RELEASE_C78C0539)).statistics.states > 3


# ----------------------------------------------------------------
# A test for dead messages is copied into many steps, so its size is limited.

TEXT = """message Offer(n: 1..3)
role Bidder { on start { for n in 1..3 { send Offer(n) to Seller.1 } } }
role Seller {
  var best: 0..3 = 0
  on Offer(n) { if n > best { best := n } }
}
reachable sold { Seller.best == 3 }
"""


@pytest.mark.parametrize(("limit", "lines"), [(dead._MAX_NODES, set()), (2, {5})])
def test_a_large_condition_is_declined_with_its_line(monkeypatch, limit, lines):
    monkeypatch.setattr(dead, "_MAX_NODES", limit)
    with collect_declined() as declined:
        reduced = reduce_whole(system_of(TEXT), PROTOCOL)

    assert {entry.line for entry in declined if "too large" in entry.reason} == lines
    assert ("dead_messages" in list_switches(reduced.applied)) == (not lines)
