"""What happens while a long search is paused: bug hunts."""

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.cache.store import cache
from dsmc.checker.findings import skip_search
from dsmc.checker.ledger import record_runs
from dsmc.checker.plan import safety
from dsmc.checker.plan.hunts import BugHunter
from dsmc.checker.plan.policy import QueryPolicy
from dsmc.checker.plan.query import Query, Question, SystemFacts
from dsmc.checker.plan.requests import Attempt, Reason, SearchSnapshot, follow
from dsmc.checker.plan.side_work import Scheduler
from dsmc.engine import pumps
from dsmc.engine.outcome import Run, SearchConfig
from dsmc.engine.stop import Cause, Stop
from dsmc.reports.commands.check import report_text
from tests.support.hunts import hasten_hunts

pytestmark = pytest.mark.quick

WANTED = frozenset({0, 1})
QUERY = Query(
    Question(WANTED, 2), facts=SystemFacts(has_faults=True), policy=QueryPolicy(hunts=True)
)
ATTEMPT = Attempt(Reason.STATIC_REDUCTIONS, WANTED, SearchConfig())
NOTHING = skip_search(Stop(Cause.ABANDONED))


def supervise(query, result, seconds, decided=frozenset()):
    """The hunts during an invented search, and when it was abandoned."""
    requests, scheduler = [], Scheduler(query, [BugHunter(query)])
    for second in range(1, seconds + 1):
        now = SearchSnapshot(second * 10**6, 1.6, second, second, decided)
        if follow(scheduler.advise(ATTEMPT, now), lambda r: requests.append(r) or result):
            return requests, second
    return requests, None


@pytest.mark.parametrize("seconds", [5, 13, 64, 600])
def test_fruitless_hunts_cost_at_most_an_eighth(seconds):
    hunts, _ = supervise(QUERY, NOTHING, seconds)
    assert 0 < sum(hunt.work for hunt in hunts) <= seconds / 8


@pytest.mark.parametrize(("seconds", "work"), [(1, 0), (8, 7), (60, 31)])
def test_hunts_get_more_if_one_violation_ends_the_check(seconds, work):
    hunts, _ = supervise(
        replace(QUERY, question=replace(QUERY.question, stop_at_any=WANTED)), NOTHING, seconds
    )
    assert sum(hunt.work for hunt in hunts) == work


def test_hunts_have_new_seeds_and_leave_expected_lengths_alone():
    hunts, _ = supervise(
        replace(QUERY, question=replace(QUERY.question, shortest=frozenset({1}))), NOTHING, 64
    )
    assert {hunt.properties for hunt in hunts} == {frozenset({0})}
    assert [hunt.seed for hunt in hunts] == [0, 1, 2, 3]


def test_a_search_goes_on_until_every_property_has_a_trace():
    found = NOTHING.add(record_runs({0: Run((1,))}))
    assert supervise(QUERY, found, 50)[1] is None
    assert supervise(QUERY, found, 50, frozenset({1}))[1] == 3
    assert (
        supervise(replace(QUERY, question=replace(QUERY.question, stop_at_any=WANTED)), found, 50)[
            1
        ]
        == 2
    )


WIDE = """spec wide
var x: map<0..11, 0..9>
action count(i in 0..11) when x[i] < 9 { x[i] += 1 }
invariant small { sum(x[i] for i in 0..11) < 60 }
"""
HUNTING = Options(threads=1, compiler="tcc", engine="c", reductions=Reductions(after=100))


@pytest.fixture
def impatient(monkeypatch):
    hasten_hunts(monkeypatch, shorten=0)


@pytest.mark.slow
@pytest.mark.usefixtures("impatient")
def test_a_bug_beyond_breadth_first_reach_is_found(spec, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    (job,) = load(spec(WIDE))
    options = replace(HUNTING, limits=Limits(300_000))
    for cached in (False, True):
        report = check(job, options, cache=cache())
        assert " in 60 steps (may not be the shortest)" in report_text(report)
        assert (report.cached, report.statistics.complete, len(report.results)) == (
            cached,
            False,
            1,
        )
    assert check(job, replace(options, hunt=False)).result("small").word == "unknown"


RETRANSMITS = """spec retransmits
message Acquire
message Granted
message Release
message Released
role Lock[2] {
  var holders: set<Worker>
  on Acquire from w { holders += w; reply Granted }
  on Release from w { holders -= w; reply Released }
}
role Worker[2] {
  var held: set<Lock>
  var freed: set<Lock>
  fair action ask(l in Lock) when not (l in held) { send Acquire to l }
  fair action free(l in Lock) when held == Lock and not (l in freed) { send Release to l }
  on Granted from l { held += l }
  on Released from l { freed += l }
}
quiescent all_free { forall l in Lock: l.holders == {} }
invariant in_order { forall w in Worker: w.freed == {} or w.held == Lock }
"""


@pytest.mark.slow
def test_random_runs_follow_a_large_search_of_an_unbounded_channel(spec, monkeypatch):
    for module in (pumps, safety):
        monkeypatch.setattr(module, "ENOUGH", 1_000)
    (job,) = load(spec(RETRANSMITS))
    reductions = HUNTING.reductions.without(("saturation",))
    report = check(job, replace(HUNTING, reductions=reductions, first=True))
    assert report.result("all_free").word == "violated"
    assert report.statistics.cause is Cause.FIRST_FOUND
    search = report.attempts[[one.reason for one in report.attempts].index("random") - 1]
    assert search.statistics.cause is Cause.UNBOUNDED_CHANNEL
    assert not any(one.variant for one in report.attempts)


MONITORED = """spec monitored
history h: register<0..2> = 0
role Client {
  var x: map<0..11, 0..9>
  var done: bool
  action count(i in 0..11) when x[i] < 9 { x[i] += 1 }
  action finish when not done and sum(x[i] for i in 0..11) >= 60 { done := true; EVENTS }
}
guarantee read_your_writes(h)
"""


@pytest.mark.not_in_ci("unknown")
@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(
    ("writes", "word"),
    [((1, 2), "violated"), pytest.param((1, 2, 1), "unknown", marks=pytest.mark.slow)],
)
def test_hunts_use_monitors_and_confirm_their_alarms(spec, writes, word):
    events = "".join(f"begin h.write({n}); end h.write; " for n in writes)
    (job,) = load(spec(MONITORED.replace("EVENTS", events + "begin h.read; end h.read -> 1")))
    report = check(job, replace(HUNTING, limits=Limits(300_000), minimise=False))
    assert report.result("read_your_writes").word == word
    hunts = [a.statistics.applied for a in report.attempts if a.reason == "random"]
    assert "monitors" in hunts[0]
    assert any("full histories" in note for note in report.notes) == (word == "unknown")
