"""The smallest inputs that need the conditions of soundness in `search.symbolic` and `search.handles`."""

import time
from contextlib import closing

import pytest

from dsmc import Options, load
from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.handles.interface import Question
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.backends.symbolic.paths import OPEN_QUERY, Condition, Path, UnsupportedError
from dsmc.base.work import add_work
from dsmc.checker.api import check, compile_job
from dsmc.checker.ledger import record_search
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.search.goal import Goal
from dsmc.search.handles import turns
from dsmc.search.handles.oracle import Oracle, read_zone, write_zone
from dsmc.search.loop import explore
from dsmc.search.symbolic import widening
from dsmc.search.symbolic.audit import LookupBudget
from dsmc.search.symbolic.properties import Judge
from dsmc.search.symbolic.regions import Regions
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.smt.linear.constraints import AT_LEAST, AT_MOST, DIFFERENT, Constraint, name_unknown
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError
from tests.planted.edits import Skip
from tests.planted.planting import plant
from tests.support.generator import load_text
from tests.support.symbolic.cases import HEAD
from tests.support.symbolic.compare import compare_engines, compare_handles
from tests.support.symbolic.points import list_points

PUT = "fair action put(v in Amount) when n == 0 { n := 1; x := v }\n"
RISE = "action rise(v in 0..1) when x + v in Amount { x += v }\n"
#: Only a step that the engine cannot execute violates this invariant.
UNSUPPORTED = """const SQUARES = [k: k * k for k in 0..299]
action look(v in 0..299) when x == 4 and SQUARES[v] == 49 { y := 1 }
invariant unseen { y == 0 }"""
CASES = {
    "range_error": PUT + "action raise when n == 1 { n := 2; x += 1 }",
    "assertion": PUT + "action test when n == 1 { n := 2; assert x != 3 }",
    "outside": PUT + "invariant low { x < 3 }\nmodel bounded { explore while x < 2 }",
    "undefined": PUT + "invariant defined { 4 div x <= 4 }",
    "transition": PUT + "transition rises { x >= old(x) }",
    "mutual_cover": """
        action first(v in -1..0) when n == 0 { n := 1; x := v }
        action second(v in 0..1) when n == 0 { n := 1; x := v }
        action third(v in Amount) when n == 0 and v != 0 { n := 1; x := v }
        invariant nonzero { n == 0 or x != 0 }""",
    "falling": "action fall(v in 0..1) when x - v in Amount { x -= v }",
    "split": """
        action put(v in -2..2, w in -2..2, k in -2..2)
            when n == 0 and v <= k and k <= w and k != 0 { n := 1; x := v; y := w }""",
    "symmetry": """
        role Peer[2] {
          var held: option<Amount> = none
          var is_first: bool = false
          action low(v in -2..-1) when n == 0 { n := 1; held := some(v); is_first := true }
          action high(v in 1..2) when n == 1 and not is_first { n := 2; held := some(v) }
          action resign when n == 2 and is_first and x == 0 { is_first := false; x := 1 }
          action lead when x == 1 and held == some(2) { is_first := true; x := 2 }
        }""",
    "chosen_quotient": PUT
    + """fair action halve(v in -9..9) when n == 1 and v div 3 == x { n := 2 }
        quiescent small_moves { n == 2 or x == 4 or x == -4 }
        quiescent all_move { n == 2 }""",
    "quantified": PUT
    + """fair action root(v in Amount) when n == 1 and v * v == x { n := 2 }
        quiescent one_moves { n == 2 or x != 1 }""",
}
A = name_unknown(0)
B = name_unknown(1)


def compile_text(text):
    return compile_job(load_text(HEAD + text + "\n"))


def search(text):
    """Search a spec in Python for its first property, with an unknown for every choice."""
    goal = Goal(frozenset({0}))
    machine = PythonMachine(compile_text(text))
    return explore(SymbolicSpace(machine, goal, (), time.perf_counter(), narrow=1), goal, Limits())


