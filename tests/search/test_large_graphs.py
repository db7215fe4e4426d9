"""Liveness in C is right beyond the sizes at which its caches collide, its arrays grow or a limit applies."""

import pytest

from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import time_limit
from dsmc.search.temporal.native_builder import GraphBuilder
from dsmc.search.temporal.shortcuts import disable
from tests.support.common import system_of
from tests.support.liveness_c import NAMES, assert_c_agrees, check_in_c

#: Specs in which `p` is violated.
VIOLATIONS = {
    # Each target is reached twice with each of two labels.
    "many edges": """var n: 0..29
        fair action first { pick v in 0..59; n := v mod 30 }
        fair action second { pick v in 0..59; n := v mod 30 }
        eventually always p { n == 0 }""",
    # Constraints 0 and 256 share an entry of the cache. Neither is always enabled, but one of them is.
    "many labels": """var side: 0..1
        var done: bool
        action flip { side := 1 - side }
        fair action finish(k in 0..256) when k == 256 * side { done := true }
        eventually p { done }""",
    # The only cycle is among the last states, and their number is no power of two.
    "late cycle": """var n: 0..101
        fair action up when n < 100 { n += 1 }
        fair action down when n == 100 { n -= 1 }
        eventually p { n == 101 }""",
}
#: Only one state in the middle of the cycle enables `finish`.
RARELY_ENABLED = """var n: 0..99
var done: bool
fair action turn when not done { n := (n + 1) mod 100 }
strong fair action finish when n == 50 { done := true }
eventually p { done }
"""


def decide(text, **limits):
    return check_in_c(system_of(text), **limits)[1].found[0].verdict


@pytest.mark.parametrize("name", VIOLATIONS)
def test_a_violation_is_found(name):
    assert decide(VIOLATIONS[name]) is Verdict.VIOLATED
    assert assert_c_agrees(system_of(VIOLATIONS[name]))


def test_strong_fairness_depends_on_all_nodes():
    assert decide(RARELY_ENABLED) is Verdict.HOLDS


def test_the_last_nodes_of_a_prefix_cannot_stutter(monkeypatch):
    monkeypatch.setattr("dsmc.engine.liveness.prefixes.LARGE", 0)
    monkeypatch.setattr("dsmc.engine.liveness.prefixes.FIRST_SIZE", 4)
    with disable(*NAMES):
        assert decide(RARELY_ENABLED) is Verdict.HOLDS


def test_a_cycle_after_too_many_effects():
    text = """var n: 0..66001 in 0..66000
        fair action up when n < 66000 { n += 1 }
        fair action down when n == 66000 { n -= 1 }
        eventually p { n == 66001 }"""
    assert decide(text, most=100_000) is Verdict.VIOLATED


def test_the_end_of_a_time_slice_proves_nothing(monkeypatch):
    monkeypatch.setattr("dsmc.search.temporal.native_builder.SLICE", -1.0)
    assert decide(VIOLATIONS["late cycle"]) is Verdict.VIOLATED


def test_a_graph_that_is_stopped_before_it_has_facts(monkeypatch):
    monkeypatch.setattr(GraphBuilder, "run_in_slices", lambda *_: time_limit(1))
    assert decide(VIOLATIONS["late cycle"]) is Verdict.UNKNOWN


def test_a_trigger_beyond_the_limit_of_states():
    text = "var n: 0..99\nfair action up when n < 99 { n += 1 }\np: n == 99 leads to n == 0"
    assert decide(text, most=20) is Verdict.UNKNOWN
