"""Nothing is proved about the runs that a range error removes."""

import pytest

from dsmc.checker.api import check, load
from dsmc.checker.options import Options
from tests.support.common import words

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
