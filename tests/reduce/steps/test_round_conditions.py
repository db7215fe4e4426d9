"""For each condition of sorting by round, a small spec that violates only that one."""

from unittest.mock import Mock

import pytest

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import read
from dsmc.reduce.plan import at_once, only
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.rounds.blanks import _choose_blank, find_blanks
from dsmc.reduce.rounds.closure import Timing, prove_closure
from dsmc.reduce.rounds.forget import is_resettable
from dsmc.reduce.rounds.order import Order
from dsmc.reduce.rounds.sharing import NotClosedError, Sharing
from dsmc.smt.abstraction import Prover
from tests.support.common import system_of
from tests.support.monitors import find_decided
from tests.support.rewritten import reduce_whole

ROUNDS = at_once(only("rounds", "dead_messages", "dead_values", "quorums"))
ADVANCE = "term += 1; send Ask(term, 1) to Low.1"


def write_spec(asked="skip", low="", high="", advance=ADVANCE, goal="Low.1.got == 1", rest=""):
    """`High` goes through the rounds, while `Low` stays in round 0 unless it raises its term."""
    return f"""message Ask(t: 0..2, v: 0..1)
var flag: bool
role High {{
  stable term: 0..2
  var done: bool
  action advance when term < 2 {{ {advance} }}
  {high}
}}
role Low {{
  var term: 0..2
  var got: 0..1
  var memo: 0..1
  var closed: bool
  on Ask(t, v) {{ {asked} }}
  {low}
}}
reachable goal {{ {goal} }}
{rest}
"""


SPECS = {
    "write": write_spec("if t > 0 { got := 1 }"),
    "assertion": write_spec("assert t == 0"),
    "range error": write_spec("require 2 div (2 - t) > got"),
    "loop": write_spec("while t > got { skip }"),
    "reply": write_spec(
        "if t > 0 { reply Back }",
        high="on Back { done := true }",
        goal="High.1.done",
        rest="message Back",
    ),
    "ballot of another node": """message Ask(t: 1..2)
role P[2] {
  var asked: bool
  var got: 0..2
  action ask when not asked { asked := true; broadcast Ask(self.index + 1) to others }
  on Ask(t) { got := t }
}
reachable goal { P.1.got == 2 }""",
    "send first": write_spec(
        "if t == 0 { got := 1 }", advance="send Ask(term, 1) to Low.1; term += 1"
    ),
    "jump past the tag": write_spec(
        "if t == 1 and t > term { term := 2; got := 1 }", goal="Low.1.got == 1 and High.1.term == 2"
    ),
    "later write": write_spec(
        "if not closed { got := 1 }",
        low="action close { closed := true }",
        goal="Low.1.got == 1 and Low.1.closed",
    ),
    "later read": write_spec("memo := 1", low="action copy { got := memo }"),
    "later guard": write_spec("memo := 1", low="action copy when memo == 1 { got := 1 }"),
    "enabled late": write_spec(
        advance=f"{ADVANCE}; flag := true", low="action look when flag { got := 1 }"
    ),
    "disabled early": write_spec(
        high="action look when term == 1 and not flag { done := true }",
        low="action hoist { flag := true }",
        goal="High.1.done and flag",
    ),
    "shared read": write_spec(
        advance=f"{ADVANCE}; flag := true", low="action look { if flag { got := 1 } }"
    ),
    "shared reset": write_spec(
        advance=f"{ADVANCE}; flag := true",
        low="action drop { flag := false }",
        goal="High.1.term == 1 and not flag",
    ),
    "observed value": write_spec(
        low="action note { got := 1 }", goal="Low.1.got == 1 and High.1.term == 1"
    ),
    "value for a later mode": write_spec(
        low="""action note when not closed { memo := 1 }
  action close { closed := true }
  action copy when closed { got := memo }"""
    ),
    "field of an old message": write_spec(
        "if t == 1 { got := v }", goal="Low.1.got == 1 and High.1.term == 2"
    ),
}


@pytest.mark.parametrize("name", SPECS)
def test_no_verdict_is_lost(name):
    system = system_of(SPECS[name])
    expected = find_decided(system)
    assert expected
    assert find_decided(reduce_whole(system, ROUNDS).system) == expected


