"""Forms that people write first have the states and verdicts of their longer equivalents."""

import pytest

from dsmc.base.source import Source
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.program import check_spec
from tests.support.agreement import assert_agree
from tests.support.common import size, system_of, words
from tests.support.reduced import EAGER, assert_same_answers

pytestmark = pytest.mark.verdicts

TIMEOUTS = """spec timeouts
role R[2] {
  stable done: set<0..1> = {}
  var flip: bool = false
  HERE
}
eventually both { forall p in R: p.done == {0, 1} }
"""
DEADLINES = """spec deadlines
role R {
  timer lease: map<0..1, 0..2> = [0: 1, 1: 2]
  ghost timer late: 0..3 = 3
  var held: set<0..1> = {0, 1}
  HERE
}
invariant punctual { R.1.late == 0 implies R.1.held == {} }
"""
ASKING = """spec asking
message Ask
message Ack(yes: bool)
role Peer[3] {
  on Ask { reply Ack(self != Peer.3) }
}
role Client {
  var peers: set<Peer> = {Peer.1, Peer.2}
  var need: map<bool, 0..3> = [false: 1, true: 2]
  var done: bool = false
  var open: bool = false
  fair action allow when not open { open := true }
  fun needed(): 0..3 = 2
  on start { broadcast Ask to Peer }
  HERE
}
quiescent finishes { Client.1.done }
invariant waits { Client.1.done implies Client.1.open }
"""
PAYING = """spec paying
message Charge(by: Node)
role Shop {
  on start { send Charge(Shop@) to Payments@ }
}
role Payments {
  var payer: option<Node> = none
  fun is_paid(): bool = payer != none
  process {
    wait: receive { Charge(p) when p == Shop@ { payer := some(p) } }
  }
}
quiescent paid { Payments@.payer == some(Shop@) and Payments@.is_paid() and Payments@.finished }
invariant waits { Payments@.at(wait) implies Payments@.payer == none and Payments.len == 1 }
"""
LISTS = """spec lists
var log: seq<0..2, 3> = []
action add(n in 0..2) when log.len < 3 { log += n }
action change when log != [] { HERE }
reachable turned { log == [2, 1] }
"""
DECLARING = """spec declaring
OUTSIDE
role Order {
  INSIDE
  var phase: Phase = open
  on start { send Pay(Bill(LIMIT)) to self }
  on Pay(bill) { phase := paid; emit billed(bill.sum) }
}
reachable done { Order.1.phase == paid }
"""
DEFINITIONS = """const LIMIT = 2
  assume LIMIT > 0
  type Sum = 0..LIMIT
  symbols Token[2]
  record Bill { sum: Sum }
  enum Phase { open, paid }
  event billed(sum: Sum)
  message Pay(bill: Bill)"""


def pair(spec, short, long, faults=""):
    return pytest.param(spec.replace("HERE", short), spec.replace("HERE", long), faults, id=short)


def each(template):
    return "\n  ".join(template.replace("#", str(n)) for n in (0, 1))


def quorum(short, long):
    return pair(ASKING, *(f"on {count} {{ done := true }}" for count in (short, long)))


