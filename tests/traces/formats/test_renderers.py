"""The forms of a trace: text, SVG, DOT, JSON and ITF say the same, and others can read them."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.traces.model import Trace
from dsmc.traces.render import RENDERERS, shapes
from dsmc.traces.render.svg import serialise
from tests.support import trace_specs
from tests.support.common import ROOT
from tests.support.geometry import SVG, find_collisions, parse_points
from tests.support.pictures.svg import (
    RUNS,
    drawn,
    find_ends,
    find_lanes,
    make_random_trace,
    of_class,
    shown,
    texts,
    trace_of,
)

#: The class of a message in the picture, by its fate.
CLASSES = {"received": "received", "lost": "lost", "dropped": "dropped", "in flight": "flying"}


@pytest.fixture(params=RUNS, ids=[name for _, name in RUNS])
def trace(request: pytest.FixtureRequest, tmp_path: Path) -> Trace:
    text, name = request.param
    return trace_of(tmp_path, text, name)


@pytest.fixture
def everything(tmp_path: Path) -> Trace:
    return trace_of(tmp_path, trace_specs.UNORDERED, "everything")


# ---------------------------------------------------------------- SVG


def test_each_node_has_a_lane_or_is_listed_as_idle(trace: Trace) -> None:
    picture = drawn(trace)
    found = [texts(lane) for lane in of_class(picture, "lane")]
    idle = "".join(text for text in texts(of_class(picture, "legend")[0]) if "(idle)" in text)
    names = [lane.name or trace.spec for lane in trace.lanes]
    assert found == [[name] for name in names if name not in idle]


def test_a_bar_for_each_step(trace: Trace) -> None:
    steps = of_class(drawn(trace, "full"), "step")
    assert [s.get("id") for s in steps] == [f"step-{s.number}" for s in trace.steps]
    for told, step in zip(trace.steps[1:], steps[1:], strict=True):
        assert told.silent or told.title.split()[0] in "".join(texts(step))


def test_an_arrow_for_each_message(trace: Trace) -> None:
    arrows = of_class(drawn(trace), "message")
    assert len(arrows) == len(trace.messages)
    for message, arrow in zip(trace.messages, arrows, strict=True):
        assert CLASSES[message.fate] in arrow.get("class", "").split()
        assert ("duplicate" in arrow.get("class", "")) == (message.copy_of is not None)


def test_where_arrows_begin_and_end(everything: Trace) -> None:
    """From the sender's lane; to the receiver's if the message is received."""
    picture = drawn(everything)
    lanes = find_lanes(picture)
    for message, arrow in zip(everything.messages, of_class(picture, "message"), strict=True):
        start, end = find_ends(arrow)
        assert abs(start.real - lanes[message.sender]) < 10
        assert (abs(end.real - lanes[message.receiver]) < 10) == (message.fate == "received")
        assert (start.imag == end.imag) == (message.sent == message.ended)


def test_arrows_of_one_step_are_level(tmp_path: Path) -> None:
    trace = trace_of(tmp_path, trace_specs.SYNCHRONOUS, "half")
    ends = [find_ends(e) for e in of_class(drawn(trace), "message")]
    assert [start.imag - end.imag for start, end in ends] == [0, 0, 0]


def test_a_reaction_leaves_after_the_call_that_causes_it():
    job = next(job for job in load(ROOT / "models/paxos.dsm") if job.name == "forgets")
    trace = check(job, Options(("agreement",))).result("agreement").trace
    arrows = of_class(drawn(trace), "message")
    ends = {int(e.get("id").removeprefix("message-")): find_ends(e) for e in arrows}
    accept = next(m for m in trace.messages if m.kind == "Accept" and m.fate == "received")
    promise = trace.steps[accept.sent].sent[0]
    assert ends[accept.number][0].imag >= ends[promise][1].imag


def test_messages_that_do_not_arrive_are_named(everything: Trace) -> None:
    assert {"lost", "dropped"} <= set(texts(of_class(drawn(everything), "key")[0]))
    found = texts(drawn(everything, "full"))
    assert "sends Ping(n: 0) to Server (lost)" in found
    assert sum(text.endswith("is dropped") for text in found) == 3


FORGED = """spec forged
message Pay(amount: 1..2)
role Client { start { send Pay(1) to Bank.1 } }
role Bank {
  var paid: 0..2
  on Pay(n) { paid := n }
}
role Mute {}
role Thief[2] {}
faults {
  byzantine Mute at most 1
  byzantine Thief at most 1 forging
}
scenario theft { byzantine Mute.1; byzantine Thief.2; Bank on Pay(2) }
"""


def test_a_forged_message_leaves_its_real_sender(tmp_path):
    trace = trace_of(tmp_path, FORGED, "theft")
    assert trace.steps[-1].title == "on Pay(amount: 2) from Client, forged by Thief.2"
    picture = drawn(trace)
    (arrow,) = of_class(picture, "forged")
    assert abs(find_ends(arrow)[0].real - find_lanes(picture)[-1]) < 10
    genuine, forged = json.loads(RENDERERS["json"](trace))["messages"]
    assert (forged["text"], forged["sender"], forged["forger"]) == ("Pay(2)", 0, 4)
    assert "forger" not in genuine


LOOP = """spec counting
var total: 0..3
var other: bool
role Worker {
  process {
    for n in 1..2 { total += 1 }
    while not other { atomic { total += 1; other := true } }
  }
}
invariant small { total < 3 }
"""


def test_local_control_flow_is_folded_but_shared_reads_are_not(tmp_path):
    trace = trace_of(tmp_path, LOOP, "small")
    picture = drawn(trace)
    assert "not drawn: steps 1, 3, 5" in texts(picture)
    assert "`other` is false, so enters the `while`" in " ".join(texts(picture))
    assert "for n in 1..2" in RENDERERS["txt"](trace)


def test_relevant_state_and_decisive_change(tmp_path):
    picture = drawn(trace_of(tmp_path, LOOP, "small"), "full")
    first, *_ = of_class(picture, "step")
    assert texts(first) == ["0", "initial state", "total = 0"]
    assert texts(of_class(picture, "final")[0])[1:] == ["total = 3"]
    assert texts(of_class(picture, "witness")[0]) == ["total = 3"]


def test_crashes_and_partitions(everything: Trace) -> None:
    picture = drawn(everything)
    assert len(of_class(picture, "down")) == 2
    assert len(of_class(picture, "partition")) == 1
    assert "partition {Client.1} | {Server}" in texts(picture)


def test_nothing_collides(trace):
    assert not find_collisions(RENDERERS["svg"](trace))


def test_the_geometry_check_finds_collisions():
    line = shapes.Curve(shapes.connect((0, 0), (90, 90)))
    parts = (
        line,
        shapes.Text(15, 20, "on"),
        shapes.Text(60, 20, "off"),
        shapes.Circle(50, 52, 5, "red"),
    )
    picture = serialise(shapes.Drawing("", 100, 100, (shapes.Group("line", parts),)))
    assert find_collisions(picture) == ["line crosses on", "line hits (50+52j)"]


@pytest.mark.not_in_ci("7")
@pytest.mark.parametrize(("nodes", "length"), [(2, 30), (4, 40), (7, 200)])
def test_random_traffic_does_not_collide(nodes, length):
    assert not find_collisions(RENDERERS["svg"](make_random_trace(nodes, length, seed=1)))


LONG = """
spec long
record Entry { first: 0..9, second: 0..9, third: 0..9, fourth_and_last: 0..9 }
role A {
  var log: seq<Entry, 9> = []
  action add when log.len < 5 { log += [Entry(1, 2, 3, 4), Entry(4, 3, 2, 1), Entry(1, 1, 1, 1)] }
}
role B { }
invariant p { A.1.log.len < 4 }
"""


def test_long_text_is_folded(tmp_path: Path) -> None:
    picture = drawn(trace_of(tmp_path, LONG, "p"))
    steps = of_class(picture, "step")
    assert all(len(text) <= 80 for step in steps for text in texts(step))
    assert "log gains Entry(1, 2, 3, 4)" in "".join(texts(steps[1]))


def test_ghosts_look_like_ghosts(everything: Trace) -> None:
    found = [shown(e) for e in drawn(everything).iter() if e.get("font-style") and "→" in e.text]
    assert found == ["seen: {} → {1}"]


# ---------------------------------------------------------------- PNG and PDF


@pytest.mark.skipif(shutil.which("dot") is None, reason="Graphviz is not installed")
def test_graphviz_keeps_the_text_and_arrows_of_the_svg(trace):
    done = subprocess.run(
        ["dot", "-Tsvg"], input=trace.render("dot").encode(), capture_output=True, check=True
    )
    assert not done.stderr
    ours, theirs = drawn(trace), ET.fromstring(done.stdout)
    height = float(ours.get("height"))
    for a, b in zip(ours.iter(f"{SVG}text"), theirs.iter(f"{SVG}text"), strict=True):
        assert a.text.split() == b.text.split()
        assert float(b.get("x")) == pytest.approx(float(a.get("x")), abs=4)
        assert float(b.get("y")) + height == pytest.approx(float(a.get("y")), abs=4)
    curves = []
    for edge in of_class(theirs, "edge"):
        curves.append([p + height * 1j for p in parse_points(edge.find(f"{SVG}path").get("d"))])
    for path in ours.iter(f"{SVG}path"):
        curves.remove(pytest.approx(parse_points(path.get("d")), abs=2))
    assert not curves


# ---------------------------------------------------------------- JSON

TRACE_KEYS = "format spec model property verdict headline reasons lanes steps messages states"
STEP_KEYS = (
    "number lane title sort fault action place sent received lost dropped changes labels crashed"
    " restarted cut error"
)
MESSAGE_KEYS = "number kind text sender receiver sent ended fate copy_of"


def test_the_form_of_the_json(trace: Trace) -> None:
    """Programs depend on it: other keys need another `format`."""
    data = json.loads(RENDERERS["json"](trace))
    assert data["format"] == "dsmc-trace-1"
    assert list(data) == TRACE_KEYS.split()
    for step in data["steps"]:
        assert list(step) == STEP_KEYS.split()
        assert all(list(c) == ["name", "was", "now", "owner", "ghost"] for c in step["changes"])
        assert step["cut"] is None or list(step["cut"]) == ["pairs", "groups", "text"]
    assert all(list(message) == MESSAGE_KEYS.split() for message in data["messages"])
    assert all(list(lane) == ["name", "role"] for lane in data["lanes"])


def test_the_json_says_what_the_trace_says(everything: Trace) -> None:
    data = json.loads(RENDERERS["json"](everything))
    assert [m["fate"] for m in data["messages"]] == [m.fate for m in everything.messages]
    assert data["steps"][6]["cut"] == {
        "pairs": [[0, 2], [2, 0]], "groups": [[0], [2]], "text": "{Client.1} | {Server}",
    }  # fmt: skip
    assert data["steps"][12]["dropped"] == [2, 3, 5]
    assert len(data["states"]) == 15
    assert data["states"][5]["Client.asked"] == "[Client.1: 2, Client.2: 1]"


# ---------------------------------------------------------------- ITF (Apalache, ADR 015)


def assert_itf(value: object) -> None:
    """An expression of the format."""
    match value:
        case bool() | str():
            return
        case {"#bigint": text, **rest}:
            assert not rest
            assert re.fullmatch(r"-?[0-9]+", text)
        case {"#tup": parts, **rest} | {"#set": parts, **rest}:
            assert not rest
            for part in parts:
                assert_itf(part)
        case {"#map": pairs, **rest}:
            assert not rest
            for key, of in pairs:
                assert_itf(key)
                assert_itf(of)
        case list():
            for part in value:
                assert_itf(part)
        case dict():
            for name, part in value.items():
                assert not name.startswith("#")
                assert_itf(part)
        case _:
            pytest.fail(f"not of the format: {value!r}")


def test_the_form_of_itf(trace: Trace) -> None:
    data = json.loads(RENDERERS["itf.json"](trace))
    assert data["#meta"]["format"] == "ITF"
    assert data["#meta"]["format-description"].startswith("https://apalache")
    assert all(re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name) for name in data["vars"])
    assert len(set(data["vars"])) == len(data["vars"])
    assert len(data["states"]) == len(trace.states)
    for number, state in enumerate(data["states"]):
        assert state.pop("#meta")["index"] == number
        assert sorted(state) == sorted(data["vars"])
        for value in state.values():
            assert_itf(value)


def test_the_values_of_itf(tmp_path: Path) -> None:
    text = """
