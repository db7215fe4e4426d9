"""Transactions of movers, against the unreduced search. Each near miss would hide a violation."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import check, load
from dsmc.checker.options import Options
from dsmc.reduce.plan import at_once, only
from tests.support.common import system_of
from tests.support.plain_search import explore
from tests.support.rewritten import compare, get_rewriting, reduce_whole

MOVERS = only("local_steps")


def threads(body, rest="", process="process", nodes=2):
    return f"""spec threads
var total: 0..2 = 0
role P[{nodes}] {{
  stable own: 0..2 = 0
  {process} {{ var mine: 0..2 = 0; {body} }}
}}
invariant low {{ total < 2 }}
{rest}
"""


def store(client, server="on Get { reply Value(value) }", rest="", put="value := v"):
    return f"""spec store
message Get
message Put(v: 1..2)
message Value(n: 0..2)
history h: register<0..2> = 0
var value: 0..2 = 0
var total: 0..2 = 0
role Server {{
  on Put(v) {{ {put}; reply Value(v) }}
  {server}
}}
role Client[2] {{
  process {{ {client} }}
}}
guarantee linearizable(h)
{rest}
"""


READ = "begin h.read; send Get to Server.1; receive { Value(n) { end h.read -> n } }"
WRITE = """begin h.write(self.index + 1); send Put(self.index + 1) to Server.1
    receive { Value(_) { end h.write } }"""
EITHER = f"either {{ {READ} }} or {{ {WRITE} }}"
CHOICE = "pick v in 0..1; either { mine := v } or { mine := 2 }"
SYNCHRONOUS = """spec door
message Open synchronous
message Close synchronous
role Q {
  volatile is_open: bool = false
  on Open { assert not is_open; is_open := true }
  on Close { is_open := false }
}
role P { process { send Open to Q.1; send Close to Q.1 } }
"""


def reduce(text):
    """Assert that the reduced system decides the same and its runs lift, and return its size."""
    system = system_of(text)
    part = reduce_whole(system, MOVERS)
    counts = compare(system, MOVERS, part=part)
    assert counts["unreplayed"] == counts["spurious"] == 0
    machine = PythonMachine(part.system)
    states = machine.initial()[0]
    for state in states:
        targets = (step.target for step in machine.steps_from(state))
        states += [one for one in dict.fromkeys(targets) if one is not None and one not in states]
    return len(states), explore(machine, frozenset(range(len(system.properties)))).decided


def list_violated(text):
    system = system_of(text)
    decided = reduce(text)[1]
    return {system.properties[number].name for number in decided}


def test_choices_are_made_with_the_next_shared_step():
    # Each node is before or after its only transaction, and `total` is 0 until one has run.
    assert reduce(threads(f"{CHOICE}; total := mine"))[0] == 1 + 3 * 3


def test_the_threads_of_a_node_have_their_own_locals():
    text = threads(f"{CHOICE}; total := mine", process="process worker[2]", nodes=1)
    assert reduce(text)[0] == 1 + 3 * 3


def test_an_operation_with_one_call_is_one_step():
    system = system_of(store(EITHER))
    machine = PythonMachine(reduce_whole(system, MOVERS).system)
    (first,) = machine.initial()[0]
    after = [machine.decode(step.target) for step in machine.steps_from(first)]
    assert sorted(values["value"] for values in after) == [0, 0, 1, 2]
    assert not any(values[channel] for values in after for channel in system.channels)
    assert not list_violated(store(EITHER))


@pytest.mark.parametrize(
    ("text", "name"),
    [
        pytest.param(
            threads(
                "mine := total; total := mine + 1; assert total > 0", "quiescent sum { total == 2 }"
            ),
            "sum",
            id="lost update",
        ),
        pytest.param(
            threads(
                "pick v in 1..2; own := v; await total == 1",
                "quiescent one { forall p in P: p.own < 2 }",
            ),
            "one",
            id="waits for ever",
        ),
        pytest.param(
            threads(
                "pick v in 1..2; own := v; pick w in 0..total where w > 0",
                "quiescent one { forall p in P: p.own < 2 }",
            ),
            "one",
            id="empty pick",
        ),
        pytest.param(
            threads(
                "pick v in 1..2; own := v; atomic { total := 1; await own == 1 }",
                "quiescent one { forall p in P: p.own < 2 }",
            ),
            "one",
            id="blocks halfway",
        ),
        pytest.param(
            threads(
                "pick v in 0..1; here: total := v",
                "invariant apart { exists p in P: not p.at(here) }",
            ),
            "apart",
            id="watched point",
        ),
        pytest.param(
            threads(
                "pick v in 1..1; own := v; total := 1",
                "faults { crash P at most 1 }\nquiescent both { P.1.own == 0 or total == 1 }",
                nodes=1,
            ),
            "both",
            id="crash after a stable write",
        ),
        pytest.param(
            threads(
                "own := 1; own := 0; total := min(2, total + own)",
                process="process worker[2]",
                nodes=1,
                rest="invariant zero { total == 0 }",
            ),
            "zero",
            id="threads share a variable",
        ),
        pytest.param(
            SYNCHRONOUS + "faults { crash P at most 1 }\nquiescent closed { not Q.1.is_open }",
            "closed",
            id="crash after a synchronous call",
        ),
        pytest.param(
            SYNCHRONOUS + "faults { restart P at most 1 }",
            "assert_line_6",
            id="restart after a synchronous call",
        ),
        pytest.param(
            store(EITHER, "on Get when value > 0 { reply Value(value) }"),
            "no_deadlock",
            id="refused request",
        ),
        pytest.param(
            store(EITHER, rest="faults { lose Get at most 1 }"), "no_deadlock", id="lost request"
        ),
        pytest.param(store(f"{WRITE}; {READ}", put="skip"), "linearizable", id="stale read"),
        pytest.param(
            store(
                f"{READ}; {WRITE}".replace("-> n }", "-> n } timeout { total := 1; stop }"),
                rest="invariant patient { total == 0 }",
            ),
            "patient",
            id="timeout",
        ),
    ],
)
def test_a_violation_remains(text, name):
    assert name in list_violated(text)


def test_an_action_of_the_node_can_write_just_before_its_process_reads():
    text = """var started: bool = false
    role P {
      var flag: bool = false
      var copy: bool = false
      action raise when started and not flag { flag := true }
      process { started := true; copy := flag }
    }
    quiescent unseen { not P.copy }"""
    assert list_violated(text) == {"unseen"}


def test_operations_keep_their_place_if_a_server_records_events():
    server = "on Get { begin h.read; reply Value(value) }\n action finish { end h.read -> value }"
    own, shared = (system_of(store(EITHER, *more)) for more in ((), (server,)))
    assert get_rewriting(reduce_whole(own, MOVERS)).reordered
    assert not get_rewriting(reduce_whole(shared, MOVERS)).reordered


@pytest.mark.parametrize("reductions", [MOVERS, only("local_steps", "monitors")])
def test_an_earlier_violation_hides_no_misuse_of_the_history(spec, reductions):
    # The second `end` comes only after a stale read, which is legal while the write is pending.
    text = """spec misuse
