"""The DOT file is a graph of steps and messages."""

import re
import shutil
import subprocess

import networkx as nx
import pytest

from dsmc.reports.stale_traces import is_replaceable
from dsmc.traces.story.build import build_story
from tests.support.pictures.svg import RUNS, trace_of

each_run = pytest.mark.parametrize(("text", "name"), RUNS, ids=[n for _, n in RUNS])
needs_dot = pytest.mark.skipif(shutil.which("dot") is None, reason="Graphviz is not installed")


def lay_out(trace):
    """Return the position of each node."""
    done = subprocess.run(
        ["dot", "-Tplain"],
        input=trace.render("dot"),
        capture_output=True,
        check=True,
        encoding="utf-8",
    )
    assert not done.stderr
    rows = (line.split() for line in done.stdout.splitlines() if line.startswith("node "))
    return {row[1]: (float(row[2]), float(row[3])) for row in rows}


@pytest.mark.not_in_ci(but=["in_flight"])
@each_run
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_networkx_loads_steps_and_messages(tmp_path, text, name):
    trace, path = trace_of(tmp_path, text, name), tmp_path / "trace.dot"
    path.write_text(trace.render("dot"), encoding="utf-8")
    assert is_replaceable(path)
    graph = nx.nx_pydot.read_dot(path)
    steps = [data for _, data in graph.nodes(data=True) if data["kind"] == '"step"']
    assert [int(data["step"]) for data in steps] == list(range(1, trace.length + 1))
    edges = [edge for edge in graph.edges(data=True) if edge[2]["kind"] == '"message"']
    assert sorted(int(data["message"]) for *_, data in edges) == list(range(len(trace.messages)))
    for tail, head, data in edges:
        message = trace.message(int(data["message"]))
        assert data["fate"] == f'"{message.fate}"'
        assert graph.nodes[tail]["lane"] == f'"{trace.lanes[message.source].name}"'
        if message.fate == "received":
            assert int(graph.nodes[head]["step"]) == message.ended
            assert graph.nodes[head]["lane"] == data["receiver"]
    forward = (edge[:2] for edge in graph.edges(data="kind") if edge[2] in ('"lane"', '"message"'))
    assert nx.is_directed_acyclic_graph(nx.DiGraph(forward))


@each_run
@needs_dot
def test_dot_draws_the_rows_and_lanes_of_the_svg(tmp_path, text, name):
    trace = trace_of(tmp_path, text, name)
    story, places = build_story(trace), lay_out(trace)
    ys = [places[f"step{row.number}"][1] for row in story.rows[1:]]
    assert ys == sorted(set(ys), reverse=True)
    xs = [places[f"start{lane}"][0] for lane in story.order]
    assert xs == sorted(set(xs))
    for row in (row for row in story.rows[1:] if row.lane is not None):
        assert places[f"step{row.number}"][0] == pytest.approx(
            places[f"start{row.lane}"][0], abs=0.03
        )


@needs_dot
def test_a_partition_is_a_wall_and_markup_stays_text(checked):
    results = checked("""message Ping
        role A { on start { send Ping to B } }
        role C { }
        role B { var got: bool; on Ping { got := true; assert false, "<b> & \\N" } }
        faults { partition {A} | {B, C} at most 1 }
        quiescent arrives { B.got }""").results
    walled, asserted = (result.trace for result in results)
    places, source = lay_out(walled), walled.render("dot")
    (top,) = re.findall(r'(\w+) -> \w+ \[kind="partition"', source)
    assert places["start0"][0] < places[top][0] < places["start1"][0]
    assert len([name for name in places if name.startswith("start")]) == 3
    assert re.search('kind="legend".*partition', source)
    assert lay_out(asserted)