def bound(term, low, high):
    return Constraint(term.form, AT_LEAST, low), Constraint(term.form, AT_MOST, high)


def leave_open(*_, **__):
    raise OpenQueryError


@pytest.fixture
def unaudited(monkeypatch):
    """The audit would hide a false proof."""
    monkeypatch.setattr("dsmc.search.symbolic.space.audit_search", lambda *_: "")
    monkeypatch.setattr("dsmc.search.handles.space.audit_by_runs", lambda *_: "")


@pytest.fixture
def widens_at_once(monkeypatch, unaudited):
    monkeypatch.setattr(widening, "WIDENING_EFFORT", -1)
    monkeypatch.setattr(widening, "WIDENING_ROUNDS", 2)


@pytest.mark.usefixtures("unaudited")
@pytest.mark.parametrize("name", CASES)
def test_python_agrees_with_the_reference(name):
    assert compare_engines(compile_text(CASES[name])).counts().states


@pytest.mark.usefixtures("unaudited")
@pytest.mark.parametrize("name", ["range_error", "undefined", "split"])
def test_the_oracle_agrees_with_the_reference(name):
    assert compare_handles(compile_text(CASES[name]), uses_zones=False).statistics.complete


# ---------------------------------------------------------------- what the engine cannot do


@pytest.mark.usefixtures("unaudited")
def test_an_unsupported_step_leaves_no_proof():
    assert search(PUT + UNSUPPORTED).statistics.cause is Cause.UNSUPPORTED


@pytest.mark.usefixtures("unaudited")
def test_an_open_projection_leaves_no_proof(monkeypatch):
    monkeypatch.setattr(Regions, "project", leave_open)
    assert search(PUT + "invariant idle { n == 0 }").statistics.cause is Cause.UNSUPPORTED


@pytest.mark.usefixtures("unaudited")
def test_a_step_that_may_change_nothing_leaves_quiescence_open(monkeypatch):
    def fail(machine, one, other, condition, variables):
        return [Path(UnsupportedError("a comparison"), condition, ())]

    monkeypatch.setattr(SymbolicMachine, "compare", fail)
    assert 0 in search("fair action stay { x := y }\nquiescent moved { n == 1 }").refused


def test_an_open_query_shows_no_cover(monkeypatch):
    regions = Regions(LinearSolver())
    large = regions.get_region((A,), Condition(bound(A, 0, 9), 1))
    small = regions.get_region((A,), Condition(bound(A, 0, 5), 1))
    monkeypatch.setattr(LinearSolver, "minimise", leave_open)
    assert not regions.is_covered(large, [small])


def test_the_oracle_has_no_answer_for_an_unsupported_operation():
    def fail(*_):
        raise UnsupportedError("an operation")

    with pytest.raises(UnsupportedError):
        Oracle([fail], uses_zones=True).answer(Question.APPLY, [0, 0, 0, 0])


@pytest.mark.usefixtures("unaudited")
def test_nothing_is_proved_if_both_engines_give_up(monkeypatch):
    monkeypatch.setattr(turns, "HEAD_START", 0.0)
    monkeypatch.setattr(turns, "_LAST_WORK", 0.0)
    monkeypatch.setattr(widening, "MOST_EFFORT", -1)
    system = compile_text("""var now: 0..1000000000 = 0
        action pass(ms in 1..100000) when now + ms <= 1000000000 { now += ms }
        invariant early { now < 900000000 }""")
    goal = Goal(frozenset({0}))
    config = SearchConfig(threads=1, compiler="tcc")
    space = turns.TurnSpace(build_machine(system), goal, config, Limits(), (), time.perf_counter())
    with closing(space):
        assert explore(space, goal, Limits()).statistics.cause is Cause.UNSUPPORTED


# ---------------------------------------------------------------- widening


@pytest.mark.usefixtures("widens_at_once")
def test_widening_does_not_hide_a_range_error():
    found = search("action rise(v in 0..1) { x += v }\ninvariant positive { x >= 0 }")
    assert found.hit


