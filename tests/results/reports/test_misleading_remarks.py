"""A report claims no more than was checked, and makes no remark that would mislead."""

from __future__ import annotations

import re

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.coverage.vacuity import probed
from dsmc.checker.doubts import describe_doubts
from dsmc.checker.review.initial_goals import list_initial_conditions
from dsmc.checker.review.warnings import describe_unfinished
from dsmc.reports.commands.check import report_text
from dsmc.reports.json import as_data
from dsmc.traces.formats import Detail

# ----------------------------------------------------------------
# Remarks that a report must not make, because they would be false or beside the point.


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


# ----------------------------------------------------------------
# A report claims no more than was checked, and a model need not list derived violations.

COUNTER = "var x: 0..2 = 0\nfair action grow when x < 1 { x += 1 }\n"
DELIVERS_TWICE = """history b: broadcast<0..1>
role P { on start { b.send(0); either { b.deliver(0); b.deliver(0) } or { %s } } }
guarantee exactly_once(b)
model m { expect exactly_once violated; expect all hold; %s }
"""


@pytest.mark.parametrize("detail", list(Detail))
@pytest.mark.parametrize(("goal", "is_skipped"), [("x == 1", True), ("x == 2", False)])
def test_an_early_stop_mentions_range_errors(spec, goal, is_skipped, detail):
    report = check(
        *load(spec(f"{COUNTER}reachable goal {{ {goal} }}")), Options(properties=("goal",))
    )
    text = report_text(report, detail=detail)
    assert ("did not look for later range errors" in text) == is_skipped
    assert as_data(report)["skips_range_errors"] == is_skipped


@pytest.mark.parametrize(
    "formula",
    [
        "always (PREMISE implies x > 0)",
        "eventually always (PREMISE implies x > 0)",
        "always (x == 0 implies always (PREMISE implies x > 0))",
        "eventually always (PREMISE implies next x > 0)",
        "forall n in 1..2: always (PREMISE implies x <= n)",
        "(eventually x > 0) implies always (PREMISE implies eventually x > 0)",
    ],
)
def test_an_ltl_formula_is_vacuous_if_its_premise_is_never_true(checked, formula):
    never, once = (formula.replace("PREMISE", premise) for premise in ("x == 2", "x == 1"))
    vacuous, tested = checked(f"{COUNTER}ltl a {{ {never} }}\nltl b {{ {once} }}").results
    assert vacuous.vacuity.text == "but vacuously: `x == 2` was never true"
    assert (tested.word, tested.vacuity, tested.vacuity_doubt) == ("holds", None, "")


def test_probes_keep_the_names_that_checkpoints_have_stored(lowered):
    text = "ltl p { always (x == 1 implies x > 0) }\ninvariant q { x == 2 implies x > 1 }"
    properties = probed(lowered(COUNTER + text)).system.properties
    assert [prop.name for prop in properties[-2:]] == ["q 0?", "p 1?"]


@pytest.mark.parametrize(
    ("command", "other_run", "expectation", "exit_code"),
    [
        ("check", "b.deliver(0)", "", 0),
        ("simulate", "b.deliver(0)", "", 0),
        ("check", "skip", "", 1),
        ("check", "b.deliver(0)", "expect exactly_once_at_rest holds", 1),
    ],
)
def test_all_hold_ignores_only_a_derived_violation(
    run_dsmc, spec, command, other_run, expectation, exit_code
):
    path = spec(DELIVERS_TWICE % (other_run, expectation))
    result = run_dsmc(command, path)
    assert result.exit_code == exit_code, result.output
    failure = re.search(r"expected: exactly_once_at_rest holds|FAILED .*\(at rest\)", result.output)
    assert bool(failure) == bool(exit_code)


def test_a_repeated_premise_keeps_the_probe_names_of_released_checkpoints(lowered):
    system = lowered("""var x: 0..9 = 0
    action grow when x < 9 { x += 1 }
    ltl p { ((eventually x == 3) implies eventually x == 5) and
      ((eventually x == 3) implies eventually x == 6) }
    invariant i { x > 7 implies x != 2 }""")
    probes = probed(system).system.properties[len(system.properties) :]
    assert [probe.name for probe in probes] == ["p 0?", "p 1?", "i 2?"]
