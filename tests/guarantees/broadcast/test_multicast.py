"""Broadcast histories with keys and destinations, and total order with repeated deliveries."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.engine.outcome import Verdict
from dsmc.reduce.monitors.rewrite import add_monitors
from dsmc.reduce.symmetry.observed import find_observed
from tests.support.agreement import assert_agree, assert_c_agrees
from tests.support.common import system_of
from tests.support.monitors import violated

pytestmark = pytest.mark.quick

SUBSCRIBERS = """spec subscribers
message Item(n: 0..1)
network fifo
history b: broadcast<0..1>
role Publisher {
  var sent: 0..2 = 0
  action publish(s in Subscriber) when sent < 2 {
    b.send(sent, to: s); send Item(sent) to s; sent += 1
  }
}
role Subscriber[2] { on Item(n) { b.deliver(n) } }
guarantee fifo_order(b)
guarantee exactly_once(b)
"""
#: Each message goes to two of three nodes, so no two nodes have two messages in common.
TRIANGLE = """spec triangle
message Item(n: 1..3)
history b: broadcast<1..3>
role Client {
  proc multicast(n: 1..3, nodes: set<Site>) { b.send(n, to: nodes); broadcast Item(n) to nodes }
  start {
    multicast(1, {Site.1, Site.2}); multicast(2, {Site.2, Site.3}); multicast(3, {Site.3, Site.1})
  }
}
role Site[3] { on Item(n) { b.deliver(n) } }
guarantee total_order(b)
guarantee uniform_total_order(b)
guarantee total_order(b, global)
"""
#: The first message to `Last` causes the second through a message that `Last` does not get.
RELAY = """spec relay
message Item(n: 1..3)
network fifo
history b: broadcast<1..3>
role First {
  start { b.send(1, to: Last); send Item(1) to Last.1; b.send(2, to: Relay); send Item(2) to Relay.1 }
}
role Relay { on Item(n) { b.deliver(n); b.send(3, to: Last.1); send Item(3) to Last.1 } }
role Last { on Item(n) { b.deliver(n) } }
guarantee fifo_order(b)
guarantee causal_order(b)
"""


def explain_violations(report):
    violated = (one for one in report.results if one.verdict is Verdict.VIOLATED)
    assert all(one.verdict is not Verdict.UNKNOWN for one in report.results)
    return {one.name: one.trace.diagnosis.sentence for one in violated}


@pytest.mark.slow
def test_only_destinations_wait_for_a_message(checked):
    assert explain_violations(checked(SUBSCRIBERS)) == {}
    assert set(explain_violations(checked(SUBSCRIBERS, "lose at most 1"))) == {
        "fifo_order",
        "exactly_once_at_rest",
    }
    assert "fifo_order" in explain_violations(checked(SUBSCRIBERS.replace(", to: s", "")))


@pytest.mark.slow
def test_only_global_total_order_rejects_a_cycle_of_three(checked):
    sentences = explain_violations(checked(TRIANGLE))
    # The second is the stricter reading of `uniform_total_order`.
    assert list(sentences) == ["total_order_global", "uniform_total_order_global"]
    sentence = sentences["total_order_global"]
    assert sentence.startswith("Order cycle: ")
    assert sentence.count(" before ") == 3


@pytest.mark.slow
def test_the_monitor_of_global_total_order_rings_exactly_on_the_cycles():
    system = system_of(TRIANGLE)
    exact = PythonMachine(system)
    cheap = PythonMachine(add_monitors(system, range(len(system.properties))).system)
    pairs = [(exact.initial()[0][0], cheap.initial()[0][0])]
    cycles = 0
    for here, there in pairs:
        assert violated(exact, here) == violated(cheap, there)
        cycles += bool(violated(exact, here))
        ours = exact.steps_from(here, system.actions)
        steps = zip(ours, cheap.steps_from(there, cheap.system.actions), strict=True)
        pairs += {(one.target, other.target) for one, other in steps}.difference(pairs)
    assert cycles == 2


@pytest.mark.slow
def test_causality_passes_through_messages_to_other_nodes(checked):
    assert explain_violations(checked(RELAY)) == {
        "causal_order": "Causal inversion: Last delivered 3 before 1, although First had sent 1"
        " before it sent 2 and Relay had delivered 2 before it sent 3."
    }


@pytest.mark.slow
def test_nodes_that_deliver_the_same_sequence_agree(checked):
    text = """history b: broadcast<0..1>
    role Log { start { b.send(0); b.send(1) } }
    role Consumer[2] { on start { for n in [0, 1, 0, 1] { b.deliver(n) } } }
    guarantee total_order(b) excuses no_duplication
    guarantee uniform_total_order(b) excuses no_duplication"""
    assert explain_violations(checked(text)) == {}


@pytest.mark.slow
def test_the_engines_agree_and_symmetry_renames_destinations():
    system = system_of(SUBSCRIBERS)
    assert_agree(system)
    assert_c_agrees(system)
    assert system.roles[1] in find_observed(system, system.observers[0])


@pytest.mark.parametrize(
    ("old", "new", "code", "text"),
    [
        ("to: s", "s", "D303", "to: nodes"),
        ("to: s", "at: s", "D303", "to: nodes"),
        ("sent, to: s", "to: s, sent", "D303", "to: nodes"),
        ("to: s", "to: {1}", "D301", "set of nodes"),
        ("deliver(n)", "deliver(n, to: self)", "D303", "`deliver` takes"),
        ("fifo_order(b)", "fifo_order(b, per_key)", "D303", "broadcast<K, M>"),
        ("fifo_order(b)", "fifo_order(b, global)", "D201", "global"),
        ("exactly_once(b)", "exactly_once(b, per_key)", "D201", "per_key"),
        ("broadcast<0..1>", "broadcast<bool, 0..1>", "D303", "a `bool`, a `0..1`"),
        ("broadcast<0..1>", "broadcast<bool, bool, 0..1>", "D303", "type argument"),
        ("guarantee fifo_order(b)", "action a { b.send(0, to: Subscriber) }", "D503", "role"),
    ],
)
def test_misuse_is_rejected(lowered, old, new, code, text):
    with pytest.raises(Mistakes) as raised:
        lowered(SUBSCRIBERS.replace(old, new))
    first = raised.value.diagnostics[0]
    assert first.code == code
    assert text in f"{first.message} {first.help}"
