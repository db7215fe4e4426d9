"""A large search on one thread rebuilds witnesses and growing runs without a second search."""

from itertools import pairwise
from unittest.mock import Mock

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.judge import expand
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.native.binding import search as binding
from dsmc.search.space import LostTraceError
from tests.support.common import system_of

pytestmark = pytest.mark.slow

GRID = """var at: map<1..4, 0..9>
action move(axis in 1..4) when at[axis] < 9 { at[axis] += 1 }
reachable arrived { forall axis in 1..4: at[axis] == 4 + axis }
invariant away { exists axis in 1..4: at[axis] != 4 + axis }
"""
WITNESS, COUNTEREXAMPLE = 0, 1
GROWING = """message Ping
role A[2] {
  var n: 0..5 = 0
  action prepare when n < 5 { n += 1 }
  action ping when n == 5 { send Ping to B }
}
role B { on Ping { skip } }
"""


@pytest.fixture(autouse=True)
def _every_search_is_large(monkeypatch):
    monkeypatch.setattr(binding, "_HURRY_TRANSITIONS", 0)


def find_runs(engine="c", threads=1):
    config = SearchConfig(engine=engine, threads=threads, compiler="tcc")
    goal = Goal(frozenset({WITNESS, COUNTEREXAMPLE}))
    return search(PythonMachine(system_of(GRID)), goal, config, Limits()).runs


def test_only_a_witness_may_be_another_shortest_run():
    found, first = find_runs(), find_runs("python")
    assert found[COUNTEREXAMPLE] == first[COUNTEREXAMPLE]
    assert found[WITNESS] != first[WITNESS]

    states = found[WITNESS].states
    assert len(states) == len(first[WITNESS].states)
    assert states[-1] == first[WITNESS].states[-1]
    machine = PythonMachine(system_of(GRID))
    assert all(after in expand(machine, before).successors for before, after in pairwise(states))


def test_the_time_slices_do_not_change_a_witness(monkeypatch):
    expected = find_runs()
    monkeypatch.setattr("dsmc.search.native.space._FIRST_SLICE", 1e-4)
    monkeypatch.setattr("dsmc.search.native.space._SLICE", 1e-4)
    assert find_runs() == expected


def test_several_threads_give_the_first_run():
    assert find_runs(threads=2) == find_runs("python")


def test_a_lost_witness_is_rebuilt_in_full(monkeypatch):
    require = Mock(side_effect=[LostTraceError, None, None])
    monkeypatch.setattr(binding, "_require_trace", require)
    assert find_runs() == find_runs("python")
    assert require.call_count == 3


def test_a_growing_channel_is_still_found():
    machine = PythonMachine(system_of(GROWING))
    config = SearchConfig(engine="c", threads=1, compiler="tcc")
    pump = search(machine, Goal(frozenset(), exhaustive=True), config, Limits(50_000)).pump
    assert machine.pumps(pump.run.states[pump.start :])
