"""Finds a version order for a long history, in near-linear time and space.

Stores almost always install the versions of a key in the order in which their writers ran. Assuming so
leaves a choice only between concurrent writers, and each choice affects a small part of the graph.

Example: three writers of x run during 1..2, 3..6 and 4..5. The first is put before the other two, and only
the order of those is searched.

A level needs just one version order without a cycle, so an acyclic result proves it. A failure proves
nothing, but shows where to look for a violation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from dsmc.histories.budget import Budget
from dsmc.histories.isolation import graph as edges
from dsmc.histories.isolation.acyclic import Acyclic
from dsmc.histories.isolation.dependencies import Form
from dsmc.histories.isolation.facts import Facts
from dsmc.histories.isolation.graph import Graph, Step, short_cycle, topological
from dsmc.histories.isolation.polygraph import Choice, readers_of
from dsmc.histories.isolation.solve import solve
from dsmc.histories.model import Value

_SLACK = 12  # without recorded times, transactions this close in depth count as concurrent
_CHOICES = 20  # per transaction; with more, global pruning is cheaper
_NEARBY = 300  # transactions on either side of a conflict


class _Span(NamedTuple):
    """When a transaction ran."""

    start: int
    end: int


class Chronology:
    """Orders the writers of each key by time. The given graph is left unchanged."""

    def __init__(self, facts: Facts, form: Form, graph: Graph) -> None:
        self._facts = facts
        self._form = form
        self._graph = Graph(0)
        self._graph.out = [list(out) for out in graph.out]
        self._readers = readers_of(facts, facts.loose)
        self._spans = self._read_times() or self._estimate_times()

    def find_conflict(self, budget: Budget) -> set[int] | None:
        """Return None if there is an acyclic version order, and otherwise the transactions near a cycle."""
        choices: list[Choice] = []
        for key, first, second in self._pair_writers():
            budget.spend()
            forward = self._imply(key, first, second)
            if self._spans[first].end < self._spans[second].start:
                for step in forward:
                    self._graph.add(*step)
            elif len(choices) > _CHOICES * len(self._spans):
                return set()  # give up, without a suspect
            else:
                choices.append(Choice(key, first, second, forward, self._imply(key, second, first)))

        order = topological(self._graph)
        if len(order) < len(self._graph.out):
            cycle = short_cycle(self._graph) or ()
            return self._collect_nearby({source // self._form.width for source, *_ in cycle})

        choices, conflict = self._propagate(Acyclic(self._graph, order), choices, budget)
        if conflict is not None:
            return self._collect_nearby({conflict.first, conflict.second})

        solved = solve(self._graph, topological(self._graph), choices, budget)
        if solved.choice is not None:
            return None
        return self._collect_nearby(
            {choices[n].first for clause in solved.cycles for n, _ in clause}
        )

    def _read_times(self) -> list[_Span] | None:
        """Return the recorded times, if any. A transaction without an end had committed once it was read."""
        nodes = self._facts.nodes
        first_read: dict[int, int] = {}
        for reader, reads in zip(nodes, self._facts.reads, strict=True):
            if reader is None or reader.returned is None:
                continue
            for read in reads:
                earliest = first_read.get(read.writer, reader.returned)
                first_read[read.writer] = min(earliest, reader.returned)

        spans = [_Span(0, 0)]  # the writer of the initial values
        for node, transaction in enumerate(nodes[1:], 1):
            if transaction is None or transaction.invoked is None:
                return None
            end = transaction.returned or first_read.get(node, 0)
            spans.append(_Span(transaction.invoked, max(transaction.invoked, end)))
        return spans

    def _estimate_times(self) -> list[_Span]:
        """Take the longest chain of dependencies before a transaction as its start."""
        depth = [0] * len(self._graph.out)
        for node in topological(self._graph):
            for target, kind, _ in self._graph.out[node]:
                length = 0 if kind == edges.SAME else 1
                depth[target] = max(depth[target], depth[node] + length)
        starts = (depth[self._form.start(node)] for node in range(len(self._facts.nodes)))
        return [_Span(start, start + _SLACK) for start in starts]

    def _pair_writers(self) -> Iterator[tuple[Value, int, int]]:
        """Yield the pairs of writers of a key between which no third one ran from start to end."""
        spans = self._spans
        for key, writers in self._facts.loose.items():
            recent: list[int] = []
            for node in sorted(writers, key=spans.__getitem__):
                finished = [other for other in recent if spans[other].end < spans[node].start]
                if finished:
                    latest_start = spans[finished[-1]].start
                    recent = [other for other in recent if spans[other].end >= latest_start]
                yield from ((key, other, node) for other in recent)
                recent.append(node)

    def _imply(self, key: Value, first: int, second: int) -> tuple[Step, ...]:
        """Return the edges that follow if `first` writes the key before `second`."""
        form = self._form
        steps: list[Step] = [(form.commit(first), form.install(second), edges.WW, key)]
        for reader in self._readers[key].get(first, ()):
            if reader != second:
                steps.append((form.start(reader), form.commit(second), edges.RW, key))
        return tuple(steps)

    def _propagate(
        self, acyclic: Acyclic, choices: list[Choice], budget: Budget
    ) -> tuple[list[Choice], Choice | None]:
        """Fix each choice that has one acyclic option. Returns the rest, and one that has none."""
        while True:
            remaining = []
            for choice in choices:
                budget.spend()
                options = [
                    steps for steps in (choice.backward, choice.forward) if _fits(acyclic, steps)
                ]
                if not options:
                    return [], choice
                if len(options) > 1:
                    remaining.append(choice)
                    continue
                for source, target, kind, key in options[0]:
                    acyclic.add(source, target)
                    self._graph.add(source, target, kind, key)
            if len(remaining) == len(choices):
                return remaining, None
            choices = remaining

    def _collect_nearby(self, nodes: Collection[int]) -> set[int]:
        """The transactions that ran near the first or the last of the given ones."""
        order = sorted(range(len(self._spans)), key=self._spans.__getitem__)
        places = [place for place, node in enumerate(order) if node in nodes]
        ends = places[:1] + places[-1:]
        return {node for end in ends for node in order[max(0, end - _NEARBY) : end + _NEARBY]}


def _fits(acyclic: Acyclic, steps: tuple[Step, ...]) -> bool:
    """Whether all the edges could be added without a cycle."""
    added = []
    for source, target, _, _ in steps:
        if acyclic.add(source, target) is not None:
            break
        added.append((source, target))
    for pair in added:
        acyclic.remove(*pair)
    return len(added) == len(steps)
