"""The explicit engines and the symbolic one take turns on a range that can be enumerated."""

import math

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.findings import skip_search
from dsmc.checker.plan import race
from dsmc.checker.plan.query import Query, Question, SystemFacts
from dsmc.checker.plan.requests import (
    Attempt,
    Reason,
    SearchSnapshot,
    SymbolicTurn,
    TurnResult,
    follow,
)
from dsmc.checker.run.engines import list_engines
from dsmc.checker.run.turns import SymbolicTurns
from dsmc.engine.outcome import SearchConfig
from dsmc.engine.stop import Cause, Stop
from dsmc.frontend.variants import derive
from dsmc.search import python
from tests.support.common import size, words

pytestmark = pytest.mark.quick


@pytest.fixture
def run(spec):
    def run(text, **options):
        (job,) = load(spec(text))
        options = Options(threads=1, compiler="tcc", **options)
        return check(job, options, on_smaller=None)

    return run


@pytest.mark.parametrize("explicit_work", [0.7, 3, 40, 1000])
@pytest.mark.parametrize("symbolic_work", [0.1, 3, 40, 1000])
def test_both_engines_get_the_same_work(explicit_work, symbolic_work):
    """The plan is pure, so invented engines can show what it spends."""
    spent = {"explicit": 0.0, "symbolic": 0.0}

    def search():
        return (yield Attempt(Reason.INITIAL, frozenset(), SearchConfig(engine="python")))

    def execute(request):
        if isinstance(request, SymbolicTurn):
            spent["symbolic"] = min(request.work, symbolic_work)
            return TurnResult(skip_search(), has_ended=request.work >= symbolic_work)
        while spent["explicit"] < explicit_work:
            now = SearchSnapshot(1, 1.0, spent["explicit"])
            if follow(request.supervisors[0].advise(request, now), execute):
                return skip_search(Stop(Cause.ABANDONED))
            spent["explicit"] += 0.05
        return skip_search()

    follow(
        race.race(Query(Question(frozenset(), 0), facts=SystemFacts(width=1000)), search()), execute
    )
    better = min(explicit_work, symbolic_work)
    assert sum(spent.values()) <= 2.125 * better + 1
    assert bool(spent["symbolic"]) == (explicit_work > race.HEAD_START)


@pytest.mark.parametrize(
    ("temporal", "has_delays", "searches"),
    [(set(), False, 0), (set(), True, 0), ({1}, True, 0), ({1}, False, 1)],
)
def test_growth_ends_the_race_unless_lassos_are_sought(temporal, has_delays, searches):
    attempts = []

    def search():
        return (yield Attempt(Reason.INITIAL, frozenset({0}), SearchConfig(engine="c")))

    def execute(request):
        if isinstance(request, SymbolicTurn):
            return TurnResult(skip_search(Stop(Cause.UNBOUNDED_CHANNEL)), has_ended=True)
        attempts.append(request)
        return skip_search(Stop(Cause.UNBOUNDED_CHANNEL))

    # The wide step is charged in advance, so the symbolic engine has the first turn.
    facts = SystemFacts(width=2_000_000, fixed_width=2_000_000, has_delays=has_delays)
    query = Query(Question(frozenset({0}), 0, temporal=frozenset(temporal)), facts=facts)
    found = follow(race.race(query, search()), execute)
    assert found.statistics.cause is Cause.UNBOUNDED_CHANNEL
    assert len(attempts) == searches


@pytest.fixture
def begins_early(monkeypatch):
    monkeypatch.setattr(race, "HEAD_START", 0.001)
    monkeypatch.setattr(python, "_VALUES", 1000)


