"""The audit's test without a solver accepts only true instances of a symbolic value."""

from itertools import product

import pytest

from dsmc.backends.symbolic.machine import has_instance
from dsmc.backends.symbolic.paths import Condition, Term
from dsmc.smt.linear.constraints import AT_MOST, constrain, name_unknown

A, B = name_unknown(0), name_unknown(1)


@pytest.mark.parametrize(
    ("forms", "finds_all"),
    [
        ((A.plus(B), A), True),
        ((A.times(2), B.times(-3)), True),
        ((A.multiply(B), A), False),
        ((B, A.multiply(B)), False),
        ((A.plus(B), A.plus(B, -1)), False),
    ],
)
def test_it_agrees_with_enumeration(forms, finds_all):
    condition = Condition((constrain(A.plus(B, -1), AT_MOST),))
    solutions = [(a, b) for a, b in product(range(-8, 9), repeat=2) if a <= b]
    instances = {tuple(form.evaluate(solution) for form in forms) for solution in solutions}
    value = tuple(Term(form, None) for form in forms)

    tried = set(product(range(-4, 5), repeat=2))
    accepted = {known for known in tried if has_instance(value, condition, known)}
    assert accepted <= instances
    if finds_all:
        assert accepted == instances & tried
