"""Numbers the fairness constraints of a system. Generated C tags each step with such a number."""

from __future__ import annotations

import functools
import math

from dsmc.backends.acting import labels
from dsmc.backends.codec import is_scalar, low
from dsmc.base.frozen import Frozen
from dsmc.engine.liveness.state_graph import Constraint
from dsmc.ir import types as t
from dsmc.ir.system import Action, Fairness, System
from dsmc.ir.types import Type

#: Larger tags could collide with the tag of a step that has no fairness constraint.
_MAX_TAGS = 1 << 63
#: In a system with backlogs, a tag also holds two numbers below this one (see `split_tag`).
SUPPLIES = 1 << 20


class Key(Frozen):
    """A scalar parameter that distinguishes the constraints of a group, with `size` values."""

    name: str
    type: Type
    size: int


class ConstraintGroup(Frozen):
    """The constraints that share a name. Their tags start at `first`; the last key varies fastest."""

    name: str
    first: int
    keys: tuple[Key, ...]

    @property
    def count(self) -> int:
        """The number of constraints in the group."""
        return math.prod(key.size for key in self.keys)

    def decode(self, tag: int) -> Constraint:
        """Return the constraint of a tag, as the Python engine represents it."""
        rest = tag - self.first
        values = []
        for key in reversed(self.keys):
            rest, rank = divmod(rest, key.size)
            values.append(rank + low(key.type))
        return (self.name, *reversed(values))


def get_group_name(action: Action) -> str:
    """Return the name of the group of constraints that an action's steps satisfy."""
    return action.owed or action.name


def find_strong_groups(system: System) -> set[str]:
    """Return the names of the groups whose constraints are strong."""
    return {get_group_name(a) for a in system.actions if a.fairness is Fairness.STRONG}


@functools.lru_cache(8)
def list_groups(system: System) -> tuple[ConstraintGroup, ...] | None:
    """Assign tags to all constraints. Return None if a key is not scalar, or there are too many."""
    groups: dict[str, ConstraintGroup] = {}
    first = 0
    limit = _MAX_TAGS // SUPPLIES**2 if system.has_backlogs else _MAX_TAGS
    for action in system.actions:
        name = get_group_name(action)
        if action.fairness is Fairness.NONE or name in groups:
            continue
        keys = _list_keys(action)
        if keys is None:
            return None
        groups[name] = ConstraintGroup(name, first, keys)
        first += groups[name].count
        if first >= limit:
            return None
    return tuple(groups.values())


def _list_keys(action: Action) -> tuple[Key, ...] | None:
    """Return the keys of an action's constraints, or None if one is not a finite scalar."""
    types = dict(labels(action))
    keys = []
    for name in action.key:
        of = types[name]
        size = t.size(of) if t.fixed(of) and is_scalar(of) else None
        if size is None:
            return None
        keys.append(Key(name, of, size))
    return tuple(keys)


def split_tag(tag: int) -> tuple[int | None, int, int]:
    """Split a tag of `model/flows.h`: that of its constraint, if any, what it drains and what it feeds."""
    rest, fed = divmod(tag, SUPPLIES)
    group, drained = divmod(rest, SUPPLIES)
    return (group - 1 if group else None), drained, fed


def decode_tag(system: System, tag: int) -> Constraint:
    """Return the constraint for which generated C uses a tag."""
    groups = list_groups(system) or ()
    return next(g for g in groups if g.first <= tag < g.first + g.count).decode(tag)