history h: register<0..1> = 0
var stage: 0..2 = 0
role Writer { process { var k: 0..1 = 0; begin h.write(1); stage := 1; end h.write; k := 1 } }
role Reader {
  process {
    begin h.read
    if stage == 1 { end h.read -> 0; stage := 2; stage := 0; end h.read -> 0 }
  }
}
guarantee linearizable(h)
"""
    assert get_rewriting(reduce_whole(system_of(text), reductions)).reordered
    options = Options(
        reductions=at_once(reductions), engine="python", audit_length=0, minimise=False
    )
    report = check(load(spec(text))[0], options)
    assert {r.name for r in report.results if r.word == "violated"} == {
        "linearizable",
        "no_range_error",
    }


def test_an_observer_that_gives_up_earlier_hides_no_misuse(spec):
    # `causal` cannot judge a `cas`. The second `begin` is noticed only while that is pending.
    text = """spec misuse
history h: cas_register<0..1> = 0
var stage: 0..1 = 0
role Writer { process { var k: 0..1 = 0; begin h.cas(0, 1); stage := 1; k := 1; end h.cas -> true } }
role Reader { process { await stage == 1; begin h.read; begin h.read } }
guarantee causal(h)
"""
    options = Options(reductions=at_once(MOVERS), engine="python", audit_length=0, minimise=False)
    report = check(load(spec(text))[0], options)
    assert {r.name for r in report.results if r.word == "violated"} == {"no_range_error"}


def test_private_choices_do_not_merge_without_bound():
    picks = "; ".join(f"pick v{n} in 0..1" for n in range(15))
    reduced = reduce_whole(system_of(threads(f"{picks}; total := 1")), MOVERS)
    found = explore(PythonMachine(reduced.system), frozenset(), to_the_end=True)
    assert reduced.applied
    assert found.statistics.complete
    assert found.statistics.transitions < 10_000
