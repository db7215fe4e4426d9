"""`dsmc test`: selection, workers, `--update` and the reports for CI."""

import json
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from junitparser import JUnitXml
from markdown_it import MarkdownIt

from dsmc.checker import api
from tests.support.interrupts import interrupted

SPEC = """spec counter
const N: 1..999 = 2
var n: 0..999 = 0
action up when n < N { n += 1 }
## Stays <b>small</b> ]]> ``` \x01
invariant below_2 { n < 2 }
"""
MODELS = """model good { expect below_2 violated in 2 steps }
model bad {
  expect below_2 holds
}
model large { const N = 999; expect below_2 violated; expect states 1000 }
model wrong { const M = 1 }
"""


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
    path = Path("a, b&%.dsm")
    path.write_text(SPEC + MODELS)
    return path


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, "test", "--max-states", "100", catch_exceptions=False)


def read_junit(path):
    (suite,) = JUnitXml.fromfile(path)
    return suite, {case.name: [(type(r).__name__, r.type) for r in case.result] for case in suite}


@pytest.mark.parametrize(
    ("args", "models"),
    [("-k GOOD", ["good"]), ("-k bad -k good", ["good", "bad"]), ("-k a,*::b", ["bad"])],
)
def test_selection(run, args, models):
    assert [one["model"] for one in json.loads(run("--json", *args.split()).stdout)] == models


def test_selecting_nothing_is_an_error(run):
    result = run("-k", "absent")
    assert (result.exit_code, result.stderr) == (2, "No models match -k absent.\n")


def test_installed_packages_are_not_searched(run):
    folder = Path("env/lib/site-packages/dsmc")
    folder.mkdir(parents=True)
    (folder / "other.dsm").write_text(SPEC + MODELS)
    assert "1 model, 0 not" in run("-k", "good").stdout


def test_workers_give_the_same_results(run, file):
    Path("shared.dsm").write_text(SPEC + "var x: bool = 3\nmodel a {}\nmodel b {}\n")

    def observe(jobs):
        result = run("-j", jobs, "--json", "--out", jobs, "--sarif", f"{jobs}/log.sarif")
        without_times = dict.fromkeys(["statistics", "attempts", "time_spent"])
        data = [one | without_times for one in json.loads(result.stdout)]
        files = {path.relative_to(jobs): path.read_bytes() for path in Path(jobs).rglob("*.*")}
        return result.exit_code, result.stderr, data, files

    assert observe("1") == observe("2")
    assert Path("2/bad/below_2.svg").exists()
    assert not Path("2/good").exists()


def test_junit(run):
    result = run("--junit", "reports/junit.xml")
    assert result.exit_code == 2
    assert "4 models, 1 not as expected, 1 unknown, 1 with errors" in result.stdout
    suite, results = read_junit("reports/junit.xml")
    assert (suite.tests, suite.failures, suite.errors) == (4, 1, 2)
    assert results == {
        "good": [],
        "bad": [("Failure", "unmet-expectation")],
        "large": [("Error", "unknown-result")],
        "wrong": [("Error", "D201")],
    }
    assert "Stays <b>small</b> ]]>" in list(suite)[1].result[0].text


def test_an_interrupted_run_does_not_look_successful(run, monkeypatch):
    monkeypatch.setattr(api, "check_design", interrupted(api.check_design, after=1))
    assert run("--junit", "junit.xml").exit_code == 3
    suite, _ = read_junit("junit.xml")
    assert (suite.tests, suite.errors) == (4, 3)


def test_sarif(run, file):
    run(str(file.absolute()), "absent.dsm", "--sarif", "log.sarif")
    (log,) = json.loads(Path("log.sarif").read_text())["runs"]
    found = {}
    for result in log["results"]:
        place = result["locations"][0]["physicalLocation"]
        found[result["ruleId"]] = place["artifactLocation"]["uri"], place["region"]["startLine"]
    uri = "a%2C%20b%26%25.dsm"
    assert found == {
        "unmet-expectation": (uri, 9),
        "unknown-result": (uri, 11),
        "D201": (uri, 12),
        "D701": ("absent.dsm", 1),
    }
    assert {rule["id"] for rule in log["tool"]["driver"]["rules"]} == set(found)


def test_github(run):
    Path("summary.md").write_text("earlier\n")
    assert (
        "::error file=a%2C b&%25.dsm,line=9,col=10,title=dsmc unmet-expectation"
        "::bad: expected: below_2 holds; found: violated"
    ) in run("--github").stdout.splitlines()
    assert Path("summary.md").read_text().startswith("earlier\n## dsmc: 4 models")
    assert len(json.loads(run("--github", "--json").stdout)) == 4


