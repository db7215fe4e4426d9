"""Z3's SAT engine, for thousands of small queries about a growing set of clauses.

A variable is a positive number, and a literal is a variable or its negative. Z3's Python classes
take longer than such a query, so this module calls the C interface.

Example: with the clause `[-1, 2]`, the assumptions `[1, -2, 3]` are unsatisfiable, and `[1, -2]` is a core.
A query runs until Z3 answers or `spend` raises, so a limit is never taken for an answer.
"""

from __future__ import annotations

import ctypes
from collections.abc import Callable, Collection, Sequence
from typing import Any

import z3

from dsmc.smt.interrupts import heeded
from dsmc.smt.solving import count_resources
from dsmc.smt.translation import make_solver

#: Z3 returns after so many conflicts, so that a budget, a limit or Ctrl-C can end a hard query.
_CONFLICTS = 2_000
#: The work of a query, and what each assumption, variable and resource unit of Z3 adds to it.
_QUERY_WORK = 5e-5
_ASSUMPTION_WORK = 1e-7
_VARIABLE_WORK = 4e-9
_RESOURCE_WORK = 8e-8
#: The work of adding a clause, and of one variable of a model.
_CLAUSE_WORK = 6e-6
_MODEL_WORK = 6e-8


class _Terms(dict[int, int]):
    """The address of each literal's term, which is made on first use and lives as long as the context.

    Z3 first tries to make its constants false, so the constant of a `preferred` variable is its negation.
    """

    def __init__(self, context: z3.Context, preferred: Collection[int]) -> None:
        self._context = context.ref()
        self._sort = z3.BoolSort(context)
        self._preferred = preferred
        self.literals: dict[int, int] = {}
        #: For each variable, the declaration of its constant and the literal that this stands for.
        self.constants: dict[int, tuple[Any, int]] = {}

    def __missing__(self, literal: int) -> int:
        """Create Z3's terms for both literals of a variable, and return the address of the one asked for."""
        context = self._context
        variable = abs(literal)
        # Z3 first tries to make a constant false, so that of a preferred variable stands for its negation.
        meaning = -variable if variable in self._preferred else variable
        constant = z3.Z3_mk_const(context, z3.Z3_mk_int_symbol(context, variable), self._sort.ast)
        self._keep(meaning, constant)
        self._keep(-meaning, z3.Z3_mk_not(context, constant))
        self.constants[variable] = z3.Z3_get_app_decl(context, constant), meaning
        return self[literal]

    def _keep(self, literal: int, term: Any) -> None:
        """Record a literal's term in both directions, and take a reference so that Z3 does not free it."""
        z3.Z3_inc_ref(self._context, term)
        self[literal] = term.value
        self.literals[term.value] = literal

    def pack(self, literals: Sequence[int]) -> tuple[int, Any]:
        """Return the length and the C array of the terms of some literals."""
        addresses = (ctypes.c_void_p * len(literals))()
        addresses[:] = [self[literal] for literal in literals]
        return len(literals), (z3.Ast * len(literals)).from_buffer(addresses)


class SatSolver:
    """Decides which literals can be true together. It reports its work to `spend`, which may raise.

    It first tries to make the `preferred` variables true, and all others false.
    """

    @heeded()
    def __init__(self, preferred: Collection[int], spend: Callable[[float], None]) -> None:
        self._spend = spend
        # This logic selects the SAT engine too, but unlike QF_FD it obeys `compact` in every release.
        # Compacting a model takes fifteen times as long as building it.
        self._solver = make_solver(z3.SolverFor, "QF_BV")
        self._solver.set(ignore_solver1=True, compact=False, max_conflicts=_CONFLICTS)
        # Each model then resembles the last one, and the learner of invariants needs fewer lemmas.
        self._solver.set("phase", "basic_caching", "phase.sticky", False)
        self._context = self._solver.ctx.ref()
        self._terms = _Terms(self._solver.ctx, preferred)
        self._true = z3.BoolVal(True, self._solver.ctx)
        self._resources = count_resources(self._solver)

    def close(self) -> None:
        """Free the clauses."""
        self._solver.reset()

    @heeded()
    def add_clauses(self, clauses: Sequence[Sequence[int]]) -> None:
        """Require some disjunctions from now on."""
        for clause in clauses:
            disjunction = z3.Z3_mk_or(self._context, *self._terms.pack(clause))
            z3.Z3_solver_assert(self._context, self._solver.solver, disjunction)
        self._spend(_CLAUSE_WORK * len(clauses))  # last, so that no gate stays half defined

    @heeded()
    def solve(self, assumptions: Sequence[int]) -> bool:
        """Return whether the clauses have a solution in which all the `assumptions` are true.

        Z3 pauses after a fixed number of conflicts, and is then called again. In between, `spend` may raise
        to end the query.
        """
        solver = self._solver
        packed = self._terms.pack(assumptions)
        work = _QUERY_WORK + _ASSUMPTION_WORK * len(assumptions)
        work += _VARIABLE_WORK * len(self._terms.constants)
        while True:
            answer = z3.Z3_solver_check_assumptions(self._context, solver.solver, *packed)
            before = self._resources
            self._resources = count_resources(solver)
            self._spend(work + _RESOURCE_WORK * (self._resources - before))
            if answer != z3.Z3_L_UNDEF:
                return bool(answer == z3.Z3_L_TRUE)

    @heeded()
    def get_core(self) -> list[int]:
        """Return the assumptions that the last query needed, if it was unsatisfiable."""
        core = self._solver.unsat_core()
        literal_at_address = self._terms.literals
        terms = (z3.Z3_ast_vector_get(self._context, core.vector, n) for n in range(len(core)))
        return [literal_at_address[term.value] for term in terms]

    @heeded()
    def get_model(self) -> Assignment:
        """Return the values that satisfied the last query."""
        self._spend(_MODEL_WORK * len(self._terms.constants))
        return Assignment(self._solver.model(), self._terms, self._true.ast.value)


class Assignment(dict[int, int]):
    """The true literal of each variable. Only those that are looked up are read from Z3."""

    def __init__(self, model: z3.ModelRef, terms: _Terms, true: int) -> None:
        self._model = model
        self._terms = terms
        self._true_address = true  # of Z3's term `true`

    def __missing__(self, variable: int) -> int:
        """Read a variable from Z3's model, and return its number, negated if the variable is false."""
        if variable not in self._terms.constants:  # nothing constrains it
            return -variable
        # Z3's constant stands for the variable or for its negation.
        declaration, meaning = self._terms.constants[variable]
        value = z3.Z3_model_get_const_interp(self._model.ctx.ref(), self._model.model, declaration)
        true_literal = meaning if value.value == self._true_address else -meaning
        self[variable] = true_literal
        return true_literal
