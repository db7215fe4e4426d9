"""A step that is restricted to some variables still has every run of the original."""

from random import Random

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.smt.abstraction import Prover, restrict_step
from tests.support.common import system_of
from tests.support.generator import generate


def list_inputs(e):
    return frozenset(part.name for part in x.walk(e) if isinstance(part, x.Local | x.Global))


def restrict(system, variables):
    actions = (
        replace(a, body=restrict_step(a.body, variables, list_inputs)) for a in system.actions
    )
    return replace(system, actions=tuple(actions))


def list_results(machine, state, variables):
    targets = (step.target for step in machine.steps_from(state) if step.target is not None)
    return {tuple(machine.decode(target)[name] for name in variables) for target in targets}


@pytest.mark.not_in_ci(but=["2", "5", "9"])
@pytest.mark.parametrize("seed", range(12))
def test_generated_steps_keep_their_results(seed):
    rng, system = Random(seed), generate(seed).system
    variables = frozenset(rng.sample([v.name for v in system.variables], 2))
    whole, part = PythonMachine(system), PythonMachine(restrict(system, variables))
    state = whole.initial()[0][0]
    for _ in range(30):
        assert list_results(whole, state, variables) <= list_results(part, state, variables)
        targets = [step.target for step in whole.steps_from(state) if step.target is not None]
        state = rng.choice(targets or [state])


@pytest.mark.parametrize(
    ("body", "assigned"),
    [
        ("b := 1; a := b; c := 1", "ab"),
        ("a := b; b := 1", "a"),
        ("if c == 0 { b := 1 }; c := 1; if b == 1 { a := 1 }", "ab"),
        ("for k in 0..2 { a := b; b := c; c := k }", "abc"),
        ("b := 1; if b == c { return }; a := 1", "ab"),
    ],
)
def test_only_the_assignments_that_the_result_depends_on_stay(body, assigned):
    variables = "".join(f"var {name}: 0..2 = 0\n" for name in "abc")
    (action,) = restrict(system_of(f"spec s\n{variables}action go {{ {body} }}"), {"a"}).actions
    assert s.assigned(action.body) == set(assigned)


def test_an_answer_is_not_reused_for_a_step_that_assigns_an_undeclared_variable():
    system = system_of("spec s\nvar a: bool\naction go { a := false }\ninvariant i { a }")
    condition, step = system.properties[0].expr, system.actions[0].body
    assert Prover(system).proves_after(condition, [()], condition)
    assert not Prover(replace(system, variables=())).proves_after(condition, [step], condition)