@pytest.mark.usefixtures("widens_at_once")
def test_unfinished_widening_proves_nothing():
    assert search(RISE + UNSUPPORTED).statistics.cause is Cause.UNSUPPORTED


@pytest.mark.usefixtures("widens_at_once")
def test_a_hit_of_widening_stays_unknown_if_the_exact_search_gives_up(monkeypatch):
    monkeypatch.setattr(widening, "MOST_EFFORT", -1)
    monkeypatch.setattr(widening, "MOST_ROUNDS", 4)
    machine = PythonMachine(compile_text(RISE + "invariant low { x < 4 }\ninvariant up { x >= 0 }"))
    goal = Goal(frozenset({0, 1}))
    space = SymbolicSpace(machine, goal, (), time.perf_counter(), narrow=1)
    assert record_search(explore(space, goal, Limits())).proved == {1, machine.error}


FAR_HISTORY = """history h: {history}
role R {{
  var x: 0..10**12 = 0
  var late: bool = false
  timeout rise(d in 1..10**6) when not late and x + d <= 10**12 {{ x += d }}
  timeout arrive when not late and x == 10**12 {{ {events}; late := true }}
  {rest}
}}
invariant positive {{ R.x >= 0 }}
"""


@pytest.fixture
def check_far(monkeypatch, widens_at_once):
    """Check a spec whose history begins too late for the exact search, which soon gives up."""
    monkeypatch.setattr(widening, "MOST_EFFORT", -1)
    monkeypatch.setattr(widening, "MOST_ROUNDS", 4)

    def list_words(text):
        options = Options(engine="symbolic", reductions=Reductions(after=0), hunt=False)
        return {result.name: result.word for result in check(load_text(text), options).results}

    return list_words


def test_widening_proves_no_guarantee_with_an_inconclusive_history(check_far):
    # `causal` cannot judge a `cas`, and so misses the read of a value that was never written.
    events = "begin h.cas(0, 1); end h.cas -> true; begin h.read; end h.read -> 2"
    text = FAR_HISTORY.format(history="cas_register<0..2> = 0", events=events, rest="")
    assert check_far(text + "guarantee causal(h)\n") == {"positive": "holds", "causal": "unknown"}


@pytest.mark.usefixtures("widens_at_once")
def test_the_exact_search_goes_on_if_only_widening_has_an_inconclusive_history():
    job = load_text("""history h: cas_register<0..2> = 0
        role R {
          var x: 0..10**6 = 0
          var late: bool = false
          timeout rise(d in 1000..1100) when not late and x <= 5000 { x += d }
          timeout arrive when not late and x == 3500 { begin h.cas(0, 1); end h.cas -> true; late := true }
        }
        guarantee causal(h)""")
    report = check(job, Options(engine="symbolic", reductions=NO_REDUCTIONS))
    assert report.result("causal").word == "holds"


@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
def test_a_guarantee_is_unknown_if_z3_leaves_its_probe_open(monkeypatch, reductions):
    find_violation = Judge._find_violation_at_rest

    def leave_hits_open(*args):
        if find_violation(*args):
            raise OpenQueryError

    # Only the probe has a hit, since the observer cannot judge the rows.
    monkeypatch.setattr("dsmc.histories.observing.recovery.MOST_CANDIDATES", 1)
    monkeypatch.setattr(Judge, "_find_violation_at_rest", leave_hits_open)
    job = load_text("""history open_rows: transactions<1..1, 0..1> = 0
        role Store {
          var x: 0..10**9 = 0
          on start { pick v in 0..10**9; x := v; open_rows.begin; open_rows.write(1, 1) }
        }
        quiescent positive { Store.x >= 0 }
        guarantee atomicity(open_rows, [1: 1])""")
    report = check(job, Options(engine="symbolic", reductions=reductions))
    assert report.result("positive").word == "holds"
    assert report.result("atomicity").word == "unknown"
    assert OPEN_QUERY in report.result("atomicity").note


