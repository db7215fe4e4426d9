"""The symbolic search in C stays exact, or declines, at each of its fixed capacities."""

from itertools import permutations

import pytest

from dsmc.checker.api import compile_job
from dsmc.engine.outcome import Precision
from tests.support.generator import load_text
from tests.support.skips import NotCompared
from tests.support.symbolic.cases import HEAD
from tests.support.symbolic.compare import compare_handles

BEYOND_ZONES = {
    "nodes": """var row: map<0..33, 0..999>
        action put(v in 0..1) when n == 0 { n := 1; for k in 0..33 { row[k] := v + k } }""",
    "picks": """action put when n == 0 {
        n := 1; for k in 0..33 { pick v in 0..1; require v == 0 or k >= 31; x := y; y := v } }""",
    "union": """var row: map<0..33, 0..999>
        action low(v in 0..1) when n == 0 and v < 1 { n := 1; for k in 0..33 { row[k] := v + k } }
        action high when n == 0 { n := 1; for k in 0..33 { row[k] := 1 + k } }
        action cap when n == 1 { for k in 31..33 { row[k] := row[30] } }""",
    "values": """var big: -(2 ** 61)..2 ** 61 = 0
        action raise when n == 0 { n := 1; big := 2 ** 61 }
        action test(v in 0..1) when n == 1 and v + big + big + big + big + big > 0 { n := 2; x := v }""",
}
DECLINED = {
    "terms": """var total: 0..999 = 0
        action put(v in 0..1) when n == 0 { n := 1; total := v; for k in 1..800 { total += 1 } }""",
    "terms in Python": """var total: 0..999 = 0
        action put(v in 0..1) when n == 0 { n := 1; total := 3 * v; for k in 1..800 { total += 1 } }""",
    "slots": """var rows: map<0..64, map<0..63, 0..3>>
        action put(v in 0..1) when n == 0 { n := 1; rows[64][63] := v }""",
    "forks": """action put(v in 0..210) when n == 0 {
        n := 1; for k in 0..209 { if v <= 209 - k { x := 1 - x } } }""",
    "outcomes": """var marks: set<0..299> = {}
        action put(v in 0..299) when n == 0 { n := 1; marks += v }""",
}


def compare(text):
    system = compile_job(load_text(HEAD + text + "\n"))
    return compare_handles(system, precisions=[Precision.EXACT]).statistics


@pytest.mark.parametrize("name", BEYOND_ZONES)
def test_python_takes_what_a_zone_cannot_hold(name):
    assert compare(BEYOND_ZONES[name]).complete


@pytest.mark.parametrize("name", DECLINED)
def test_a_path_beyond_a_limit_is_declined(name):
    with pytest.raises(NotCompared, match="exceeds a limit of the code in C"):
        compare(DECLINED[name])


def test_subsumption_ignores_the_order_in_which_states_are_found():
    """Threads change that order. The middle range is covered only if it is taken last."""
    actions = [f"action a{k}(v in {k}..{k + 1}) when n == 0 {{ n := 1; x := v }}" for k in range(3)]
    counts = {compare("\n".join(order)).states for order in permutations(actions)}
    assert len(counts) == 1
