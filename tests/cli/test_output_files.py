"""Files of earlier releases are cleaned up, a failed output costs no other, and advice works as typed."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

LAMP = """const FIXED = false
var lit: bool = false
action press when not FIXED { lit := true }
invariant dark { not lit }
"""
ARMS = """enum Kind { data, beat }
message Note(kind: Kind)
role Sender { on start { send Note(data) to Sink.1 } }
role Sink { on Note(k) { skip } }
faults {
  lose Note at most 1 when (match kind {
    data => true%s
    beat => false
  })
}
invariant few { network.len <= 1 }
"""


@pytest.fixture(autouse=True)
def _work_in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(run_dsmc):
    def run(line, *more):
        return run_dsmc(*line.split(), *more)

    return run


@pytest.mark.parametrize("broken", ["out", "html", "save-scenarios"])
def test_a_failed_output_costs_no_other(run, broken, spec):
    spec(LAMP, "lamp.dsm")
    spec("", "file")
    paths = {"out": "traces", "html": "page.html", "save-scenarios": "saved"}
    paths[broken] = f"file/{paths[broken]}"
    result = run("check lamp.dsm", *(f"--{flag}={path}" for flag, path in paths.items()))
    assert isinstance(result.exception, OSError)
    assert [flag for flag, path in paths.items() if not Path(path).exists()] == [broken]


def test_every_failed_output_is_reported(run, spec):
    spec(LAMP, "lamp.dsm")
    spec("", "file")
    result = run("check lamp.dsm --out file/traces --html file/pages/page.html")
    assert "file/pages" in result.stderr
    assert "file/traces" in str(result.exception)


def test_a_log_check_writes_its_page_without_its_junit_file(run, spec):
    spec("event lit\nrole Lamp { action press { emit lit } }", "lamp.dsm")
    spec('{"node": "a", "event": "lit"}\n', "a.jsonl")
    spec("", "file")
    result = run("log check lamp.dsm a.jsonl --junit file/r.xml --html page.html")
    assert isinstance(result.exception, OSError)
    assert Path("page.html").exists()


@pytest.mark.parametrize("end", ["", ",", ";", "  # a comment", "\n", " and\n true"])
def test_a_printed_fault_can_be_given_as_an_option(run, end, spec):
    spec(ARMS % end, "a.dsm")
    (first,) = json.loads(run("check a.dsm --json").stdout)
    (second,) = json.loads(run("check a.dsm --json --faults", *first["faults"]).stdout)
    assert second["faults"] == first["faults"]
    assert second["statistics"]["states"] == first["statistics"]["states"]


def test_the_advice_for_a_wide_choice_works(run, spec):
    wide = "0..1000000000"
    spec(
        f"var x: {wide} = 0\naction a(n in {wide}) {{ x := n }}\ninvariant low {{ x < 9 }}", "a.dsm"
    )
    commands = re.findall("`dsmc ([^`]+)`", run("check a.dsm --engine python").stderr)
    assert commands
    for command in commands:
        few_runs = " --runs 20" if command.startswith("simulate") else ""
        assert re.search("low +violated", run(command + few_runs, "a.dsm").stdout)


@pytest.mark.parametrize(
    ("ids", "advice"),
    [
        (("NORTH", "north"), "if `NORTH` and `north` are the same"),
        (("e\u0301", "\xe9"), r"if `e\u0301` and `\xe9` are the same"),
        (("north", "south"), "help: widen `Gate`"),
    ],
)
def test_too_many_nodes_are_listed(run, ids, advice, spec):
    spec("event entered\nrole Gate { action enter { emit entered } }", "gate.dsm")
    spec("".join(json.dumps({"node": id, "event": "entered"}) + "\n" for id in ids), "a.jsonl")
    errors = run("log check gate.dsm a.jsonl").stderr
    assert f"(found `{ids[0]}`, `{ids[1]}`)" in errors
    assert advice in errors


def test_the_plugin_has_no_hooks_before_pytest_7():
    code = "import pytest; del pytest.StashKey; import dsmc.pytest_plugin as p; print(*vars(p))"
    names = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    assert "ModelItem" in names
    assert not [name for name in names if name.startswith("pytest_")]
