"""Growth that a reduced search has shown also ends the unreduced liveness search."""

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.checker.ledger import record_stop
from dsmc.checker.options import Limits, Options
from dsmc.checker.plan.requests import Budget, PreparedSystems
from dsmc.engine.outcome import Pump
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import Cause, Stop
from dsmc.frontend.project import Overrides
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support.common import words
from tests.support.plans import AT_ONCE, ERROR, RUN, STATIC, follow_log, searched

#: After the failure detector of the P tutorial. Its unreduced search notices growth very late.
PINGS = """spec pings
const NODES = 3
const FORGETS = false
message Ping lossy
message Pong lossy
message Down(nodes: set<Worker>)
role Monitor {
  var alive: set<Worker> = Worker
  var heard: set<Worker> = {}
  var tries: 0..2 = 0
  var resting: bool = true
  proc rest() { resting := true; tries := 0; heard := {} }
  timeout begin_round when resting and alive != {} { resting := false; broadcast Ping to alive }
  on Pong from w in Worker {
    if not resting and w in alive { heard += w; if heard == alive { rest() } }
  }
  timeout expire when not resting {
    if tries < 2 { tries += 1; broadcast Ping to alive minus heard }
    else {
      broadcast Down(alive minus heard) to Client
      if not FORGETS or heard != {} { alive := heard }
      rest()
    }
  }
}
role Worker[NODES] { on Ping { reply Pong } }
role Client[2] {
  var view: set<Worker> = Worker
  on Down(nodes) { view := view minus nodes }
}
faults { crash Worker at most NODES div 2 + 1 between steps }
detected: forall w in Worker: not w.up leads to w not in Monitor.alive
"""
LIVE = 3
QUERY = replace(
    AT_ONCE,
    question=replace(AT_ONCE.question, wanted=frozenset({ERROR}), temporal=frozenset({LIVE})),
    facts=replace(AT_ONCE.facts, names=("a", "b", "error", "live")),
)
PUMP = Pump(RUN, 0)


def follow_reduced_search(pump, *log):
    growing = replace(searched(Cause.UNBOUNDED_CHANNEL), pump=pump)
    return follow_log(QUERY, PreparedSystems(()), STATIC, growing, *log)


def test_only_confirmed_growth_bounds_the_unreduced_search():
    assert follow_reduced_search(PUMP).budget == Budget(2 * ENOUGH)
    assert follow_reduced_search(None).budget == Budget()


@pytest.mark.parametrize(
    ("cause", "reported", "pump"),
    [
        (Cause.STATE_BUDGET, Cause.UNBOUNDED_CHANNEL, PUMP),
        (Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL, PUMP),
        (Cause.TIME_LIMIT, Cause.TIME_LIMIT, None),
    ],
)
def test_the_bounded_search_reports_the_growth_and_decides_nothing(cause, reported, pump):
    stopped = searched(cause).add(record_stop([LIVE], Stop(cause, 100)))
    found = follow_reduced_search(PUMP, stopped)
    assert (found.statistics.cause, found.pump) == (reported, pump)
    assert found.ledger.open[LIVE].note.cause is reported
    assert not found.ledger.decided


def decide(spec, *constants, **options):
    (job,) = load(spec(PINGS), Overrides(constants))
    limits = Limits(states=2_000_000)
    return check(job, Options(limits=limits, threads=1, **options))


def test_the_failure_detector_is_decided_within_a_million_states(spec):
    report = decide(spec)
    assert words(report)["detected"] == "holds"
    assert sum(one.statistics.states for one in report.attempts if one.statistics) < 1_000_000


@pytest.mark.not_in_ci("true")
@pytest.mark.parametrize(("forgets", "verdict"), [("false", "holds"), ("true", "violated")])
def test_the_unreduced_search_agrees(spec, forgets, verdict):
    constants = "NODES=2", f"FORGETS={forgets}"
    reduced, plain = decide(spec, *constants), decide(spec, *constants, reductions=NO_REDUCTIONS)
    assert words(reduced) == words(plain)
    assert words(reduced)["detected"] == verdict


def test_a_lasso_beyond_the_bound_is_found_if_no_approximation_decides(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.liveness.Budget", lambda *_: Budget(5))
    monkeypatch.setattr("dsmc.checker.plan.variants.unbounded.may_merge", lambda *_: False)
    report = decide(spec, "NODES=2", "FORGETS=true", reductions=Reductions(after=0))
    assert words(report)["detected"] == "violated"
    assert "a longer search for lassos" in {attempt.variant for attempt in report.attempts}
