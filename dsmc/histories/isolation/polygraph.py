"""Orders of versions that are not known: what every possible order has in common.

Of two writers of a key either comes first, and then those who read from it come before the other
(a polygraph: Papadimitriou, The serializability of concurrent database updates, JACM 1979). Most of
the orders are forced, as the other would close a cycle. They are found for all writers of a key at
once, with a bit for each, until nothing more is forced (pruning, as in PolySI, VLDB 2023).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from heapq import heapify, heappop, heappush

from dsmc.base.bit_sets import list_bits
from dsmc.base.frozen import Frozen
from dsmc.histories.budget import Budget
from dsmc.histories.isolation import graph as edges
from dsmc.histories.isolation.dependencies import Form
from dsmc.histories.isolation.facts import Facts
from dsmc.histories.isolation.graph import Graph, Step, topological
from dsmc.histories.model import Value


class Choice(Frozen):
    """One of two sets of edges is there: that `first` wrote the key before `second`, or after."""

    key: Value
    first: int
    second: int
    forward: tuple[Step, ...]
    backward: tuple[Step, ...]


class Polygraph:
    """A graph of what is certain, with the writers whose order is open."""

    def __init__(
        self, facts: Facts, form: Form, graph: Graph, among: Collection[int] | None = None
    ) -> None:
        """With `among`, only those writers are ordered: enough to refute a level, not to prove it."""
        open_ = _open(facts, among)
        self.form = form
        self.graph = graph
        order = topological(graph)
        self._is_ordered = len(order) == len(graph.out)
        self._columns = _numbered(open_, order, form)
        #: The writers of each open key, the last ones first.
        self.open = {
            key: sorted(nodes, key=self._columns.__getitem__, reverse=True)
            for key, nodes in open_.items()
        }
        self._mask = {
            key: sum(1 << self._columns[node] for node in nodes) for key, nodes in self.open.items()
        }
        self._node_at = {column: node for node, column in self._columns.items()}
        #: For a key and a writer, the writers that are known to come later.
        self.later: dict[tuple[Value, int], int] = {}
        self._readers = readers_of(facts, self.open)
        if self._is_ordered:
            marks = {form.commit(node): 1 << column for node, column in self._columns.items()}
            self._reach = Reach(graph, order, marks)
        #: What has to be looked at: who has more before it or after it, and whose `later` has grown.
        self._less_free: tuple[Collection[int], Collection[int]] = (range(len(graph.out)),) * 2
        self._moved: set[tuple[Value, int]] = set()

    def prune(self, budget: Budget) -> bool:
        """Add all edges that are forced. Is there still no cycle?"""
        while self._is_ordered and self._force(budget):
            self._less_free = self._reach.update()
            self._is_ordered = not self._reach.on_cycle(self._less_free[0])
        return self._is_ordered

    def _force(self, budget: Budget) -> bool:
        """Add the edges that are forced by what was there. Were there any?"""
        changed = False
        before, after = self._less_free
        moved, self._moved = self._moved, set()
        for key, nodes in self.open.items():
            budget.spend()
            # The last writers first: what follows them is then known, and not added again.
            for node in nodes:
                if self.form.install(node) in after or (key, node) in moved:
                    changed |= self._force_writers(key, node)
            for node in nodes:
                for reader in self._readers[key].get(node, ()):
                    if self.form.start(reader) in before:
                        changed |= self._force_read(key, node, reader)
        return changed

    def _force_writers(self, key: Value, node: int) -> bool:
        """Whoever cannot come before a writer comes after it."""
        others = self._mask[key] & ~self._bit(node)
        new = self._reach.after[self.form.install(node)] & others & ~self._later(key, node)
        changed = False
        self.later[key, node] = self._later(key, node) | new
        while new:
            column = (new & -new).bit_length() - 1
            changed |= self._add_order(key, node, self._node_at[column])
            new &= ~(1 << column | self._later(key, self._node_at[column]))
        for reader in self._readers[key].get(node, ()):
            late = self._later(key, node) & ~self._reach.after[self.form.start(reader)]
            changed |= self._add_overwrites(key, reader, late)
        return changed

    def _force_read(self, key: Value, node: int, reader: int) -> bool:
        """Whoever comes before a reader, and is not what it read, comes before what it read."""
        known = self._reach.before[self.form.install(node)] | self._bit(node)
        new = self._reach.before[self.form.start(reader)] & self._mask[key] & ~known
        changed = False
        while new:
            column = new.bit_length() - 1
            other = self._node_at[column]
            self.later[key, other] = self._later(key, other) | self._bit(node)
            self._moved.add((key, other))
            changed |= self._add_order(key, other, node, reader)
            new &= ~(1 << column | self._reach.before[self.form.install(other)])
        return changed

    def _bit(self, node: int) -> int:
        return 1 << self._columns[node]

    def _later(self, key: Value, node: int) -> int:
        return self.later.get((key, node), 0)

    def _add_order(self, key: Value, node: int, other: int, reader: int | None = None) -> bool:
        """One writer comes before the other; nothing is added where ways say so already."""
        source, target = self.form.commit(node), self.form.install(other)
        if self._reach.before[target] & self._bit(node):
            return False
        self._add(source, target, edges.WW, key)
        if reader is not None:
            self.graph.because.setdefault((source, target, key), reader)
        return True

    def _add_overwrites(self, key: Value, reader: int, late: int) -> bool:
        own = self._columns.get(reader)
        late &= ~(0 if own is None else 1 << own)
        found = bool(late)
        while late:
            column = (late & -late).bit_length() - 1
            writer = self.form.commit(self._node_at[column])
            self._add(self.form.start(reader), writer, edges.RW, key)
            late &= ~(1 << column | self._reach.after[writer])
        return found

    def _add(self, source: int, target: int, kind: str, key: Value) -> None:
        self.graph.add(source, target, kind, key)
        self._reach.add(source, target)

    def order(self) -> list[int]:
        """All nodes, each after all that lead to it, and near the middle of where it may be."""
        return self._reach.order()

    def choices(self, order: Sequence[int], budget: Budget) -> list[Choice]:
        """The pairs of writers whose order is still open, where it matters: as they are in this order, and
        those first that are far from each other there.
        """
        at = {node: place for place, node in enumerate(order)}
        place = {node: at[self.form.commit(node)] for node in self._columns}
        found = [
            self._choice(key, *sorted(pair, key=place.__getitem__))
            for key, pair in self._open_pairs(budget)
        ]
        return sorted(found, key=lambda choice: place[choice.first] - place[choice.second])

    def _open_pairs(self, budget: Budget) -> Iterator[tuple[Value, tuple[int, int]]]:
        for key, nodes in self.open.items():
            for node in nodes:
                budget.spend()
                above = self._mask[key] >> self._columns[node] + 1 << self._columns[node] + 1
                for column in list_bits(above & ~self._later(key, node)):
                    other = self._node_at[column]
                    known = self._later(key, other) & self._bit(node)
                    if not known and self._matters(key, node, other):
                        yield key, (node, other)

    def _matters(self, key: Value, node: int, other: int) -> bool:
        """Whole transactions that nobody read from may come in any order: one is found afterwards."""
        readers = self._readers[key]
        exclusive = self.form.install(node) != self.form.commit(node)
        return exclusive or bool(readers.get(node) or readers.get(other))

    def _choice(self, key: Value, node: int, other: int) -> Choice:
        return Choice(
            key, node, other, self._ordered(key, node, other), self._ordered(key, other, node)
        )

    def _ordered(self, key: Value, node: int, other: int) -> tuple[Step, ...]:
        """The edges that are there if one comes before the other."""
        form = self.form
        commit, bit = form.commit(other), self._bit(other)
        steps: list[Step] = [(form.commit(node), form.install(other), edges.WW, key)]
        steps += [
            (form.start(reader), commit, edges.RW, key)
            for reader in self._readers[key].get(node, ())
            if reader != other and not self._reach.after[form.start(reader)] & bit
        ]
        return tuple(steps)


def _open(facts: Facts, among: Collection[int] | None) -> dict[Value, list[int]]:
    """The keys whose writers have no known order."""
    loose = facts.loose
    if among is not None:
        loose = {key: [node for node in nodes if node in among] for key, nodes in loose.items()}
    return {key: nodes for key, nodes in loose.items() if len(nodes) > 1}


def _numbered(open_: dict[Value, list[int]], order: list[int], form: Form) -> dict[int, int]:
    """Columns for the writers, in an order of their commits."""
    at = {node: number for number, node in enumerate(order)}
    writers = {node for nodes in open_.values() for node in nodes}
    ranked = sorted(writers, key=lambda node: (at.get(form.commit(node), 0), node))
    return {node: column for column, node in enumerate(ranked)}


def readers_of(facts: Facts, keys: dict[Value, list[int]]) -> dict[Value, dict[int, list[int]]]:
    """Of each open key, who read from whom."""
    readers: dict[Value, dict[int, list[int]]] = {key: {} for key in keys}
    for node, reads in enumerate(facts.reads):
        for seen in reads:
            if seen.key in readers:
                known = readers[seen.key].setdefault(seen.writer, [])
                if not known or known[-1] != node:
                    known.append(node)
    return readers


# ---------------------------------------------------------------- reach
# Which of some marked nodes come before each node of a graph, and which after, while the graph grows.
#
# What a new edge tells is followed only as far as it is news: late edges are few, and tell little.


class Reach:
    """Sets of marks, with a bit for each: `before` and `after` a node, without its own mark."""

    def __init__(self, graph: Graph, order: Sequence[int], mark: dict[int, int]) -> None:
        size = len(graph.out)
        self._marks = [mark.get(node, 0) for node in range(size)]
        self._next: list[list[int]] = [[edge[0] for edge in out] for out in graph.out]
        self._last: list[list[int]] = [[] for _ in range(size)]
        for node, targets in enumerate(self._next):
            for target in targets:
                self._last[target].append(node)
        self._rank = {node: at for at, node in enumerate(order)}
        self._back = {node: -at for at, node in enumerate(order)}
        self.before = [0] * size
        self.after = [0] * size
        self._new: list[tuple[int, int]] = []
        self._spread(self.before, self._next, range(size), self._rank)
        self._spread(self.after, self._last, range(size), self._back)

    def add(self, source: int, target: int) -> None:
        """A new edge; what it tells is known after `update`."""
        self._next[source].append(target)
        self._last[target].append(source)
        self._new.append((source, target))

    def update(self) -> tuple[set[int], set[int]]:
        """Follow the new edges: the nodes that more comes before, and those that more comes after."""
        new, self._new = self._new, []
        return (
            self._spread(self.before, self._next, {source for source, _ in new}, self._rank),
            self._spread(self.after, self._last, {target for _, target in new}, self._back),
        )

    def on_cycle(self, nodes: Iterable[int]) -> bool:
        """Does one of the marked nodes come before itself?"""
        return any(self.before[node] & self._marks[node] for node in nodes)

    def order(self) -> list[int]:
        """All nodes of a graph without cycles, each after all that lead to it: by how many marks come before
        it, less those that come after it.
        """
        place = [
            b.bit_count() - a.bit_count() for b, a in zip(self.before, self.after, strict=True)
        ]
        return sorted(self._rank, key=lambda node: (place[node], self._rank[node]))

    def _spread(
        self, known: list[int], next_: list[list[int]], starts: Iterable[int], rank: dict[int, int]
    ) -> set[int]:
        """Tell the next nodes what is known of some, and so on; by rank, as then once is mostly enough."""
        waiting = [(rank[node], node) for node in starts]
        heapify(waiting)
        queued = {node for _, node in waiting}
        changed = set()
        while waiting:
            _, node = heappop(waiting)
            queued.discard(node)
            told = known[node] | self._marks[node]
            for other in next_[node]:
                more = known[other] | told
                if more != known[other]:
                    known[other] = more
                    changed.add(other)
                    if other not in queued:
                        queued.add(other)
                        heappush(waiting, (rank[other], other))
        return changed