spec values
enum E { one, two }
record R { a: 0..1, b: bool }
var n: -2..2 = -2
var e: E = one
var r: R = R(1, true)
var s: set<0..3> = {2, 1}
var q: seq<(0..1, bool)> = [(1, false)]
var o: option<0..1> = none
var m: map<E, option<0..1>> = [k: some(1) for k in E]
invariant p { n == 0 }
"""
    (state,) = json.loads(RENDERERS["itf.json"](trace_of(tmp_path, text, "p")))["states"]
    big = {n: {"#bigint": str(n)} for n in (-2, 0, 1, 2)}
    some = {"tag": "some", "value": {"value": big[1]}}
    del state["#meta"]
    assert state["n"] == big[-2]
    assert state["e"] == "one"
    assert state["r"] == {"a": big[1], "b": True}
    assert state["s"] == {"#set": [big[1], big[2]]}
    assert state["q"] == [{"#tup": [big[1], False]}]
    assert state["o"]["tag"] == "none"
    assert state["m"]["#map"][0][0] == "one"
    assert state["m"]["#map"][1][1]["tag"] == some["tag"]


# ---------------------------------------------------------------- all forms


def test_the_same_every_time(tmp_path: Path) -> None:
    """Byte for byte, whatever the order of sets in memory."""
    (tmp_path / "spec.dsm").write_text(trace_specs.SYNCHRONOUS, encoding="utf-8")
    made = [_files(tmp_path, seed) for seed in ("0", "1")]
    assert made[0] == made[1]
    assert {name.partition(".")[2] for name in made[0]} == set(RENDERERS)


def _files(folder: Path, seed: str) -> dict[str, bytes]:
    out = folder / f"out{seed}"
    command = [sys.executable, "-m", "dsmc", "check", "spec.dsm", "--out", str(out), "-p", "half"]
    environment = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": str(ROOT)}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    assert f"traces: {out}/calls/half.{{txt,svg,dot,json,itf.json}}" in done.stdout
    return {path.name: path.read_bytes() for path in sorted((out / "calls").iterdir())}
