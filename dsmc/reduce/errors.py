"""Proves that code has no range error, for the reductions that skip states or steps that could have one.

Example: in `if n < 3 { n += 1 }` with `n: 0..3`, the addition could overflow by its type alone. The solver
shows that it does not where `n < 3` holds. The proofs cover all states, reachable or not.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, defined
from dsmc.ir.total import total
from dsmc.reduce.protocol.network import Network

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


def excludes_range_errors(system: y.System) -> bool:
    """Return whether every step is proved free of range errors, from every state."""
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    with heeded():
        return RangeErrors(Network(system), Prover(system)).are_impossible()


class RangeErrors:
    """Questions about the range errors of a system. A negative answer means only that no proof was found."""

    def __init__(self, network: Network, prover: Prover) -> None:
        self._network = network
        self._prover = prover

    def are_impossible(self) -> bool:
        """Return whether no step has a range error.

        The faults that lose, copy or reorder messages are skipped, because `Network` has checked them.
        """
        return all(
            self.are_impossible_in(step.block, known=[])
            for step in self._network.steps
            if step.action.name not in self._network.transport
        )

    def are_impossible_in(self, block: s.Block, known: list[x.Expr]) -> bool:
        """Return whether a block is free of range errors where the `known` conditions hold before it.

        Each `require` adds to what is known, and each write removes the conditions that it could falsify. So
        `require n < 3; n += 1` is safe for `n: 0..3`, but a second `n += 1` is not.
        """
        for statement in block:
            if isinstance(statement, s.Mark):
                continue  # it only annotates traces
            if not self._cannot_fail(statement, known):
                return False

            known = self._keep_unaffected(known, statement)
            if isinstance(statement, s.Require):
                known += x.conjuncts(statement.condition)
        return True

    def _cannot_fail(self, statement: s.Statement, known: list[x.Expr]) -> bool:
        """Return whether one statement, with the blocks inside it, is free of range errors."""
        if isinstance(statement, s.While):
            return False  # an endless loop is a range error

        values = list(s.exprs_of(statement))
        if isinstance(statement, s.Assign):
            # The target can fail too, as in `log[i] := 0` with `i` out of range.
            values.append(statement.place.value)
        if not all(self.is_defined(value, known) for value in values):
            return False

        if isinstance(statement, s.If):
            if_true = [*known, *x.conjuncts(statement.condition)]
            if_false = [*known, x.negation(statement.condition)]
            then_is_safe = self.are_impossible_in(statement.then, if_true)
            return then_is_safe and self.are_impossible_in(statement.orelse, if_false)

        # The body of a loop also runs after its own writes.
        return all(
            self.are_impossible_in(inner, self._keep_unaffected(known, statement))
            for inner in s.blocks_of(statement)
        )

    def _keep_unaffected(self, known: list[x.Expr], statement: s.Statement) -> list[x.Expr]:
        """Return the conditions that read nothing that a statement may write."""
        written = s.assigned((statement,))
        return [test for test in known if written.isdisjoint(self._network.reads(test))]

    def is_defined(self, e: x.Expr, known: Sequence[x.Expr] = ()) -> bool:
        """Return whether an expression is free of range errors where the `known` conditions hold."""
        if total(e, self._network.functions):
            return True
        if not t.fixed(e.type):
            return False  # the solver encodes only values of a fixed size
        # With a step that does nothing, this asks whether `known` implies that `e` is defined.
        empty_step = ()
        return self._prover.proves_after(conj(*known), [empty_step], defined(e))
