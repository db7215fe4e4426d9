"""Finds the nodes of a state graph from which work can no longer make a condition true."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from typing import NamedTuple, Protocol, Self, TypeVar

from dsmc.base.frozen import Frozen
from dsmc.base.limits import polled
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.liveness.state_graph import Edge, Graph

# ---------------------------------------------------------------- analysis
# Says what one state graph shows about the stuck states of a condition.
#
# A state is *stuck* if no sequence of work steps leads from it to a state in which the condition is true.
# A backward search from those states finds all that are not stuck.
#
# The graph may be partial, and it may merge identical messages, so that a receipt can leave a *copy* in
# flight. Each answer therefore gives the other one the benefit of the doubt:
#
# * A node is stuck only if a real run reaches it, and neither copies nor unexpanded nodes offer a way out.
# * No node is stuck only if every one has a way out without copies.
# * A condition can be made true *for good* only if, besides, no cycle of work and copies has it both true and
#   false. A way out leaves the further copies in flight, and to receive them is work too.


class EdgeLabels(NamedTuple):
    """The labels of a graph's edges, by what their steps mean."""

    work: frozenset[int]
    copies: frozenset[int]
    requests: frozenset[int]
    #: Those of all steps that the spec allows, including faults. An abstraction has added the others.
    real: frozenset[int]
    #: For each kind of message that may never repeat, those of the steps that invent a copy of it.
    presumed: Mapping[str, set[int]] = {}


class GraphAnswer(NamedTuple):
    """What a graph shows about one condition. A loop is a list of labels, and empty if there is none."""

    #: The nodes of a shortest real path to a stuck node, if there is one.
    stuck_path: list[int]
    #: Whether work without copies leads from every node to the condition or to an unexpanded node.
    can_always_escape: bool
    #: Whether work and faults together can keep the condition false forever, as when every retry is lost.
    can_fail_forever: bool
    #: A loop of work on which the condition is false.
    failing_loop: list[int]
    #: Whether there is an expanded node from which the graph shows no way to the condition.
    has_hopeless_node: bool
    #: A shortest real path into a loop of such nodes. In a partial graph, that is the likeliest to be stuck.
    suspect_path: list[int]
    #: A loop of work after which the condition can never stay true.
    unsettled_loop: list[int]
    #: Whether the graph shows a way from every expanded node to one in which the condition stays true.
    can_always_settle: bool
    #: Whether the graph has copies, and a cycle of work and copies on which the condition is true and false.
    #: `can_always_settle` then proves nothing, since a real state may have more copies than its node.
    may_alternate: bool
    #: Kinds of message without whose invented copies no run reaches a node that lacks a way out.
    misleading: frozenset[str] = frozenset()


def analyse_goals(
    paths: Reachability, labels: EdgeLabels, predicates: Iterable[int]
) -> GraphAnswer:
    """Examine each goal of a property by itself. A state is stuck if it is stuck for any of them."""
    answers = [_analyse_condition(paths, labels, predicate) for predicate in predicates]
    return GraphAnswer(
        stuck_path=_choose_shortest(answer.stuck_path for answer in answers),
        can_always_escape=all(answer.can_always_escape for answer in answers),
        can_fail_forever=any(answer.can_fail_forever for answer in answers),
        failing_loop=_choose_shortest(answer.failing_loop for answer in answers),
        has_hopeless_node=any(answer.has_hopeless_node for answer in answers),
        suspect_path=_choose_shortest(answer.suspect_path for answer in answers),
        unsettled_loop=_choose_shortest(answer.unsettled_loop for answer in answers),
        can_always_settle=all(answer.can_always_settle for answer in answers),
        may_alternate=any(answer.may_alternate for answer in answers),
        misleading=frozenset(kind for answer in answers for kind in answer.misleading),
    )


def _choose_shortest(paths: Iterable[list[int]]) -> list[int]:
    """An empty list means that none was found, so it is chosen last."""
    return min(filter(None, paths), key=len, default=[])


