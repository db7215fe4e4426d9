"""Faults that `make fuzz` found, on the specs that it shrank them to."""

import pytest

from dsmc.checker.api import Options, check, load
from tests.support.common import words

ENGINES = pytest.mark.parametrize("engine", ["python", "c"])


def decide(path, engine):
    return check(load(path)[0], Options(engine=engine, threads=1))


@ENGINES
def test_an_undefined_constraint_is_false(spec, engine):
    text = """spec undefined
    var n: 0..3 = 2
    action down when n > 0 { n -= 1 }
    explore while 2 div n > 0
    invariant small { n < 3 }
    """
    report = decide(spec(text), engine)
    assert (words(report), report.statistics.states) == ({"small": "holds"}, 2)


@ENGINES
def test_a_shortened_lasso_avoids_states_with_range_errors(spec, engine):
    text = """spec hidden
    var n: 0..2 = 0
    action up when n < 2 { n += 1 }
    action fail when n == 0 { n -= 1 }
    ltl late { n == 2 until n == 2 }
    """
    result = decide(spec(text), engine).result("late")
    assert (result.word, result.steps) == ("violated", 1)
