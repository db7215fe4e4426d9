"""Asks Z3 about conjunctions of constraints.

A search asks many thousands of small questions. So formulas and answers are cached, and the calls use
Z3's C interface, because its Python classes would take longer than Z3 itself.

Example: `a + b == 1` with `a == b` is unsatisfiable, as all unknowns are integers. Each query is asserted
in a scope of its own. One that Z3 leaves open raises `OpenQueryError`, and never counts as an answer.
"""

from __future__ import annotations

import functools
import operator
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import z3

from dsmc.base.limits import Interrupts, poll
from dsmc.base.work import RESOURCE_UNITS, add_work
from dsmc.smt.interrupts import heeded
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    DIFFERENT,
    EQUAL,
    Constraint,
    Form,
    Linear,
    Relation,
    constrain,
    has_product,
    is_nonlinear,
    name_unknown,
    select_connected,
)
from dsmc.smt.linear.disequalities import drop_avoidable
from dsmc.smt.linear.exclusions import Exclusion
from dsmc.smt.linear.products import list_factors
from dsmc.smt.linear.projection import solve_equations
from dsmc.smt.solving import count_resources
from dsmc.smt.translation import get_context, make_solver

#: The work after which Z3 leaves a query open. It is counted, so the outcome is the same in every run.
QUERY_WORK = 2.0
#: The work for the first of two attempts at a query with products.
_FIRST_WORK = 0.25
#: The work of a query apart from what Z3 counts, and of each formula in it.
_WORK_PER_QUERY = 1.5e-4
_WORK_PER_FORMULA = 2e-5
#: The further work of a query with products.
_WORK_WITH_PRODUCTS = 1e-3
_COMPARE = {AT_MOST: z3.Z3_mk_le, AT_LEAST: z3.Z3_mk_ge, EQUAL: z3.Z3_mk_eq}


class OpenQueryError(Exception):
    """Z3 could not answer a query within `QUERY_WORK`."""


