"""A search issues no certificate and no proof of liveness if one of their conditions fails."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, Precision, SearchConfig, Verdict
from dsmc.engine.stop import CUT_OFF, Cause, time_limit
from dsmc.reduce.interface import Hints
from dsmc.search.api import open_space
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.native.binding import PendingSubgraph
from dsmc.search.python import PythonSpace
from dsmc.search.result import Exhausted, Unfinished
from dsmc.search.space import Event, LostTraceError
from dsmc.search.temporal.api import check_temporal, check_temporal_in_python
from dsmc.search.temporal.native_builder import GraphBuilder
from dsmc.search.temporal.shortcuts import disable
from tests.support.common import system_of

pytestmark = pytest.mark.quick

NO_LIMITS = Limits()
IN_C = SearchConfig(threads=1, compiler="tcc", engine="c")
COUNTER = "var n: 0..3 = 0\nfair action up when n < 3 { n += 1 }\n"
FAILING_START = "var n: 0..3 = 0\ninit { pick v in 3..4; n := v }\n"

# ---------------------------------------------------------------- certificates

TAME = COUNTER + "invariant tame { n * n != 7 }\n"
FIRST = Goal(frozenset({0}), exhaustive=True)


def search_with(text, **overrides):
    """Search for the first property, with some attributes of the Python engine's space replaced."""
    space = PythonSpace(PythonMachine(system_of(text)), FIRST)
    vars(space).update(overrides)
    return explore(space, FIRST, NO_LIMITS)


def test_a_full_store():
    events = iter([Event.FULL, Event.EXHAUSTED])
    end = search_with(TAME, advance=lambda _: next(events)).end
    assert isinstance(end, Unfinished)


def test_an_under_approximation():
    assert search_with(TAME, precision=Precision.FEW_ZONES).end == Unfinished()


def test_an_over_approximation_with_a_range_error():
    assert isinstance(search_with(TAME, precision=Precision.COARSE).end, Exhausted)
    failing = TAME + "action overflow { n += 1 }"
    assert search_with(failing, precision=Precision.COARSE).end == Unfinished()


def test_a_refused_property():
    assert 0 in search_with(TAME).end.evaluated
    assert 0 not in search_with(TAME, list_refused=lambda: {0: "unsupported"}).end.evaluated


def test_a_lost_run():
    def lose(_):
        raise LostTraceError

    end = search_with(COUNTER + "invariant small { n < 2 }", find_run=lose).end
    assert isinstance(end, Unfinished)
    assert end.reason.cause is Cause.LOST_TRACE


VIOLATIONS = {
    "state": COUNTER + "invariant p { n < 3 }",
    "outside": COUNTER + "invariant p { n < 3 }\nexplore while n < 3",
    "step": COUNTER + "transition p { n < 3 }",
    "end": COUNTER + "quiescent p { n < 3 }",
    "assertion": COUNTER + "action test { assert n < 3 }",
    "start": FAILING_START,
}


@pytest.mark.parametrize("place", VIOLATIONS)
def test_a_violation(place):
    assert search_with(VIOLATIONS[place]).hit == {0}


# ---------------------------------------------------------------- liveness in Python


def check_in_python(text, limits=NO_LIMITS):
    return check_temporal_in_python(PythonMachine(system_of(text)), limits=limits).found[0]


def test_a_range_error_in_the_initialisation():
    text = FAILING_START + "eventually p { n == 3 }"
    for result in (check_in_python(text), check_in_c(text)):
        assert (result.verdict, result.note) == (Verdict.UNKNOWN, CUT_OFF)


#: `p` holds in the states that are expanded, but the search does not see what follows them.
UNEXPANDED = {
    "constraint": "action up { n += 1 }\nexplore while n < 3",
    "error": "action overflow when n == 0 { n -= 1 }",
    "limit": "action up when n < 9999 { n += 1 }",
}


@pytest.mark.parametrize("cause", UNEXPANDED)
def test_an_unexpanded_state(cause):
    text = f"var n: 0..9999 = 0\n{UNEXPANDED[cause]}\nalways eventually p {{ n < 9999 }}"
    assert check_in_python(text, Limits(states=100)).verdict is Verdict.UNKNOWN


# ---------------------------------------------------------------- liveness in C

FILLS = COUNTER + "eventually p { n == 3 }\n"
#: Many states after `done`, so that few are pending and a subgraph of those is worth building.
PADDING = """var done: bool = false
var k: 0..99 = 0
action work when done and k < 99 { k += 1 }
eventually p { done }
"""


def check_in_c(text, limits=NO_LIMITS, hints=None, end=None):
    """Return the result of the first property, or None. `end` replaces the end of the search."""
    machine = PythonMachine(system_of(text))
    goal = Goal(frozenset(), exhaustive=True)
    with open_space(machine, goal, IN_C, limits, hints.symmetric if hints else ()) as space:
        searched = explore(space, goal, limits)
        searched = replace(searched, end=end or searched.end)
        _, results = check_temporal(space, searched, NO_LIMITS, hints=hints)
    return results.found.get(0)


