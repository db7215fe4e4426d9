"""Finds the part of a symbolic state in which the system cannot move."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.paths import Condition, Path, UnsupportedError
from dsmc.ir.ops import RangeError
from dsmc.smt.linear.constraints import list_unknowns, name_unknown
from dsmc.smt.linear.projection import project
from dsmc.smt.linear.solver import Exclusion


def exclude_moves(
    machine: SymbolicMachine, state: Values, condition: Condition, steps: Iterable[Path]
) -> list[Exclusion] | None:
    """Return the facts that hold where none of the steps changes the state or has a range error.

    Return None if one of them plainly does so everywhere. Raises `UnsupportedError`.
    """
    variables, moves = range(len(machine.system.variables)), []
    for step in steps:
        outcomes = [step]
        if not isinstance(step.result, RangeError):
            outcomes = machine.compare(state, step.result[0], step.condition, variables)
        for outcome in outcomes:
            if isinstance(outcome.result, UnsupportedError):
                raise outcome.result
            if outcome.result is not True:
                if outcome.condition is condition:
                    return None
                moves.append(outcome.condition)
    exclusions = [one for move in moves for one in _exclude(move, condition)]
    return exclusions if all(one.constraints for one in exclusions) else None


def _exclude(move: Condition, start: Condition) -> list[Exclusion]:
    """Say that no choices let a step take a path. Most choices can be projected out."""
    if Exclusion not in move.known:
        if move.fresh == start.fresh:
            parts = [move.constraints]
        else:
            own = [name_unknown(unknown) for unknown in range(start.fresh)]
            parts = [part.describe() for part in project(own, move.constraints)]
        move.known[Exclusion] = [
            Exclusion(
                tuple(one for one in part if one not in start.constraints),
                tuple(sorted(u for u in list_unknowns(part) if u >= start.fresh)),
            )
            for part in parts
        ]
    exclusions: list[Exclusion] = move.known[Exclusion]
    return exclusions
