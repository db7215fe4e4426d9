"""The good values of symbolic states are those from which brute force finds a way out."""

import pytest

from dsmc import load
from dsmc.backends.accelerated.wide import build_machine
from dsmc.checker.api import compile_job
from dsmc.engine.outcome import Limits
from dsmc.ir import system as y
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.symbolic.escapes.audit import audit_solution
from dsmc.search.symbolic.escapes.forward import ForwardSpace
from dsmc.search.symbolic.escapes.solving import Attempt, Question, Rank, solve
from tests.support.specs.debts import DEBTS, REMEMBER, write_debt

DUE = "Shop.due"
PAY = "timeout pay when due > 0 { due := 0 }\n"


class Debt:
    """The complete graph of a debt, and the solution for its goal."""

    def __init__(self, path, for_good):
        self.system = system = compile_job(load(path)[0])
        goal = Goal(frozenset(), exhaustive=True)
        self.space = ForwardSpace(build_machine(system), goal, (), 64, may_widen=True)
        assert explore(self.space, goal, Limits()).statistics.complete

        work = [n for n, action in enumerate(system.actions) if action.origin.kind.is_work]
        self.edges = self.space.open_edges(work)
        (prop,) = filter(y.is_never_stuck, system.properties)
        self.solution = solve(self.edges, Question(prop.expr, for_good), self.space.list_places())

    def name_ranks(self):
        variables = self.system.variables
        ranks = self.solution.attempts[-1].ranks
        return [(rank.sign, *(variables[n].name for n in rank.variables)) for rank in ranks]

    def find_least_open_debt(self):
        values = self.solution.attempts[0].values
        (place,) = values.open
        run = self.space.build_run(values.make_hit(self.space.expanded[place]))
        return build_machine(self.system).decode(run.states[-1])[DUE][0]


@pytest.fixture
def debt(spec):
    return lambda code, for_good=False: Debt(spec(write_debt(code)), for_good)


@pytest.mark.parametrize(
    ("name", "ranks"),
    [
        ("two ways, each for a part", []),
        ("even and odd", []),
        ("instalments", [(1, DUE)]),
        ("a rising amount", [(-1, DUE)]),
    ],
)
def test_a_rank_is_used_only_if_needed_and_passes_the_audit(debt, name, ranks):
    found = debt(DEBTS[name][0])
    assert found.solution.is_proof
    assert found.name_ranks() == ranks
    assert audit_solution(found.edges, found.solution) == ""


def test_a_second_rank_breaks_ties(debt):
    found = debt(
        "timeout wait when spare > 0 { spare -= 1 }\n"
        "timeout pay when due > 0 and spare == 0 { pick delay in Cents; require delay > 9\n"
        "  due -= 1; spare := delay }"
    )
    assert found.solution.is_proof
    assert found.name_ranks() == [(1, DUE), (1, "Shop.spare")]


@pytest.mark.parametrize(
    ("name", "least"), [("one amount is refused", 777), ("odd amounts are refused", 1)]
)
def test_exactly_the_stuck_values_stay_open(debt, name, least):
    found = debt(DEBTS[name][0])
    assert found.solution.is_exact
    assert found.find_least_open_debt() == least


@pytest.mark.parametrize(
    ("code", "is_settled"),
    [
        (PAY, True),
        (REMEMBER + "timeout bill when due == 0 and spare == 777 { due := spare }", False),
        (REMEMBER + "timeout bill when due == 0 and spare > 777 { due := 5 }", True),
        (
            REMEMBER + "var is_late: bool\n"
            "timeout wait when due == 0 { is_late := true }\n"
            "timeout bill when is_late and spare == 777 { due := spare; is_late := false }",
            False,
        ),
    ],
    ids=["paid once", "billed forever", "billed once", "billed two steps later"],
)
def test_a_condition_that_must_stay_true(debt, code, is_settled):
    assert debt(code).solution.is_proof
    assert debt(code, for_good=True).solution.is_proof == is_settled


def test_the_audit_rejects_a_rank_that_does_not_fall(debt):
    found = debt("timeout pay when due > 100 { due += min(1, MAX - due) }")
    due = [variable.name for variable in found.system.variables].index(DUE)
    claim = Attempt(found.solution.attempts[0].values, (Rank((due,), sign=1),))
    assert audit_solution(found.edges, found.solution._replace(attempts=[claim]))


def test_the_audit_rejects_a_condition_that_keeps_turning_false(debt):
    found = debt(PAY + "timeout bill when due == 0 { due := 5 }", for_good=True)
    assert audit_solution(found.edges, found.solution)


def test_the_audit_does_not_blame_the_values_that_it_has_not_tried(debt):
    found = debt(DEBTS["a wide choice in work"][0])
    assert audit_solution(found.edges, found.solution) == ""
