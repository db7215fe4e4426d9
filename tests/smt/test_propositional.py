"""Z3's SAT engine gives true answers, models and cores, and counts the same work in every run."""

import itertools
import random

import pytest

from dsmc.smt.propositional import SatSolver
from dsmc.smt.workspace import new_workspace

VARIABLES = range(1, 8)


def draw_literals(rng, count):
    return [rng.choice((one, -one)) for one in rng.sample(VARIABLES, count)]


def ask_at_random(seed):
    """Compare the answers about a growing formula with its truth table. Return the work of each call."""
    rng, spent = random.Random(seed), []
    models = list(map(set, itertools.product(*((one, -one) for one in VARIABLES))))
    with new_workspace():
        solver = SatSolver(set(rng.sample(VARIABLES, 3)), spent.append)
        solver.add_clauses([(one, -one) for one in VARIABLES])
        for _ in range(40):
            solver.add_clauses([clause := draw_literals(rng, rng.choice((1, 2, 3, 3, 3, 4, 4)))])
            models = [model for model in models if not model.isdisjoint(clause)]
            assumed = draw_literals(rng, rng.randrange(4))
            if solver.solve(assumed):
                found = solver.get_model()
                assert {*assumed, *(found[one] for one in VARIABLES)} in models
            else:
                core = set(solver.get_core())
                assert core <= set(assumed)
                assert not any(core <= model for model in models)
    return spent


@pytest.mark.parametrize("seed", range(5))
def test_answers_are_true_and_their_work_is_repeatable(seed):
    assert ask_at_random(seed) == ask_at_random(seed)


def test_the_preferred_variables_are_tried_first():
    with new_workspace():
        solver = SatSolver({1, 3}, lambda _: None)
        solver.add_clauses([(1, 2, 3), (-1, -2, -3)])
        assert solver.solve([])
        model = solver.get_model()
        assert [model[one] for one in (1, 2, 3)] == [1, -2, 3]


def test_a_hard_query_can_be_stopped():
    """Resolution needs far too long to show that 21 pigeons do not fit into 20 holes."""
    pigeons = [range(1 + 20 * n, 21 + 20 * n) for n in range(21)]
    spent = []

    def spend(work):
        spent.append(work)
        if len(spent) == 2 and is_solving:
            raise KeyboardInterrupt

    with new_workspace():
        is_solving, solver = False, SatSolver((), spend)
        solver.add_clauses(pigeons)
        for hole in zip(*pigeons, strict=True):
            solver.add_clauses([(-a, -b) for a, b in itertools.combinations(hole, 2)])
        is_solving, spent = True, []
        with pytest.raises(KeyboardInterrupt):
            solver.solve([])
    assert min(spent) > 1e-3