def test_an_alarm_that_widening_leaves_open_voids_proofs_at_rest(check_far):
    # After the violation, these events change the monitor but not the observer, so the system is at rest.
    idle = "timeout add when late { h.apply(0) }\n  timeout drop when late { h.forget() }"
    text = FAR_HISTORY.format(
        history="replicas<0..1, 0..1>", events="h.show(0); h.show(1)", rest=idle
    )
    words = check_far(text + "guarantee strong_convergence(h)\nquiescent early { not R.late }\n")
    assert words["positive"] == "holds"
    assert words["early"] == words["strong_convergence"] == "unknown"


@pytest.mark.usefixtures("widens_at_once")
def test_a_widened_product_keeps_its_values():
    text = """action put(v in 1..2, w in 1..2) { x := v * w }
        invariant positive { x >= 0 }"""
    assert compare_engines(compile_text(text)).is_widened


# ---------------------------------------------------------------- the audit


def test_the_audit_finds_a_lost_state():
    with plant([Skip("search.symbolic.regions", "_compare_intervals", "_Overlap.INSIDE")]):
        found = search(RISE + "invariant positive { x >= 0 }")
    assert "a state that the search has missed" in found.statistics.stopped


@pytest.mark.parametrize(("searched", "lookups"), [(0, 2), (10, 8), (1000, 100)])
def test_the_lookups_of_the_audit_follow_the_work_of_the_search(searched, lookups):
    budget = LookupBudget(searched)
    done = 0
    for _ in budget.ration(range(100)):
        add_work(0.1)
        budget.count_comparison(variables=2_000)
        done += 1
    assert (done, budget.inconclusive) == (lookups, 100 - lookups)


@pytest.mark.parametrize("head_start", [0, 10], ids=["c", "python"])
def test_the_log_reports_inconclusive_lookups(spec, monkeypatch, head_start):
    monkeypatch.setattr("dsmc.search.handles.turns.HEAD_START", head_start)
    monkeypatch.setattr("dsmc.search.symbolic.audit._VARIABLE_WORK", 1)
    (job,) = load(
        spec(
            "spec s\ntype Amount = 0..100000\nvar n: 0..1\nvar x: Amount\n"
            + PUT
            + "invariant counted { n >= 0 }"
        )
    )
    attempt = check(job, Options(engine="symbolic")).attempts[0]
    assert attempt.outcome.startswith("complete; its audit left ")
    assert attempt.outcome.endswith(" lookups inconclusive")


def test_the_audit_finds_a_lost_hit():
    with plant([Skip("search.symbolic.properties", "Judge.record", "None")]):
        found = search(PUT + "invariant idle { n == 0 }")
    assert "contradicts the verdict on `idle`" in found.statistics.stopped


# ---------------------------------------------------------------- zones

RANGES = (*bound(A, 0, 3), *bound(B, 0, 3))
NO_ZONES = {
    "multiple": ([A.plus(A)], RANGES),
    "bounded_sum": ([A, B], (*RANGES, Constraint(A.plus(B).form, AT_MOST, 2))),
    "hole": ([A], (*RANGES, Constraint(A.form, DIFFERENT, 1))),
    "large": ([A], bound(A, 0, 1 << 59)),
    "many": ([A._replace(offset=offset) for offset in range(32)], RANGES),
}


@pytest.mark.parametrize("name", NO_ZONES)
def test_no_zone_is_written_for(name):
    assert write_zone(*NO_ZONES[name]) is None


@pytest.mark.parametrize("terms", [(A,), (A, B)], ids=["projected", "whole"])
def test_a_zone_keeps_its_values(terms):
    constraints = (*RANGES, *bound(A.plus(B, -1), 1, 2))
    condition, read_terms = read_zone(write_zone(terms, constraints))
    assert list_points(read_terms, condition.constraints) == list_points(terms, constraints)
