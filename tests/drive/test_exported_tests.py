"""`dsmc simulate --tests`: passing runs that cover a spec."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

import itf_py
import pytest

from tests.support.manual import find_blocks

SPEC = """spec s
const FAST = false
message Put(v: 1..2)
message Never
event stored(v: 0..2)
role Client { var n: 0..2 = 0
  action put(v in 1..2) when n < 2 { n += 1; send Put(v) to Store.1 } }
role Store { var x: 0..2 = 0
  on Put(v) { x := v; if FAST { x := 0 }; emit stored(x) }
  on Never { skip }
  process { await x == 1; write: x := 0 } }
faults { lose Put at most 1; restart Store at most 1; fail write at most 1 }
final { true }
"""


def simulate(run_dsmc, spec, text, *options):
    path = spec(text)
    arguments = ["simulate", str(path), "--tests", str(path.parent), "--json", "--runs", "40"]
    (report,) = json.loads(run_dsmc(*arguments, "--depth=25", "--engine=python", *options).stdout)
    runs = [json.loads(Path(name).read_text())["states"] for name in report["tests"]["files"]]
    return report["tests"], runs


def test_runs_cover_all_that_can_happen_and_describe_their_steps(run_dsmc, spec):
    tests, runs = simulate(run_dsmc, spec, SPEC)
    assert [(point["name"], point["line"]) for point in tests["uncovered"]] == [
        ("Store on Never", 10)
    ]
    steps = [state["#meta"] for run in runs for state in run]
    assert {step["fault"] for step in steps} == {"", "lose", "restart", "fail"}
    two = {"v": {"#bigint": "2"}}
    assert any(
        (s["node"], s["action"], s["arguments"]) == ("Client", "Client.put", two) for s in steps
    )
    assert [
        {"kind": "receive", "name": "Put", "from": "Client", "to": "Store", "fields": two},
        {"kind": "emit", "name": "stored", "node": "Store", "fields": two},
    ] in [step["events"] for step in steps]
    assert simulate(run_dsmc, spec, SPEC)[1] == runs


@pytest.mark.parametrize(
    "rule",
    [
        "invariant p { x != 3 }",
        "transition p { x != 3 }",
        "quiescent p { x != 3 }",
        "explore while x != 3",
    ],
)
def test_no_run_violates_a_property(run_dsmc, spec, rule):
    text = "var x: 0..4 = 0\nfair action a when x == 0 { x := 1 }\nfair action bad when x == 1 { x := 3 }\n"
    tests, runs = simulate(
        run_dsmc, spec, f"{text}action fails when x == 1 {{ assert false; x := 4 }}\n{rule}"
    )
    assert {state["x"]["#bigint"] for run in runs for state in run} == {"0", "1"}
    assert [point["name"] for point in tests["uncovered"]] == ["bad", "fails"]


def test_runs_have_their_choices_and_load_in_itf_py(run_dsmc, spec):
    text = SPEC.replace("x := v;", "pick w in v..2; either { x := w } or { x := 0 };")
    tests, runs = simulate(run_dsmc, spec, text, "--trace-format=itf-py", "--runs=8")
    assert tests["files"][0].endswith("run_001.py.itf.json")
    states = [itf_py.state_from_json(state) for run in runs for state in run]
    choices = [state.meta["choices"] for state in states if state.meta["choices"]]
    assert {tuple(one["name"] for one in step) for step in choices} == {("w", "either")}
    assert {step[1]["value"]["#bigint"] for step in choices} == {"0", "1"}


def test_only_the_runs_of_an_earlier_command_are_removed(run_dsmc, spec, tmp_path):
    assert len(simulate(run_dsmc, spec, SPEC)[1]) > 1
    (tmp_path / "s/run_999.itf.json").write_text("{}")
    simulate(run_dsmc, spec, SPEC, "--runs", "1")
    assert sorted(path.name for path in (tmp_path / "s").iterdir()) == [
        "run_001.itf.json",
        "run_999.itf.json",
    ]


def test_the_example_in_the_manual_catches_its_planted_bug(run_dsmc, tmp_path, monkeypatch):
    def run_pytest(implementation):
        Path("commit.py").write_text(implementation)
        command = [sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider"]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    line = find_blocks("drive", "sh")[0].splitlines()[0]
    assert run_dsmc(*shlex.split(line)[1:]).exit_code == 0
    implementation, test = find_blocks("drive", "python")
    Path("test_commit.py").write_text(test)
    assert run_pytest(implementation).returncode == 0
    failed = run_pytest(implementation.replace('self.disk["commit"] = commit', ""))
    assert failed.returncode == 1
    assert "code: Coordinator sends Abort() to Participant.1" in failed.stdout
