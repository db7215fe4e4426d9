"""`--trace-format`, and the formats that only it selects."""

import json
import re
import shutil
from pathlib import Path

import itf_py
import pytest

from dsmc.base.escaping import escape_mermaid

pytestmark = pytest.mark.quick

FETCH = """spec s
record Pair { tag: 0..1, value: 0..1 }
var pair: Pair
message Fetch(class: 0..1, class_: 0..1)
role A { start { send Fetch(1, 0) to B.1 } }
role B {
  var x: 0..1
  on Fetch(class: c) { x := c }
}
invariant i { B.1.x == 0 }
"""
SKEW = """spec s
enum Key { x, y }
history tx: transactions<Key, 0..1>
role A { process { atomic { tx.begin; tx.read(x, 0) }; atomic { tx.write(y, 1); tx.commit } } }
role B { process { atomic { tx.begin; tx.read(y, 0) }; atomic { tx.write(x, 1); tx.commit } } }
guarantee serializable(tx)
"""


@pytest.fixture(autouse=True)
def _enter_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(run_dsmc):
    def run(*args, text=FETCH):
        Path("s.dsm").write_text(text, encoding="utf-8")
        return run_dsmc("check", "s.dsm", *args, catch_exceptions=False)

    return run


def write(run, formats, *args, text=FETCH):
    result = run("--out", "out", "--trace-format", formats, *args, text=text)
    assert result.exit_code == 1, result.output
    return {
        path.relative_to("out").as_posix(): path.read_bytes() for path in Path("out").glob("*/*")
    }


@pytest.mark.skipif(shutil.which("dot") is None, reason="Graphviz is not installed")
def test_images(run):
    files = write(run, "png", "--trace-format", "pdf")
    assert {name: data[:4] for name, data in files.items()} == {
        "s/i.png": b"\x89PNG",
        "s/i.pdf": b"%PDF",
    }


def test_two_specs_keep_their_traces_without_json(run):
    Path("t.dsm").write_text(FETCH, encoding="utf-8")
    assert set(write(run, "text", "t.dsm")) == {"s/i.txt", "s-2/i.txt"}


def test_mermaid(run):
    lines = write(run, "mermaid")["s/i.mmd"].decode().split("\n  ")
    assert lines[:3] == ["sequenceDiagram", "participant n0 as A", "participant n1 as B"]
    assert "n0->>n1: 1. Fetch(1, 0)" in lines
    assert escape_mermaid("a; <b> #1 %%\n") == "a#59; #60;b#62; #35;1 #37;#37;#10;"


def test_itf_py_loads_its_format_and_the_default_keeps_field_names(run):
    files = write(run, "itf,itf-py")
    assert b'"from":' in files["s/i.itf.json"]
    first = itf_py.trace_from_json(json.loads(files["s/i.py.itf.json"])).states[0].values
    assert first["pair"]._asdict() == {"tag_": 0, "value": 0}
    assert "from_='A'" in repr(first)
    assert "class__=1, class_=0" in repr(first)


def test_strict_itf_has_types_and_only_strings_in_the_metadata_of_states(run):
    data = json.loads(write(run, "itf-strict")["s/i.strict.itf.json"])
    types = data["#meta"]["varTypes"]
    assert (data["#meta"]["property"], list(types)) == ("i", data["vars"])
    assert types["pair"] == "{ tag_: Int, value: Int }"
    assert types["network_Fetch"] == "Seq({ from_: Str, to: Str, class__: Int, class_: Int })"
    for state in itf_py.trace_from_json(data).states:
        assert {type(value) for key, value in state.meta.items() if key != "index"} == {str}


def test_itf_types_and_values_name_fields_and_tags_by_the_same_identifiers(run):
    Path("link.dsm").write_text("component Link { message Hello; on Hello { } }", encoding="utf-8")
    text = """spec s
import "link.dsm"
role C { use link: Link }
message Ping(due_: bool) delay at most 1
message link_Hello
var last: option<message> = none
role A { on start { send Ping(true) to B.1; last := some(link.Hello) } }
role B { var got: bool = false; on Ping(_) { got := true } }
invariant i { not B.1.got }
"""
    for content in write(run, "itf,itf-py,itf-strict", text=text).values():
        data = json.loads(content)
        types = " ".join(data["#meta"]["varTypes"].values())
        assert re.fullmatch(r"(\w|->|<<|>>|[(){}|,: ])*", types)
        values = json.dumps([state[name] for state in data["states"] for name in data["vars"]])
        used = {*re.findall(r'"(?!#)([^"]+)":', values), *re.findall(r'"tag": "([^"]+)"', values)}
        assert used - {"tag", "value"} <= set(re.findall(r"\w+", types))
        assert {"due_", "due__2", "link_Hello_2"} <= used or {"due", "linkHello"} <= used


def test_a_dependency_cycle_falls_back_to_dot_without_graphviz(run, monkeypatch):
    monkeypatch.setenv("PATH", "")
    files = write(run, "svg", text=SKEW)
    assert set(files) == {"s/serializable.svg", "s/serializable.cycle.dot"}
    source = files["s/serializable.cycle.dot"].decode()
    assert "read x → 0" in source
    names = dict(re.findall(r'^  (t\d) \[label="(\w)', source, re.MULTILINE))
    edges = re.findall(r"(t\d) -> (t\d) .* rw \(key (\w)\)", source)
    assert {(names[a], names[b], key) for a, b, key in edges} == {("A", "B", "x"), ("B", "A", "y")}


@pytest.mark.parametrize(
    ("args", "error"),
    [
        ("gif --out out", "'gif' is not one of text, svg"),
        ("png --out out", "png needs Graphviz"),
        ("svg", "--trace-format needs --out"),
    ],
)
def test_usage_errors_precede_the_search(run, monkeypatch, args, error):
    monkeypatch.setenv("PATH", "")
    result = run("--trace-format", *args.split())
    assert (result.exit_code, result.stdout) == (2, "")
    assert error in result.stderr