class LinearSolver:
    """One Z3 solver with its caches. Any method may raise `OpenQueryError`."""

    def __init__(self) -> None:
        self._context = get_context()
        self._ref = self._context.ref()
        self._solver = make_solver(z3.SimpleSolver)
        self._solver.set(rlimit=int(QUERY_WORK * RESOURCE_UNITS))
        self._sums: dict[Form, Any] = {}
        self._formulas: dict[Constraint | Exclusion, Any] = {}
        #: The answer to an open query is None.
        self._answers: dict[frozenset[Constraint], bool | None] = {}
        #: The solver that has answered the last query.
        self._last_solver = self._solver
        #: The limit of a nonlinear query within `hurry`. It is 0 outside.
        self._hurried_limit = 0.0
        #: Whether some query so far has multiplied unknowns, or divided by one.
        self._is_nonlinear = False
        #: The number of queries that reached Z3.
        self.queries = 0

    def is_satisfiable(self, constraints: Iterable[Constraint]) -> bool:
        """Return whether some integers satisfy all the constraints.

        Raises `OpenQueryError` if Z3 does not know. Answers are cached, and None there stands for such a
        query.
        """
        key = frozenset(drop_avoidable(frozenset(constraints)))
        if key not in self._answers:
            try:
                self._answers[key] = self.has_solution(sorted(key))
            except OpenQueryError:
                had_both_attempts = self._is_nonlinear and not self._hurried_limit
                if had_both_attempts:
                    self._answers[key] = None  # they are too costly to repeat
                raise
        if (answer := self._answers[key]) is None:
            raise OpenQueryError
        return answer

    @contextmanager
    def hurry(self, work: float) -> Iterator[None]:
        """Within the block, give each nonlinear query only one attempt, with this much work.

        That suits a caller which can do without the answer.
        """
        outer = self._hurried_limit
        self._hurried_limit = work
        try:
            yield
        finally:
            self._hurried_limit = outer

    def has_solution(self, facts: Sequence[Constraint | Exclusion]) -> bool:
        """Return whether some integers satisfy all the facts. The answer is not cached."""
        with self._assume(facts):
            return self._check()

    def drop_implied(self, constraints: Sequence[Constraint]) -> tuple[Constraint, ...]:
        """Return the constraints without those on several unknowns that the others imply.

        A constraint is implied if the others contradict its negation. The disequalities that
        `drop_avoidable` leaves out are kept without a query.
        """
        kept = list(constraints)
        for constraint in drop_avoidable(constraints):
            if len(constraint.form) > 1:
                others = select_connected(
                    (other for other in kept if other != constraint), constraint.form
                )
                if not self.is_satisfiable((*others, constraint.negate())):
                    kept.remove(constraint)
        return tuple(kept)

    def list_values(self, constraints: Sequence[Constraint], of: Linear, most: int) -> list[int]:
        """Return the values that an expression can take, in order. Stop after `most` of them."""
        values: list[int] = []
        with self._assume(select_connected(constraints, of.form)):
            while len(values) < most and self._check():
                values.append(self._evaluate(of, self._last_solver.model()))
                self._assert_facts([_compare(of, DIFFERENT, values[-1])])
        return sorted(values)

    def minimise(
        self,
        facts: Sequence[Constraint | Exclusion],
        targets: Sequence[Linear],
        count: int | None = None,
    ) -> list[int] | None:
        """Return the values of some expressions in a solution, or None if there is no solution.

        The first is as near to zero as possible, then the second, and so on. A tie is won by the positive
        value. With a `count`, the targets after that many are only evaluated.
        """
        constraints = [fact for fact in facts if isinstance(fact, Constraint)]
        if not is_nonlinear(constraints):
            return self._minimise_all(facts, targets, count)

        # Z3 is slow to see that products of equal unknowns are equal, so the equations are solved first.
        exclusions = [fact for fact in facts if isinstance(fact, Exclusion)]
        # The exclusions are not rewritten, so their unknowns must stay.
        kept = {unknown for exclusion in exclusions for unknown in exclusion.list_used()}
        solved = solve_equations(constraints, kept)
        simplified = dict.fromkeys(
            constrain(constraint.difference.substitute(solved), constraint.relation)
            for constraint in constraints
        )
        targets = [target.substitute(solved) for target in targets]
        return self._minimise_all([*exclusions, *simplified], targets, count)

    def _minimise_all(
        self,
        facts: Sequence[Constraint | Exclusion | bool],
        targets: Sequence[Linear],
        count: int | None,
    ) -> list[int] | None:
        """Minimise each of the first `count` targets in turn, and return the values of all, or None."""
        with self._assume(facts):
            if not self._check():
                return None
            model = self._last_solver.model()
            for target in dict.fromkeys(targets[:count]):
                if target.form:  # otherwise it is a constant
                    model = self._fix_nearest_to_zero(target, model)
            return [self._evaluate(target, model) for target in targets]

    def _fix_nearest_to_zero(self, target: Linear, model: Any) -> Any:
        """Fix an expression at its possible value nearest to zero, and return a solution with that value.

        `model` is a solution of the assumed facts. The search bisects on the absolute value, and prefers
        the positive sign. If Z3 leaves a query open, the best value so far is taken.
        """

        def find_solution(*facts: Constraint | bool) -> Any:
            with self._assume(facts):
                return self._last_solver.model() if self._check() else None

        best = self._evaluate(target, model)
        low = 0  # no solution is nearer to zero than this
        middle = abs(best) - 1  # the first value is often the only one
        with suppress(OpenQueryError), self.hurry(_FIRST_WORK):  # a larger value will do
            while low < abs(best):
                solution = find_solution(
                    _compare(target, AT_MOST, middle), _compare(target, AT_LEAST, -middle)
                )
                if solution is None:
                    low = middle + 1
                else:
                    model = solution
                    best = self._evaluate(target, solution)
                # Most answers are small, so the bound grows from zero before it bisects.
                middle = min((low + abs(best)) // 2, 256 * low)
            if best < 0 and (solution := find_solution(_compare(target, EQUAL, -best))) is not None:
                model = solution
                best = -best
        self._assert_facts([_compare(target, EQUAL, best)])
        return model

    # ------------------------------------------------------------ Z3

    @contextmanager
    def _assume(self, facts: Iterable[Constraint | Exclusion | bool]) -> Iterator[None]:
        """Assert some facts until the end of a `with` block."""
        with heeded():
            z3.Z3_solver_push(self._ref, self._solver.solver)
            try:
                self._assert_facts(facts)
                yield
            finally:
                z3.Z3_solver_pop(self._ref, self._solver.solver, 1)

    def _assert_facts(self, facts: Iterable[Constraint | Exclusion | bool]) -> None:
        for fact in facts:
            add_work(_WORK_PER_FORMULA)
            z3.Z3_solver_assert(self._ref, self._solver.solver, self._translate(fact).ast)

    def _check(self) -> bool:
        """Return whether the assumed facts have a solution. Raises `OpenQueryError` if Z3 does not know.

        On nonlinear facts, what Z3 has learnt from earlier queries can lead it astray. So the first attempt
        is short, and a new solver gets a second one.
        """
        self.queries += 1
        is_hurried = bool(self._hurried_limit)  # the caller can do without the answer
        if not self._is_nonlinear:
            first_limit = QUERY_WORK
        elif is_hurried:
            first_limit = self._hurried_limit
        else:
            first_limit = _FIRST_WORK

        answer = self._attempt(self._solver, first_limit)
        if answer is None and self._is_nonlinear and not is_hurried:
            fresh_solver = make_solver(z3.SimpleSolver)
            fresh_solver.add(self._solver.assertions())
            answer = self._attempt(fresh_solver, QUERY_WORK)
        if answer is None:
            raise OpenQueryError
        return answer

    def _attempt(self, solver: Any, work_limit: float) -> bool | None:
        """Run Z3 once. Return whether the solver's facts have a solution, or None if Z3 gave up.

        The cost goes to the check's budget, which counts *work* instead of time so that runs are repeatable.
        It is a fixed overhead plus what Z3 has counted, or plus the whole limit if Z3 gave up.
        """
        poll()  # stop here if the check was interrupted
        add_work(_WORK_PER_QUERY)
        self._last_solver = solver  # callers read the model from it
        resources_before = count_resources(solver)
        # Linear queries always have the limit `QUERY_WORK`, which the constructor has set.
        if self._is_nonlinear:
            solver.set(rlimit=int(work_limit * RESOURCE_UNITS))
            add_work(_WORK_WITH_PRODUCTS)
        with Interrupts(solver.interrupt):
            answer = z3.Z3_solver_check(self._ref, solver.solver)

        if answer == z3.Z3_L_UNDEF:
            poll()  # Z3 may have stopped because of an interrupt, and not at its limit
            add_work(work_limit)
            return None
        add_work((count_resources(solver) - resources_before) / RESOURCE_UNITS)
        return bool(answer == z3.Z3_L_TRUE)

    def _evaluate(self, value: Linear, model: Any) -> int:
        """Return the value of an expression in a solution."""
        if not value.form:
            return value.offset
        term = model.eval(self._make_sum(value.form), model_completion=True)
        return int(term.as_long()) + value.offset

    def _translate(self, fact: Constraint | Exclusion | bool) -> Any:
        """Return Z3's formula for a fact, from the cache if possible."""
        if isinstance(fact, bool):
            return z3.BoolVal(fact, self._context)
        if (formula := self._formulas.get(fact)) is None:
            if isinstance(fact, Constraint):
                formula = self._make_comparison(fact)
            else:
                formula = self._make_exclusion(fact)
            self._formulas[fact] = formula
        return formula

    def _make_comparison(self, constraint: Constraint) -> Any:
        """Return Z3's formula for a constraint. `!=` is written as the negation of `==`."""
        form, relation, bound = constraint
        if relation is DIFFERENT:
            return self._negate(self._translate(constraint.negate()))
        left = self._make_sum(form)
        right = z3.IntVal(bound, self._context)
        return z3.BoolRef(_COMPARE[relation](self._ref, left.ast, right.ast), self._context)

    def _make_exclusion(self, exclusion: Exclusion) -> Any:
        """Return Z3's formula for "no values of the quantified unknowns satisfy all the constraints".

        An unknown that is defined as a quotient is replaced by it. The last goes first, because it may use
        the earlier ones.
        """
        parts = [self._translate(constraint).ast for constraint in exclusion.constraints]
        joined = z3.Z3_mk_and(self._ref, len(parts), (z3.Ast * len(parts))(*parts))
        formula = self._negate(z3.BoolRef(joined, self._context))
        for unknown, dividend, divisor in reversed(exclusion.defined):
            self._is_nonlinear |= bool(divisor.form)
            quotient = self._make_value(dividend) / self._make_value(divisor)
            formula = z3.substitute(formula, (self._make_value(name_unknown(unknown)), quotient))
        if not exclusion.quantified:
            return formula
        unknowns = [self._make_sum(name_unknown(u).form) for u in exclusion.quantified]
        return z3.ForAll(unknowns, formula)

    def _negate(self, formula: Any) -> Any:
        return z3.BoolRef(z3.Z3_mk_not(self._ref, formula.ast), self._context)

    def _make_value(self, value: Linear) -> Any:
        """Return Z3's term for a weighted sum of unknowns plus a constant."""
        offset = z3.IntVal(value.offset, self._context)
        if not value.form:
            return offset
        return self._make_sum(value.form) + offset if value.offset else self._make_sum(value.form)

    def _make_sum(self, form: Form) -> Any:
        """Return Z3's term for a weighted sum. Its parts are cached too, since sums share them."""
        if (term := self._sums.get(form)) is None:
            (unknown, weight), *others = form
            if others:  # several summands: the first plus the rest
                term = self._make_sum(form[:1]) + self._make_sum(form[1:])
            elif weight != 1:
                term = weight * self._make_sum(name_unknown(unknown).form)
            elif has_product(form):
                self._is_nonlinear = True  # later queries then get other limits
                factors = (self._make_sum(name_unknown(u).form) for u in list_factors(unknown))
                term = functools.reduce(operator.mul, factors)
            else:
                term = z3.Int(f"unknown.{unknown}", self._context)
            self._sums[form] = term
        return term


def _compare(value: Linear, relation: Relation, bound: int) -> Constraint | bool:
    """Return the constraint `value <relation> bound`, or its outcome if that is fixed."""
    return constrain(Linear(value.form, value.offset - bound), relation)