def _analyse_condition(paths: Reachability, labels: EdgeLabels, predicate: int) -> GraphAnswer:
    """Examine the state predicate with a number. Where it is undefined, it counts as false."""
    false = paths.select(may_be(predicate, False))
    expanded = ~paths.unexpanded
    ways_out = ~false | paths.unexpanded

    stuck = ~paths.find_ancestors(ways_out, labels.work | labels.copies)
    doubtful = ~paths.find_ancestors(ways_out, labels.work)
    hopeless = ~paths.find_ancestors(~false, labels.work)
    hopeless_loops = paths.find_endless(hopeless, labels.work)

    settled = ~paths.find_ancestors(false, labels.work)
    settling = paths.find_ancestors(settled & expanded, labels.work)
    unsettled = ~paths.find_ancestors(settling | paths.unexpanded, labels.work)

    # Without copies the graph is exact, so a cycle does no harm if work can leave it.
    follow_all_work = partial(paths.find_ancestors, labels=labels.work | labels.copies)
    may_alternate = bool(labels.copies) and can_alternate(~false, false, follow_all_work)
    return GraphAnswer(
        stuck_path=paths.find_path(stuck, labels.real),
        can_always_escape=not doubtful,
        can_fail_forever=bool(paths.find_endless(false, labels.real - labels.requests)),
        failing_loop=find_loop(paths, false, labels.work),
        has_hopeless_node=bool(hopeless & expanded),
        suspect_path=paths.find_path(hopeless_loops, labels.real),
        unsettled_loop=find_loop(paths, unsettled, labels.work),
        can_always_settle=not (expanded & ~settling),
        may_alternate=may_alternate,
        misleading=_find_misleading(paths, doubtful, labels.presumed),
    )


class _Intersectable(Protocol):
    def __and__(self, other: Self, /) -> Self: ...


_Nodes = TypeVar("_Nodes", bound=_Intersectable)


def can_alternate(
    first: _Nodes, second: _Nodes, find_ancestors: Callable[[_Nodes], _Nodes]
) -> bool:
    """Return whether some strongly connected component has a node of each of two sets.

    It drops the nodes of each set that do not lead to the other one, until none is left or all do.
    """
    while first:
        second &= find_ancestors(first)
        returning = first & find_ancestors(second)
        if returning == first:
            return True
        first = returning
    return False


def _find_misleading(
    paths: Reachability, doubtful: NodeSet, presumed: Mapping[str, set[int]]
) -> frozenset[str]:
    """Return a minimal set of kinds without whose invented copies no path reaches a doubtful node, if any."""
    if not (doubtful and presumed):
        return frozenset()
    allowed = set(range(len(paths.graph.constraints))).difference(*presumed.values())
    if paths.find_path(doubtful, allowed):
        return frozenset()

    misleading = set()
    for kind, copies in sorted(presumed.items()):
        if paths.find_path(doubtful, allowed | copies):
            misleading.add(kind)
        else:
            allowed |= copies
    return frozenset(misleading)


def find_loop(paths: Reachability, nodes: NodeSet, labels: Collection[int]) -> list[int]:
    """Return the labels along some cycle among the nodes, or an empty list."""
    return [label for _, label in find_cycle(paths, nodes, labels)]


def find_cycle(paths: Reachability, nodes: NodeSet, labels: Collection[int]) -> list[Edge]:
    """Return the edges of some cycle among the nodes, or an empty list."""
    endless = paths.find_endless(nodes, labels)
    if not endless:
        return []

    node = endless.first
    positions: dict[int, int] = {}
    taken: list[Edge] = []
    while node not in positions:
        positions[node] = len(taken)
        edges = paths.graph.list_edges(node)
        node, label = next((to, label) for to, label in edges if to in endless and label in labels)
        taken.append((node, label))
    return taken[positions[node] :]


