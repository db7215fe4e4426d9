"""The state graph for liveness checking. Its edges are labelled with fairness constraints."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.base.plurals import many
from dsmc.engine.machine import State

#: The label of a step that has no fairness constraint.
UNFAIR = -1

#: The target of a step, and its label.
Edge: TypeAlias = tuple[int, int]
#: Returns the edges that leave a node.
Successors: TypeAlias = Callable[[int], Iterable[Edge]]
#: A fairness constraint: the name of its group of actions, followed by the values of its key.
Constraint: TypeAlias = tuple[object, ...]


class Graph(Frozen):
    """A state graph in compressed sparse row form. Nodes and labels are numbered from 0.

    The edges of node `n` are at the positions `first[n]` to `first[n + 1]` of `targets` and
    `labels`. Steps that change nothing are omitted, unless the system is reduced.
    """

    initial: Sequence[int]
    first: Sequence[int]
    targets: Sequence[int]
    labels: Sequence[int]
    #: For each label, whether its fairness constraint is strong instead of weak.
    strong: Sequence[bool]
    #: For each node, the values of the state predicates as bits (see `ltl.may_be`).
    facts: Sequence[int]
    #: The nodes that may have more successors than the graph shows.
    unexpanded: Container[int] = frozenset()
    #: The state of each node and the constraint of each label. By default, a node is its own state.
    get_state: Callable[[int], State] = lambda node: node
    constraints: Sequence[Constraint] = ()
    #: Why nodes are unexpanded, unless they are beyond `explore while`: a limit, or a range error.
    stopped: str = ""
    has_range_error: bool = False

    @property
    def size(self) -> int:
        """The number of nodes."""
        return len(self.facts)

    def describe_size(self) -> str:
        """Say how many states and steps the graph has."""
        return f"{many(self.size, 'state')} and {many(len(self.targets), 'step')}"

    def list_edges(self, node: int) -> Iterable[Edge]:
        """Return the edges that leave a node."""
        start = self.first[node]
        end = self.first[node + 1]
        return zip(self.targets[start:end], self.labels[start:end], strict=True)

    def list_edges_with_stuttering(self, node: int) -> list[Edge]:
        """Return the edges that leave a node, and the self-loop of a run that stutters there."""
        return [*self.list_edges(node), (node, UNFAIR)]

    def find_enabled(self, node: int) -> set[int]:
        """Return the labels of the fairness constraints that are enabled in a node."""
        return set(self.labels[self.first[node] : self.first[node + 1]]) - {UNFAIR}
