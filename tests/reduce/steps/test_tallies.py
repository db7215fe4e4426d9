"""Tallies that are filled only just before they are read, against the unreduced search."""

from collections import Counter

import pytest

from dsmc.base.frozen import replace
from tests.support.common import is_many_profile, system_of
from tests.support.rewritten import PROTOCOL, compare, compare_shape

SET = "tally: set<S> = {}"
RECORD = "on Vote(v) from s { tally += s }"
DECIDE = "action decide when got == 0 and tally.len >= 2 { got := tally.len }"


def votes(*members, tally=SET, storage="stable", rest="", learners=1):
    code = "\n".join(members)
    return f"""spec votes
message Vote(v: 0..1)
role S[3] {{ start {{ broadcast Vote(self.index mod 2) to L }} }}
role L[{learners}] {{
  {storage} {tally}
  stable got: 0..7 = 0
  {code}
}}
invariant few {{ forall l in L: l.got < 3 }}
{rest}
"""


def compare_exactly(text):
    counts = compare(system_of(text), replace(PROTOCOL, dead_values=True))
    assert counts["inexact"] == counts["unreplayed"] == counts["spurious"] == 0
    return counts


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(votes(RECORD, DECIDE, learners=2), id="set"),
        pytest.param(
            votes(
                "on Vote(v) when got == 0 { tally += 1; if tally == 3 { got := 3 } }",
                tally="tally: 0..3 = 0",
                learners=2,
            ),
            id="counter",
        ),
        pytest.param(
            votes(
                "on Vote(v) from s { tally[s] := v }",
                DECIDE,
                tally="tally: partial_map<S, 0..1> = {}",
            ),
            id="map",
        ),
        pytest.param(
            votes(
                "on Vote(v) { tally += v }",
                "action decide when got == 0 and tally.len == 3 { got := 1 + tally[0] + 2 * tally[2] }",
                tally="tally: seq<0..1, 3> = []",
            ),
            id="log",
        ),
        pytest.param(
            votes(RECORD, DECIDE, rest="faults { byzantine S at most 1 }"), id="byzantine"
        ),
        pytest.param(
            votes(RECORD, DECIDE, storage="volatile", rest="faults { restart L at most 1 }"),
            id="restart",
        ),
    ],
)
def test_tallies_of_any_type_are_filled_late(text):
    counts = compare_exactly(text)
    assert counts["tallies"]
    assert counts["replayed"]


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(
            votes(
                "on Vote(v) { if got > 0 { tally += 1 } }",
                "action decide when got == 0 { got := 1 + tally }",
                tally="tally: 0..2 = 0",
            ),
            id="in a receipt after the last reader",
        ),
        pytest.param(
            votes(RECORD, "action never when 2 div (2 - tally.len) > 0 and got == 1 { got := 2 }"),
            id="in the guard of a disabled reader",
        ),
    ],
)
def test_range_errors_are_kept(text):
    counts = compare_exactly(text)
    assert counts["tallies"]
    assert counts["replayed"]


def test_a_step_that_disables_the_handler_is_a_reader():
    text = votes(
        "on Vote(v) from s when got == 0 { tally += s }",
        "action close when got == 0 { got := 1 }",
        "action decide when got == 1 and tally.len == 3 { got := 3 }",
    )
    counts = compare_exactly(text)
    assert counts["tallies"]
    assert counts["replayed"]


@pytest.mark.parametrize(
    "rest",
    [
        "invariant small { L.1.tally.len < 3 }",
        "explore while L.1.tally.len < 2",
        "quiescent decided { L.1.got > 0 }",
        "network fifo",
    ],
)
def test_tallies_that_others_can_observe_are_left_alone(rest):
    assert not compare_exactly(votes(RECORD, DECIDE, rest=rest))["tallies"]


def test_a_handler_that_another_node_can_disable_is_left_alone():
    rest = "var frozen: bool = false\naction freeze when not frozen { frozen := true }"
    text = votes("on Vote(v) from s when not frozen { tally += s }", DECIDE, rest=rest)
    assert not compare_exactly(text)["tallies"]


@pytest.mark.parametrize("batch", range(500 if is_many_profile() else 1))
def test_random_tallies(batch):
    counts = sum((compare_shape(10 * batch + n, "tallies") for n in range(10)), Counter())
    assert batch or counts["tallies"]
