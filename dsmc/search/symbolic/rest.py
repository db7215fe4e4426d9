"""Finds the part of a symbolic state in which the system cannot move."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter

from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.paths import Choice, Condition, Path, UnsupportedError
from dsmc.ir.ops import RangeError
from dsmc.smt.linear.constraints import Constraint, select_connected
from dsmc.smt.linear.exclusions import Exclusion, Quotient, exclude_solutions
from dsmc.smt.linear.solver import LinearSolver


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
    return exclude_conditions(moves, condition)


def exclude_conditions(moves: Iterable[Condition], start: Condition) -> list[Exclusion] | None:
    """Return the facts that hold where a state takes none of some paths, or None if it always takes one."""
    exclusions = [one for move in moves for one in _exclude(move, start)]
    return exclusions if all(one.constraints for one in exclusions) else None


def has_rest(solver: LinearSolver, condition: Condition, exclusions: Sequence[Exclusion]) -> bool:
    """Return whether a condition has a solution that no step moves. Raises `OpenQueryError`.

    Quantifiers are hard for Z3, and the exclusions without them often suffice.
    """
    plain = [one for one in exclusions if not one.quantified]
    return solver.has_solution([*condition.constraints, *plain]) and (
        len(plain) == len(exclusions) or solver.has_solution([*condition.constraints, *exclusions])
    )


def _exclude(move: Condition, start: Condition) -> list[Exclusion]:
    """Say that no choices let a step take a path. Most choices can be projected out.

    If some stay quantified, add the instances for the ends of their ranges, which Z3 may not think of.
    """
    if (Exclusion, start) not in move.known:
        origins = [one for one in move.origins if one.unknown >= start.fresh]
        exclusions = _project_choices(move, start, origins)
        if any(one.quantified for one in exclusions):
            added = _list_added(move.constraints, start)
            exclusions += (Exclusion(added, (), ends) for ends in _choose_ends(origins))
        move.known[Exclusion, start] = exclusions
    known: list[Exclusion] = move.known[Exclusion, start]
    return known


def _list_added(constraints: Iterable[Constraint], start: Condition) -> tuple[Constraint, ...]:
    return tuple(one for one in constraints if one not in start.constraints)


def _project_choices(
    move: Condition, start: Condition, origins: Sequence[Choice | Quotient]
) -> list[Exclusion]:
    """Exclude a path in terms of the state, and of the quotients that the state determines."""
    if not origins:
        return [Exclusion(_list_added(move.constraints, start))]
    numbers = {unknown: unknown for unknown in range(start.fresh)}
    defined = []
    for one in origins:
        if isinstance(one, Quotient) and numbers.keys() >= one.list_operands():
            numbers[one.unknown] = number = len(numbers)
            defined.append(
                Quotient(number, one.dividend.rename(numbers), one.divisor.rename(numbers))
            )
    # The path is feasible, so constraints that have nothing to do with the state can be satisfied.
    related = select_connected(move.constraints, tuple((unknown, 1) for unknown in numbers))
    return [
        Exclusion(_list_added(case.constraints, start), case.quantified, (*defined, *case.defined))
        for case in exclude_solutions(related, list(numbers))
    ]


def _choose_ends(origins: Sequence[Choice | Quotient]) -> Iterator[tuple[Quotient, ...]]:
    """Yield definitions of all unknowns of a step: with each choice at its low end, and at its high end."""
    for end in (attrgetter("low"), attrgetter("high")):
        yield tuple(
            Quotient(one.unknown, end(one)) if isinstance(one, Choice) else one for one in origins
        )
