"""What a range error means for the verdicts of other properties."""

import pytest

from dsmc.checker.api import check, check_design, load
from dsmc.checker.options import Options
from tests.support.common import words

# ----------------------------------------------------------------
# Nothing is proved about the runs that a range error removes.

PROPERTIES = """
eventually live { x == 1 }
scenario never impossible { ...; expect x == 1 }
scenario sometimes { ...; expect x == 1 }
"""
UNKNOWN = {"no_range_error": "violated", **dict.fromkeys(("live", "never", "sometimes"), "unknown")}


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("code", ["init { x -= 1 }", "fair action down { x -= 1 }"])
def test_range_error_leaves_liveness_and_scenarios_unknown(spec, code, engine):
    (job,) = load(spec(f"var x: 0..2\n{code}{PROPERTIES}"))
    assert words(check(job, Options(engine=engine, to_the_end=True))) == UNKNOWN


def test_scenario_ignores_a_state_constraint(checked):
    text = "var x: 0..2\naction up when x < 2 { x += 1 }\nexplore while x < 1\n"
    assert words(checked(text + "scenario s impossible { up; up }")) == {"s": "violated"}


@pytest.mark.parametrize("fields", ["a: bool", "a: bool, b: bool"])
@pytest.mark.parametrize(("key", "verdict"), [(0, "holds"), (1, "unknown")])
def test_field_of_a_missing_entry_cannot_be_assigned(checked, fields, key, verdict):
    text = f"""record R {{ {fields} }}
var blank: R
var m: partial_map<0..1, R> = [0: blank]
action mark {{ m[{key}].a := true }}
invariant one {{ m.len == 1 }}"""
    assert words(checked(text))["one"] == verdict


# ----------------------------------------------------------------
# A range error that comes only after the spec's own properties are decided.

QUEUE = "var queued: 0..40 = 0\naction enqueue { queued += 1 }\n"
WEAKNESS = "invariant weakness { queued < 1 }\n"
GOAL = "reachable goal { queued == 1 }\n"
#: With these, the check goes on in variants of the spec that merge identical messages.
BACKGROUNDS = {
    "finite": "",
    "growing": "message Ping\nrole A { timeout ping { send Ping to self }; on Ping { skip } }\n",
}
DECIDED = {
    "only a goal": GOAL,
    "an expected goal": GOAL + "model m { expect goal reachable }",
    "a goal and a law": GOAL + "law trivial(n in 0..1) { n * n == n }",
    "a goal and a formula": GOAL + "ltl starts { always queued >= 0 }",
    "all hold": WEAKNESS + "model m { expect weakness violated; expect all hold }",
}


@pytest.mark.parametrize("background", BACKGROUNDS)
@pytest.mark.parametrize("name", DECIDED)
def test_a_pass_has_excluded_range_errors(spec, name, background):
    text = BACKGROUNDS[background] + QUEUE + DECIDED[name]
    report = check_design(*load(spec(text)))
    assert report.result("no_range_error").word == "violated"
    assert report.surprises

    report = check_design(*load(spec(text.replace("enqueue", "enqueue when queued < 40"))))
    assert not report.surprises
    assert not report.skips_range_errors


def test_a_model_that_only_expects_a_violation_ends_there(spec):
    report = check_design(*load(spec(QUEUE + WEAKNESS + "model m { expect weakness violated }")))
    assert not report.surprises
    assert report.skips_range_errors
