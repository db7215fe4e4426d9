"""A search that continues during its pauses shows the plan the same as one that stands still."""

import threading
import time

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import LimitReached
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import Abandoned, Cause
from dsmc.search.api import open_space
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.native import lookahead, space
from tests.support.common import system_of

#: It has 5 ** 7 states. `middle` is violated in level 15, and `last` in the last state.
COUNTERS = """var x: map<0..6, 0..4>
action count(i in 0..6) when x[i] < 4 { x[i] += 1 }
invariant middle { sum(x[i] for i in 0..6) != 14 }
invariant last { sum(x[i] for i in 0..6) < 28 }
"""
MIDDLE, LAST = 0, 1
STATES = 5**7


@pytest.fixture(autouse=True)
def _at_once(monkeypatch):
    monkeypatch.setattr(lookahead, "_DELAY", 0)
    monkeypatch.setattr(space, "_YOUNG", -1)


def wait_for_lookahead():
    """Stay paused until the search has reached its next event."""
    for thread in threading.enumerate():
        if thread.name == "lookahead":
            thread.join()


def search(threads, stop=None, limits=None, text=COUNTERS, **settings):
    """Return the milestones, the result, and the states that C has stored. `stop` ends the fifth pause."""
    machine, milestones, limits = PythonMachine(system_of(text)), [], limits or Limits()
    goal = Goal(frozenset({MIDDLE, LAST}), **settings)

    def pause(now):
        wait_for_lookahead()
        milestones.extend(now.milestones)
        if stop and len(milestones) >= 5:
            raise stop

    with open_space(machine, goal, SearchConfig(threads, engine="c"), limits) as opened:
        found = explore(opened, goal, limits, pause)
        return milestones, found, opened.search.counts().states


@pytest.mark.parametrize("threads", [2, 3])
@pytest.mark.usefixtures("second_worker")
def test_milestones_counts_and_runs_are_those_of_one_thread(threads):
    milestones, alone, _ = search(1)
    ahead_milestones, ahead, _ = search(threads)
    assert ahead_milestones == milestones
    assert len(milestones) > 30
    assert ahead.runs == alone.runs
    assert (ahead.statistics.states, ahead.statistics.transitions) == (STATES, 7 * 4 * 5**6)


def test_an_abandoned_search_reports_nothing_of_what_lay_ahead():
    _, alone, stored_alone = search(1, Abandoned)
    _, found, stored = search(2, Abandoned)
    assert stored > 3 * stored_alone
    assert (found.hit, found.statistics.depth) == (frozenset(), alone.statistics.depth)
    assert found.statistics.states < 1.1 * alone.statistics.states


@pytest.mark.parametrize("stop", [LimitReached("time", 1), KeyboardInterrupt()])
def test_a_limit_keeps_what_was_found_during_the_pause(stop):
    _, found, stored = search(2, stop)
    assert found.statistics.states == stored
    assert found.runs[MIDDLE].length == 14
    assert not found.statistics.complete


def test_it_does_not_go_past_a_hit_that_the_loop_has_not_seen():
    _, found, _ = search(2, KeyboardInterrupt)
    assert found.hit == {MIDDLE}


def test_the_state_limit_holds():
    _, found, _ = search(2, limits=Limits(20_000))
    assert found.statistics.cause is Cause.STATE_LIMIT
    assert 20_000 <= found.statistics.states < 22_000


def test_it_leaves_half_of_the_memory_to_the_pause(monkeypatch):
    monkeypatch.setattr("dsmc.base.resources.resident_bytes", lambda: 1 << 39)
    _, found, stored = search(2, Abandoned, Limits(memory=1 << 40))
    assert found.statistics.states == stored


def test_a_search_whose_states_are_read_afterwards_stands_still():
    _, found, stored = search(2, Abandoned, exhaustive=True)
    assert found.statistics.states == stored


@pytest.mark.usefixtures("second_worker")
def test_slices_that_are_cut_short_lose_no_state(monkeypatch):
    alone = search(1)
    monkeypatch.setattr(f"{__name__}.wait_for_lookahead", lambda: time.sleep(0.001))
    for _ in range(5):
        milestones, found, stored = search(3)
        assert (milestones, found.runs, stored) == (alone[0], alone[1].runs, STATES)
