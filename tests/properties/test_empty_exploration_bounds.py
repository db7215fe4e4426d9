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


STACK = """var depth: 0..3 = 0
var top: option<0..3> = none
action push when depth < 3 { depth += 1 }
"""
EMPTY = STACK + "explore while depth > 2\n"
SMALL = "invariant small { depth != 2 }\n"
SPECS = {
    "invariant": f"{EMPTY}{SMALL}model m {{ expect all hold }}",
    "no property": f"{EMPTY}model m {{}}",
    "unreachable goal": f"{EMPTY}reachable full {{ depth == 3 }}\nmodel m {{}}",
    "goal at the start": f"{EMPTY}reachable bare {{ depth == 0 }}\nmodel m {{}}",
    "liveness": f"{EMPTY}eventually full {{ depth == 3 }}\nmodel m {{}}",
    "missed violation": f"{EMPTY}{SMALL}model m {{ expect small violated }}",
    "violation at the start": f"{EMPTY}invariant used {{ depth > 0 }}\nmodel m {{ expect used violated }}",
    "count": f"{EMPTY}{SMALL}model m {{ expect states 4 }}",
    "coverage": f"{EMPTY}{SMALL}model m {{ expect covered }}",
    "undefined": f"{STACK}explore while top? > 0\n{SMALL}model m {{}}",
    "false in the model": f"{STACK}{SMALL}model m {{ explore while false }}",
    "two bounds": f"{STACK}explore while depth < 2\n{SMALL}model m {{ explore while depth > 0 }}",
}


@pytest.mark.parametrize("command", ["check", "test"])
@pytest.mark.parametrize("name", SPECS)
def test_only_the_bound_is_blamed(run_dsmc, spec, command, name):
    result = run_dsmc(command, spec(SPECS[name]))
    assert result.exit_code == 3
    assert "D860" in result.output
    assert "unused" not in result.output


@pytest.mark.parametrize("command", ["prove", "simulate", "mutate", "check --engine z3"])
def test_other_commands_give_no_verdict_either(run_dsmc, spec, command):
    result = run_dsmc(*command.split(), spec(SPECS["missed violation"]))
    assert result.exit_code == 3
    assert "D860" in result.output


def test_a_violation_in_the_initial_state_still_fails(run_dsmc, spec):
    text = EMPTY + "invariant used { depth > 0 }\n" + SMALL
    assert run_dsmc("check", spec(text), "--keep-going").exit_code == 1
