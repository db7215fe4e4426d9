"""Decides by brute force whether work can always make a condition true *for good*.

A state is *settled* if no work leads from it to a state in which the condition is false. A design is
unsettled if it reaches a state from which no work leads to a settled one.

Messages may pile up, so this uses the graph of `backlogs.build_counted`, and merges nothing. A real state
has at least the messages of its node, and further messages disable no step. So it can follow each path that
takes a pile for no larger than it must be. All its work follows some path of the graph.
"""

from __future__ import annotations

from collections import defaultdict

from dsmc.base.frozen import replace
from dsmc.frontend.lower import lower
from dsmc.frontend.lower.work_steps import label_steps
from dsmc.ir import system as y
from dsmc.ir.goals import list_goals
from tests.support import backlogs

_MOST_STATES = 600
#: The budget that stands for an unlimited `duplicate`.
_DUPLICATES = 2


def decide_settling(program):
    """Return "settled" or "unsettled" for those properties at rest for which that is certain."""
    limited = _limit_duplicates(program)
    system = lower(limited)
    if not backlogs.applies(system) or system.observers or system.enough:
        return {}
    graph = backlogs.build_counted(label_steps(system, ()).system, _MOST_STATES)
    paths = _Paths(graph)

    verdicts = {}
    for prop in system.properties:
        if not isinstance(prop, y.Quiescent):
            continue
        if any(paths.has_unsettled_state(goal.condition) for goal in list_goals(prop)):
            verdicts[prop.name] = "unsettled"
        elif paths.is_exact and limited == program:
            verdicts[prop.name] = "settled"
    return verdicts


def _limit_duplicates(program):
    """An unlimited `duplicate` merges messages. With a budget, it has fewer states, but the same work."""
    faults = []
    for fault in program.faults:
        is_unlimited = fault.name == "duplicate" and fault.limit is None
        faults.append(replace(fault, limit=_DUPLICATES) if is_unlimited else fault)
    return replace(program, faults=tuple(faults))


class _Paths:
    """The edges of a graph with counted messages, by how certain it is that a real state has them."""

    def __init__(self, graph):
        self._graph = graph
        edges = [edge for edges in graph.edges for edge in edges]
        work_names = {a.name for a in graph.oracle.system.actions if a.origin.kind.is_work}
        self._work = [
            edge for edge in edges if edge.constraint and edge.constraint[0] in work_names
        ]
        self._certain_work = [
            edge for edge in self._work if not self._takes_from_pile(edge, edge.target)
        ]

        exact_edges = [edge for edge in edges if not self._takes_from_pile(edge, edge.source)]
        self._reached = _find_closure(graph.initial, ((e.source, e.target) for e in exact_edges))
        self._unexpanded = set(range(len(graph.edges), len(graph.states)))
        #: Whether the graph has just the real states and steps.
        self.is_exact = not self._unexpanded and len(exact_edges) == len(edges)

    def _takes_from_pile(self, edge, node):
        """Return whether an edge takes a message of which a node has a pile."""
        state = self._graph.states[node]
        return any(state[bag].count(message) == backlogs.PILE for bag, message in edge.falls)

    def has_unsettled_state(self, condition):
        """Return whether a real run certainly reaches a state after which a condition cannot stay true."""
        nodes = set(range(len(self._graph.states)))
        failing = nodes - self._unexpanded - self._graph.select(condition)
        restless = _find_closure(failing, ((e.target, e.source) for e in self._certain_work))
        hopeful = _find_closure(nodes - restless, ((e.target, e.source) for e in self._work))
        return bool(self._reached - hopeful)


def _find_closure(nodes, pairs):
    """Return some nodes, and all to which a chain of pairs leads from them."""
    targets = defaultdict(set)
    for source, target in pairs:
        targets[source].add(target)

    found = set(nodes)
    pending = list(found)
    for node in pending:
        new = targets[node] - found
        found |= new
        pending += new
    return found
