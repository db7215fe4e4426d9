"""A solver for queries under tens of thousands of short clauses.

Example: excluding the cube `[1, -2]` adds the clause "not atom 1, or atom 2". A condition counts as refuted
only if Z3 says so: a query that it leaves open is continued, or raises `GaveUp`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

import z3

from dsmc.base.work import RESOURCE_UNITS
from dsmc.smt import scalar as sc
from dsmc.smt.interrupts import heeded
from dsmc.smt.scalar import Truth
from dsmc.smt.solving import Clock, count_resources, give_up
from dsmc.smt.translation import check, make_solver, term

#: Z3 returns after this much work, so that a budget can end a hard query. It keeps what it has learnt.
_WORK_PER_SLICE = 1.0


class ClauseSolver:
    """Decides conditions under some facts. It reports its work to `spend`, which may raise to stop it."""

    @heeded()
    def __init__(self, facts: Sequence[Truth], spend: Callable[[float], None]) -> None:
        self._spend = spend
        self._switches: dict[int, z3.BoolRef] = {}
        self._solver = make_solver(z3.SimpleSolver)
        # The problems are nearly propositional, and these settings halve their time.
        self._solver.set("relevancy", 0, "arith.solver", 2)
        self._solver.set(rlimit=int(_WORK_PER_SLICE * RESOURCE_UNITS))
        self._solver.add(term(sc.both(facts)))

    @heeded()
    def exclude(self, atoms: Mapping[int, Truth], cubes: Sequence[Sequence[int]]) -> None:
        """Add the facts that none of some conjunctions is true.

        `atoms` gives a formula for each number. A *cube* lists the numbers of a conjunction, negative if
        negated. So `[1, -2]` adds the clause "not atom 1, or atom 2".
        """
        for number, atom in atoms.items():
            self._solver.add(z3.Bool(f"atom!{number}", self._solver.ctx) == term(atom))
        # Z3 parses text much faster than it takes terms from Python.
        text = [f"(declare-const atom!{number} Bool)" for number in atoms]
        for cube in cubes:
            literals = (f"(not atom!{n})" if n > 0 else f"atom!{-n}" for n in cube)
            text.append(f"(assert (or false {' '.join(literals)}))")
        self._solver.from_string("".join(text))

    @heeded()
    def add_premise(self, number: int, premise: Truth) -> None:
        """Register a condition that a later call of `refute` may assume, by giving its number.

        Z3 gets `switch implies premise`, so the premise has no effect unless a query turns its switch on.
        """
        switch = z3.Bool(f"premise!{number}", self._solver.ctx)
        self._switches[number] = switch
        self._solver.add(z3.Implies(switch, term(premise)))

    def is_possible(self, condition: Truth) -> bool:
        """Return whether a condition can be true. Raises `GaveUp` if Z3 does not know."""
        return self.refute(condition, premises=()) is None

    @heeded()
    def refute(self, condition: Truth, premises: Collection[int]) -> frozenset[int] | None:
        """Return an unsatisfiable core: some of the premises that together contradict a condition.

        Return None if the condition can be true with all of them. Raises `GaveUp` if Z3 does not know.
        """
        if condition is False:
            return frozenset()
        self._solver.push()
        try:
            self._solver.add(term(condition))
            if self._check([self._switches[number] for number in sorted(premises)]):
                return None
            core = {switch.get_id() for switch in self._solver.unsat_core()}
            return frozenset(n for n in premises if self._switches[n].get_id() in core)
        finally:
            self._solver.pop()

    def _check(self, assumed: Sequence[z3.BoolRef]) -> bool:
        """Return whether some assumptions are satisfiable, running Z3 one slice of work at a time."""
        solver = self._solver
        while True:
            before = count_resources(solver)
            answer = check(solver, assumed)
            work = (count_resources(solver) - before) / RESOURCE_UNITS
            self._spend(work)
            if answer != z3.unknown:
                return bool(answer == z3.sat)
            if work < _WORK_PER_SLICE:  # Z3 stopped for another reason than the end of its slice
                give_up(solver, Clock())
