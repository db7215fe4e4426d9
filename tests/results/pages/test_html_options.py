"""`--html`, `--open` and the arguments of `explore`, without a browser."""

import json
import subprocess
import sys
import webbrowser
from functools import partial

import pytest

from tests.support.pages import read_page

FLAG = "var on_: bool = false\naction set_ { on_ := true }\ninvariant off { not on_ }\n"
STALE = """
history h: register<0..1> = 0
role Client { process { begin h.write(1); end h.write; begin h.read; end h.read -> 0 } }
role Idle { var n: bool = false }
guarantee linearizable(h)
"""


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


@pytest.mark.parametrize(
    ("command", "code"), [("check", 1), ("test", 1), ("cap", 0), ("classify", 0)]
)
def test_each_command_links_its_counterexample(run, spec, tmp_path, command, code):
    path = tmp_path / "new" / "page.html"
    result = run(command, spec(STALE), "--json", "--html", path)
    assert result.exit_code == code, result.output
    assert json.loads(result.stdout)
    page = read_page(path)
    name, verdict, *_ = next(r for r in page["sections"][0]["rows"] if r[1]["status"] == "violated")
    assert name["text"].startswith("linearizable")
    assert len(page["views"][verdict["view"]]["operations"]) == 2


@pytest.mark.parametrize("command", ["check", "test", "cap", "classify", "history check"])
def test_errors_replace_an_old_page(run, spec, tmp_path, command):
    page = spec("old verdicts", "page.html")
    assert run(*command.split(), spec("role {"), "--html", page).exit_code == 2
    assert "error[D" in read_page(page)["sections"][0]["errors"]


COUNTER = """
const FIRST = 0
var n: 0..3 = FIRST
action up when n < 3 { n += 1 }
invariant small { n < 3 }
"""


@pytest.fixture
def write_page(run, spec, tmp_path):
    def write(command, text, *options):
        run(command, spec(text), *options, "--html", tmp_path / "page.html")
        return read_page(tmp_path / "page.html")

    return write


@pytest.mark.parametrize("command", ["check", "test"])
def test_equal_headlines_are_one_failure_with_the_shortest_run(write_page, command):
    models = """
    model counted { expect small violated; expect states 99 }
    model far { expect small holds }
    model near { const FIRST = 2; expect small holds }
    """
    page = write_page(command, COUNTER + models)
    violation, count = page["failures"]
    assert "is 3" in violation["headline"]
    far, near = violation["models"]
    assert violation["view"] == near["view"] != far["view"]
    assert len(page["views"]) == 3
    assert "states 99" in count["problem"]
    assert count["view"] is None


def test_an_anomaly_that_violates_several_guarantees_is_one_failure(run, spec, tmp_path):
    history = "{:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value 2}"
    run("history", "check", spec(history, "h.edn"), "--html", tmp_path / "page.html")
    failures = read_page(tmp_path / "page.html")["failures"]
    (failure,) = (failure for failure in failures if "Phantom value" in failure["headline"])
    assert "linearizable" in failure["problem"]
    assert "causal" in failure["problem"]


def test_an_updated_count_and_an_expected_violation_are_no_failures(write_page):
    model = "model m { expect small violated; expect states 99 }"
    assert write_page("test", COUNTER + model, "--update")["failures"] == []


def test_dead_code_is_a_failure_of_a_strict_test(write_page):
    dead = "action stuck_ when n < FIRST { n := 0 }\nmodel m { expect all hold }"
    (failure,) = write_page("test", COUNTER.replace("{ n < 3 }", "{ n < 4 }") + dead, "--strict")[
        "failures"
    ]
    assert "stuck_" in failure["problem"]


def test_a_forgotten_file_name_does_not_overwrite_a_spec(run, spec):
    first = spec(FLAG)
    assert run("check", "--html", first, spec(FLAG, "other.dsm")).exit_code == 2
    assert first.read_text() == FLAG


def test_open_alone_uses_a_temporary_file(run, spec, tmp_path, monkeypatch):
    opened = []
    monkeypatch.setattr(webbrowser, "open", opened.append)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    assert "no browser was found" in run("check", spec(FLAG), "--open").output
    assert opened == [next(tmp_path.rglob("*.html")).as_uri()]


def test_a_plain_check_imports_none_of_the_viewer(spec):
    command = [sys.executable, "-X", "importtime", "-m", "dsmc", "check", spec(FLAG)]
    imported = subprocess.run(command, capture_output=True, text=True, check=False).stderr
    assert "dsmc.checker.api" in imported
    for name in (
        "traces.page",
        "cli.viewer",
        "explorer",
        "scenarios.export",
        "pygments",
        "starlette",
    ):
        assert name not in imported


def test_explore_rejects_bad_arguments(run, spec, monkeypatch):
    assert "D701" in run("explore", "missing.dsm").output
    assert "D705" in run("explore", spec(FLAG), "-m", "missing").output
    monkeypatch.delitem(sys.modules, "dsmc.cli.viewer.server")
    monkeypatch.setitem(sys.modules, "uvicorn", None)
    assert '"uvicorn>=' in run("explore", spec(FLAG)).output
