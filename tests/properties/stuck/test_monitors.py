"""A graph with monitors proves what the graph with observers does, and hides no stuck state."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check, compile_job
from dsmc.checker.strategies.stuck.monitored import MonitoredGraph, reduce_with_monitors
from dsmc.checker.strategies.stuck.state_graph import UnreducedGraph
from dsmc.reduce.plan import Reductions, at_once
from tests.support.laws.stuck_methods import WAYS, run_alone

#: Each peer polls a shared log, and delivers its entries in any order.
POLLING = """history b: broadcast<0..1>
var log: set<0..1> = {}
role Peer[2] {
  var seen: set<0..1> = {}
  var is_polling: bool = false
  action post(m in 0..1) when m not in log { atomic { log += m; b.send(m) } }
  timeout poll { is_polling := not is_polling }
  timeout take(m in 0..1) when is_polling and m in log and m not in seen {
    atomic { seen += m; b.deliver(m) }
  }
}
guarantee reliable(b) never stuck
"""
#: A peer that has delivered the later entry never takes the earlier one.
SKIPPING = POLLING.replace("m not in seen", "m not in seen and 1 not in seen")


@pytest.fixture
def job(spec):
    return lambda text: load(spec(text))[0]


@pytest.mark.parametrize("way", WAYS)
def test_monitors_prove_what_the_observers_do(job, way):
    with_monitors = run_alone(MonitoredGraph(), job(POLLING), WAYS[way], is_audited=True)
    assert set(with_monitors.values()) == {"holds"}
    assert with_monitors == run_alone(UnreducedGraph(), job(POLLING), WAYS[way])


def test_monitors_hide_no_stuck_state(job):
    options = WAYS["in Python"]
    assert run_alone(MonitoredGraph(), job(SKIPPING), options) == {}
    assert set(run_alone(UnreducedGraph(), job(SKIPPING), options).values()) == {"violated"}


def test_other_monitors_are_declined(job):
    text = """history c: replicas<0..1, 0..1>
role Copy[2] { action take(u in 0..1) { c.apply(u) }; action post(v in 0..1) { c.show(v) } }
guarantee strong_convergence(c)
"""
    assert reduce_with_monitors(compile_job(job(text)), Reductions(), "monitors") is None


@pytest.mark.parametrize(
    ("text", "verdict", "method"),
    [(POLLING, "holds", MonitoredGraph.name), (SKIPPING, "violated", "state graph")],
    ids=["correct", "stuck"],
)
def test_the_graph_follows_a_search_with_monitors(job, text, verdict, method):
    report = check(job(text), Options(threads=1, engine="c", reductions=at_once(Reductions())))
    (deciding,) = (entry for entry in report.attempts if entry.reason == "stuck" and entry.decided)
    assert deciding.description == method
    assert report.result(deciding.decided[0]).word == verdict