@pytest.fixture
def time_runs_out(monkeypatch):
    """Makes each computation in C report a time limit. It does finish, so its data are valid."""
    run = GraphBuilder.run_in_slices
    monkeypatch.setattr(GraphBuilder, "run_in_slices", lambda *args: run(*args) or time_limit(1))


def test_a_limit_among_the_initial_states():
    text = "var n: 0..99999 in 0..99999\neventually p { n < 99999 }"
    assert check_in_c(text, Limits(states=10)) is None


def test_an_aborted_search():
    assert check_in_c(FILLS, end=Unfinished(time_limit(1), is_aborted=True)) is None


def test_a_reduced_system_with_a_range_error():
    text = FILLS + "action overflow when n == 3 { n += 1 }"
    assert check_in_c(text).verdict is Verdict.HOLDS
    assert check_in_c(text, hints=Hints()) is None


def test_a_truncated_reduced_graph(time_runs_out):
    with disable("acyclic", "pending_subgraph"):
        assert check_in_c(FILLS, hints=Hints()).verdict is Verdict.UNKNOWN


def test_a_stopped_shortcut(time_runs_out):
    result = check_in_c(PADDING + "fair action finish { done := true }")
    assert result.proof.shortcuts == ()


def test_a_system_that_the_scan_does_not_cover():
    assert check_in_c(FILLS).proof.shortcuts == ("acyclic",)
    assert "acyclic" not in check_in_c(FILLS, hints=Hints()).proof.shortcuts
    assert "acyclic" not in check_in_c(FILLS + "var log: seq<bool> = []").proof.shortcuts


def test_a_system_without_states_is_not_scanned(monkeypatch):
    """The scan would read beyond the stored states."""
    monkeypatch.delattr("dsmc.search.native.binding.QuiescenceCheck")
    text = "var n: 0..3 = 0\ninit { require n == 1 }\neventually p { n == 0 }"
    assert check_in_c(text).verdict is check_in_python(text).verdict is Verdict.HOLDS


def test_an_abandoned_subgraph(monkeypatch):
    grow = PendingSubgraph.grow

    def give_up(subgraph, seconds):
        is_finished = grow(subgraph, seconds)
        subgraph.is_too_large = True
        return is_finished

    with disable("acyclic"):
        assert check_in_c(FILLS).proof.shortcuts == ("pending_subgraph",)
        monkeypatch.setattr(PendingSubgraph, "grow", give_up)
        assert check_in_c(FILLS).proof.shortcuts == ()


def test_a_cycle_that_symmetry_hides():
    text = f"""{PADDING}
        var holder: option<P> = none
        role P[2] {{
          fair action grab when holder != some(self) {{ holder := some(self) }}
          fair action finish when holder == some(self) {{ done := true }}
        }}"""
    hints = Hints(symmetric=system_of(text).roles)
    assert check_in_c(text, hints=hints).verdict is Verdict.VIOLATED


def test_an_unfolding_that_outgrows_its_quotient():
    text = """role P[5] {
          var lit: bool = false
          fair action toggle { lit := not lit }
        }
        eventually always p { exists node in P: node.lit }"""
    hints = Hints(symmetric=system_of(text).roles)
    assert check_in_c(text, hints=hints).verdict is Verdict.VIOLATED


def test_a_cycle_with_relaxed_fairness():
    text = f"""{PADDING}
        var lit: bool = false
        action toggle {{ lit := not lit }}
        fair action finish {{ done := true }}"""
    assert check_in_c(text, hints=Hints()).verdict is Verdict.HOLDS
    assert check_in_c(text, hints=Hints(relaxed=frozenset({"finish"}))).proof is None


def test_a_cycle_of_hidden_changes():
    text = PADDING + "fair action attempt { either { done := true } or { skip } }"
    assert check_in_c(text).verdict is Verdict.HOLDS
    assert check_in_c(text, hints=Hints(hides_changes=True)).proof is None


def test_a_cycle_in_an_unbounded_variable():
    text = f"""{PADDING}
        var log: seq<bool> = []
        fair action add when log == [] {{ log := [true] }}
        fair action clear when log != [] {{ log := [] }}"""
    assert check_in_c(text).verdict is Verdict.VIOLATED


def test_a_cycle_among_many_pending_states(monkeypatch):
    """The cycle does not fit into a prefix of the graph."""
    monkeypatch.setattr("dsmc.search.temporal.native_graph.list_prefix_sizes", lambda _: [64])
    text = """var n: 0..9999 = 0
        fair action turn { n := (n + 1) mod 9999 }
        eventually p { n == 9999 }"""
    assert check_in_c(text).verdict is Verdict.VIOLATED


def test_a_range_error_in_the_pending_subgraph(monkeypatch):
    """The shortcut notices the error itself, even if the search has not reported it."""
    monkeypatch.setattr(GraphBuilder, "has_all_successors", True)
    text = f"""{PADDING}
        fair action finish {{ done := true }}
        action overflow when not done {{ k -= 1 }}"""
    with disable("acyclic"):
        assert check_in_c(text).verdict is Verdict.UNKNOWN
