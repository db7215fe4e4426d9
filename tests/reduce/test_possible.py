"""What never happens is left out: the same states, the same steps, the same answers."""

from __future__ import annotations

import pytest

from dsmc.checker.api import compile_job
from dsmc.frontend.project import Job
from dsmc.ir import stmt as s
from dsmc.ir.system import System
from dsmc.reduce.possible import Possible, possible
from tests.support import oracle, random_systems
from tests.support.agreement import by_reference
from tests.support.common import is_evening, one_of_some_specs, system_of

SMALL = 2_000 if is_evening() else 400


def lean(system: System) -> Possible:
    return possible(system, lambda: None, None)


def assert_nothing_is_missed(system: System) -> None:
    """The oracle takes every step of the system as it is."""
    whole = oracle.explore(system, SMALL)
    assert by_reference(lean(system).system) == whole


@pytest.mark.sampled
@pytest.mark.parametrize("job", one_of_some_specs("dead steps", 300))
def test_models(job: Job) -> None:
    assert_nothing_is_missed(compile_job(job))


test_random = random_systems.test_of(
    assert_nothing_is_missed,
    random_systems.all_kinds(("", "quiescent q { forall n in A: n.a == 1 }")),
)

SYSTEM = """spec s
var a: 0..4 = 0
var b: 0..4 = 0
action up when a < 2 {ASKED}{ a += 1; BODY }
{REST}
"""


def system(asked: str = "", body: str = "b := a", rest: str = "") -> System:
    text = SYSTEM.replace("{ASKED}", asked).replace("BODY", body).replace("{REST}", rest)
    return system_of(text)


DEAD = {
    # asked for what no step makes true
    "action never when a > 2 { b := 0 }": 1,
    # made possible by a step that is never possible itself
    "action first when a > 2 { b := 4 }\naction then_ when b > 3 { a := 0 }": 2,
    # possible in the end
    "action last when a == 2 { b := 0 }": 0,
}


@pytest.mark.parametrize("rest", DEAD)
def test_dead_steps(rest: str) -> None:
    found = lean(system(rest=rest))
    assert (found.steps, found.conditions) == (DEAD[rest], 0)
    assert_nothing_is_missed(system(rest=rest))


def test_always_true() -> None:
    """`b <= 2` is, `a < 2` is not; and of a branch that is always taken nothing is asked."""
    whole = system("and b <= 2 ", "if b <= 2 { b := a } else { b := 4 }")
    found = lean(whole)
    assert (found.steps, found.conditions) == (0, 2)
    (action,) = found.system.actions
    assert action.guard == system().actions[0].guard
    assert not any(isinstance(st, s.If) for st in s.walk(action.body))
    assert_nothing_is_missed(whole)


def test_each_choice() -> None:
    """What is true of some choices only is asked."""
    of_all = system(rest="action of(n in 0..3) when n + a <= 5 { b := 0 }")
    of_some = system(rest="action of(n in 0..4) when n + a <= 5 { b := 0 }")
    assert (lean(of_all).conditions, lean(of_some).conditions) == (1, 0)
