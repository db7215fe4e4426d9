"""The `tolerate` command, on the examples of its manual page."""

import json
import shlex
import shutil
from functools import partial

import pytest

from tests.support.common import ROOT
from tests.support.manual import find_blocks

(PINNED,) = (text for text in find_blocks("analyses", "dsm") if "tolerates" in text)
BARE = PINNED.partition("model ")[0]


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


def test_the_manual_shows_the_output(run, monkeypatch):
    monkeypatch.chdir(ROOT)
    command, _, output = find_blocks("analyses", "console")[0].partition("\n")
    assert run(*shlex.split(command)[2:]).stdout.strip() == output.strip()


def test_the_printed_pins_of_the_default_faults_are_met(run, spec):
    lines = run("tolerate", spec(BARE), "--pin").stdout.partition("\n\n")[2]
    assert "restart Store at most 1; lose at most 1; duplicate at most 1 }" in lines
    assert lines.count("expect ") == 3
    assert run("test", spec(f"{BARE}model m {{\n{lines}}}")).exit_code == 0


def test_the_pins_name_the_properties_that_they_omit(run, spec):
    text = (
        "role A { var n: 0..99 = 0; action up when n < 99 { n += 1 } }\ninvariant i { A.1.n >= 0 }"
    )
    result = run("tolerate", spec(text), "--up-to", "crash A", "--max-states", 5, "--pin")
    lines = result.stdout.partition("\n\n")[2]
    assert "# i is not pinned: unknown with no faults\n" in lines
    assert "expect i" not in lines
    assert run("check", spec(f"{text}\nmodel m {{\n{lines}}}")).exit_code == 0


def test_a_changed_tolerance_fails(run, spec):
    path = spec(PINNED.replace("Store[2]", "Store[3]"))
    for command in ("test", "tolerate"):
        result = run(command, path)
        assert result.exit_code == 1
        assert "found: tolerates { crash Store at most 2 } or" in result.stdout
    assert run("tolerate", path, "--up-to", "lose").exit_code == 0


def test_json_pictures_and_page_from_workers(run, spec, tmp_path):
    page = tmp_path / "page.html"
    result = run("tolerate", spec(PINNED), "-j2", "--json", "--out", tmp_path, "--html", page)
    survives = json.loads(result.stdout)[0]["properties"][0]
    assert [point["budget"] for point in survives["largest"]] == [[1, 0], [0, 1]]
    assert [point["budget"] for point in survives["smallest"]] == [[2, 0], [1, 1], [0, 2]]
    for point in survives["smallest"]:
        faults = [step["fault"] for step in point["trace"]["steps"] if step.get("fault")]
        assert [faults.count("crash"), faults.count("lose")] == point["budget"]
    assert (tmp_path / "tolerance/crash_Store_1_lose_1/survives.svg").is_file()
    dot = (tmp_path / "tolerance/survives.lattice.dot").read_text()
    assert (dot.count("HOLDS"), dot.count("VIOLATED"), dot.count("->")) == (3, 6, 12)
    assert ("Fault budgets of survives" in page.read_text()) == bool(shutil.which("dot"))


@pytest.mark.parametrize(
    ("text", "arguments", "code", "message"),
    [
        (PINNED, ["--max-states", "1"], 3, "with no faults, and 8 other budgets"),
        (BARE, ["--up-to", "lose at most 100000"], 2, "D725"),
        (BARE, ["--up-to", "crash Stor"], 2, "Store"),
        (BARE, ["--up-to", "lose", "--faults", "lose"], 2, "only one"),
        (BARE, ["-p", "nope"], 2, "D704"),
        ("var x: bool", [], 2, "D725"),
    ],
)
def test_limits_and_errors(run, spec, text, arguments, code, message):
    result = run("tolerate", spec(text), *arguments)
    assert result.exit_code == code
    assert message in result.output