#: An addition to the spec, and the reason for which sorting is declined.
OBSTACLES = {
    "transition": ("transition p { flag == old(flag) }", "not a property of single states"),
    "constraint": ("explore while High.1.term < 2", "explore while"),
    "fifo": ("network fifo", "FIFO"),
    "byzantine": ("faults { byzantine High at most 1 }", "Byzantine"),
    "loss": ("faults { lose Ask at most 1 when High.1.term == 1 }", "not the step of one node"),
    "no node": ("action hoist { flag := true }", "not the step of one node"),
}


@pytest.mark.parametrize("name", OBSTACLES)
def test_the_obstacle_is_found(name):
    addition, reason = OBSTACLES[name]
    system = system_of(write_spec("got := 1", rest=addition))
    with pytest.raises(NotClosedError, match=reason):
        Sharing(Network(system), Prover(system))


def test_a_channel_whose_length_matters_is_not_sorted():
    system = system_of(SPECS["write"])
    system = replace(system, watched=system.channels)
    with pytest.raises(NotClosedError, match="inspected"):
        Sharing(Network(system), Prover(system))


def test_messages_that_merge_and_are_consumed_are_not_sorted():
    system = system_of(SPECS["write"])
    network = Network(system)
    network.merging.update(system.channels)
    with pytest.raises(NotClosedError, match="merged"):
        Sharing(network, Prover(system))


def test_a_budget_that_a_step_only_tests_is_a_shared_variable():
    system = system_of(write_spec(rest="faults { crash Low at most 1 between steps }"))
    Sharing(Network(system), Prover(system))

    (budget,) = y.Purpose.BUDGET.select(system.variables)
    is_spent = x.equal(read(system.variable(budget)), x.number(0))
    advance = next(action for action in system.actions if action.origin.title == "advance")
    system = replace(
        system, actions=(*system.actions, replace(advance, name="late", guard=is_spent))
    )
    with pytest.raises(NotClosedError, match="several nodes use"):
        Sharing(Network(system), Prover(system))


def close(network, quorums=()):
    return prove_closure(network, Prover(network.system), quorums, unsent={})


def test_a_quorum_is_postponed_with_the_step_that_admits_its_votes():
    network = Network(system_of(write_spec("flag := true", low="action fire { got := 1 }")))
    (firing,) = [step for step in network.steps if step.action.origin.title == "fire"]
    assert close(network).stamps[firing.action.name].timing is Timing.BEFORE

    # Only the collector of this quorum reads the flag, and its firing does not.
    collector = Mock(step=Mock(route=None))
    flag = read(network.system.variable("flag"))
    quorum = Mock(steps=[firing], firings=[firing], lasting={collector: flag})
    assert close(network, [quorum]).stamps[firing.action.name].timing is Timing.LAST


def test_a_receipt_that_a_property_asks_about_is_an_effect():
    network = Network(system_of(write_spec()))
    (receipt,) = [step.action.name for step in network.steps if step.route]
    assert close(network).stamps[receipt].timing is Timing.BEFORE
    network.fired.add(receipt)
    assert close(network).stamps[receipt].timing is Timing.LAST


@pytest.mark.parametrize(
    ("fault", "is_blanked"),
    [("lose Ask at most 1", True), ("lose Ask at most 1 when v == 1", False), ("duplicate", False)],
    ids=["loss", "selective loss", "merging"],
)
def test_blanks_under_faults(fault, is_blanked):
    network = Network(system_of(write_spec("got := 1", rest=f"faults {{ {fault} }}")))
    order = Order(network, close(network), free=())
    blanks = list(find_blanks(network, order, dead={}, skipped=(), unstored={}))
    assert bool(blanks) == is_blanked


def test_a_blank_does_not_move_a_message_to_a_later_round():
    rounds = t.Int(-1, 1)
    ballot = x.Local("ballot", t.Tuple((rounds, t.BOOL)))
    assert _choose_blank(ballot, tag=x.Field(ballot, 0, 0, rounds)) is None


def test_a_reset_singles_out_no_node():
    (role,) = system_of(SPECS["ballot of another node"]).roles
    assert is_resettable(t.Option(role))
    assert not is_resettable(role)


def test_a_step_that_raises_its_clock_has_no_single_position():
    network = Network(system_of(write_spec()))
    receipts = [step for step in network.steps if step.route]
    advances = [step for step in network.steps if not step.route]
    assert close(network).is_simultaneous(receipts)
    assert not close(network).is_simultaneous(advances)
