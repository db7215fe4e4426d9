"""The coordinator and the workers of a partitioned search, in one process and without starting Ray."""

import pickle
from contextlib import closing, nullcontext
from types import SimpleNamespace

import pytest

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import OUT_OF_MEMORY
from dsmc.ir.history import BROKEN, UNDECIDED
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.native import binding
from dsmc.search.native.observers import make_resolver
from dsmc.search.result import Store
from tests.support.common import system_of

ray = pytest.importorskip("ray")

#: It has 5 ** 6 states. Each invariant is violated in one of them, so only one worker sees that.
COUNTERS = """var x: map<0..5, 0..4>
action count(i in 0..5) when x[i] < 4 { x[i] += 1 }
""" + "".join(f"invariant not_all_{n} {{ exists i in 0..5: x[i] != {n} }}\n" for n in range(1, 5))
GOAL = Goal(frozenset(range(4)), exhaustive=True)


class LocalMethod:
    """A method of an actor that runs at once, and returns copies of its results as Ray does."""

    def __init__(self, method):
        self._method = method

    def options(self, **_):
        return self

    def remote(self, *arguments, **named):
        try:
            result = self._method(*arguments, **named)
        except Exception as error:
            # Without `ip`, Ray would look up the address of this machine.
            raise ray.exceptions.RayTaskError(
                "call", "", error, proctitle="test", ip="-"
            ) from error
        return pickle.loads(pickle.dumps(result, protocol=5))


class LocalActor:
    def __init__(self, worker):
        self.worker = worker

    def __getattr__(self, name):
        return LocalMethod(getattr(self.worker, name))


class LocalCluster:
    def divide(self, workers, threads, memory):
        return [SimpleNamespace(memory=1 << 40) for _ in range(workers)]

    def count_threads(self, share, threads):
        return 1

    def get_actors(self, kind, shares):
        self.actors = [LocalActor(kind()) for _ in shares]
        return self.actors


@pytest.fixture(autouse=True)
def cluster(monkeypatch):
    local = LocalCluster()
    package = "dsmc.search.cluster"
    monkeypatch.setattr(f"{package}.space.connect", lambda *_: nullcontext(local))
    monkeypatch.setattr(f"{package}.space.fetch", list)
    monkeypatch.setattr(f"{package}.space.ray", SimpleNamespace(get=lambda *_, **__: None))
    monkeypatch.setattr(f"{package}.partition._BATCH_BYTES", 256)  # wide levels take several rounds
    return local


def search_partitioned(text=COUNTERS, watch=None, **settings):
    config = SearchConfig(engine="c", compiler="tcc", cluster="in process", workers=3, **settings)
    return search(PythonMachine(system_of(text)), GOAL, config, Limits(), watch=watch)


def assert_nothing_is_lost(result):
    statistics = result.statistics
    assert statistics.complete
    assert (statistics.states, statistics.transitions) == (5**6, 6 * 4 * 5**5)
    assert {prop: run.length for prop, run in result.runs.items()} == {0: 6, 1: 12, 2: 18, 3: 24}


def test_all_states_and_hits_are_found():
    assert_nothing_is_lost(search_partitioned())


def test_a_lost_worker_loses_no_state(cluster):
    depths = []

    def restart_worker_within_a_level(now):
        depths.append(now.depth)
        if now.depth == 12 and depths.count(12) == 2:
            cluster.actors[1].worker.close()

    result = search_partitioned(watch=restart_worker_within_a_level)
    assert "rollbacks after a lost worker: 1" in result.statistics.engine.note
    assert_nothing_is_lost(result)


def test_a_worker_without_memory_stops_the_search(cluster):
    def fail_to_store(_):
        library = cluster.actors[1].worker._partition._search._c
        library.dsmc_part_absorb = lambda *_: binding.Event.NO_MEMORY

    statistics = search_partitioned(watch=fail_to_store).statistics
    assert (statistics.complete, statistics.stopped) == (False, OUT_OF_MEMORY)


def test_the_certificate_says_if_states_were_fingerprints():
    two_words = COUNTERS.replace("x[i] < 4", "x[i] < 1") + "var padding: map<0..9, 0..255>"
    assert search_partitioned(two_words, fingerprints=True).end.store is Store.FINGERPRINTS


def test_only_a_dry_run_gets_placeholders(monkeypatch):
    from dsmc.search.cluster import observers

    def add_ten(queries, seen):
        return [(query, query[0] + 10) for query in queries], seen

    monkeypatch.setattr(observers, "ray", SimpleNamespace(get=lambda result: result))
    client = observers.ObserverClient(SimpleNamespace(ask=LocalMethod(add_ten)))
    answers = []
    assert client.prefetch(lambda: answers.append(client((1,))))
    assert answers == [UNDECIDED, 11]
    assert client((2,)) == 12


@pytest.mark.parametrize("more", ["", "var log: seq<bool> = []"], ids=["flat", "boxed"])
def test_a_state_with_very_many_successors(more):
    """They collide in the cache of sent states, and none is reached in a second way."""
    text = f"var n: 0..3000\n{more}\naction jump(v in 1..3000) when n == 0 {{ n := v }}\n"
    text += "".join(f"invariant no_root_{k} {{ n * n != {k} }}\n" for k in (2, 3, 5, 6))
    assert search_partitioned(text).statistics.states == 3001


def test_a_dry_run_leaves_nothing_behind():
    from dsmc.search.cluster.partition import Model, Partition

    # The initial state is quiescent, so both its step and its property query the observer.
    system = system_of("""history h: broadcast<bool>
        role Peer { action post { atomic { h.send(true); h.deliver(true) } } }
        guarantee exactly_once(h)""")
    answer = make_resolver(system.observers)

    class Client:
        is_dry = False

        def __call__(self, query):
            return BROKEN if self.is_dry else answer(query)

        def prefetch(self, run):
            self.is_dry = True
            run()
            self.is_dry = False

    properties = frozenset(range(len(system.properties)))
    model = Model(system, generate(system, Layout(system)), properties, compiler="tcc")
    with closing(Partition(model, index=0, count=1, threads=1, observers=Client())) as partition:
        partition.begin()
        partition.expand()
        partition.seal()
        counts = partition.take_counts()
    assert (counts.states, counts.decisions) == (2, {})
