"""Proves `no deadlock` without a search, for processes that never block.

The proof is over all states of the right types: each is final, or enables a step that moves a program
counter. That is typical of a client whose every `receive` has a `timeout` arm.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y

_REFUTABLE = (y.Invariant, y.Transition, y.Quiescent)


def prove_no_deadlock(system: y.System, probes: Collection[int]) -> frozenset[int]:
    """Return the numbers of the deadlock properties that hold by this argument.

    Nothing is proved unless another property keeps the search for range errors going.
    """
    asked = {n: prop for n, prop in enumerate(system.properties) if n not in probes}
    if system.within != x.TRUE or not any(isinstance(p, _REFUTABLE) for p in asked.values()):
        return frozenset()
    counters = [
        x.Global(v.name, v.type) for v in system.variables if v.purpose is y.Purpose.COUNTER
    ]
    finals = {n: p.final for n, p in asked.items() if counters and isinstance(p, y.NoDeadlock)}
    return frozenset(n for n, final in finals.items() if _never_blocks(system, counters, final))


def _never_blocks(system: y.System, counters: list[x.Global], final: x.Expr) -> bool:
    from dsmc.ir.build import any_of, picks, quantify
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    def enabled(action: y.Action) -> x.Expr:
        return quantify(x.Quantifier.EXISTS, action.params, action.guard)

    def moves(action: y.Action) -> bool:
        block = (*picks(action.params), s.Require(action.guard), *action.body)
        return prover.proves_after(x.TRUE, [block], moved)

    names = {counter.name for counter in counters}
    steps = [a for a in system.actions if names & s.assigned(a.body) and _always_completes(a)]
    moved = any_of(x.negation(x.equal(counter, x.before(counter))) for counter in counters)
    with heeded():
        prover = Prover(system)
        return prover.proves(any_of((final, *map(enabled, steps)))) and all(map(moves, steps))


def _always_completes(action: y.Action) -> bool:
    """Is it a step other than a fault or a delivery, which nothing but its guard can disable?"""
    may_block = any(
        isinstance(st, s.Pick | s.Require | s.While) or st == s.Choose(())
        for st in s.walk(action.body)
    )
    return action.origin.kind.is_own and not action.names and not may_block
