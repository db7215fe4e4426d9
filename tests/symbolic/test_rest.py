"""A state is at rest only if no value of a wide choice moves it, also where choices are sampled."""

import pytest

from dsmc.backends.symbolic.sampled import SampledMachine
from dsmc.checker.api import compile_job, load
from dsmc.engine.judge import expand
from tests.support.common import words
from tests.support.engines import list_found, run_engine

#: Neither end of the range is a multiple of 1000, and the smallest multiple changes nothing.
SPEC = """type Stamp = -1..999999999
history c: replicas<bool, Stamp>
role Replica {{
  var stamp: Stamp = 0
  start {{ c.show(0) }}
  timeout refresh(ms in Stamp) when stamp == 0 and ms mod 1000 == 0 and {guard} {{ {body} }}
}}
guarantee convergent(c)
quiescent refreshed {{ Replica.stamp > 0 }}
"""
CASES = {
    "a variable changes": ("true", "stamp := ms; c.show(0)", True),
    "only the history changes": ("true", "c.show(ms)", True),
    "only one value changes the history": ("ms < 7001", "c.show(max(0, ms - 6000))", True),
    "nothing changes": ("true", "c.show(0)", False),
    "the history gets one value": ("true", "c.show(ms mod 1000 * 1000)", False),
}


def load_case(spec, name):
    guard, body, can_move = CASES[name]
    return load(spec(SPEC.format(guard=guard, body=body)))[0], can_move


@pytest.mark.parametrize("name", CASES)
def test_the_sampled_steps_move_if_any_step_does(spec, name):
    job, can_move = load_case(spec, name)
    machine = SampledMachine(compile_job(job))
    (start,) = machine.initial()[0]
    found = expand(machine, start)
    assert found.is_quiescent != can_move
    assert bool(list(found.judge_end(lambda _: True))) != can_move


@pytest.mark.not_in_ci("only one value changes the history", "only the history changes")
@pytest.mark.parametrize("name", CASES)
def test_a_simulation_reports_only_real_rest(spec, name):
    job, can_move = load_case(spec, name)
    assert ("refreshed" in list_found(run_engine(job, "simulate auto"))) != can_move


@pytest.mark.parametrize(
    ("name", "word"), [("a variable changes", "holds"), ("nothing changes", "violated")]
)
def test_a_check_passes_its_audit(spec, name, word):
    assert words(run_engine(load_case(spec, name)[0], "symbolic"))["refreshed"] == word
