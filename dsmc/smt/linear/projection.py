"""Projects a conjunction of constraints onto some expressions, exactly, and gives it a canonical form.

After a step, the integers of a state are expressions over the unknowns of all earlier choices. Projection
restates their possible values in terms of the state alone, so that two states can be compared. It removes
an unknown by substitution or by Fourier-Motzkin elimination, but only where that is exact for integers.
Any other unknown stays, as a hidden one. So does a factor of a product, unless it can be substituted.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from itertools import product
from typing import NamedTuple

from dsmc.base.limits import poll
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    DIFFERENT,
    EQUAL,
    UNBOUNDED,
    Constraint,
    Form,
    Linear,
    collect_intervals,
    constrain,
    estimate_interval,
    find_weight,
    has_product,
    list_unknowns,
    name_unknown,
    shift_form,
    unpack_form,
)
from dsmc.smt.linear.products import UNKNOWNS, list_factors

#: An unknown stays hidden if its elimination would combine more pairs of bounds than this, or would
#: split the result at more disequalities than that.
_MOST_PAIRS, _MOST_SPLITS = 64, 3
#: More than the number of any unknown.
_OLD = UNKNOWNS // 2


class Polyhedron(NamedTuple):
    """The tuples of integers that the `slots` take where the constraints hold.

    An unknown whose number is an index of `slots` equals that slot. Those with higher numbers are hidden.
    After a projection, `sources` has the number that each of these had before.
    """

    slots: tuple[Linear, ...]
    constraints: tuple[Constraint, ...]
    sources: tuple[int, ...] = ()

    def count_unknowns(self) -> int:
        """Return the lowest number from which on no unknown occurs."""
        forms = _list_forms(self.slots, self.constraints)
        return max((max(unpack_form(form)) + 1 for form in forms if form), default=0)

    def describe(self) -> tuple[Constraint, ...]:
        """Return constraints in which unknown `i` stands for slot `i`, for every slot."""
        slots = enumerate(self.slots)
        equations = (constrain(slot.plus(name_unknown(i), -1), EQUAL) for i, slot in slots)
        return (*self.constraints, *(one for one in equations if isinstance(one, Constraint)))


def project(slots: Sequence[Linear], constraints: Iterable[Constraint]) -> list[Polyhedron]:
    """Return polyhedra whose union has exactly the values of the slots. If there are several, some of
    them may be empty.
    """
    old = [Linear(_make_old(slot.form), slot.offset) for slot in slots]
    renamed = [
        Constraint(_make_old(form), relation, bound) for form, relation, bound in constraints
    ]
    return list(_eliminate(old, renamed))


def _make_old(form: Form) -> Form:
    """Make the unknowns negative, which sets them apart from those of the result."""
    return shift_form(form, -_OLD)


def _list_forms(slots: Iterable[Linear], constraints: Iterable[Constraint]) -> list[Form]:
    return [slot.form for slot in slots] + [one.form for one in constraints]


def _eliminate(slots: list[Linear], given: Sequence[Constraint | bool]) -> Iterator[Polyhedron]:
    while (constraints := _tidy(given)) is not None:
        poll()
        factors = collect_factors(_list_forms(slots, constraints))
        if solved := _solve_equation(constraints, factors) or _solve_slots(slots, factors):
            slots, given = _substitute(solved, slots, constraints)
            continue
        in_slots = {unknown for slot in slots for unknown, _ in slot.form}
        unused = sorted(u for u in list_unknowns(constraints) - in_slots - factors if u < 0)
        bounds = [_collect_bounds(unknown, constraints) for unknown in unused]
        chosen = min(filter(_is_exact, bounds), key=_count_pairs, default=None)
        if chosen is None:
            yield _number_hidden(slots, constraints)
            return
        if chosen.disequalities and not _has_room(chosen):
            split = chosen.disequalities[0]
            rest = [one for one in constraints if one != split]
            for relation, step in ((AT_MOST, -1), (AT_LEAST, 1)):
                side = Constraint(split.form, relation, split.bound + step)
                yield from _eliminate(slots, [*rest, side])
            return
        pairs = product(chosen.lower, chosen.upper)
        combined = [constrain(_combine(chosen.unknown, *pair), AT_LEAST) for pair in pairs]
        given = [*(c for c in constraints if not find_weight(c.form, chosen.unknown)), *combined]


def _tidy(given: Sequence[Constraint | bool]) -> list[Constraint] | None:
    """Drop the constraints that others plainly imply. Return None if they plainly contradict."""
    if False in given:
        return None
    intervals = collect_intervals(one for one in given if isinstance(one, Constraint))
    constraints = []
    for form, interval in intervals.items():
        if interval.is_empty:
            return None
        implied = estimate_interval(form, intervals) if len(form) > 1 else UNBOUNDED
        for one in interval.list_constraints(form):
            if implied is UNBOUNDED or not implied.restrict(*one.negate()[1:]).is_empty:
                constraints.append(one)
    return constraints


# ---------------------------------------------------------------- substitution


def collect_factors(forms: Iterable[Form]) -> set[int]:
    """Return the unknowns that occur in products."""
    products = {u for form in filter(has_product, forms) for u, _ in form if u > UNKNOWNS}
    return {factor for product in products for factor in list_factors(product)}


def _list_solvable(form: Form, factors: set[int]) -> list[int]:
    """Return the unknowns that an equation with this form can be solved for.

    One of the `factors` is never replaced by a product, which could contain it or would raise the degree.
    """
    units = [unknown for unknown, weight in form if abs(weight) == 1]
    return [u for u in units if u < UNKNOWNS and u not in factors] if has_product(form) else units


def _isolate(zero: Linear, unknown: int) -> Linear:
    """Solve `zero == 0` for an unknown whose coefficient is 1 or -1."""
    return name_unknown(unknown).plus(zero, -find_weight(zero.form, unknown))


def _solve_equation(constraints: Sequence[Constraint], factors: set[int]) -> dict[int, Linear]:
    """Solve one equation for an old unknown, or else for that of the last slot."""
    for one in constraints:
        if one.relation is EQUAL and (units := _list_solvable(one.form, factors)):
            unknown = units[0] if units[0] < 0 else units[-1]
            return {unknown: _isolate(one.difference, unknown)}
    return {}


def _solve_slots(slots: Sequence[Linear], factors: set[int]) -> dict[int, Linear]:
    """Express old unknowns by those of the slots, in the order of the slots."""
    solved: dict[int, Linear] = {}
    has_old = False  # whether some solution has an old unknown
    for index, given in enumerate(slots):
        slot = given.substitute(solved)
        if units := [u for u in _list_solvable(slot.form, factors) if u < 0]:
            found = {units[0]: _isolate(slot.plus(name_unknown(index), -1), units[0])}
            if units[0] in factors:  # other unknowns become factors in its place
                return solved or found
            if has_old:
                solved = {unknown: value.substitute(found) for unknown, value in solved.items()}
            solved |= found
            has_old |= len(slot.form) > 1
    return solved


def _substitute(
    solved: Mapping[int, Linear], slots: list[Linear], constraints: list[Constraint]
) -> tuple[list[Linear], list[Constraint | bool]]:
    changed = [constrain(one.difference.substitute(solved), one.relation) for one in constraints]
    return [slot.substitute(solved) for slot in slots], changed


def solve_equations(constraints: Iterable[Constraint], kept: Container[int]) -> dict[int, Linear]:
    """Express as many unknowns as the linear equations allow by the others, except the `kept` ones."""
    solved: dict[int, Linear] = {}
    for one in constraints:
        if one.relation is not EQUAL:
            continue
        zero = one.difference.substitute(solved)
        units = [u for u, weight in zero.form if abs(weight) == 1 and u not in kept]
        if units and not has_product(zero.form):
            found = {units[0]: _isolate(zero, units[0])}
            users = [u for u, value in solved.items() if find_weight(value.form, units[0])]
            solved |= {u: solved[u].substitute(found) for u in users} | found
    return solved


# ---------------------------------------------------------------- Fourier-Motzkin elimination


class _Bounds(NamedTuple):
    """The constraints on one unknown. Each bound is an expression that is at least zero."""

    unknown: int
    lower: list[Linear]
    upper: list[Linear]
    disequalities: list[Constraint]


def _collect_bounds(unknown: int, constraints: Iterable[Constraint]) -> _Bounds:
    bounds = _Bounds(unknown, [], [], [])
    for one in constraints:
        if not (weight := find_weight(one.form, unknown)):
            continue
        if one.relation is DIFFERENT:
            bounds.disequalities.append(one)
            continue
        for sign in {AT_LEAST: (1,), AT_MOST: (-1,), EQUAL: (1, -1)}[one.relation]:
            (bounds.lower if sign * weight > 0 else bounds.upper).append(one.difference.times(sign))
    return bounds


def _count_pairs(bounds: _Bounds) -> int:
    return len(bounds.lower) * len(bounds.upper)


def _combine(unknown: int, lower: Linear, upper: Linear) -> Linear:
    """Return the expression that is at least zero if a rational number lies between two bounds."""
    return lower.times(-find_weight(upper.form, unknown)).plus(
        upper, find_weight(lower.form, unknown)
    )


def _is_exact(bounds: _Bounds) -> bool:
    """Return whether an integer lies between the bounds wherever a rational number does.

    That is so if each pair of bounds has a unit coefficient, or is always far enough apart. The latter is
    the dark shadow of Pugh's Omega test, and removes a quotient that nothing refers to any more.
    """
    if _count_pairs(bounds) > _MOST_PAIRS:
        return False
    if len(bounds.disequalities) > _MOST_SPLITS and not _has_room(bounds):
        return False
    for lower, upper in product(bounds.lower, bounds.upper):
        a, b = find_weight(lower.form, bounds.unknown), -find_weight(upper.form, bounds.unknown)
        if a > 1 and b > 1:
            gap = _combine(bounds.unknown, lower, upper)
            if gap.form or gap.offset < (a - 1) * (b - 1):
                return False
    return True


def _has_room(bounds: _Bounds) -> bool:
    """Return whether the unknown always has more values than its disequalities exclude."""
    gaps = (_combine(bounds.unknown, *pair) for pair in product(bounds.lower, bounds.upper))
    has_units = all(
        abs(find_weight(bound.form, bounds.unknown)) == 1
        for bound in (*bounds.lower, *bounds.upper)
    )
    return has_units and all(not g.form and g.offset >= len(bounds.disequalities) for g in gaps)


def _number_hidden(slots: list[Linear], constraints: list[Constraint]) -> Polyhedron:
    """Number the remaining old unknowns after the slots, in an order that their old numbers rarely affect."""

    def drop_numbers(one: Constraint) -> tuple[object, ...]:
        items = (([max(f, -1) for f in list_factors(u)], abs(w)) for u, w in one.form)
        return sorted(items), abs(one.bound)

    hidden: dict[int, None] = {}
    if any(form and min(unpack_form(form)) < 0 for form in _list_forms(slots, constraints)):
        forms = _list_forms(slots, sorted(constraints, key=drop_numbers))
        hidden = dict.fromkeys(u for form in forms for u in unpack_form(form) if u < 0)
        numbers = {unknown: len(slots) + n for n, unknown in enumerate(hidden)}
        slots = [slot.rename(numbers) for slot in slots]
        constraints = [one.rename(numbers) for one in constraints]
    return Polyhedron(tuple(slots), tuple(sorted(constraints)), tuple(u + _OLD for u in hidden))
