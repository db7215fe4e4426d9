"""Write skew and long fork where the order of the versions is open: does some order have none?

Of the orders without circular information flow and read skew, as long as there are any. One that has the
anomaly tells which choices have made it, and these are not made together again.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.histories.budget import Budget
from dsmc.histories.isolation.dependencies import NONE, WHOLE, add_open, known_edges
from dsmc.histories.isolation.facts import Facts, Seen
from dsmc.histories.isolation.graph import Graph
from dsmc.histories.isolation.long_fork import fork
from dsmc.histories.isolation.single import Tried, some_order
from dsmc.histories.isolation.solve import Clause
from dsmc.histories.verdict import Holds, Undecided, Verdict


def no_write_skew(facts: Facts, budget: Budget) -> Verdict:
    """Is there an order in which no two each read what the other overwrote, of different keys?"""

    def find(tried: Tried) -> Clause | None:
        return _write_skew(facts, tried)

    graph = _certain(facts)
    for skews in (False, True):
        if isinstance(some_order(facts, graph, budget, skews=skews), Holds):
            return some_order(facts, graph, budget, find, "write skew", skews=skews)
    return _OPEN


def no_long_fork(facts: Facts, budget: Budget) -> Verdict:
    """Is there an order without a long fork? If all have a read skew, nothing is said."""
    graph = _certain(facts)
    if not isinstance(some_order(facts, graph, budget), Holds):
        return _OPEN
    return some_order(facts, graph, budget, lambda tried: _long_fork(tried, budget), "long fork")


_OPEN = Undecided("the order in which versions were installed is not recorded")


def _certain(facts: Facts) -> Graph:
    graph = known_edges(facts, WHOLE, NONE)
    add_open(facts, WHOLE, graph)
    return graph


def _long_fork(tried: Tried, budget: Budget) -> Clause | None:
    cycle, made = fork(tried.graph, budget), tried.made
    return None if cycle is None else frozenset(made[s] for s in cycle if s in made)


def _write_skew(facts: Facts, tried: Tried) -> Clause | None:
    overwritten: dict[tuple[int, int], dict[object, Clause]] = {}
    for node, reads in enumerate(facts.reads):
        for seen in reads:
            for writer, made in _next(facts, tried, seen):
                if writer != node:
                    overwritten.setdefault((node, writer), {})[seen.key] = made
    for (one, other), there in overwritten.items():
        for key, made in there.items():
            for back, also in overwritten.get((other, one), {}).items():
                if back != key:
                    return made | also
    return None


def _next(facts: Facts, tried: Tried, seen: Seen) -> Iterator[tuple[int, Clause]]:
    """Who wrote the next version after one that was read, with the choices that make it the next."""
    known = facts.overwriter(seen)
    if known is not None:
        yield known, frozenset()
        return
    nodes = facts.loose.get(seen.key, [])
    before = tried.before
    later = [n for n in nodes if seen.place >= 0 or (seen.key, seen.writer, n) in before]
    for node in later:
        others = [n for n in nodes if n not in (node, seen.writer)]
        if all((seen.key, node, n) in before for n in later if n != node):
            pairs = [(node, n) if n in later else (n, seen.writer) for n in others]
            pairs += [(seen.writer, node)] * (seen.place < 0)
            yield node, frozenset(before[(seen.key, *pair)] for pair in pairs)
