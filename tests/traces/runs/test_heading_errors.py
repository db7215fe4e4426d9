"""A range error anywhere in the heading of a step is reported by every engine, and drawn."""

import pytest

from dsmc.checker.api import load
from dsmc.traces.formats import FORMATS
from tests.support.engines import FINDERS, PROVERS, list_found, run_engine

pytestmark = pytest.mark.quick

#: `empty.first` has no value. `row[a]` has one for `a == 0`, so the step fails after it has succeeded.
MEMBERS = {
    "first domain": "action act(a in 0..empty.first, b in 0..1) { n := b }",
    "later domain": "action act(a in 0..1, b in 0..empty.first) when a > b { n := a }",
    "domain after a success": "action act(a in 0..1, b in 0..row[a]) { n := b }",
    "wide domain": "action act(a in 0..1000000, b in 0..empty.first) when a > b { n := 1 }",
    "first filter": "action act(a in 0..1 where row[a] > 0, b in 0..1) { n := b }",
    "later filter": "action act(a in 0..1, b in 0..1 where row[a] > 0) { n := b }",
    "guard": "action act(a in 0..1) when row[a] > 0 { n := a }",
    "fair action": "fair action act(a in 0..1, b in 0..row[a]) { n := b }",
    "timeout": "timeout act(a in 0..1, b in 0..row[a]) { n := b }",
    "timeout that waits": "timeout act(a in 0..1, b in 0..row[a]) { await n == 0; n := b }",
    "deadline domain": "timer t: 0..1\ndeadline act(a in 0..1, b in 0..row[a]) when n == 0 { n := 1 }",
    "deadline guard": "timer t: 0..1\ndeadline act when n < empty.first { n := 1 }",
    "pattern": "on Note(empty.first, b) { n := b }",
    "later pattern": "on Note(a, row[n + 1]) { n := a }",
    "sender": "on Note(a, _) from Source[empty.first] { n := a }",
    "set of senders": "on Note(a, _) from p in {Source[empty.first]} { n := a }",
    "handler guard": "on Note(a, _) from p when row[a] > 0 { n := a }",
    "handler that waits": "on Note(a, _) when row[a] > 0 { await n == 0; n := a }",
    "quorum size": "on (empty.first) of Note(a, _) { n := a }",
    "quorum pattern": "on quorum of Note(empty.first, b) { n := b }",
    "quorum senders": "on majority of Note(a, _) from p in {Source[empty.first]} { n := a }",
    "quorum guard": "on 1 of Note(a, _) as votes when row[a] > 0 { n := a }",
    "receive pattern": "process { receive { Note(a, empty.first) { n := a } } }",
    "receive guard": "process { receive { Note(a, _) when row[a] > 0 { n := a } } }",
    "receive size": "process { receive (empty.first) of Note(a, _) { n := a } }",
    "timeout guard": "process { receive { Note(0, 0) { skip } timeout when empty.first > 0 { n := 1 } } }",
    "timeout duration": "process { receive { Note(0, 0) { skip } timeout after empty.first { n := 1 } } }",
    "sleep": "process { sleep empty.first; n := 1 }",
}
WAYS = [
    way if way == "python" else pytest.param(way, marks=pytest.mark.slow)
    for way in PROVERS + FINDERS
]
SETTINGS = ("network fifo", "network synchronous", "faults { restart Peer at most 1 }")


def load_member(spec, place, setting=""):
    (job,) = load(
        spec(f"""message Note(a: 0..1, b: 0..1)
        {setting}
        role Source {{ on start {{ broadcast Note(1, 1) to Peer }} }}
        role Peer[2] {{
          var n: 0..1 = 0
          var empty: seq<0..1, 1> = []
          var row: seq<0..1, 2> = [1]
          {MEMBERS[place]}
        }}""")
    )
    return job


def render_error(report):
    """Render the counterexample in every format, and return its text."""
    assert "no_range_error" in list_found(report)
    trace = next(one.trace for one in report.results if one.name == "no_range_error")
    assert all(map(trace.render, FORMATS))
    return trace.render("text")


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("place", MEMBERS)
def test_every_engine_reports_it(spec, place, way):
    if place == "wide domain" and way not in ("symbolic", "z3", "reduced"):
        way = "simulate auto"
    text = render_error(run_engine(load_member(spec, place), way))
    assert "row[" in text or "empty.first" in text


@pytest.mark.not_in_ci(but=["domain after a success", "guard-network synchronous"])
@pytest.mark.slow
@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("place", MEMBERS)
def test_with_other_networks_and_faults(spec, place, setting):
    render_error(run_engine(load_member(spec, place, setting), "symbolic"))


@pytest.mark.parametrize("place", ["domain after a success", "first filter"])
def test_the_step_shows_the_parameters_with_which_it_fails(spec, place):
    (result,) = run_engine(load_member(spec, place), "python").results
    labels = dict(result.trace.steps[-1].labels)
    assert (labels["a"], "b" in labels) == ("1", False)