EXPIRE = each("deadline expire# when # in held and lease[#] == 0 { held -= # }")
PAIRS = [
    *(
        pair(DEADLINES, f"deadline expire({head} {{ held -= n }}", EXPIRE, faults)
        for head in (
            "n in held) when lease[n] == 0",
            "n in 0..1 where n in held) when lease[n] == 0",
        )
        for faults in ("", "drift at most 1")
    ),
    quorum("all of Ack", "3 of Ack"),
    quorum("all of Ack(true) from p in peers", "(count(peers)) of Ack(true) from p in peers"),
    *(
        quorum(f"{count} of Ack", f"({count}) of Ack")
        for count in (
            "peers.len",
            "count(peers) + 1",
            "self.peers.len",
            "need[open]",
            "needed()",
            "count(p for p in peers if open) + 1",
            "(peers minus {Peer.1}).len",
        )
    ),
    pytest.param(PAYING.replace("@", ""), PAYING.replace("@", ".1"), "", id="only node"),
    pair(LISTS, "log := log[1..]", "log := log[1..log.len - 1]"),
    pair(LISTS, "log := log[..log.len - 2]", "log := log[0..log.len - 2]"),
    pair(LISTS, "log.reverse()", "log := [log[log.len - 1 - i] for i in 0..log.len - 1]"),
    pair(LISTS, "log := reverse(log)", "log := log.reverse()"),
    pytest.param(
        DECLARING.replace("OUTSIDE\n", "").replace("INSIDE", DEFINITIONS),
        DECLARING.replace("OUTSIDE", DEFINITIONS).replace("INSIDE", ""),
        "",
        id="declarations",
    ),
]


def verdicts(report):
    return {(name.rstrip("01"), word) for name, word in words(report).items()}


@pytest.mark.not_in_ci(but=["declarations", "on need[open] of Ack { done := true }", "only node"])
@pytest.mark.parametrize(("short", "long", "faults"), PAIRS)
def test_a_short_form_has_the_states_of_the_long_one(checked, short, long, faults):
    found, expected = checked(short, faults), checked(long, faults)
    assert size(found) == size(expected)
    assert verdicts(found) == verdicts(expected)
    assert format_source("short", short) == short


@pytest.mark.not_in_ci("holds-fifo", "violated-unordered")
@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize(
    ("head", "finishes", "waits"),
    [
        ("2 of Ack when open", "holds", "holds"),
        ("2 of Ack(yes) as acks when false in acks", "holds", "violated"),
        ("2 of Ack(yes) when open and yes", "holds", "holds"),
        ("2 of Ack(yes) when not yes", "violated", "holds"),
    ],
)
def test_a_guarded_quorum_waits_as_a_handler_does(checked, network, head, finishes, waits):
    spec = f"{ASKING}network {network}\n"
    process = spec.replace("HERE", f"process {{ receive {head} {{ done := true }} }}")
    for text in (process, spec.replace("HERE", f"on {head} {{ done := true }}")):
        found = words(checked(text))
        assert (found["finishes"], found["waits"]) == (finishes, waits)
    assert_agree(system := system_of(process))
    assert_same_answers(system, EAGER)


@pytest.mark.parametrize(("guard", "ends"), [("open", "holds"), ("done", "violated")])
def test_a_timeout_arm_fires_only_while_its_guard_is_true(checked, guard, ends):
    arms = f"Ack(false) from Peer.1 {{ skip }} timeout when {guard} {{ done := true }}"
    found = words(checked(ASKING.replace("HERE", f"process {{ receive {{ {arms} }} }}")))
    assert found == {"finishes": ends, "waits": "holds", "no_deadlock": ends}


@pytest.mark.parametrize("faults", ["", "crash R at most 1"])
def test_a_timeout_with_parameters_has_one_fairness_constraint(checked, faults):
    short = "timeout retry(n in 0..1) { done += n; flip := not flip }"
    long = each("timeout retry# { done += #; flip := not flip }")
    joint, apart = (checked(TIMEOUTS.replace("HERE", code), faults) for code in (short, long))
    assert size(joint) == size(apart)
    assert words(joint)["both"] == "violated"
    assert words(apart)["both"] == ("violated" if faults else "holds")


def test_a_deadline_must_disable_the_choice_that_ran(checked):
    spec = DEADLINES.replace("HERE", "deadline expire(n in held) when lease[n] == 0 { held -= 0 }")
    assert words(checked(spec))["deadline_expire"] == "violated"


