"""Sets of atoms, the smallest first, in which no support of a table of formulas is true."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Generic, TypeVar

import z3

from dsmc.base.limits import Interrupts
from dsmc.smt.interrupts import heeded
from dsmc.smt.monotone import Formula, Formulas, Id, Literal, Name
from dsmc.smt.solving import Clock, give_up
from dsmc.smt.translation import make_solver

Atom = TypeVar("Atom")


class Cuts(Generic[Atom]):
    """Supports that have to be cut, by as few atoms as can be.

    A support may speak of atoms that are false as well: so that what was found cut once is not asked
    again, nor what differs from it where it does not matter. As every support makes cuts harder, the
    size of the smallest never falls.
    """

    def __init__(self, formulas: Formulas[Atom], clock: Clock) -> None:
        self._formulas = formulas
        self._clock = clock
        self._solver = make_solver(z3.SolverFor, "QF_FD")
        self._terms: dict[Id, z3.BoolRef] = {}
        self._atoms: list[z3.BoolRef] = []
        self._size = 0
        self._reasons = 0

    @heeded()
    def add(self, support: Id) -> None:
        """One more support that has to be cut, whatever is known by now of what has a name."""
        self._write(support)
        for name, reason in islice(self._formulas.reasons, self._reasons, None):
            self._write(reason)
            self._write(name)
            self._solver.add(z3.Implies(self._terms[reason], self._terms[name]))
        self._reasons = len(self._formulas.reasons)
        self._solver.add(z3.Not(self._terms[support]))

    @heeded()
    def smallest(self, limits: Sequence[tuple[int, Sequence[Atom]]]) -> frozenset[Atom] | None:
        """The smallest set that cuts all supports, with at most so many of some atoms each; None if there
        is none. Raises `GaveUp`.
        """
        while self._size <= len(self._atoms):
            found = self._model(limits)
            if found is not None:
                return found
            if not self._is_possible(limits):
                return None
            self._size += 1
        return None

    def _is_possible(self, limits: Sequence[tuple[int, Sequence[Atom]]]) -> bool:
        """Is there any set, however large?"""
        return self._answer(self._limits(limits)) is not None

    def _model(self, limits: Sequence[tuple[int, Sequence[Atom]]]) -> frozenset[Atom] | None:
        small = [z3.AtMost(*self._atoms, self._size)] if self._atoms else []
        return self._answer([*self._limits(limits), *small])

    def _limits(self, limits: Sequence[tuple[int, Sequence[Atom]]]) -> list[z3.BoolRef]:
        numbers = {atom: n for n, atom in enumerate(self._formulas.atoms)}
        return [
            z3.AtMost(*(self._atoms[numbers[atom]] for atom in atoms), most)
            for most, atoms in limits if len(atoms) > most
        ]  # fmt: skip

    def _answer(self, wanted: list[z3.BoolRef]) -> frozenset[Atom] | None:
        """The atoms that are true in a model; None if there is no model."""
        self._solver.set("timeout", self._clock.milliseconds)
        self._solver.push()
        self._solver.add(*wanted)
        try:
            with Interrupts(self._solver.interrupt):
                answer = self._solver.check()
            if answer == z3.unknown:
                give_up(self._solver, self._clock)
            return self._read(self._solver.model()) if answer == z3.sat else None
        finally:
            self._solver.pop()

    def _read(self, model: z3.ModelRef) -> frozenset[Atom]:
        true = (n for n, term in enumerate(self._atoms) if z3.is_true(model.eval(term)))
        return frozenset(self._formulas.atoms[n] for n in true)

    # ------------------------------------------------------------ terms

    def _write(self, support: Id) -> None:
        """Terms for a support and all that it is made of."""
        for n in range(len(self._atoms), len(self._formulas.atoms)):
            self._atoms.append(z3.Bool(f"atom.{n}", self._solver.ctx))
        for number in self._formulas.inside(support, self._terms):
            self._terms[number] = self._term(number, self._formulas.nodes[number])

    def _term(self, number: Id, node: Formula) -> z3.BoolRef:
        if isinstance(node, Name):
            return z3.Bool(f"name.{number}", self._solver.ctx)
        if isinstance(node, Literal):
            atom = self._atoms[node.atom]
            return atom if node.positive else z3.Not(atom)
        parts = [self._terms[part] for part in node.parts]
        if node.count == len(parts):
            return z3.And(*parts, self._solver.ctx)
        return (
            z3.Or(*parts, self._solver.ctx) if node.count == 1 else z3.AtLeast(*parts, node.count)
        )
