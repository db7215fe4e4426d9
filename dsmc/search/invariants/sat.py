"""A Boolean circuit inside an incremental SAT solver."""

from __future__ import annotations

import functools
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from dsmc.search.invariants.atoms import list_bits
from dsmc.search.invariants.budget import spend
from dsmc.smt.interrupts import heeded
from dsmc.smt.propositional import SatSolver

#: The work of reading one variable of a model, and of visiting one gate to explain it.
_READ_WORK, _VISIT_WORK = 1e-6, 1.5e-6


class _Choice(NamedTuple):
    condition: int
    yes: int
    no: int


class Circuit:
    """Gates over literals. The variables from 1 to `atoms` describe a state; other inputs are choices.

    The solver first tries the state whose true atoms are the bits of the row `first`.
    """

    def __init__(self, atoms: int, first: int) -> None:
        self._solver = SatSolver(frozenset(list_bits(first)), spend)
        self._atoms = self._variables = atoms
        self._gates: dict[int, tuple[int, ...]] = {}
        self._numbers: dict[object, int] = {}
        self.true = self.add_input()
        self.add_clauses([(self.true,)])

    def close(self) -> None:
        """Free the solver."""
        self._solver.close()

    def add_input(self) -> int:
        """Return a new variable."""
        self._variables += 1
        return self._variables

    def add_clauses(self, clauses: Sequence[Sequence[int]]) -> None:
        """Require some disjunctions from now on."""
        self._solver.add_clauses(clauses)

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
        return self._solver.solve(assumptions)

    def get_core(self) -> list[int]:
        """Return the assumptions that the last query needed, if it was unsatisfiable."""
        return self._solver.get_core()

    def get_model(self) -> Mapping[int, int]:
        """Return the true literal of each variable, if the last query was satisfiable."""
        return self._solver.get_model()

    def simulate(self, literal: int, get_column: Callable[[int], int]) -> int:
        """Evaluate a literal in many states, given a bit for each state and atom. Choices are false."""
        columns = {self.true: -1}

        def evaluate(one: int) -> int:
            if one < 0:
                return ~evaluate(-one)
            if one not in columns:
                parts = self._gates.get(one)
                if parts is None:
                    columns[one] = get_column(one) if one <= self._atoms else 0
                elif isinstance(parts, _Choice):
                    condition, yes, no = map(evaluate, parts)
                    columns[one] = condition & yes | ~condition & no
                else:
                    columns[one] = functools.reduce(operator.and_, [evaluate(p) for p in parts])
            return columns[one]

        column = evaluate(literal)
        spend(_VISIT_WORK * len(columns))
        columns.clear()  # `evaluate` refers to itself, so only the garbage collector would free them
        return column

    @heeded()
    def explain(self, goals: Iterable[int]) -> list[int]:
        """Return literals of atoms that make some goals true, given the choices in the last model."""
        model, known, row = self._solver.get_model(), dict[int, int](), 0
        for goal in goals:
            row |= self._explain_variable(abs(goal), model, known)
        cube = [model[atom] for atom in list_bits(row)]
        spend(_READ_WORK * len(model) + _VISIT_WORK * len(known))
        return cube

    def _explain_variable(
        self, variable: int, model: Mapping[int, int], known: dict[int, int]
    ) -> int:
        """Return, as a row, atoms whose values imply that of a variable. `known` caches the rows."""
        if variable <= self._atoms:
            return 1 << variable
        if (row := known.get(variable)) is not None:
            return row
        explain, parts, row = self._explain_variable, self._gates.get(variable, ()), 0
        if isinstance(parts, _Choice):
            condition = parts.condition
            branch = parts.yes if model[abs(condition)] == condition else parts.no
            row = explain(abs(condition), model, known) | explain(abs(branch), model, known)
        elif model[variable] > 0:
            for part in parts:
                row |= explain(abs(part), model, known)
        else:  # one false part is enough
            fewest = self._atoms + 1
            for part in parts:
                if model[abs(part)] != part:
                    reason = explain(abs(part), model, known)
                    if (size := reason.bit_count()) < fewest:
                        row, fewest = reason, size
                        if not size:
                            break
        known[variable] = row
        return row