SPLIT = """var overpaid: bool = false
action split(a in 0..60000, b in 0..60000) when a * 3 div 100 + b * 97 div 100 > a + b { overpaid := true }
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "prop", ["invariant p { not overpaid }", "eventually always p { not overpaid }", ""]
)
def test_a_step_that_gives_no_state_is_paused(run, begins_early, prop):
    report = run(SPLIT + prop)
    assert set(words(report).values()) <= {"holds"}
    assert report.statistics.complete
    assert report.statistics.engine.name == "symbolic"


LOOP = """var now: 0..100000000 = 0
var seen: 0..100000000 = 0
var n: 0..20 = 0
action tick(ms in 1..1000) when now + ms <= 100000000 { now += ms }
action look when n < 20 { seen := now; n += 1 }
invariant p { seen <= now }
"""


@pytest.mark.slow
def test_a_search_in_many_turns_equals_one_that_is_never_paused(run, begins_early, monkeypatch):
    alone = run(LOOP, engine="symbolic")
    assert any("widened" in note for note in alone.notes)
    proceed, turns = SymbolicTurns.proceed, []

    def proceed_in_small_turns(self, _work):
        while not (turns and turns[-1].has_ended):
            turns.append(proceed(self, self._spent + 1e-9))
        return turns[-1]

    monkeypatch.setattr(SymbolicTurns, "proceed", proceed_in_small_turns)
    report = run(LOOP)
    assert len(turns) > 20
    assert words(report) == {"p": "holds"}
    assert size(report) == size(alone)
    assert [one.statistics.engine.name for one in report.attempts].count("symbolic") == 1


def conclude(explicit_depth, symbolic_depth):
    def stop_at(states, depth):
        found = skip_search(Stop(Cause.STATE_LIMIT, 100))
        return replace(
            found, statistics=replace(found.statistics, states=states, complete_depth=depth)
        )

    def search():
        return (yield Attempt(Reason.INITIAL, frozenset({1}), SearchConfig(engine="python")))

    def execute(request):
        if request == SymbolicTurn(math.inf):
            return TurnResult(stop_at(101, symbolic_depth), has_ended=True)
        return stop_at(100, explicit_depth)

    return follow(
        race.race(Query(Question(frozenset({1}), 0), facts=SystemFacts(width=1000)), search()),
        execute,
    ).statistics


def test_the_report_has_the_counts_of_the_search_that_got_furthest():
    assert conclude(explicit_depth=1, symbolic_depth=9).states == 101
    assert conclude(explicit_depth=9, symbolic_depth=1).states == 100


def test_a_limit_on_the_explicit_search_keeps_the_symbolic_proofs(run):
    text = """var x: 0..1000000 = 0
        fair action put(v in 0..1000000) { x := v }
        invariant fits { x + x <= 2000000 }
        eventually seven { x == 7 }"""
    report = run(text, limits=Limits(states=100))
    assert words(report) == {"fits": "holds", "seven": "unknown"}
    assert report.statistics.engine.name == "symbolic"


@pytest.mark.parametrize(("balance", "is_long"), [(1_000_000, True), (10, False)])
def test_c_is_charged_for_a_long_step_in_a_narrowed_range(spec, balance, is_long):
    text = f"""symbols Account[16]
        var balance: map<Account, 0..10**15> = [a: {balance} for a in Account]
        action transfer(src in Account, dst in Account, cents in 1..10**12) when balance[src] >= cents {{
          balance[src] -= cents
          balance[dst] += cents
        }}"""
    (job,) = load(spec(text))
    query, _ = next(list_engines(derive(job).system, Query(Question(frozenset(), 0))))
    assert query.facts.first_steps == 16 * 16 * balance

    def search():
        return (yield Attempt(Reason.INITIAL, frozenset(), SearchConfig(engine="c")))

    first = next(race.race(query, search()))
    assert (isinstance(first, SymbolicTurn) and first.work > 100) == is_long


@pytest.mark.not_in_ci("a in 0..200_000", "pick a in 0")
@pytest.mark.slow
@pytest.mark.parametrize(
    "step",
    [
        "(a in 0..1200, b in 0..1600, c in 0..1600) { ok := max(a, b) + c >= min(a, c) + b }",
        "(a in 0..1200, b in 0..1600, c in 0..1600) when max(a, b) + c < min(a, c) + b { ok := false }",
        "{ pick a in 0..1200; pick b in 0..1600; pick c in 0..1600; ok := a + b + c < 5000 }",
        "(a in 0..200_000, b in 0..30, c in 0..30) when max(a, b) + c < min(a, c) + b { ok := false }",
    ],
)
def test_the_symbolic_engine_gets_its_turn_within_one_large_step(run, step):
    report = run(f"var ok: bool = true\naction split {step}\ninvariant p {{ ok }}")
    assert (words(report), report.statistics.engine.name) == ({"p": "holds"}, "symbolic")
