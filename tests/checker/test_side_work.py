"""How much work a search gives up for other work, and how its own work is counted."""

import math

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.plan.requests import Attempt, Reason, Snapshot
from dsmc.checker.plan.side_work import FIRST_WORK, find_spare, may_hunt
from dsmc.checker.run.costs import make_meter
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.progress import ObservedMilestone, Progress
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.native import observers
from tests.support.common import system_of

#: A search that is expected to take 240 units of work.
GROWING = Snapshot(10**6, 2.0, 30.0)
WRITERS = """history h: register<0..1> = 0
guarantee linearizable(h)
var x: map<0..3, 0..3>
action count(i in 0..3) when x[i] < 3 { x[i] += 1 }
role Client[2] {
  process { begin h.write(1); a: end h.write; b: begin h.read; c: end h.read -> some(1) }
}
"""


def test_the_clock_counts_only_under_a_time_limit():
    assert GROWING.seconds_allowed == math.inf
    assert find_spare(replace(GROWING, seconds_paused=1e6), 0) == find_spare(GROWING, 0) > 25


def test_pauses_get_a_third_of_a_time_limit():
    now = replace(GROWING, seconds_allowed=60, seconds_paused=15)
    assert find_spare(now, FIRST_WORK) == 5
    assert may_hunt(now, 5, FIRST_WORK, is_urgent=False)
    assert not may_hunt(now, 6, FIRST_WORK, is_urgent=False)


def test_each_kind_of_side_work_gets_its_first_turn():
    now = replace(GROWING, seconds_allowed=60, seconds_paused=30)
    assert (find_spare(now, 0), find_spare(now, FIRST_WORK)) == (FIRST_WORK, 0)


def list_milestones(threads):
    machine, milestones = PythonMachine(system_of(WRITERS)), []
    goal, config = Goal(frozenset({0}), exhaustive=True), SearchConfig(threads, engine="c")
    search(machine, goal, config, Limits(), lambda now: milestones.extend(now.milestones))
    return milestones


def test_the_calls_of_observers_are_counted_alike_on_any_threads(monkeypatch):
    calls = []

    def count_calls(made):
        resolve = observers.make_resolver(made)
        return lambda query: calls.append(query) or resolve(query)

    monkeypatch.setattr("dsmc.search.native.binding.library.make_resolver", count_calls)
    alone = list_milestones(1)
    assert 0 < alone[0].observer_calls <= alone[-1].observer_calls == len(calls)
    assert list_milestones(3) == alone


def test_an_observer_that_is_seldom_called_costs_little():
    attempt = Attempt(Reason.INITIAL, frozenset(), SearchConfig(engine="c"))
    measure, counts = make_meter(attempt, system_of(WRITERS)), (10**5, 10**6, 9, 9, 0.0)
    seldom, often = (ObservedMilestone(*counts, observer_calls=n) for n in (100, 10**5))
    assert 4 * measure(seldom) < measure(Progress(*counts)) < measure(often)