def test_markdown_keeps_user_text_as_text(run, file):
    file.rename("_a_|<i>.dsm")
    run("--markdown", "report.md")
    html = MarkdownIt().enable("table").render(Path("report.md").read_text())
    assert "<td>_a_|&lt;i&gt;.dsm::bad</td>\n<td>not as expected</td>" in html
    assert "Stays &lt;b&gt;small&lt;/b&gt; ]]&gt; ```" in html


def test_an_unwritable_report_loses_nothing_else(run, file):
    result = run("-k", "good", "--junit", f"{file}/junit.xml", "--markdown", "report.md")
    assert (result.exit_code, "D707" in result.stderr) == (2, True)
    assert "1 model, 0 not" in result.stdout
    assert Path("report.md").exists()


def test_a_report_never_overwrites_a_spec(run, file):
    assert run("--junit", str(file)).exit_code == 2
    assert file.read_text() == SPEC + MODELS


@pytest.mark.parametrize(("mark", "newline"), [("", "\n"), ("\ufeff", "\r\n")])
def test_update_changes_only_numbers(run, file, mark, newline):
    def encode(states, steps, more):
        text = f"model m {{ expect  states {states}; expect below_2 violated in {steps} }} # é 17\n"
        text += f"{SPEC}model k {{ const N = 11; expect below_2 violated; expect states {more}}}"
        return (mark + text.replace("\n", newline)).encode()

    file.write_bytes(encode(17, "1 step", 5))
    result = run("--update")
    assert result.exit_code == 0
    assert file.read_bytes() == encode(3, "2 steps", 12)
    assert "+model m { expect  states 3;" in result.stdout
    assert "2 updated" in result.stdout
    assert run().exit_code == 0


@pytest.mark.parametrize(
    ("lines", "code"),
    [
        ("expect below_2 holds", 1),
        ("expect below_2 holds in 5 steps", 1),
        ("const N = 1; expect below_2 violated in 2 steps", 1),
        ("expect all hold", 1),
        ("const N = 999; expect below_2 violated", 3),
    ],
)
def test_update_skips_wrong_verdicts_and_incomplete_searches(run, file, lines, code):
    text = f"{SPEC}model m {{ {lines}; expect states 7 }}\n"
    file.write_text(text)
    assert run("--update").exit_code == code
    assert file.read_text() == text


@pytest.mark.parametrize(
    ("lines", "is_advised"),
    [
        ("expect below_2 violated; expect states 7", True),
        ("expect below_2 violated in 7 steps", True),
        ("expect below_2 holds; expect states 7", False),
    ],
)
def test_update_is_advised_only_if_it_would_mend_the_model(run, file, lines, is_advised):
    file.write_text(f"{SPEC}model m {{ {lines} }}\n")
    result = run()
    assert result.exit_code == 1
    assert ("run `dsmc test --update`" in result.stdout) == is_advised


def test_update_keeps_an_edit_made_during_the_run(run, file, monkeypatch):
    def edit_and_check(*args, check=api.check_design, **options):
        file.write_text("edited")
        return check(*args, **options)

    file.write_text(SPEC + "model m { expect below_2 violated; expect states 7 }\n")
    monkeypatch.setattr(api, "check_design", edit_and_check)
    result = run("--update")
    assert (result.exit_code, file.read_text()) == (2, "edited")
    assert "changed during the run" in result.stderr


@pytest.mark.parametrize(
    ("names", "code"), [(["good"], 0), (["good", "bad"], 1)], ids=["one", "two"]
)
def test_models_are_selected_by_their_whole_names(run, file, names, code):
    file.write_text(SPEC + MODELS + "model good_too { expect below_2 holds }")
    result = run("--json", *(f"--model={name}" for name in names))
    assert [report["model"] for report in json.loads(result.stdout)] == names
    assert result.exit_code == code


def test_a_misspelt_model_fails_the_run(run):
    result = run("-m", "good", "-m", "bda")
    assert result.exit_code == 2
    assert "D705" in result.stderr
    assert "did you mean `bad`?" in result.stderr


def test_the_seconds_are_those_of_the_whole_model(run, monkeypatch):
    clock = SimpleNamespace(perf_counter=iter([100.0, 109.5]).__next__)
    monkeypatch.setattr("dsmc.cli.suite.cases.time", clock)
    assert " 9.50" in run("-m", "good", "--markdown", "report.md").stdout
    assert " 9.50" in Path("report.md").read_text()


def test_the_text_of_a_junit_failure_names_the_traces(run):
    run("-m", "bad", "--junit", "report.xml", "--out", "traces")
    (case,), _ = read_junit("report.xml")
    assert "\ntraces: traces" in case.result[0].text
