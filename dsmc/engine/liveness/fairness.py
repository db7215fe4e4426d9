"""Weak and strong fairness of cycles, and the strongly connected components that have a fair cycle.

A component satisfies a weak constraint if the constraint is taken inside it or disabled somewhere.
It satisfies a strong one if that is taken inside it or disabled everywhere. Otherwise the nodes that
enable the strong constraint are removed, and the rest is decomposed again (Emerson and Lei, 1987).

In an abstraction of unbounded channels, a backlog is finite: a run that drains one infinitely often also
feeds it infinitely often (Pnueli, Xu and Zuck, 2002). So the edges that drain a supply which no edge of
their component feeds are removed in the same way. They still enable their constraints, since a message
can be delivered for as long as it is in flight. docs/design/backlogs.md has the argument.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import TypeAlias, assert_never

from dsmc.base.frozen import Frozen
from dsmc.base.scc import find_components
from dsmc.engine.liveness.paths import Path, find_shortest_path
from dsmc.engine.liveness.state_graph import (
    ALL_BACKLOGS,
    LOSSES,
    NO_SUPPLY,
    UNFAIR,
    Edge,
    Flow,
    Graph,
    Successors,
)

#: Tests whether a node belongs to a set that a cycle must visit (generalised Büchi acceptance).
AcceptanceSet: TypeAlias = Callable[[int], bool]


class Visit(Frozen):
    """The cycle must visit the acceptance set with this index."""

    index: int


class Take(Frozen):
    """The cycle must take a step of this strong constraint."""

    label: int


class TakeOrDisable(Frozen):
    """The cycle must take a step of this weak constraint, or visit a node that disables it."""

    label: int


class Feed(Frozen):
    """The cycle must feed this supply, because it drains it."""

    supply: int


class Return(Frozen):
    """The cycle must return to this node."""

    node: int


#: Something that a path must still do to become a fair cycle.
Requirement: TypeAlias = Visit | Take | TakeOrDisable | Feed | Return


class Fairness(Frozen):
    """The conditions on the cycle of a counterexample: fairness constraints and acceptance sets."""

    #: Returns the labels of the constraints that are enabled in a node.
    find_enabled: Callable[[int], set[int]]
    #: For each label, whether its constraint is strong instead of weak.
    strong: Sequence[bool]
    acceptance: Sequence[AcceptanceSet] = ()
    #: See `Graph`.
    flows: Sequence[Flow] = ()

    @classmethod
    def from_graph(cls, graph: Graph, recurring: Sequence[int] = ()) -> Fairness:
        """Return the constraints of a graph. A cycle must also visit each `recurring` fact bit."""

        def select(bits: int) -> AcceptanceSet:
            return lambda node: bool(graph.facts[node] & bits)

        return cls(
            graph.find_enabled, graph.strong, [select(bits) for bits in recurring], graph.flows
        )

    def get_flow(self, label: int) -> Flow:
        """Return the meaning of a label."""
        return self.flows[label] if self.flows and label != UNFAIR else Flow(label)

    def find_taken(self, labels: set[int]) -> set[int]:
        """Return the constraints that the edges with some labels satisfy."""
        return {self.get_flow(label).constraint for label in labels} if self.flows else labels

    def find_exhausted(self, labels: Iterable[int]) -> set[int]:
        """Return the supplies that the edges with some labels drain, but do not feed."""
        if not self.flows:
            return set()
        flows = [self.get_flow(label) for label in labels]
        drained = {flow.drained for flow in flows} - {NO_SUPPLY}
        fed = {flow.fed for flow in flows}
        return drained & {LOSSES} if ALL_BACKLOGS in fed else drained - fed

    def list_unmet(self, cycle: Path) -> list[Requirement]:
        """Return what a path lacks to be fair and accepting when it is repeated forever."""
        unmet: list[Requirement] = [
            Visit(index)
            for index, is_accepting in enumerate(self.acceptance)
            if not any(map(is_accepting, cycle.nodes))
        ]
        enabled_at = [self.find_enabled(node) for node in cycle.nodes]
        for label in set[int]().union(*enabled_at) - self.find_taken(set(cycle.labels)):
            if self.strong[label]:
                unmet.append(Take(label))
            elif all(label in enabled for enabled in enabled_at):
                unmet.append(TakeOrDisable(label))
        unmet += map(Feed, self.find_exhausted(cycle.labels))
        return unmet

    def is_met_by(self, requirement: Requirement, target: int, label: int) -> bool:
        """Return whether the edge with this target and label meets a requirement."""
        flow = self.get_flow(label)
        match requirement:
            case Visit(index):
                return self.acceptance[index](target)
            case Take(required):
                return flow.constraint == required
            case TakeOrDisable(required):
                return flow.constraint == required or required not in self.find_enabled(target)
            case Feed(supply):
                return flow.feeds(supply)
            case Return(node):
                return target == node
            case _:
                assert_never(requirement)


class FairComponent(Frozen):
    """A strongly connected set of nodes in which a cycle through all edges is fair and accepting."""

    nodes: set[int]
    successors: Successors
    fairness: Fairness

    def find_path(self, start: int, requirements: Sequence[Requirement]) -> Path:
        """Return a shortest non-empty path within the component that meets any one requirement."""

        def list_inner_edges(node: int) -> Iterator[Edge]:
            return (edge for edge in self.successors(node) if edge[0] in self.nodes)

        def meets_any(target: int, label: int) -> bool:
            return any(self.fairness.is_met_by(needed, target, label) for needed in requirements)

        path = find_shortest_path(start, list_inner_edges, meets_any)
        assert path is not None, "a fair component meets every requirement"
        return path

    def can_stutter(self, node: int) -> bool:
        """Return whether stuttering in a node forever is a fair and accepting cycle."""
        return (
            (node, UNFAIR) in self.successors(node)
            and not self.fairness.find_enabled(node)
            and all(is_accepting(node) for is_accepting in self.fairness.acceptance)
        )


def find_fair_components(
    nodes: Collection[int], successors: Successors, fairness: Fairness
) -> Iterator[FairComponent]:
    """Yield the maximal fair components of the subgraph that some nodes induce."""
    subgraphs = [(nodes, set[int]())]
    while subgraphs:
        subgraph, removed = subgraphs.pop()
        edges = _remove_drains(successors, removed, fairness)
        for component in _split_subgraph(subgraph, edges):
            members = set(component)
            labels = {label for n in component for to, label in edges(n) if to in members}
            is_accepting = all(any(map(accepts, component)) for accepts in fairness.acceptance)
            if not labels or not is_accepting:  # without an inner edge, it has no cycle
                continue

            starved = _find_starved(component, fairness.find_taken(labels), fairness)
            if not all(fairness.strong[label] for label in starved):
                continue
            exhausted = fairness.find_exhausted(labels)
            if starved or exhausted:
                rest = [n for n in component if starved.isdisjoint(fairness.find_enabled(n))]
                subgraphs.append((rest, removed | exhausted))
            else:
                yield FairComponent(members, edges, fairness)


def _split_subgraph(nodes: Collection[int], successors: Successors) -> Iterator[list[int]]:
    """Return the strongly connected components of the subgraph that some nodes induce."""
    members = set(nodes)

    def list_targets(node: int) -> list[int]:
        return [target for target, _ in successors(node) if target in members]

    return find_components(nodes, list_targets)


def _remove_drains(successors: Successors, supplies: set[int], fairness: Fairness) -> Successors:
    """Return a successor function without the edges that drain some supplies."""

    def list_edges(node: int) -> Iterator[Edge]:
        for target, label in successors(node):
            if fairness.get_flow(label).drained not in supplies:
                yield target, label

    return list_edges if supplies else successors


def _find_starved(component: list[int], taken: set[int], fairness: Fairness) -> set[int]:
    """Return the constraints never `taken` in a component, though enabled somewhere (if strong) or
    everywhere (if weak).
    """
    if len(component) == 1:  # the common case
        return fairness.find_enabled(component[0]) - taken
    enabled_in = Counter(label for node in component for label in fairness.find_enabled(node))
    return {
        label
        for label in enabled_in.keys() - taken
        if fairness.strong[label] or enabled_in[label] == len(component)
    }
