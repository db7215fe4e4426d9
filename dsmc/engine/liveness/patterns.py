"""The common forms of temporal properties, whose violations are found without a Büchi automaton."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen
from dsmc.engine.liveness.fairness import Fairness, find_fair_components
from dsmc.engine.liveness.lasso import CycleResult, find_lasso
from dsmc.engine.liveness.ltl import ALWAYS_SET, FALSE, TRUE, And, Fact, Normal, Release, Until
from dsmc.engine.liveness.paths import BreadthFirstTree, Path
from dsmc.engine.liveness.state_graph import Edge, Graph


class ViolationPattern(Frozen):
    """The runs that satisfy `◇(trigger ∧ □pending) ∧ □◇r` for each `r` in `recurring`.

    Each field is a set of fact bits. Without a trigger, `pending` holds from the initial state on.
    For example, `p leads to q` is violated with the trigger `p` while `not q` is pending.
    """

    trigger: int | None
    pending: int
    recurring: tuple[int, ...] = ()


def match_pattern(negated: Normal) -> ViolationPattern | None:
    """Return the pattern that is equivalent to a negated property, if there is one."""
    match negated:
        case Release(Fact(FALSE.bits), Fact(pending)):  # □pending, the negation of `eventually`
            return ViolationPattern(None, pending)
        case Until(Fact(TRUE.bits), And(Fact(trigger), Release(Fact(FALSE.bits), Fact(pending)))):
            return ViolationPattern(trigger, pending)  # ◇(trigger ∧ □pending), that of `leads to`
        case _:
            return _match_suffix_pattern(negated)


def _match_suffix_pattern(negated: Normal) -> ViolationPattern | None:
    """Match `◇□p`, `□◇p` and their conjunctions, which depend on no finite prefix of a run."""
    match negated:
        case Until(Fact(TRUE.bits), Release(Fact(FALSE.bits), Fact(pending))):
            return ViolationPattern(pending, pending)  # ◇□pending
        case Release(Fact(FALSE.bits), Until(Fact(TRUE.bits), Fact(recurring))):
            return ViolationPattern(ALWAYS_SET, ALWAYS_SET, (recurring,))  # □◇recurring
        case And(left, right):
            first = _match_suffix_pattern(left)
            second = _match_suffix_pattern(right)
            if first is None or second is None:
                return None
            pending = first.pending | second.pending
            return ViolationPattern(pending, pending, first.recurring + second.recurring)
        case _:
            return None


def search_pattern(
    graph: Graph, reachable: BreadthFirstTree, pattern: ViolationPattern
) -> CycleResult:
    """Look for a fair lasso that matches a pattern, given the tree of the graph's reachable nodes."""
    pending = _search_pending(graph, reachable, pattern)

    def get_stem(node: int) -> Path:
        from_trigger = pending.get_path(node)
        return reachable.get_path(from_trigger.nodes[0]).join(from_trigger)

    components = find_fair_components(
        [node for node in pending.nodes if node not in graph.unexpanded],
        graph.list_edges_with_stuttering,
        Fairness.from_graph(graph, pattern.recurring),
    )
    # A trigger may lie beyond any unexpanded node, not only beyond a pending one.
    relevant = pending if pattern.trigger is None else reachable
    is_open = any(node in graph.unexpanded for node in relevant.nodes)
    return CycleResult(find_lasso(pending.nodes, get_stem, components), is_open, graph)


def _search_pending(
    graph: Graph, reachable: BreadthFirstTree, pattern: ViolationPattern
) -> BreadthFirstTree:
    """Return the nodes that a run reaches from a trigger while the `pending` facts stay true."""
    facts = graph.facts
    pending = pattern.pending
    at_root = pending | (pattern.trigger or 0)
    roots = []
    for node, depth in zip(reachable.nodes, reachable.depths, strict=True):
        if pattern.trigger is None and depth > 0:
            continue  # without a trigger, the facts must be pending from an initial state on
        if facts[node] & at_root == at_root:
            roots.append((node, depth))

    def list_pending_edges(node: int) -> Iterator[Edge]:
        return (edge for edge in graph.list_edges(node) if facts[edge[0]] & pending == pending)

    return BreadthFirstTree(roots, list_pending_edges)
