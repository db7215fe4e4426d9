"""Finds the variants of a job in which the large roles have three nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from dsmc.base.frozen import Node
from dsmc.frontend.project import Job
from dsmc.frontend.quantities import find_node_counts, list_names
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.numbers import Numbers
from dsmc.frontend.variants import derive

#: The fewest nodes among which two majorities differ.
FEW_NODES = 3


class Resizing(NamedTuple):
    """New values for the constants that set the sizes of roles, and in proportion for those that may
    be quorums.
    """

    sizes: dict[str, int]
    quorums: dict[str, int]


def plan_resizing(job: Job, choices: Mapping[str, Sequence[int]]) -> Resizing:
    """Choose among the rising values of each constant. A size like `3 * F + 1` stops above three."""
    items: list[Node] = [*list_items(job.files, job.instance)]
    numbers = Numbers(job.files, job.instance)
    large = _list_large_roles(job, numbers)
    sizes: dict[str, int] = {}

    def count_most(values: Mapping[str, int], roles: Sequence[str]) -> int:
        other = derive(job, constants=(f"{name}={value}" for name, value in values.items())).job
        counts = (r.size for r in Numbers(other.files, other.instance).roles if r.name in roles)
        return max(counts, default=FEW_NODES)

    for name, values in choices.items():
        if roles := [one.node.name.text for one in large if name in one.constants]:
            allowed = range(FEW_NODES, count_most(sizes, roles))
            fitting = (v for v in values if count_most({**sizes, name: v}, roles) in allowed)
            sizes[name] = next(fitting, values[-1])
    resized = count_most(sizes, [one.node.name.text for one in large if one.constants])
    ratio = resized / max((one.size for one in large), default=FEW_NODES)
    counts = find_node_counts(items, set(sizes)) - sizes.keys()
    quorums = {
        name: min(values, key=lambda value: (abs(value - ratio * values[-1]), -value))
        for name, values in choices.items()
        if name in counts
    }
    return Resizing(sizes, quorums)


def list_fixed_roles(job: Job) -> list[ast.Role]:
    """Return the large roles whose sizes no constant sets."""
    large = _list_large_roles(job, Numbers(job.files, job.instance))
    return [one.node for one in large if not one.constants]


class _LargeRole(NamedTuple):
    node: ast.Role
    size: int
    #: The constants on which its size depends.
    constants: set[str]


def _list_large_roles(job: Job, numbers: Numbers) -> list[_LargeRole]:
    sizes = {role.name: role.size for role in numbers.roles}
    return [
        _LargeRole(item, size, set().union(*map(numbers.needs, list_names([item.count]))))
        for item in list_items(job.files, job.instance)
        if isinstance(item, ast.Role) and item.count and (size := sizes[item.name.text]) > FEW_NODES
    ]
