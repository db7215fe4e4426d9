"""Asks Z3 about conjunctions of linear constraints.

A search asks many thousands of small questions. So formulas and answers are cached, and the calls use
Z3's C interface, because its Python classes would take longer than Z3 itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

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
    name_unknown,
    select_connected,
)
from dsmc.smt.translation import get_context, make_solver

#: The work after which Z3 leaves a query open. It is counted, so the outcome is the same in every run.
QUERY_WORK = 2.0
#: The work of a typical query, and of each formula in it.
_WORK_PER_QUERY, _WORK_PER_FORMULA = 1.5e-4, 2e-5
_COMPARE = {AT_MOST: z3.Z3_mk_le, AT_LEAST: z3.Z3_mk_ge, EQUAL: z3.Z3_mk_eq}


class OpenQueryError(Exception):
    """Z3 could not answer a query within `QUERY_WORK`."""


class Exclusion(NamedTuple):
    """The claim that no values of the `quantified` unknowns satisfy all the constraints."""

    constraints: tuple[Constraint, ...]
    quantified: tuple[int, ...] = ()


class LinearSolver:
    """One Z3 solver with its caches. Any method may raise `OpenQueryError`."""

    def __init__(self) -> None:
        self._context = get_context()
        self._ref = self._context.ref()
        self._solver = make_solver(z3.SimpleSolver)
        self._solver.set(rlimit=int(QUERY_WORK * RESOURCE_UNITS))
        self._sums: dict[Form, Any] = {}
        self._formulas: dict[Constraint | Exclusion, Any] = {}
        self._answers: dict[frozenset[Constraint], bool] = {}
        #: The number of queries that reached Z3.
        self.queries = 0

    def is_satisfiable(self, constraints: Iterable[Constraint]) -> bool:
        """Return whether some integers satisfy all the constraints."""
        key = frozenset(constraints)
        if (answer := self._answers.get(key)) is None:
            answer = self._answers[key] = self.has_solution(sorted(key))
        return answer

    def has_solution(self, facts: Sequence[Constraint | Exclusion]) -> bool:
        """Return whether some integers satisfy all the facts. The answer is not cached."""
        with self._assume(facts):
            return self._check()

    def drop_implied(self, constraints: Sequence[Constraint]) -> tuple[Constraint, ...]:
        """Leave out each constraint on several unknowns that the others imply."""
        kept = list(constraints)
        for one in constraints:
            if len(one.form) > 1:
                others = select_connected((other for other in kept if other != one), one.form)
                if not self.is_satisfiable((*others, one.negate())):
                    kept.remove(one)
        return tuple(kept)

    def list_values(self, constraints: Sequence[Constraint], of: Linear, most: int) -> list[int]:
        """Return the values that an expression can take, in order. Stop after `most` of them."""
        values: list[int] = []
        with self._assume(select_connected(constraints, of.form)):
            while len(values) < most and self._check():
                values.append(self._read(of))
                self._add([_compare(of, DIFFERENT, values[-1])])
        return sorted(values)

    def minimise(
        self, facts: Sequence[Constraint | Exclusion], targets: Sequence[Linear]
    ) -> list[int] | None:
        """Return the values of some expressions in a solution, or None if there is no solution.

        The first is as near to zero as possible, then the second, and so on. A tie is won by the positive
        value.
        """
        values = []
        with self._assume(facts):
            if not self._check():
                return None
            for target in targets:
                values.append(self._minimise(target) if target.form else target.offset)
        return values

    def _minimise(self, target: Linear) -> int:
        """Fix an expression at its value nearest to zero, by bisection."""

        def find(*facts: Constraint | bool) -> int | None:
            with self._assume(facts):
                return self._read(target) if self._check() else None

        best, low = find(), 0
        assert best is not None
        middle = abs(best) - 1  # the first value is often the only one
        with suppress(OpenQueryError):  # a larger value is better than no solution
            while low < abs(best):
                found = find(_compare(target, AT_MOST, middle), _compare(target, AT_LEAST, -middle))
                best, low = (best, middle + 1) if found is None else (found, low)
                middle = min((low + abs(best)) // 2, 256 * low)
            if best < 0 and find(_compare(target, EQUAL, -best)) is not None:
                best = -best
        self._add([_compare(target, EQUAL, best)])
        return best

    # ------------------------------------------------------------ Z3

    @contextmanager
    def _assume(self, facts: Iterable[Constraint | Exclusion | bool]) -> Iterator[None]:
        with heeded():
            z3.Z3_solver_push(self._ref, self._solver.solver)
            try:
                self._add(facts)
                yield
            finally:
                z3.Z3_solver_pop(self._ref, self._solver.solver, 1)

    def _add(self, facts: Iterable[Constraint | Exclusion | bool]) -> None:
        for fact in facts:
            add_work(_WORK_PER_FORMULA)
            z3.Z3_solver_assert(self._ref, self._solver.solver, self._translate(fact).ast)

    def _check(self) -> bool:
        poll()
        self.queries += 1
        add_work(_WORK_PER_QUERY)
        with Interrupts(self._solver.interrupt):
            answer = z3.Z3_solver_check(self._ref, self._solver.solver)
        if answer == z3.Z3_L_UNDEF:
            poll()
            add_work(QUERY_WORK)
            raise OpenQueryError
        return bool(answer == z3.Z3_L_TRUE)

    def _read(self, value: Linear) -> int:
        """Return the value of an expression in the solution that the last check has found."""
        found = self._solver.model().eval(self._make_sum(value.form), model_completion=True)
        return int(found.as_long()) + value.offset

    def _translate(self, fact: Constraint | Exclusion | bool) -> Any:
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
        form, relation, bound = constraint
        if relation is DIFFERENT:
            return self._negate(self._translate(constraint.negate()))
        sides = self._make_sum(form), z3.IntVal(bound, self._context)
        return z3.BoolRef(_COMPARE[relation](self._ref, sides[0].ast, sides[1].ast), self._context)

    def _make_exclusion(self, exclusion: Exclusion) -> Any:
        parts = [self._translate(one).ast for one in exclusion.constraints]
        joined = z3.Z3_mk_and(self._ref, len(parts), (z3.Ast * len(parts))(*parts))
        formula = self._negate(z3.BoolRef(joined, self._context))
        if not exclusion.quantified:
            return formula
        unknowns = [self._make_sum(name_unknown(u).form) for u in exclusion.quantified]
        return z3.ForAll(unknowns, formula)

    def _negate(self, formula: Any) -> Any:
        return z3.BoolRef(z3.Z3_mk_not(self._ref, formula.ast), self._context)

    def _make_sum(self, form: Form) -> Any:
        if (found := self._sums.get(form)) is None:
            (unknown, weight), *others = form
            if others:
                found = self._make_sum(form[:1]) + self._make_sum(form[1:])
            elif weight == 1:
                found = z3.Int(f"unknown.{unknown}", self._context)
            else:
                found = weight * self._make_sum(name_unknown(unknown).form)
            self._sums[form] = found
        return found


def _compare(value: Linear, relation: Relation, bound: int) -> Constraint | bool:
    return constrain(Linear(value.form, value.offset - bound), relation)
