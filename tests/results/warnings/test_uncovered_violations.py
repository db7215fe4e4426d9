"""An unexpected violation fails, unless another model expects it or shows that the property holds."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

import dsmc

SPEC = """
const TOP = 3
var x: 0..300 = 0
fair action up when x < TOP { x += 1 }
invariant known { x != 1 }
invariant important { x != 2 }
"""
BUG = "model bug { expect known violated }\n"
LINE = "expect important violated"
SHORT = "model short { const TOP = 1; expect known violated }\n"
STOPPED = "model stopped { explore until first violation; expect known violated }\n"


@pytest.fixture
def run(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(command, text):
        Path("spec.dsm").write_text(text, encoding="utf-8")
        return run_dsmc(*command.split(), "spec.dsm", catch_exceptions=False)

    return run


@pytest.mark.parametrize("command", ["check", "test", "test -m bug", "check --no-strict"])
def test_a_further_violation_fails_until_its_line_is_added(run, command):
    for _ in ("cold", "cached"):
        result = run(command, SPEC + BUG)
        assert result.exit_code == 1
        assert f"add `{LINE}` to the model `bug`" in result.output
    assert run(command, SPEC + BUG.replace(" }", f"; {LINE} }}")).exit_code == 0


@pytest.mark.parametrize("other", [SHORT, f"model both {{ expect known violated; {LINE} }}\n"])
@pytest.mark.parametrize("command", ["check", "test"])
def test_another_model_may_account_for_it(run, command, other):
    assert run(command, SPEC + BUG + other).exit_code == 0
    assert run(command, SPEC + other + BUG).exit_code == 0


@pytest.mark.parametrize("command", ["check", "test"])
def test_a_model_that_stops_at_its_violation_shows_nothing(run, command):
    result = run(command, SPEC + BUG + STOPPED)
    assert result.exit_code == 1
    assert f"add `{LINE}` to the model `bug`; `dsmc check spec.dsm -m bug` shows" in result.output


def test_a_limit_in_another_model_leaves_it_unknown(run):
    spec = SPEC.replace("x != 2", "x != 2 or TOP > 3")
    long = "model long { const TOP = 300; expect known violated; expect important unknown }"
    result = run("test --max-states 50", spec + BUG + long)
    assert result.exit_code == 3
    assert "it is unknown in the model `long`" in result.output


@pytest.mark.parametrize("command", ["test -m bug", "check -m bug", "test -k bug"])
def test_a_run_without_all_models_only_warns(run, command):
    result = run(command, SPEC + BUG + SHORT)
    assert result.exit_code == 0
    assert "no `expect` line covers it" in result.output


def test_a_model_in_a_file_that_is_not_named_may_account_for_it(run):
    Path("more.dsm").write_text(SHORT.replace("short", 'short of "spec.dsm"'), encoding="utf-8")
    assert run("test", SPEC + BUG).exit_code == 0
    Path("more.dsm").write_text(STOPPED.replace("stopped", 'more of "spec.dsm"'), encoding="utf-8")
    assert run("test more.dsm", SPEC + BUG).exit_code == 1


REFUNDS_TWICE = """
history s: saga<1..2>
role Flow {
  on start {
    s[self].begin; s[self].step(1)
    either { s[self].step(2) } or { s[self].compensate(1); s[self].compensate(1) }
    s[self].end
  }
}
guarantee all_or_compensated(s)
"""


@pytest.mark.parametrize(
    ("declaration", "line"),
    [
        ("reachable far { x == 9 }\n", "expect far unreachable"),
        ("eventually far { x == 9 }\n", "expect far violated"),
        (REFUNDS_TWICE, "expect all_or_compensated excuses exactly_once"),
    ],
    ids=["goal", "liveness", "extra property"],
)
def test_the_line_fits_the_kind_of_property(run, declaration, line):
    result = run("test", SPEC + declaration + SHORT)
    assert result.exit_code == 1
    assert re.findall("to accept this, add `(.*?)`", result.output) == [line]
    assert run("test", SPEC + declaration + SHORT.replace(" }", f"; {line} }}")).exit_code == 0


def test_the_failure_reaches_each_format(run):
    result = run("test --json --junit j --sarif s --markdown m --html h.html", SPEC + BUG + STOPPED)
    first, last = json.loads(result.stdout)
    assert (first["as_expected"], last["as_expected"]) == (True, False)
    assert [unmet["accepted_by"] for unmet in last["surprises"]] == [LINE]
    for name in ("j", "s", "m", "h.html"):
        assert LINE in Path(name).read_text(encoding="utf-8")
    assert re.search(f"::error .*line=7.*{LINE}", run("test --github", SPEC + BUG + STOPPED).output)


def test_python_agrees_with_the_command(spec):
    jobs = dsmc.load(spec(SPEC + BUG))
    for report in (dsmc.check(*jobs), *dsmc.check_strictly(jobs)):
        assert [unmet.accepted_by for unmet in report.unmet_expectations] == [LINE]


@pytest.mark.not_in_ci("-n 0")
@pytest.mark.parametrize("workers", ["-n 0", "-n 2"])
def test_pytest_agrees_with_the_command(spec, workers):
    path = spec(SPEC + BUG + STOPPED)
    command = [sys.executable, "-m", "pytest", path.name, *workers.split()]
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=path.parent)
    assert "1 failed, 1 passed" in done.stdout
    assert LINE in done.stdout
