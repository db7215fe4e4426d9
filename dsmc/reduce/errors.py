"""Proves that no step has a range error, for the reductions that stop a search before it could meet one."""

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
    """Is every step free of range errors from every state, reachable or not?"""
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    with heeded():
        return RangeErrors(Network(system), Prover(system)).are_impossible()


class RangeErrors:
    """Questions about the range errors of a system. A negative answer means only that no proof was found."""

    def __init__(self, network: Network, prover: Prover) -> None:
        self._network, self._prover = network, prover

    def are_impossible(self) -> bool:
        """Can no step fail? `Network` has checked the transport faults."""
        steps = (st for st in self._network.steps if st.action.name not in self._network.transport)
        return all(self.are_impossible_in(step.block, []) for step in steps)

    def are_impossible_in(self, block: s.Block, known: list[x.Expr]) -> bool:
        """Is the block free of range errors where the `known` conditions hold before it?"""
        for st in block:
            if isinstance(st, s.Mark):
                continue
            values = [*s.exprs_of(st), *([st.place.value] if isinstance(st, s.Assign) else [])]
            if isinstance(st, s.While) or not all(self.is_defined(e, known) for e in values):
                return False
            written = s.assigned((st,))
            lasting = [c for c in known if not self._network.reads(c) & written]
            branches = [(inner, lasting) for inner in s.blocks_of(st)]
            match st:
                case s.If(test, yes, no):
                    branches = [
                        (yes, [*known, *x.conjuncts(test)]),
                        (no, [*known, x.negation(test)]),
                    ]
                case s.Require(test):
                    lasting += x.conjuncts(test)
            if not all(self.are_impossible_in(*branch) for branch in branches):
                return False
            known = lasting
        return True

    def is_defined(self, e: x.Expr, known: Sequence[x.Expr] = ()) -> bool:
        """Is the expression free of range errors where the `known` conditions hold?"""
        if total(e, self._network.functions):
            return True
        return t.fixed(e.type) and self._prover.proves_after(conj(*known), [()], defined(e))
