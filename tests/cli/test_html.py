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
