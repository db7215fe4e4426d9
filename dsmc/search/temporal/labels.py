"""Translates the labels that the engines give to steps into the numbers of a `Graph`."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from typing import NamedTuple

from dsmc.backends import flows
from dsmc.backends.fairness import decode_tag, find_strong_groups, split_tag
from dsmc.engine.liveness.state_graph import (
    ALL_BACKLOGS,
    FIRST_BACKLOG,
    LOSSES,
    NO_SUPPLY,
    UNFAIR,
    Constraint,
    Flow,
)
from dsmc.ir.system import System


class Label(NamedTuple):
    """What an edge says about its step. Each engine identifies backlogs in its own way."""

    constraint: Constraint | None
    drained: Hashable = NO_SUPPLY
    fed: Hashable = NO_SUPPLY


class LabelTable(NamedTuple):
    """The fields of a `Graph` that describe its labels."""

    constraints: list[Constraint | None]
    strong: list[bool]
    flows: list[Flow]


def read_tag(system: System, tag: int) -> Label:
    """Return the label for which generated C uses a tag."""
    if not system.has_backlogs:
        return Label(decode_tag(system, tag))
    own_tag, drained, fed = split_tag(tag)
    constraint = None if own_tag is None else decode_tag(system, own_tag)
    return Label(constraint, drained, fed)


def read_log(constraint: Constraint | None, log: Iterable[object]) -> list[Label]:
    """Return the labels of a step of generated Python, given the marks that it has logged.

    A step that feeds several backlogs becomes parallel edges, as in `runtime/model/flows.h`.
    """
    drained: Hashable = NO_SUPPLY
    fed: list[Hashable] = []
    for entry in log:  # it also has the numbers of failed assertions
        match entry:
            case (flows.DRAINS, *message):
                drained = tuple(message)
            case (flows.DRAINS_LOSSES, _):
                drained = LOSSES
            case (flows.FEEDS, *message):
                fed.append(tuple(message))
            case (flows.FEEDS_ALL, _):
                fed.append(ALL_BACKLOGS)
    return [Label(constraint, drained, backlog) for backlog in fed or [NO_SUPPLY]]


def tabulate_labels(system: System, labels: Sequence[Label]) -> LabelTable:
    """Describe the labels of a graph, which are given in the order of their numbers."""
    constraints = [label.constraint for label in labels]
    strong_groups = find_strong_groups(system)
    # A constraint begins with the name of its group of actions.
    strong = [bool(constraint and constraint[0] in strong_groups) for constraint in constraints]
    return LabelTable(constraints, strong, _number_flows(labels) if system.has_backlogs else [])


def _number_flows(labels: Sequence[Label]) -> list[Flow]:
    supplies: dict[Hashable, int] = {number: number for number in range(FIRST_BACKLOG)}
    first_labels: dict[Constraint | None, int] = {None: UNFAIR}
    return [
        Flow(
            constraint=first_labels.setdefault(label.constraint, number),
            drained=supplies.setdefault(label.drained, len(supplies)),
            fed=supplies.setdefault(label.fed, len(supplies)),
        )
        for number, label in enumerate(labels)
    ]
