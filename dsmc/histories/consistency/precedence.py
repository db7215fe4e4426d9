"""Which operations of a history must come before which, and how to explain a contradiction.

Only the direct edges are stored, and every question is a search back from some operations. So its cost
depends on their past, and not on the length of the history.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from dsmc.base.graphs import find_reachable
from dsmc.base.limits import polled
from dsmc.histories import words
from dsmc.histories.consistency.reads_from import Seen
from dsmc.histories.verdict import Reason, Violated

#: Consecutive edges of one of these kinds are explained as one.
_TRANSITIVE = ("session order", "mw")


class Edge(NamedTuple):
    """Two operations that must be ordered, by their numbers in `Seen`.

    A negative number is a junction, through which many operations precede many others without an edge for
    each pair. The junction `~n` stands at the operation `n`. The edge that enters junctions gives the reason.
    """

    before: int
    after: int
    kind: str
    #: The reason, with the fields `before`, `after`, `read` and `session`.
    because: str
    #: The read that shows this order, if the order does not follow from the sessions alone.
    read: int | None = None


class Cycle(Exception):
    """The edges allow no order."""

    def __init__(self, edges: list[Edge]) -> None:
        super().__init__()
        self.edges = edges


class Precedence:
    """Some edges, and those of a `base`, which is shared and never changed.

    With `is_inside`, it has only the edges from the operations that pass that test.
    """

    def __init__(
        self,
        edges: Iterable[Edge] = (),
        base: Precedence | None = None,
        is_inside: Callable[[int], bool] | None = None,
    ) -> None:
        self._base = base
        self._is_inside = is_inside
        self._edges_into: dict[int, list[Edge]] = {}
        self.add(edges)

    def add(self, edges: Iterable[Edge]) -> None:
        """Add edges. Only `sort` notices if they close a cycle."""
        for edge in polled(edges):
            self._edges_into.setdefault(edge.after, []).append(edge)

    def list_edges_into(self, number: int) -> list[Edge]:
        """Return the edges from the operations that directly precede one."""
        edges = self._edges_into.get(number, [])
        if self._base is not None:
            edges = self._base.list_edges_into(number) + edges
        if self._is_inside is not None:
            edges = [edge for edge in edges if self._is_inside(edge.before)]
        return edges

    def list_past(self, numbers: Collection[int], may_pass: Callable[[int], bool]) -> set[int]:
        """Return some operations and those before them. The search goes only behind those that `may_pass`."""

        def list_earlier(number: int) -> Iterable[int]:
            edges = self.list_edges_into(number) if may_pass(number) else ()
            return [edge.before for edge in edges]

        return find_reachable(numbers, list_earlier)

    def sort(self, numbers: Iterable[int]) -> dict[int, int]:
        """Return positions for some operations and their past that respect all edges. Raises `Cycle`.

        The operations keep the given order, except that their past moves in front of them.
        """
        positions: dict[int, int] = {}
        for last in polled(numbers):
            if last in positions:
                continue
            # A depth-first search. `entered` has the edge by which it reached each operation of the stack.
            stack = [(last, iter(self.list_edges_into(last)))]
            entered: dict[int, Edge | None] = {last: None}
            while stack:
                number, edges = stack[-1]
                edge = next((edge for edge in edges if edge.before not in positions), None)
                if edge is None:
                    positions[number] = len(positions)
                    stack.pop()
                elif edge.before in entered:
                    raise Cycle(self._shorten(_close_cycle(edge, entered)))
                else:
                    entered[edge.before] = edge
                    stack.append((edge.before, iter(self.list_edges_into(edge.before))))
        return positions

    def _shorten(self, cycle: Iterable[Edge]) -> list[Edge]:
        """Return the shortest cycle that ends in the edge of another one that the latest read shows."""
        closing = max(cycle, key=lambda edge: -1 if edge.read is None else edge.read)
        first, *rest = _join_edges([closing, *self._search_path(closing.after, closing.before)])
        return [*rest, first]

    def find_path(self, start: int, end: int) -> list[Edge]:
        """Return the shortest chain of edges from one operation to another that comes after it."""
        return _join_edges(self._search_path(start, end))

    def _search_path(self, start: int, end: int) -> Iterator[Edge]:
        leaving: dict[int, Edge | None] = {end: None}
        waiting = deque([end])
        while start not in leaving:
            for edge in self.list_edges_into(waiting.popleft()):
                if edge.before not in leaving:
                    leaving[edge.before] = edge
                    waiting.append(edge.before)
        while step := leaving[start]:
            yield step
            start = step.after


def _close_cycle(closing: Edge, entered: dict[int, Edge | None]) -> Iterator[Edge]:
    """Yield the cycle that an edge from an operation on the stack of a depth-first search closes."""
    edge: Edge | None = closing
    while edge:
        yield edge
        edge = None if edge.after == closing.before else entered[edge.after]


def _join_edges(chain: Iterable[Edge]) -> list[Edge]:
    """Return a chain without its junctions, and without the operations that a session only passes."""
    joined: list[Edge] = []
    for edge in chain:
        continues = bool(joined) and edge.kind in _TRANSITIVE and edge.kind == joined[-1].kind
        if edge.before < 0 or continues:
            joined[-1] = joined[-1]._replace(after=edge.after)
        else:
            joined.append(edge)
    return joined


def explain_edges(
    seen: Seen, anomaly: str, summary: str, edges: Sequence[Edge], *conclusion: str
) -> Violated:
    """Return the violation that a chain of edges proves. It cites the reads behind them too."""
    operations = seen.operations
    steps = []
    reasons = []
    for edge in edges:
        before = operations[edge.before]
        after = operations[edge.after]
        because = edge.because.format(
            before=words.named(before),
            after=words.named(after),
            read="" if edge.read is None else words.named(operations[edge.read]),
            session=words.value(before.session),
        )
        reasons.append(Reason(edge.kind, before.id, after.id, because))
        steps.append(f"{words.named(before)} comes before {words.named(after)}, because {because}.")

    numbers = [number for edge in edges for number in (edge.before, edge.after)]
    numbers += [edge.read for edge in edges if edge.read is not None]
    involved = tuple(operations[number].id for number in dict.fromkeys(numbers))
    return Violated(anomaly, (summary, *steps, *conclusion), tuple(reasons), involved)
