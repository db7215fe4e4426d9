"""A large search rebuilds witnesses and growing runs without a second search."""

from itertools import pairwise
from unittest.mock import Mock, create_autospec

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.judge import expand
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.native.binding import search as binding
from dsmc.search.space import LostTraceError
from tests.support.common import system_of

GRID = """var at: map<1..4, 0..9>
action move(axis in 1..4) when at[axis] < 9 { at[axis] += 1 }
reachable arrived { forall axis in 1..4: at[axis] == 4 + axis }
invariant away { exists axis in 1..4: at[axis] != 4 + axis }
"""
WITNESS = 0
COUNTEREXAMPLE = 1
#: Its levels are large enough for several threads, and its states for fingerprints.
WIDE_LEVELS = """var at: map<1..9, 0..255>
action move(axis in 1..9) when at[axis] < 3 { at[axis] += 1 }
reachable far { sum(at[axis] for axis in 1..9) == 16 }
"""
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
    monkeypatch.setattr("dsmc.search.native.space._MANY_STATES", 0)


def find_runs(engine="c"):
    config = SearchConfig(engine=engine, threads=1, compiler="tcc")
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


@pytest.mark.parametrize("fingerprints", [False, True])
@pytest.mark.usefixtures("second_worker")
def test_the_threads_do_not_change_a_witness(fingerprints):
    machine = PythonMachine(system_of(WIDE_LEVELS))
    runs = []
    for threads in (1, 3):
        config = SearchConfig(engine="c", threads=threads, fingerprints=fingerprints)
        runs.append(search(machine, Goal(frozenset({WITNESS})), config, Limits()).runs[WITNESS])
    assert runs[0] == runs[1]
    assert runs[0].length == 16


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


def test_fingerprints_do_not_change_a_witness(monkeypatch):
    """Before the witness there are fewer states than the threshold, but their records have more words."""
    monkeypatch.setattr("dsmc.search.native.space._MANY_STATES", 750)
    machine = PythonMachine(system_of(WIDE_LEVELS.replace("== 16", "== 5 and at[5] == 2")))
    find_trace = create_autospec(binding.Search.find_trace, side_effect=binding.Search.find_trace)
    monkeypatch.setattr(binding.Search, "find_trace", find_trace)
    runs = []
    for fingerprints in (False, True):
        config = SearchConfig(engine="c", threads=1, fingerprints=fingerprints)
        runs.append(search(machine, Goal(frozenset({WITNESS})), config, Limits()).runs[WITNESS])
        assert not find_trace.call_args.kwargs.get("nearest")
    assert runs[0] == runs[1]
