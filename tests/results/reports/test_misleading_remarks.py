"""Remarks that a report must not make, because they would be false or beside the point."""

from __future__ import annotations

import re

from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.checker.doubts import describe_doubts
from dsmc.checker.review.initial_goals import list_initial_conditions
from dsmc.checker.review.warnings import describe_unfinished


def test_a_range_error_does_not_make_its_action_dead(run_dsmc, spec):
    path = spec("var x: 0..2 = 0\naction take(k in 1..3) { x := 2 div (k - 1) }")
    result = run_dsmc("check", str(path), "--keep-going", "--strict")
    assert result.exit_code == 1
    assert "division by zero" in result.output
    assert "never r" not in result.output


def test_an_action_that_causes_the_violation_need_not_be_fair(run_dsmc, spec):
    path = spec("var n: 0..2 = 0\naction put when n < 2 { n += 1 }\nquiescent even { n != 1 }")
    output = run_dsmc("check", str(path)).output
    assert "even is violated" in output
    assert "fair action" not in output


def test_a_goal_that_is_false_at_the_start_of_its_run_is_not_vacuous(spec):
    path = spec("var n: 0..2 = 0\naction put when n < 2 { n += 1 }\nreachable full { n == 2 }")
    report = check(*load(path))
    found = replace(report.result("full"), shortest=False)
    assert not list_initial_conditions(replace(report, results=(found,)))
    assert list_initial_conditions(replace(report, results=(replace(found, trace=None),)))


def test_a_doubt_is_not_worded_as_an_expectation():
    (failure,) = describe_doubts([describe_unfinished("the limit of 1 second")])
    assert failure.describe().startswith("the spec was not fully checked")


def test_a_picture_lists_the_constants_of_the_command_line(run_dsmc, spec, tmp_path):
    path = spec(
        "const START = 0\nvar n: 0..2 = START\naction put when n < 2 { n += 1 }\ninvariant low { n < 2 }"
    )
    run_dsmc("check", str(path), "-D", "START=1", "--out", str(tmp_path / "out"))
    (picture,) = (tmp_path / "out").rglob("low.svg")
    assert "constants: START = 1" in re.sub("<[^>]*>", "", picture.read_text())
