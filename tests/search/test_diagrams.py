"""Decision diagrams have the states of the reference engine, and hit the same properties."""

import math
import shutil

import pytest

from dsmc.base.limits import LimitReached, enforce
from dsmc.search.diagrams.exploration import Exploration, GrowthError
from dsmc.search.diagrams.support import find_obstacle
from tests.support.common import compile_once, enumerable_jobs, system_of
from tests.support.diagrams import compare_states, complete, use_miniature
from tests.support.generator import generate
from tests.support.instruments import run_python
from tests.support.skips import NotCompared

SPECS = {
    "messages": """message Ask(n: 0..2)
message Tell(n: 0..2)
role Client[2] {
  var heard: set<0..2> = {}
  on start { pick n in 0..1; send Ask(n) to Server }
  on Tell(n) { heard := heard union {n} }
}
role Server {
  stable log: seq<0..2, 3> = []
  on Ask(n) when n != 1 or log.len > 0 { log := log + [n]; reply Tell(n) }
}
faults { lose Tell at most 1; duplicate Ask at most 1 }
invariant short { Server.log.len < 3 }
invariant known { forall c in Client: forall n in c.heard: n in Server.log }
quiescent answered { forall c in Client: c.heard != {} }
reachable both { forall c in Client: 1 in c.heard }
no deadlock
""",
    "queues": """network fifo
message Say(n: 0..3)
role Peer[2] {
  var said: 0..3 = 0
  var heard: 0..3 = 0
  action say when said < 2 { said += 1; broadcast Say(said) to Peer }
  on Say(n) { assert n > heard; heard := n }
}
reachable crossed { Peer.1.heard == 2 and Peer.2.heard == 0 }
reachable never { Peer.1.heard == 3 }
""",
    "threads": """var stock: map<0..1, 0..3> = [k: 2 for k in 0..1]
role Buyer[2] {
  process buy {
    pick k in 0..1
    let seen = stock[k]
    either { stock[k] := seen - 1 } or { skip }
  }
}
invariant left { forall k in 0..1: stock[k] > 0 }
quiescent sold { stock[0] + stock[1] <= 4 }
""",
    # No random run changes `late`, so it is first taken for a constant.
    "a rare change": """var n: 0..400 = 0
var late: bool = false
var other: bool in {false, true}
fair action count when n < 400 { n += 1 }
fair action finish when n == 400 { late := true }
invariant early { not late }
""",
    "a step that changes nothing": """var n: 0..2 = 0
fair action top { n := max(n, 1) }
quiescent high { n == 2 }
no deadlock
""",
    "a range error": "var n: 0..2 = 0\naction add { n += 1 }\ninvariant low { n <= 2 }\n",
    "a range error in a step that is disabled later": """var n: 0..2 = 0
var on_hold: bool = true
action count when n < 2 { n += 1 }
action add { n += 1; require not on_hold }
invariant low { n <= 2 }
""",
    "an undefined condition": """var n: 0..2 = 1
action drop when n > 0 { n -= 1 }
invariant divides { 2 div n >= 0 }
""",
    "an undefined premise of a quantifier without values": """var d: map<0..2, 0..1> = [k: 1 for k in 0..2]
action drop { d[0] := 0 }
invariant earlier { forall i in 0..2: (2 div d[i] > 0 implies forall j in 0..i-1: d[j] < 2 * d[i]) }
""",
    "a quantifier over messages as a value": """message Ask(high: bool)
role A {
  var n: 0..7 = 0
  on start { send Ask(true) to self }
  action count when n < 7 { n += 1 }
  on Ask(high) { skip }
}
invariant absent { (exists m in network: m == Ask(A.n > 3)) == false }
""",
    "a torn write within an option": """role Store {
  buffered log: option<seq<0..1, 2>> = some([])
  action add when log != none and log?.len < 2 { log := some(log? + [1]) }
  action flush { sync log }
  action clear { log := none }
}
faults { restart Store at most 1 }
invariant short { Store.log == none or Store.log?.len < 2 }
""",
}
#: Each counter has 100 states, and they are independent.
COUNTERS = """role Worker[10] {
  var n: 0..99 = 0
  action count when n < 99 { n += 1 }
}
"""


@pytest.mark.quick
@pytest.mark.parametrize("name", SPECS)
def test_the_states_are_those_of_the_reference_engine(name):
    compare_states(system_of(SPECS[name]), compiler="tcc")


@pytest.mark.parametrize("name", SPECS)
def test_with_garbage_collections_and_new_orders(name):
    with use_miniature():
        compare_states(system_of(SPECS[name]))


def compare_unless_declined(system):
    try:
        compare_states(system)
    except NotCompared as reason:
        pytest.skip(str(reason))


@pytest.mark.not_in_ci(but=["two_phase", "wal", "causal_broadcast"])
@pytest.mark.parametrize("job", enumerable_jobs(3_000))
def test_a_shipped_model(job):
    compare_unless_declined(compile_once(job))


@pytest.mark.parametrize("shape", ["calls", "history", "stores", "queued voting", "power failures"])
def test_a_generated_spec(shape):
    with use_miniature():
        compare_unless_declined(generate(1, [shape]).system)


def test_independent_parts_add_up():
    with Exploration(system_of(COUNTERS)) as exploration:
        states, edges = complete(exploration).size
    assert states == pytest.approx(100**10)
    assert edges == 10 * 100


def test_the_work_is_the_same_for_both_compilers():
    def measure(compiler):
        with Exploration(system_of(SPECS["messages"]), compiler) as exploration:
            return complete(exploration).diagrams.work, exploration.diagrams.order

    assert measure("tcc") == measure("")


def test_messages_that_pile_up_end_the_search():
    system = system_of(
        "message Ping\nrole A { timeout again { send Ping to self }; on Ping { skip } }\n"
    )
    with Exploration(system) as exploration, pytest.raises(GrowthError) as growth:
        complete(exploration)
    assert growth.value.kinds == {"Ping"}


def test_the_time_limit_ends_a_search_in_c():
    system = system_of("var n: 0..1000000000 = 0\naction count when n < 1000000000 { n += 1 }\n")
    with Exploration(system) as exploration:
        exploration.advance()
        exploration.diagrams.work_limit = math.inf
        with pytest.raises(LimitReached), enforce(0.05, None):
            exploration.diagrams.reach(exploration.states, learns=True)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (
            "var n: 0..9 = 0\naction add when n < 9 { n += 1 }\nexplore while n < 3\n",
            "explore while",
        ),
        ("var n: 0..1000 = 0\naction put(k in 0..1000) { n := k }\n", "wide range"),
    ],
)
def test_other_features_are_declined(text, reason):
    assert reason in find_obstacle(system_of(text))


@pytest.mark.skipif(not shutil.which("gcc"), reason="there is no compiler with sanitizers")
def test_the_sanitizers_have_nothing_to_say(spec, tmp_path):
    fuzzer = ["-m", "tests.support.fuzz", "--way", "diagrams,miniature"]
    assert run_python("address", tmp_path, [*fuzzer, "--file", str(spec(SPECS["messages"]))]) == 0
    assert list(tmp_path.glob("*/code.so")), "the runtime was not compiled with them"
