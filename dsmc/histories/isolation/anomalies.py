"""The published anomalies, each by name: is it certain that a history has it?

Cycles are looked for in the graph of what is certain (Adya 1999; Adya, Liskov and O'Neil 2000). Where
the order of versions is not known, that there is none is only said if some order of the versions has none.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import Frozen
from dsmc.histories.budget import Budget
from dsmc.histories.declarations import Family, Subject, list_declarations, map_synonyms
from dsmc.histories.isolation import deciders
from dsmc.histories.isolation import graph as edges
from dsmc.histories.isolation.certain import DATA, ITEMS, against, certain, flows
from dsmc.histories.isolation.dependencies import (
    NONE,
    SNAPSHOT,
    WHOLE,
    Form,
    known_edges,
)
from dsmc.histories.isolation.direct import from_problem, lost_update
from dsmc.histories.isolation.explain import violated
from dsmc.histories.isolation.facts import Facts
from dsmc.histories.isolation.graph import components, path, short_cycle
from dsmc.histories.isolation.long_fork import long_fork
from dsmc.histories.isolation.predicates import unsure
from dsmc.histories.isolation.reading import repeats, surely_committed
from dsmc.histories.isolation.single import no_read_skew
from dsmc.histories.isolation.skew import no_long_fork, no_write_skew
from dsmc.histories.isolation.sources import for_some_source
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated

EVERY = {*ITEMS, edges.PREDICATE}
Find = Callable[[Facts, Budget], Violated | None]
Decide = Callable[[Facts, Budget], Verdict]


class Anomaly(Frozen):
    """How an anomaly is found, and what shows that there is none.

    Without the last there is an order of the versions that adds none to what was found. If it `is_exact`,
    there is one where it is not kept.
    """

    find: Find
    absent: Decide | None = None
    is_exact: bool = False
    of_predicates: bool = False


def decide_anomaly(facts: Facts, name: str, budget: Budget) -> Verdict:
    """Holds: the history does not have the anomaly."""
    return for_some_source(facts, lambda one: _decided(one, ANOMALIES[name], budget), budget)


def _decided(facts: Facts, anomaly: Anomaly, budget: Budget) -> Verdict:
    if anomaly.absent is not None and deciders.is_serial(facts, NONE):
        return Holds()
    found = anomaly.find(facts, budget)
    if found is not None:
        return found
    known = facts.ordered and not unsure(facts)
    if anomaly.absent is None or known or (anomaly.of_predicates and not facts.predicates):
        return Holds()
    verdict = anomaly.absent(facts, budget)
    told = anomaly.is_exact and not facts.problems and not facts.predicates
    if isinstance(verdict, Holds) or (told and flows(known_edges(facts, WHOLE, NONE))):
        return verdict
    return Undecided("the order in which versions were installed is not recorded")


def _problem(*names: str) -> Find:
    def find(facts: Facts, _: Budget) -> Violated | None:
        return next((from_problem(p) for p in facts.problems if p.anomaly in names), None)

    return find


def _repeat(facts: Facts, _: Budget) -> Violated | None:
    return next(map(from_problem, repeats(facts)), None)


def _dirty_write(facts: Facts, _: Budget) -> Violated | None:
    """Who is of unknown outcome may have aborted, even if it was read."""
    return _overwritings(facts) and _overwritings(surely_committed(facts))


def _overwritings(facts: Facts) -> Violated | None:
    graph = known_edges(facts, WHOLE, NONE)
    cycle = short_cycle(graph.only({edges.WW}))
    return None if cycle is None else violated(facts, WHOLE, graph, cycle, "G0")


def _with_one(of: set[str], along: set[str], name: str) -> Find:
    """A cycle that has an edge of certain kinds, and otherwise such ones."""

    def find(facts: Facts, _: Budget) -> Violated | None:
        if edges.RW in of and (lost := _missed_update(facts)):
            return lost
        graph = certain(facts)
        part = graph.only({*of, *along})
        for members in components(part):
            inside = set(members)
            for source in sorted(inside):
                for edge in part.out[source]:
                    if edge[1] in of and edge[0] in inside:
                        back = path(part, edge[0], source, inside.__contains__, float("inf"))
                        assert back is not None
                        return violated(facts, WHOLE, graph, [(source, *edge), *back], name)
        return None

    return find


def _missed_update(facts: Facts) -> Violated | None:
    """Of two that both read a version and wrote its key, one missed what the other wrote, or else the version
    came after it, and information flows in a circle.
    """
    return lost_update(facts, dirty=False) if flows(known_edges(facts, WHOLE, NONE)) else None


def _read_skew(facts: Facts, _: Budget) -> Violated | None:
    graph = certain(facts)
    cycle = edges.single_against(graph, DATA, {edges.RW})
    return (
        _missed_update(facts) if cycle is None else violated(facts, WHOLE, graph, cycle, "G-single")
    )


def _in_form(form: Form, *, predicates: bool = True) -> Decide:
    return lambda facts, budget: deciders.by_any_order(facts, form, budget, predicates=predicates)


def _unskewed(find: Callable[..., Violated | None]) -> Find:
    """What is found only where who read a version and wrote its key overwrote it, is certain only if some
    order has no read skew.
    """

    def sure(facts: Facts, budget: Budget) -> Violated | None:
        found = find(facts, budget, updates=True)
        if found is None or facts.ordered:
            return found
        is_there = isinstance(no_read_skew(facts, budget), Holds)
        return found if is_there else find(facts, budget, updates=False)

    return sure


def _write_skew(facts: Facts, _: Budget, *, updates: bool) -> Violated | None:
    """Two that each read what the other overwrote, of different keys."""
    graph = certain(facts, pairs=False, updates=updates)
    for source, edge in against(graph):
        for back in graph.out[edge[0]]:
            if back[0] == source and back[1] == edges.RW and back[2] != edge[2]:
                steps = [(source, *edge), (edge[0], *back)]
                return violated(facts, WHOLE, graph, steps, "write skew")
    return None


def _no_write_skew(facts: Facts, budget: Budget) -> Verdict:
    """There is none where no two wrote each what the other read, nor where all are in one order."""
    crossed = {
        (seen.key, written)
        for node, reads in enumerate(facts.reads)
        for seen in reads
        for written in facts.writes[node]
        if written != seen.key
    }
    if not any((written, read) in crossed for read, written in crossed):
        return Holds()
    stronger = deciders.by_any_order(facts, WHOLE, budget)
    return stronger if isinstance(stronger, Holds) else no_write_skew(facts, budget)


def _no_long_fork(facts: Facts, budget: Budget) -> Verdict:
    """There is none where no two read several keys each, nor where all read from snapshots."""
    several = sum(len({seen.key for seen in reads}) > 1 for reads in facts.reads)
    stronger = Holds() if several < 2 else deciders.by_any_order(facts, SNAPSHOT, budget)
    return stronger if isinstance(stronger, Holds) else no_long_fork(facts, budget)


ANOMALIES: dict[str, Anomaly] = {
    "dirty_write": Anomaly(_dirty_write),
    "dirty_read": Anomaly(_problem("G1a", "G1b")),
    "aborted_read": Anomaly(_problem("G1a")),
    "intermediate_read": Anomaly(_problem("G1b")),
    "circular_information_flow": Anomaly(_with_one({edges.WR}, DATA, "G1c")),
    "non_repeatable_read": Anomaly(_repeat),
    "lost_update": Anomaly(lambda facts, _: lost_update(facts)),
    "read_skew": Anomaly(_read_skew, no_read_skew, is_exact=True),
    "write_skew": Anomaly(_unskewed(_write_skew), _no_write_skew, is_exact=True),
    "long_fork": Anomaly(_unskewed(long_fork), _no_long_fork, is_exact=True),
    "g2_item": Anomaly(
        _with_one({edges.RW}, ITEMS, "G2-item"), _in_form(WHOLE, predicates=False), is_exact=True
    ),
    "phantom": Anomaly(
        _with_one({edges.PREDICATE}, EVERY, "G2"), _in_form(WHOLE), of_predicates=True
    ),
    "g2": Anomaly(
        _with_one({edges.RW, edges.PREDICATE}, EVERY, "G2"), _in_form(WHOLE), is_exact=True
    ),
}
SYNONYMS = map_synonyms(list_declarations(Subject.TRANSACTIONS, Family.ANOMALY))