def test_scenarios_and_enabled_name_the_parameters_of_a_timeout(checked):
    spec = TIMEOUTS.replace("HERE", "timeout retry(n in 0..1) when n not in done { done += n }")
    spec += "invariant asked { enabled(R.1.retry(1)) iff 1 not in R.1.done }\n"
    spec += "scenario twice impossible { R.1.retry(1); R.1.retry(1) }\n"
    spec += "scenario once { R.1.retry(1); expect R.1.done == {1} }\n"
    assert set(words(checked(spec)).values()) == {"holds", "possible"}


def test_the_forms_work_in_a_component(checked):
    spec = """spec parts
    component Poll<P> {
      message Ack
      var open: set<P> = P
      var order: seq<0..1, 2> = [0, 1]
      timeout ask(p in open) { send Ack to p; open -= p }
      process {
        receive {
          open.len + 2 of Ack as acks when acks.len == 2 { order := reverse(order)[..0] }
          timeout when order == [] { skip }
        }
      }
    }
    role R[2] { var open: bool; var order: bool; use poll: Poll<R> }
    quiescent turned { forall p in R: p.poll.order == [1] }
    """
    assert set(words(checked(spec)).values()) == {"holds"}


@pytest.mark.parametrize(
    "declaration",
    [
        "fun reverse(n: 0..1): bool = n == 1\ninvariant p { reverse(1) }",
        "enum Move { reverse(n: 0..1) }\ninvariant p { reverse(1) != reverse(0) }",
        "proc reverse(n: 0..1): bool { return true }\naction a { assert reverse(1) }",
        "var until: map<bool, bool>\naction a { skip; until[true] := true }",
        "var all: bool\nvar reverse: bool\ninvariant p { all == reverse }",
    ],
)
def test_specs_may_use_contextual_words_as_names(declaration):
    assert not check_spec((parse(Source("spec", declaration)),), Instance()).problems


PEERS = """message Ask
message Ack
role Peer[2] {{
  var done: bool = false
  var voters: set<Peer> = others
  on start {{ broadcast Ask to {asked} }}
  on Ask from p {{ {answer} }}
  {quorum} {{ done := true }}{end}
}}
role Monitor {{ {monitor} }}
quiescent finishes {{ forall p in Peer: p.done }}
"""


@pytest.mark.parametrize(
    ("changes", "is_stuck"),
    [
        ({}, True),
        ({"quorum": "on all of Ack from Peer"}, True),
        ({"quorum": "process { receive all of Ack", "end": " }"}, True),
        ({"answer": "send Ack to p", "monitor": "start { broadcast Ack to Peer }"}, True),
        ({"quorum": "on all of Ack from others"}, False),
        ({"quorum": "on all of Ack from p in voters"}, False),
        ({"asked": "Peer"}, False),
        ({"answer": "reply Ack; send Ack to self"}, False),
    ],
)
def test_a_quorum_of_all_that_waits_for_its_own_node_gets_a_warning(explained, changes, is_stuck):
    parts = {"asked": "others", "answer": "reply Ack", "quorum": "on all of Ack"}
    report = explained(PEERS.format(**parts | {"end": "", "monitor": ""} | changes))
    assert (words(report)["finishes"] == "violated") == is_stuck
    assert ("D827" in [warning.code for warning in report.warnings]) == is_stuck


@pytest.mark.parametrize(
    "element", ["set<0..1>", "set<0..15>", "set<set<0..1>>", "partial_map<0..1, bool>"]
)
def test_an_empty_set_is_added_as_an_element(checked, element):
    text = f"""
    var s: set<{element}> = {{}}
    init {{ s += {{}}; assert s.len == 1; s -= {{}}; assert s.len == 0 }}
    """
    assert set(words(checked(text)).values()) == {"holds"}


def test_a_set_of_sets_takes_an_element_or_a_set_of_them(checked):
    text = """
    var s: set<set<0..2>> = {}
    var one: set<0..2> = {2}
    init { s += {0}; s += one; s += {{1}, {}}; s += {one union {0}}; s -= {{1}} }
    invariant added { s == {{}, {0}, {2}, {0, 2}} }
    """
    assert words(checked(text)) == {"added": "holds"}