# ---------------------------------------------------------------- reachability
# Reachability along the edges with certain labels. `runtime/liveness/reachability.c` is its twin in C.

_NEGATION = bytes.maketrans(b"\0\1", b"\1\0")


class NodeSet(Frozen):
    """A set of nodes, as one byte for each node of a graph. Its operations are fast on millions of them."""

    flags: bytes

    def __bool__(self) -> bool:
        return 1 in self.flags

    def __contains__(self, node: int) -> bool:
        return bool(self.flags[node])

    def __invert__(self) -> NodeSet:
        return NodeSet(self.flags.translate(_NEGATION))

    def __and__(self, other: NodeSet) -> NodeSet:
        return ~(~self | ~other)

    def __or__(self, other: NodeSet) -> NodeSet:
        union = int.from_bytes(self.flags) | int.from_bytes(other.flags)
        return NodeSet(union.to_bytes(len(self.flags)))

    @property
    def first(self) -> int:
        """The lowest node of a set that is not empty."""
        return self.flags.index(1)


class Reachability(Protocol):
    """Questions about the paths of a graph. A path uses only edges that have one of the given labels."""

    graph: Graph
    unexpanded: NodeSet

    def select(self, fact: int) -> NodeSet:
        """Return the nodes that have a fact."""

    def find_ancestors(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """Return some nodes, and all from which a path leads to one of them."""

    def find_endless(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """Return those of some nodes from which a path can stay among them forever."""

    def find_path(self, goals: NodeSet, labels: Collection[int]) -> list[int]:
        """Return the nodes of a shortest path from an initial node to a goal, or an empty list."""


class PythonReachability:
    """The `Reachability` of the Python engine."""

    def __init__(self, graph: Graph) -> None:
        self.graph = graph
        self._nodes = range(graph.size)
        self.unexpanded = NodeSet(bytes(node in graph.unexpanded for node in self._nodes))
        #: The source and the label of the edges into each node.
        self._incoming: list[list[tuple[int, int]]] = [[] for _ in self._nodes]
        for source in polled(self._nodes):
            for target, label in graph.list_edges(source):
                self._incoming[target].append((source, label))

    def select(self, fact: int) -> NodeSet:
        """See `Reachability`."""
        return NodeSet(bytes(bool(facts & fact) for facts in self.graph.facts))

    def find_ancestors(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """See `Reachability`."""
        found = bytearray(nodes.flags)
        queue = [node for node in self._nodes if found[node]]
        for node in polled(queue):
            for source, label in self._incoming[node]:
                if not found[source] and label in labels:
                    found[source] = True
                    queue.append(source)
        return NodeSet(bytes(found))

    def find_endless(self, nodes: NodeSet, labels: Collection[int]) -> NodeSet:
        """See `Reachability`. It removes dead ends until none is left."""
        kept = bytearray(nodes.flags)
        edges_left = {}
        for node in polled(filter(kept.__getitem__, self._nodes)):
            edges = self.graph.list_edges(node)
            edges_left[node] = sum(kept[target] for target, label in edges if label in labels)

        dead_ends = [node for node, count in edges_left.items() if not count]
        for node in polled(dead_ends):
            kept[node] = False
            for source, label in self._incoming[node]:
                if kept[source] and label in labels:
                    edges_left[source] -= 1
                    if not edges_left[source]:
                        dead_ends.append(source)
        return NodeSet(bytes(kept))

    def find_path(self, goals: NodeSet, labels: Collection[int]) -> list[int]:
        """See `Reachability`."""
        parents = {node: node for node in self.graph.initial}
        queue = list(parents) if goals else []
        for node in polled(queue):
            if node in goals:
                path = [node]
                while parents[path[-1]] != path[-1]:
                    path.append(parents[path[-1]])
                return path[::-1]
            for target, label in self.graph.list_edges(node):
                if target not in parents and label in labels:
                    parents[target] = node
                    queue.append(target)
        return []
