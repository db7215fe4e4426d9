"""What `focus` needs for temporal properties: fairness that is separate, and formulas about one member.

Example: `timeout serve(c in Client)` has one fairness constraint for all clients, so a fair run may serve
the first forever and starve the second. With the first client idle, fairness would force the second to be
served. So these clients are dependent, although they share no data. A `fair action` with that parameter has
a constraint for each client, and leaves them independent.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.access import inline_names
from dsmc.ir.build import conj, implies
from dsmc.reduce.subsystems.ownership import Extent, Owner, Ownership


def find_shared_fairness(
    ownership: Ownership, owners: Iterable[tuple[y.Action, Owner]]
) -> y.Action | None:
    """Return an action with a fairness constraint that steps of different owners can satisfy, if any.

    Such a constraint couples the subsystems: a fair run may serve one forever and starve another, which is
    no longer fair once the first is idle. `owners` pairs each action with the subsystem of its steps.
    """
    # For each constraint, how its first action identifies the subsystem: by a constant or by a parameter.
    first_locations: dict[str, Owner | int] = {}
    for action, owner in owners:
        if action.fairness is y.Fairness.NONE:
            continue
        location = _locate_owner(ownership, action, owner)
        constraint = action.owed or action.name  # `owed` is set if several actions share one
        first_location = first_locations.setdefault(constraint, location)
        if location is Extent.SEVERAL or location != first_location:
            return action
    return None


def _locate_owner(ownership: Ownership, action: y.Action, owner: Owner) -> Owner | int:
    """Say how the fairness constraint of an action determines the subsystem of its steps.

    An action has one constraint for each value of the names in `action.key`. Return the position of the
    name that is the `owner`, or the owner itself if it is constant. Return `SEVERAL` if one constraint
    covers the steps of several subsystems.
    """
    if isinstance(owner, Extent | x.Lit):
        return owner

    values: dict[str, x.Expr] = {p.name: x.Local(p.name, p.type) for p in action.params}
    values.update(inline_names(action).names)
    for position, name in enumerate(action.key):
        if ownership.find_owner(values[name]) == owner:
            return position
    return Extent.SEVERAL


def assume(premise: x.Expr, formula: f.Formula, *, otherwise: bool = True) -> f.Formula:
    """Return a formula that is the given one where a constant premise holds, and else is `otherwise`.

    Unlike an implication, it keeps its form, for which the search may have a faster method.
    """
    match formula:
        case f.Now(condition):
            return f.Now(implies(premise, condition) if otherwise else conj(premise, condition))
        case f.Not(inner):
            return f.Not(assume(premise, inner, otherwise=not otherwise))
        case f.Always(inner) | f.Eventually(inner) | f.Next(inner):
            return type(formula)(assume(premise, inner, otherwise=otherwise))
        case _:
            left = assume(premise, formula.left, otherwise=otherwise)
            right = assume(premise, formula.right, otherwise=otherwise)
            return type(formula)(left, right)
