"""A range error that comes only after the spec's own properties are decided."""

import pytest

from dsmc.checker.api import check_design, load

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
