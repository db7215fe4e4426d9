"""The search plan is the same at any speed of the machine."""

import time

import pytest

from dsmc import Options, Reductions, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import check
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt, Budget, Reason
from dsmc.checker.run import searching
from dsmc.checker.run.context import QueryContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.run.searching import Searcher
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import Cause
from dsmc.search.native import simulation, space
from dsmc.smt import laws
from dsmc.smt.solving import GaveUp
from tests.support.common import system_of
from tests.support.hunts import hasten_hunts
from tests.support.native_search import explore
from tests.support.specs import DEEP

INDEPENDENT = """var x: map<0..7, 0..4>
fair action count(i in 0..7) when x[i] < 4 { x[i] += 1 }
quiescent done { x[0] + x[7] < 8 }
"""


def scale_clock(patch, factor):
    """Make every clock run faster. The C runtime's time slices shrink to match."""
    for name in ("perf_counter", "monotonic", "thread_time", "process_time"):
        real = getattr(time, name)
        patch.setattr(time, name, lambda real=real: factor * real())
    for module in (space, simulation):
        for name in ("_SLICE", "_FIRST_SLICE"):
            patch.setattr(module, name, getattr(module, name) / factor)


def summarise(report):
    attempts = [(a.reason, a.statistics and a.statistics.transitions) for a in report.attempts]
    return attempts, [(r.word, r.trace.steps) for r in report.results]


def test_a_scaled_clock_changes_nothing(spec, monkeypatch):
    hasten_hunts(monkeypatch, shorten=0.005)
    (job,) = load(spec(DEEP))
    reductions = Reductions(after=100)
    options = Options(threads=1, compiler="tcc", engine="c", reductions=reductions, minimise=False)
    found = []
    for factor in (1, 30, 0.03):
        with monkeypatch.context() as patch:
            scale_clock(patch, factor)
            found.append(summarise(check(job, options)))
    assert found[0] == found[1] == found[2]
    assert "random" in [reason for reason, _ in found[0][0]]


@pytest.mark.usefixtures("second_worker")
def test_milestones_do_not_depend_on_threads(monkeypatch):
    machine = PythonMachine(system_of(INDEPENDENT))

    def list_milestones(threads):
        reports, config = [], SearchConfig(threads, compiler="cc")
        explore(machine, frozenset(), manner=config, to_the_end=True, watch=reports.append)
        return [milestone for report in reports for milestone in report.milestones]

    alone = list_milestones(1)
    scale_clock(monkeypatch, 300)
    assert list_milestones(3) == alone
    assert len(alone) > 40


def test_a_law_has_a_resource_limit(monkeypatch):
    system = system_of(
        "law cubes(a in 1..999, b in 1..999, c in 1..999) { a*a*a + b*b*b != c*c*c }"
    )
    monkeypatch.setattr(laws, "_WORK", 0.001)
    with pytest.raises(GaveUp, match="resource limit"):
        laws.refuted(system, next(p for p in system.properties if p.name == "cubes"), None)


@pytest.mark.usefixtures("second_worker")
def test_a_large_budget_ends_a_search_on_all_threads_at_one_milestone(monkeypatch):
    monkeypatch.setattr(searching, "MOST_ON_ONE_THREAD", 10)
    machine = PythonMachine(system_of(INDEPENDENT.replace("< 8", "< 9")))

    def search(threads):
        seen, config = [], SearchConfig(threads, compiler="cc", engine="c")

        class Observer:
            def advise(self, attempt, now):
                yield from ()
                seen.append(now.states)
                return False

        query = Query(Question(frozenset({0}), machine.error), config)
        attempt = Attempt(
            Reason.SATURATION,
            query.question.wanted,
            config,
            Budget(200_000),
            supervisors=(Observer(),),
        )
        found = Searcher(QueryContext(Runner(Limits()), machine, query)).explore(attempt).statistics
        assert (found.cause, found.engine.threads) == (Cause.STATE_BUDGET, threads)
        assert found.states >= 200_000
        return seen

    alone = search(1)
    assert search(3) == alone
    assert len(alone) > 40
