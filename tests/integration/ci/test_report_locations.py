"""Reports for CI services point into the user's files, and stay within GitHub's limits."""

import gzip
import json
from pathlib import Path

import pytest

from dsmc.base.diagnostics.codes import CODES
from dsmc.base.source import Source, Span
from dsmc.reports import sarif
from dsmc.reports.cases import UNMET, Case, Finding, Status

TOPIC = """import "std/topic.dsm"
use feed: Topic<Reader, bool> { const PARTITIONS = 1 }
var seen: bool = false
role Reader {
  on start { feed.publish(0, true) }
  on feed.deliver(_, _, _) { seen := true }
}
invariant unseen { not seen }
model m { expect all hold }
"""
PLACE = Span(Source("a.dsm", "spec a"), 0, 4)


@pytest.fixture
def run_test(run_dsmc, spec, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text):
        spec(text, "a.dsm")
        flags = "--github --sarif r.sarif --junit r.xml --no-cache --threads 1"
        output = run_dsmc("test", "a.dsm", *flags.split()).output
        return output, json.loads(Path("r.sarif").read_text())["runs"][0]["results"][0]

    return run


def get_line(location):
    place = location["physicalLocation"]
    return place["artifactLocation"]["uri"], place["region"]["startLine"]


def list_steps(result):
    return [one["location"] for one in result["codeFlows"][0]["threadFlows"][0]["locations"]]


def render(*findings):
    return sarif.render_sarif([Case(Path("a.dsm"), "m", Status.FAILED, findings)])


def make_finding(steps=0, name="", level="error"):
    titles = tuple((PLACE, f"step {n}") for n in range(steps))
    return Finding(UNMET, f"unmet {name}", PLACE, level, steps=titles)


def test_an_error_in_the_library_is_placed_at_the_use(run_test):
    output, result = run_test(TOPIC.replace("PARTITIONS = 1", "PARTITIONS = 24"))
    assert "::error file=a.dsm,line=2,col=5,title=dsmc D306::cannot iterate" in output
    assert get_line(result["locations"][0]) == ("a.dsm", 2)
    assert 'file="a.dsm"' in Path("r.xml").read_text()


def test_a_step_of_the_library_is_placed_at_the_use(run_test):
    steps = list_steps(run_test(TOPIC)[1])
    assert {get_line(step)[0] for step in steps} == {"a.dsm"}
    assert {get_line(step)[1] for step in steps if "assign" in step["message"]["text"]} == {2}


@pytest.mark.not_in_ci("10000")
@pytest.mark.parametrize(
    ("count", "note"), [(10_000, "step 4999"), (10_100, "102 steps are omitted")]
)
def test_a_long_flow_keeps_both_ends(count, note):
    (result,) = json.loads(render(make_finding(count)))["runs"][0]["results"]
    titles = [step["message"]["text"] for step in list_steps(result)]
    assert len(titles) <= 10_000
    assert (titles[0], titles[-1]) == ("step 0", f"step {count - 1}")
    assert titles[4999].startswith(note)


def test_warnings_are_omitted_before_errors(monkeypatch):
    monkeypatch.setattr(sarif, "_MAX_RESULTS", 2)
    warnings = [make_finding(name=n, level="warning") for n in range(3)]
    (run,) = json.loads(render(*warnings, make_finding()))["runs"]
    assert [result["level"] for result in run["results"]] == ["error", "warning"]
    (notice,) = run["invocations"][0]["toolExecutionNotifications"]
    assert notice["message"]["text"].startswith("2 results are omitted")


def test_steps_are_omitted_before_results_if_the_file_is_too_large(monkeypatch):
    monkeypatch.setattr(sarif, "_MAX_BYTES", 2000)
    text = render(make_finding(200, "a"), make_finding(200, "b"))
    assert len(gzip.compress(text.encode())) <= 2000
    assert text.count("steps are omitted") == 2


def test_every_description_of_a_rule_fits():
    findings = [Finding(code, code, PLACE) for code in CODES]
    rules = json.loads(render(*findings))["runs"][0]["tool"]["driver"]["rules"]
    texts = [rule[key]["text"] for rule in rules for key in ("shortDescription", "fullDescription")]
    assert len(rules) == len(CODES)
    assert max(map(len, texts)) <= 1024
