"""Is there an order of the versions in which no cycle has a single overwriting of what was read?

That, and that there is none without any, is parallel snapshot isolation (Cerone, Bernardi and Gotsman,
CONCUR 2015), and without the order of sessions the absence of read skew (G-single). Where versions have no
known order, snapshot isolation tells mostly; for the rest all orders are tried, by forbidding cycles.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import combinations

from dsmc.base.caching import cached_property
from dsmc.histories.budget import Budget
from dsmc.histories.isolation import axioms, deciders
from dsmc.histories.isolation import graph as edges
from dsmc.histories.isolation.dependencies import (
    NONE,
    SESSIONS,
    SNAPSHOT,
    WHOLE,
    Orders,
    add_open,
    known_edges,
)
from dsmc.histories.isolation.direct import lost_update
from dsmc.histories.isolation.explain import violated
from dsmc.histories.isolation.facts import Facts
from dsmc.histories.isolation.graph import Graph, Step, short_cycle, single_against
from dsmc.histories.isolation.polygraph import Choice, readers_of
from dsmc.histories.isolation.predicates import unsure
from dsmc.histories.isolation.solve import Clause, Literal, choose
from dsmc.histories.model import Value
from dsmc.histories.verdict import Holds, Undecided, Verdict

ALONG = {edges.WW, edges.WR, edges.SESSION, edges.INITIAL}
AGAINST = {edges.RW, edges.PREDICATE}

#: All orders are tried of so many pairs of writers at most.
MOST = 5_000


def parallel_snapshot(facts: Facts, budget: Budget) -> Verdict:
    """Parallel snapshot isolation."""
    early = deciders.by_axiom(facts, axioms.causal, deciders.CAUSALITY)
    return at_most_one(facts, SESSIONS, budget) if isinstance(early, Holds) else early


def no_read_skew(facts: Facts, budget: Budget) -> Verdict:
    """No read skew: mostly it is seen from who must have come before what was read."""
    forced = axioms.saturated(facts, axioms.causal, sessions=False)
    found = deciders.by_cycle(facts, WHOLE, forced, "G-single")
    return at_most_one(facts, NONE, budget) if isinstance(found, Holds) else found


def at_most_one(facts: Facts, orders: Orders, budget: Budget) -> Verdict:
    """Does every cycle have two overwritings of what was read, for some order of the versions?"""
    lost = lost_update(facts)
    if lost is not None:
        return lost
    graph = known_edges(facts, WHOLE, orders)
    if not facts.ordered:
        stronger = (
            deciders.by_order(facts, SNAPSHOT, orders, budget)
            if orders.sessions
            else deciders.by_any_order(facts, SNAPSHOT, budget)
        )
        if isinstance(stronger, Holds):
            return stronger
        add_open(facts, WHOLE, graph)
    cycle = _cycle(graph)
    if cycle is not None:
        return violated(facts, WHOLE, graph, cycle)
    return Holds() if facts.ordered else some_order(facts, graph, budget)


def _cycle(graph: Graph) -> list[Step] | None:
    return short_cycle(graph.only(ALONG)) or single_against(graph, ALONG, AGAINST)


class Tried:
    """An order of the versions: the graph with it, and the choice that made each edge."""

    def __init__(
        self,
        graph: Graph,
        made: dict[Step, Literal],
        choices: Sequence[Choice],
        chosen: Sequence[bool],
    ) -> None:
        self.graph = graph
        self.made = made
        self._choices = choices
        self._chosen = chosen

    @cached_property
    def before(self) -> dict[tuple[Value, int, int], Literal]:
        """For a key and two writers, the first one first, the choice that says so."""
        return {
            (c.key, *((c.first, c.second) if forward else (c.second, c.first))): (number, forward)
            for number, (c, forward) in enumerate(zip(self._choices, self._chosen, strict=True))
        }


Find = Callable[[Tried], Clause | None]
"""What else must not be there: the choices that make it so."""


def some_order(
    facts: Facts, graph: Graph, budget: Budget, find: Find = lambda _: None, name: str = "G-single",
    *, skews: bool = False,
) -> Verdict:  # fmt: skip
    """Is there an order of the versions in which every cycle has two overwritings of what was read, or one if
    reads may have `skews`, and nothing else is found? `graph` is what is certain.
    """
    open_ = {key: nodes for key, nodes in facts.loose.items() if len(nodes) > 1}
    if sum(len(nodes) ** 2 for nodes in open_.values()) > 2 * MOST or unsure(facts):
        return Undecided("the order in which versions were installed is not recorded")
    choices = list(_choices(facts, open_))

    def test(chosen: list[bool]) -> tuple[list[bool], set[Clause]]:
        budget.spend()
        whole, made = _with(graph, choices, chosen)
        cycle = short_cycle(whole.only(ALONG)) if skews else _cycle(whole)
        if cycle is None:
            found = find(Tried(whole, made, choices, chosen))
        else:
            found = frozenset(made[s] for s in cycle if s in made)
        return chosen, set() if found is None else {found}

    solved = choose(len(choices), test, budget)
    if solved.choice is not None:
        return Holds()
    return deciders.no_order(facts, choices, list(solved.cycles), name)


def _choices(facts: Facts, open_: dict[Value, list[int]]) -> Iterator[Choice]:
    readers = readers_of(facts, open_)
    for key, nodes in open_.items():
        for one, other in combinations(nodes, 2):
            ways = (
                _ordered(key, a, b, readers[key].get(a, []))
                for a, b in ((one, other), (other, one))
            )
            yield Choice(key, one, other, *ways)


def _ordered(key: Value, node: int, other: int, readers: list[int]) -> tuple[Step, ...]:
    late = [(reader, other, edges.RW, key) for reader in readers if reader != other]
    return (node, other, edges.WW, key), *late


def _with(
    graph: Graph, choices: list[Choice], chosen: list[bool]
) -> tuple[Graph, dict[Step, Literal]]:
    """The graph with the edges of a choice, and which one made each."""
    whole, made = Graph(0), {}
    whole.out = [list(out) for out in graph.out]
    for number, (choice, forward) in enumerate(zip(choices, chosen, strict=True)):
        for step in choice.forward if forward else choice.backward:
            whole.add(*step)
            made[step] = (number, forward)
    return whole, made
