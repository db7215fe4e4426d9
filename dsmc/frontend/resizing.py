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
    """Choose among the rising values of each constant, of which the last is its current one."""
    items: list[Node] = [*list_items(job.files, job.instance)]
    large = _list_large_roles(job)
    sizes = _choose_sizes(job, choices, large)

    resized = [role.node.name.text for role in large if role.constants]
    largest_before = max((role.size for role in large), default=FEW_NODES)
    ratio = _measure_largest(job, sizes, resized) / largest_before
    node_counts = find_node_counts(items, set(sizes)) - sizes.keys()
    quorums = {
        name: _find_nearest(values, ratio * values[-1])
        for name, values in choices.items()
        if name in node_counts
    }
    return Resizing(sizes, quorums)


def _choose_sizes(
    job: Job, choices: Mapping[str, Sequence[int]], large: Sequence[_LargeRole]
) -> dict[str, int]:
    """Give each constant the lowest value that shrinks its roles. `3 * F + 1` stops above three nodes."""
    sizes: dict[str, int] = {}
    for name, values in choices.items():
        roles = [role.node.name.text for role in large if name in role.constants]
        if not roles:
            continue
        largest = _measure_largest(job, sizes, roles)
        sizes[name] = values[-1]
        for value in values:
            if FEW_NODES <= _measure_largest(job, {**sizes, name: value}, roles) < largest:
                sizes[name] = value
                break
    return sizes


def _measure_largest(job: Job, constants: Mapping[str, int], roles: Sequence[str]) -> int:
    """Return the size that the largest of some roles has with other values for some constants."""
    variant = derive(job, constants=(f"{name}={value}" for name, value in constants.items())).job
    numbers = Numbers(variant.files, variant.instance)
    return max((role.size for role in numbers.roles if role.name in roles), default=FEW_NODES)


def _find_nearest(values: Sequence[int], target: float) -> int:
    """Return the value that is nearest to a target, or the larger of two."""
    return min(values, key=lambda value: (abs(value - target), -value))


def list_fixed_roles(job: Job) -> list[ast.Role]:
    """Return the large roles whose sizes no constant sets."""
    return [role.node for role in _list_large_roles(job) if not role.constants]


class _LargeRole(NamedTuple):
    node: ast.Role
    size: int
    #: The constants on which its size depends.
    constants: set[str]


def _list_large_roles(job: Job) -> list[_LargeRole]:
    numbers = Numbers(job.files, job.instance)
    sizes = {role.name: role.size for role in numbers.roles}
    large = []
    for item in list_items(job.files, job.instance):
        if isinstance(item, ast.Role) and item.count and sizes[item.name.text] > FEW_NODES:
            names = list_names([item.count])
            constants = {constant for name in names for constant in numbers.needs(name)}
            large.append(_LargeRole(item, sizes[item.name.text], constants))
    return large
