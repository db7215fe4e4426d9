"""Finds the states of a finished search in C that have a way out for all their values.

C does the bulk of that without a query to Z3. A state is *good* if the goal is true for all its values, or if
it has a *group* of edges that all lead to good states (`symbolic/edges.h`). The states that remain need to be
split, or need a rank. They are decoded, and `search.symbolic.escapes` goes on with them.

Example: in a ledger, the locks of a state are released by messages that never compare an amount. So C finds
that all of its 1.4 million states are good, and Python gets none.

That is sound provided that:

1. the search is exact, complete and without a range error, and each successor has its edges (`open_graph`);
2. a state is settled only if no edge of work, in a group or not, can make the goal false (`_find_good`);
3. every other state is handed to Python, which takes only the good ones on trust (`solve`).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import compress

from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.base.limits import poll, polled
from dsmc.base.work import add_work, is_out_of_work
from dsmc.engine.stuck import NodeSet, can_alternate
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.search.handles.space import HandleSpace
from dsmc.search.native.binding.work_graph import EdgeKind, WorkGraph
from dsmc.search.symbolic.escapes.edges import Place, WorkEdges
from dsmc.search.symbolic.escapes.solving import Question, Solution, solve
from dsmc.smt.linear.solver import OpenQueryError

#: The facts of a node are the bits of one word, so only the first properties of a system can be goals.
MOST_GOALS = 64
#: The seconds for which C runs between two checks of the limits.
_SLICE = 0.1
#: The work of adding and searching an edge in C, and of decoding a state.
_EDGE_WORK = 1.5e-6
_DECODING_WORK = 3e-4
#: Python gets at most this many states.
_MOST_REMAINING = 10_000


class CompiledEscapes:
    """The graph of a search whose goals are invariants of its system."""

    def __init__(self, space: HandleSpace, graph: WorkGraph) -> None:
        self._space = space
        self._graph = graph
        machine = space.guide.machine
        self._system = machine.system
        work = [n for n, action in enumerate(self._system.actions) if action.origin.kind.is_work]
        self.edges = WorkEdges(machine, space.guide.states, work)

    def solve(self, question: Question) -> Solution | None:
        """Find the good values. Return None if too many states remain for Python."""
        good = self._find_good(question)
        remaining = list(compress(range(len(good.flags)), (~good).flags))
        if len(remaining) > _MOST_REMAINING:
            return None

        targets = (target for node in remaining for target in self._graph.list_work_targets(node))
        exits = dict.fromkeys(target for target in targets if target in good)
        places = self._decode(remaining)
        assumed = self._decode(exits)
        if places is None or assumed is None:
            return None
        return solve(self.edges, question, places, assumed)

    def _find_good(self, question: Question) -> NodeSet:
        graph = self._graph
        may_fail = self._select_violations(question.goal)
        if question.for_good:
            may_fail = graph.find_ancestors(may_fail, (EdgeKind.GROUP, EdgeKind.PARTIAL_WORK))
        return graph.find_sure_ancestors(~may_fail)

    def may_alternate(self, goal: x.Expr) -> bool:
        """Return False only if no cycle makes a goal true and false. Its negation must be an invariant too.

        C labels the receipts of merged copies as faults, so the cycles may have any fault.
        """
        may_hold = self._select_violations(x.negation(goal))
        may_fail = self._select_violations(goal)
        follow_edges = partial(self._graph.find_ancestors, kinds=list(EdgeKind))
        return can_alternate(may_hold, may_fail, follow_edges)

    def _select_violations(self, condition: x.Expr) -> NodeSet:
        """Return the nodes in which the condition of an invariant is false for some values."""
        number = next(
            number
            for number, prop in enumerate(self._system.properties)
            if isinstance(prop, y.Invariant) and prop.expr == condition
        )
        return self._graph.select_violations(number)

    def _decode(self, nodes: Iterable[int]) -> list[Place] | None:
        """Return the states of some nodes in Python's form, or None if the work runs out."""
        places: dict[Place, None] = {}
        for node in polled(nodes):
            add_work(_DECODING_WORK)
            if is_out_of_work():
                return None
            state = self._space.decode(self._space.search.get_key(node))
            try:
                roots = self._space.guide.make_roots(state)
            except OpenQueryError:
                return None
            places |= dict.fromkeys(Place(root.shape, root.region) for root in roots)
        return list(places)

    def may_loop(self) -> bool:
        """Return False only if work and faults come to an end."""
        return bool(self._system.enough) or self._graph.has_endless_path()


@contextmanager
def open_graph(space: HandleSpace) -> Iterator[CompiledEscapes]:
    """Build the graph of an exact search that is exhausted without a range error.

    Raises `UnsupportedError` if the graph lacks an edge.
    """
    with WorkGraph(space.search) as graph:
        while not space.run_job(lambda: graph.grow(_SLICE)):
            poll()
        graph.finish()
        add_work(_EDGE_WORK * graph.counts().edges)
        if any(graph.view_arrays().unexpanded):
            raise UnsupportedError("a successor that no stored state covers")
        yield CompiledEscapes(space, graph)
