"""`D860`: an `explore while` within which no state lies."""

import pytest

from dsmc.checker.api import check_design, load

SPEC = """var depth: 0..3 in %s
action pop when depth > 0 { depth -= 1 }
explore while depth > 2
invariant in_range { depth * depth != 5 }
"""


@pytest.mark.parametrize(
    ("start", "verdict"), [("0..2", "unknown"), ("0..3", "holds")], ids=["0..2", "0..3"]
)
@pytest.mark.parametrize("is_sampled", [True, False], ids=["sample", "search"])
def test_nothing_holds_without_a_state(spec, monkeypatch, is_sampled, start, verdict):
    if not is_sampled:
        monkeypatch.setattr("dsmc.checker.review.hazards.sample.SAMPLE_STEPS", 0)
    report = check_design(*load(spec(SPEC % start)))
    assert report.result("in_range").word == verdict
    assert [doubt.code for doubt in report.warnings] == (["D860"] if verdict == "unknown" else [])


@pytest.mark.parametrize("command", ["check", "test"])
def test_the_code_is_not_blamed_for_the_bound(run_dsmc, spec, command):
    text = SPEC.replace("pop when depth > 0 { depth -=", "push when depth < 3 { depth +=") % "0..0"
    result = run_dsmc(command, spec(text + "model m { expect all hold }"))
    assert result.exit_code == 3
    assert "D860" in result.output
    assert "unused" not in result.output
