"""Satisfiability queries with a counted effort. Samples answer most satisfiable ones without Z3.

Example: some sample satisfies `x < y`. None satisfies `x < y and y < x`, so that goes to Z3. Only an answer
from Z3 makes such a formula impossible, and one that it leaves open counts as possible.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import z3

from dsmc.base.work import RESOURCE_UNITS, add_work
from dsmc.smt import scalar as sc
from dsmc.smt import terms
from dsmc.smt.regions import UndecidedError
from dsmc.smt.sampling import Samples
from dsmc.smt.scalar import Truth
from dsmc.smt.solving import count_resources
from dsmc.smt.translation import check, make_solver, term
from dsmc.smt.workspace import cache_in_workspace

_encode_range = cache_in_workspace(4096)(sc.inside)


class Queries:
    """One solver, which spends at most `effort` of Z3's resource units on a query."""

    def __init__(self, effort: int) -> None:
        self.samples = Samples()
        self._solver = make_solver(z3.SimpleSolver)
        self._solver.set("rlimit", effort)

    @contextmanager
    def assuming(self, formula: Truth) -> Iterator[None]:
        """Assert a formula, with the ranges of its integers, for the length of a block."""
        subterms = terms.inside((formula,), is_known=lambda _: False)
        unknowns = [subterm for subterm in subterms if isinstance(subterm, terms.Name)]
        # Each integer must lie between its `ends`. A Boolean has none.
        ranges = [_encode_range(unknown) for unknown in unknowns if unknown.ends is not None]
        z3_formula = term(terms.made(terms.And, (formula, *ranges)))
        self._solver.push()
        try:
            z3.Z3_solver_assert(self._solver.ctx.ref(), self._solver.solver, z3_formula.ast)
            yield
        finally:
            self._solver.pop()

    def check(self) -> bool:
        """Return whether the assumed formulas are satisfiable. Raises `UndecidedError` at Z3's limit."""
        before = count_resources(self._solver)
        answer = check(self._solver, ())
        add_work((count_resources(self._solver) - before) / RESOURCE_UNITS)
        if answer == z3.unknown:
            raise UndecidedError
        return bool(answer == z3.sat)

    def is_possible(self, formula: Truth) -> bool:
        """Return whether a formula may be satisfiable. False is a proof that it is not.

        Random assignments are tried before Z3. A query that Z3 leaves open counts as possible, which is the
        safe answer for a caller that looks for a counterexample.
        """
        if sc.known(formula):
            return bool(formula)
        if self.samples.satisfying(formula):
            return True
        try:
            with self.assuming(formula):
                return self.check()
        except UndecidedError:
            return True

    def read_flags(self, *rows: Sequence[Truth]) -> Iterator[int]:
        """Yield the last model's values for each row of Boolean unknowns, as the bits of an integer."""
        model: Any = self._solver.model()
        for flags in rows:
            values = (model.eval(term(flag), model_completion=True) for flag in flags)
            yield sum(z3.is_true(value) << n for n, value in enumerate(values))
