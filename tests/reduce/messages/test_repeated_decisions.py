"""Repeated announcements are dead only if no message in flight can carry another decision."""

import pytest

from dsmc.base.frozen import replace
from tests.support.common import is_many_profile, system_of
from tests.support.rewritten import PROTOCOL, compare, compare_shape, get_rewriting, reduce_whole

_REPEAT = "action repeat when not again and log != none { again := true; send Decide(log?) to P.1 }"


def commit(members=_REPEAT, rest=""):
    return f"""spec commit
message Decide(v: bool)
message Ask
role C {{
  stable log: option<bool> = none
  stable again: bool = false
  timeout decide when log == none {{ pick v in bool; send Decide(v) to P.1; log := some(v) }}
  on Ask when log != none {{ reply Decide(log?) }}
  {members}
}}
role P {{
  var state: 0..2 = 0
  start {{ send Ask to C.1 }}
  on Decide(v) {{ state := if v then 1 else 2 }}
}}
transition final {{ old(P.1.state) in {{0, P.1.state}} }}
quiescent decided {{ P.1.state != 0 }}
{rest}
"""


def once(code):
    return f"action extra when not again {{ again := true; {code} }}"


@pytest.mark.parametrize(
    ("text", "dead"),
    [
        pytest.param(commit(), ("Ask", "Decide"), id="repeated"),
        pytest.param(commit(rest="faults { duplicate }"), ("Ask", "Decide"), id="duplicated"),
        pytest.param(commit(once("log := some(true)")), (), id="changed"),
        pytest.param(commit(once("send Decide(true) to P.1")), (), id="undecided"),
        pytest.param(commit("start { send Decide(true) to P.1 }"), (), id="sent at the start"),
        pytest.param(
            commit(once("require log != none; send Decide(not log?) to P.1")), (), id="other value"
        ),
        pytest.param(commit(rest="faults { restart C at most 1 }"), (), id="crash before logging"),
    ],
)
def test_announcements(text, dead):
    system = system_of(text)
    rewriting = get_rewriting(reduce_whole(system, PROTOCOL))
    assert (rewriting.dead if rewriting else ()) == dead
    counts = compare(system)
    assert counts["smaller"] == bool(dead)
    assert not counts["inexact"]


def test_a_decision_that_no_step_reads_is_not_reset():
    system = system_of("""spec unread
message Decide(v: bool)
role C {
  var over: bool = false
  var value: bool = false
  timeout decide when not over {
    pick v in bool
    over := true; value := v
    send Decide(v) to P.1; send Decide(v) to P.1
  }
}
role P {
  var state: 0..2 = 0
  on Decide(v) { state := if v then 1 else 2 }
}
reachable agreed { P.1.state == 1 }
""")
    part = reduce_whole(system, replace(PROTOCOL, dead_values=True, local_steps=False))
    assert [record.switches for record in part.applied] == [("dead_messages",)]
    assert compare(system, part=part)["smaller"]


@pytest.mark.parametrize("batch", range(500 if is_many_profile() else 1))
def test_random_protocols(batch):
    seeds = range(10 * batch, 10 * batch + 10)
    counts = [compare_shape(seed, "decisions", dead_values=seed % 2 == 0) for seed in seeds]
    assert batch or any(one["dead"] for one in counts)
