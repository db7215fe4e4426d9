"""A Boolean circuit inside an incremental SAT solver. The solver is MiniSat, from PySAT."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from dsmc.search.invariants.atoms import list_bits
from dsmc.search.invariants.budget import DeclinedError, spend

#: The solver returns after so many conflicts, so that a limit or Ctrl-C can end a hard query.
_CONFLICTS = 2_000
#: The work of a call, of one assumption, of one propagation, and of adding a clause.
_CALL_WORK, _ASSUMPTION_WORK, _PROPAGATION_WORK, _CLAUSE_WORK = 2e-5, 4e-8, 1.2e-7, 1.5e-6
#: The work of visiting one gate to explain a model.
_VISIT_WORK = 1.5e-6


class _Choice(NamedTuple):
    condition: int
    yes: int
    no: int


class Circuit:
    """Gates over literals. The variables from 1 to `atoms` describe a state; other inputs are choices."""

    def __init__(self, atoms: int) -> None:
        try:
            from pysat.solvers import Minisat22
        except ImportError:
            raise DeclinedError("the package python-sat is not installed") from None
        self._solver = Minisat22()
        self._atoms = self._variables = atoms
        self._gates: dict[int, tuple[int, ...]] = {}
        self._numbers: dict[object, int] = {}
        self._propagations = 0
        self.true = self.add_input()
        self.add_clauses([(self.true,)])

    def close(self) -> None:
        """Free the solver."""
        self._solver.delete()

    def add_input(self) -> int:
        """Return a new variable."""
        self._variables += 1
        return self._variables

    def add_clauses(self, clauses: Sequence[Sequence[int]]) -> None:
        """Require some disjunctions from now on."""
        spend(_CLAUSE_WORK * len(clauses))
        self._solver.append_formula(clauses)

    def prefer(self, literals: Iterable[int]) -> None:
        """Make the solver try these values first."""
        self._solver.set_phases(list(literals))

    # ------------------------------------------------------------ gates

    def conjoin(self, literals: Iterable[int]) -> int:
        """Return a literal that is true if all of these are."""
        parts = dict.fromkeys(literals)
        parts.pop(self.true, None)
        if -self.true in parts or any(-one in parts for one in parts):
            return -self.true
        if len(parts) <= 1:
            return next(iter(parts), self.true)
        if (gate := self._numbers.get(key := frozenset(parts))) is None:
            gate = self._numbers[key] = self.add_input()
            self._gates[gate] = tuple(parts)
            self.add_clauses([(gate, *(-one for one in parts)), *((-gate, one) for one in parts)])
        return gate

    def disjoin(self, literals: Iterable[int]) -> int:
        """Return a literal that is true if one of these is."""
        return -self.conjoin(-one for one in literals)

    def choose(self, condition: int, yes: int, no: int) -> int:
        """Return a literal that is `yes` if a condition is true, and otherwise `no`."""
        if yes == no:
            return yes
        if self.true in (abs(condition), abs(yes), abs(no)):
            return self.disjoin((self.conjoin((condition, yes)), self.conjoin((-condition, no))))
        if (gate := self._numbers.get(key := _Choice(condition, yes, no))) is None:
            gate = self._numbers[key] = self.add_input()
            self._gates[gate] = key
            for side, value in ((condition, yes), (-condition, no)):
                self.add_clauses([(-side, -value, gate), (-side, value, -gate)])
        return gate

    # ------------------------------------------------------------ queries

    def solve(self, assumptions: Sequence[int]) -> bool:
        """Return whether some literals can be true together."""
        solver = self._solver
        while True:
            solver.conf_budget(_CONFLICTS)
            # With this argument, PySAT leaves the signal handlers alone.
            answer: bool | None = solver.solve_limited(assumptions, expect_interrupt=True)
            before, self._propagations = self._propagations, solver.accum_stats()["propagations"]
            work = _PROPAGATION_WORK * (self._propagations - before)
            spend(_CALL_WORK + _ASSUMPTION_WORK * len(assumptions) + work)
            if answer is not None:
                return answer

    def get_core(self) -> list[int]:
        """Return the assumptions that the last query needed, if it was unsatisfiable."""
        return self._solver.get_core() or []

    def explain(self, goals: Iterable[int]) -> list[int]:
        """Return literals of atoms that make some goals true, given the choices in the last model."""
        model, gates, atoms = [0, *self._solver.get_model()], self._gates, self._atoms
        known: dict[int, int] = {}

        def explain_variable(variable: int) -> int:
            """Return, as a row, atoms whose values imply the value of a variable."""
            if variable <= atoms:
                return 1 << variable
            if (row := known.get(variable)) is not None:
                return row
            parts, row = gates.get(variable, ()), 0
            if isinstance(parts, _Choice):
                condition = parts.condition
                branch = parts.yes if model[abs(condition)] == condition else parts.no
                row = explain_variable(abs(condition)) | explain_variable(abs(branch))
            elif model[variable] > 0:
                for part in parts:
                    row |= explain_variable(abs(part))
            else:  # one false part is enough
                fewest = atoms + 1
                for part in parts:
                    if model[abs(part)] != part:
                        reason = explain_variable(abs(part))
                        if (size := reason.bit_count()) < fewest:
                            row, fewest = reason, size
                            if not size:
                                break
            known[variable] = row
            return row

        row = 0
        for goal in goals:
            row |= explain_variable(abs(goal))
        spend(_VISIT_WORK * len(known) + _ASSUMPTION_WORK * len(model))
        return [model[atom] for atom in list_bits(row)]
