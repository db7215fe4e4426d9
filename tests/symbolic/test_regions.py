"""Projection and covering agree with trying every value, on random constraints."""

import math
from itertools import product
from random import Random

import pytest

from dsmc.backends.symbolic.paths import Condition
from dsmc.search.symbolic.regions import Regions
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    EQUAL,
    Constraint,
    Linear,
    Relation,
    constrain,
)
from dsmc.smt.linear.exclusions import exclude_solutions
from dsmc.smt.linear.products import list_factors, number_product
from dsmc.smt.linear.projection import project
from dsmc.smt.linear.solver import LinearSolver
from tests.support.common import is_many_profile
from tests.support.symbolic.points import list_points

VALUES = range(-3, 4)
SEEDS = range(5_000 if is_many_profile() else 200)


def draw_sum(rng, unknowns, weights=(0, 0, 1, 1, -1, 2, -2, 3)):
    form = [(unknown, rng.choice(weights)) for unknown in range(unknowns)]
    return Linear(tuple(item for item in form if item[1]), rng.randint(-2, 2))


def draw_polynomial(rng, unknowns, weights=(0, 0, 1, 1, -1, 2)):
    """Return a sum that may have one product."""
    number = number_product(rng.choices(range(unknowns), k=rng.choice((2, 2, 3))))
    return draw_sum(rng, unknowns, weights).plus(Linear(((number, 1),)), rng.choice((0, 0, 1, -2)))


def draw_problem(rng, unknowns, slots, most_tests, draw=draw_sum):
    """Return satisfiable constraints, and the values that the slots take under them."""
    while True:
        count = rng.randint(0, most_tests)
        tests = [(draw(rng, unknowns), rng.choice(list(Relation))) for _ in range(count)]
        for unknown in range(unknowns):
            tests += [(Linear(((unknown, 1),), -VALUES[0]), AT_LEAST)]
            tests += [(Linear(((unknown, 1),), -VALUES[-1]), AT_MOST)]
        solutions = list(product(VALUES, repeat=unknowns))
        for value, relation in tests:
            solutions = [one for one in solutions if compare(evaluate(value, one), relation)]
        if solutions:
            constraints = (constrain(*test) for test in tests)
            points = {tuple(evaluate(slot, one) for slot in slots) for one in solutions}
            return tuple(one for one in constraints if one is not True), points


def evaluate(value, solution):
    terms = (w * math.prod(solution[u] for u in list_factors(number)) for number, w in value.form)
    return value.offset + sum(terms)


def compare(number, relation):
    return (number <= 0, number >= 0, number == 0, number != 0)[relation]


def test_projection_keeps_exactly_the_values():
    hidden = split = 0
    for seed in SEEDS:
        rng = Random(seed)
        unknowns = rng.randint(1, 3)
        slots = [draw_sum(rng, unknowns, (0, 0, 0, 1, 1, -1, 2)) for _ in range(rng.randint(1, 2))]
        constraints, expected = draw_problem(rng, unknowns, slots, 4)
        parts = project(slots, constraints)
        assert set().union(*(list_points(*part[:2]) for part in parts)) == expected, seed
        split += len(parts) > 1
        hidden += any(part.count_unknowns() > len(slots) for part in parts)
    assert min(hidden, split) > len(SEEDS) / 40


def test_projection_keeps_exactly_the_values_of_products():
    for seed in SEEDS[::2]:
        rng = Random(seed)
        unknowns = rng.randint(1, 3)
        slots = [draw_polynomial(rng, unknowns) for _ in range(rng.randint(1, 2))]
        constraints, expected = draw_problem(rng, unknowns, slots, 3, draw_polynomial)
        parts = project(slots, constraints)
        assert set().union(*(list_points(*part[:2]) for part in parts)) == expected, seed


@pytest.mark.parametrize("draw", [draw_sum, draw_polynomial])
def test_exclusions_leave_exactly_the_values_without_a_solution(draw):
    solver, first, defined = LinearSolver(), Linear(((0, 1),)), 0
    for seed in SEEDS[::2]:
        rng = Random(seed)
        constraints, solvable = draw_problem(rng, rng.randint(2, 3), [first], 4, draw)
        exclusions = list(exclude_solutions(constraints, [0]))
        defined += any(one.defined for one in exclusions)
        for value in VALUES:
            is_left = solver.has_solution([Constraint(first.form, EQUAL, value), *exclusions])
            assert is_left == ((value,) not in solvable), (seed, value)
    assert defined


def list_region_points(regions):
    return set().union(*(list_points(one.slots, one.condition.constraints) for one in regions))


@pytest.mark.parametrize("unknowns", [2, 3], ids=["plain", "hidden"])
def test_a_covered_region_has_no_value_of_its_own(unknowns):
    """Without hidden unknowns the converse holds too."""
    regions, answers = Regions(LinearSolver()), []
    slots = (Linear(((0, 1),)), Linear(((1, 1),)))

    def draw_regions(rng, most_tests):
        constraints, points = draw_problem(rng, unknowns, slots, most_tests)
        found = list(map(regions.tidy, regions.project(slots, Condition(constraints, unknowns))))
        assert list_region_points(found) == points
        return found

    for seed in SEEDS[:: unknowns * unknowns - 2]:
        rng = Random(seed)
        region = draw_regions(rng, 3)[0]
        others = [one for _ in range(rng.randint(1, 3)) for one in draw_regions(rng, 2)]
        is_subset = list_region_points([region]) <= list_region_points(others)
        answers.append(regions.is_covered(region, others))
        assert answers[-1] == is_subset or (is_subset and unknowns > len(slots)), seed
    assert 0.2 < sum(answers) / len(answers) < 0.9
