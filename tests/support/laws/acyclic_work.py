"""The law that a search without a cycle of work has found what the unreduced graph shows.

A check uses the edges of work only after a large search, and then gives the verdict at rest, which is
usually right anyway. So this law compares the edges themselves, for any spec. One without a `quiescent`
property gets a trivial one, since the reductions depend on that.
"""

from __future__ import annotations

import networkx as nx

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.run.reduced.search import search_reduced
from dsmc.engine.outcome import Limits, SearchConfig, WorkEdges
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.reduce.interface import Goal, list_names, list_switches
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import NO_REDUCTIONS, at_once, only
from tests.support.common import TooLarge
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.merged_work import WorkGraph
from tests.support.meaning.outcome import Outcome

#: The reductions that claim to keep endless work endless.
KEEPING = (
    "monitors",
    "nonblocking",
    "slices",
    "symmetry",
    "any_order",
    "dead_values",
    "dead_messages",
    "abandoned_requests",
    "quorums",
    "local_steps",
)
_IN_C = SearchConfig(engine="c", compiler="tcc", threads=1)
_LIMITS = Limits(20_000)


def add_property_at_rest(system):
    """Return a system with only its safety properties, of which one is `quiescent`."""
    kept = [prop for prop in system.properties if not isinstance(prop, y.APART)]
    if not any(isinstance(prop, y.Quiescent) for prop in kept):
        kept.append(y.Quiescent("comes_to_rest", x.TRUE))
    return replace(system, properties=tuple(kept))


def reduce_by(system, switches):
    """Return the system with those of some reductions that apply."""
    names = list_names(system.properties)
    allowed = at_once(only(*switches)) if switches else NO_REDUCTIONS
    (part,) = reduce_system(system, Goal(names, names, allowed))
    return part


def search_edges(system, part, config=_IN_C, limits=_LIMITS):
    """Return what a search of a reduced system claims about the work of the original."""
    machine = PythonMachine(system)
    wanted = frozenset(n for n, prop in enumerate(system.properties) if prop.name in part.names)
    query = Query(Question(wanted, machine.error, untraced=wanted), config, records_work=True)
    attempt = Attempt(Reason.STATIC_REDUCTIONS, wanted, config)
    statistics = search_reduced(machine, query, attempt, part, limits, lambda _: None).statistics
    return statistics.work_edges if statistics.complete else WorkEdges.UNKNOWN


def judge_by_brute_force(system):
    """Return what the edges of the unreduced system show. Raises `TooLarge`."""
    graph = nx.DiGraph(list(WorkGraph(system).work))
    if nx.number_of_selfloops(graph):
        return WorkEdges.UNKNOWN
    return WorkEdges.ACYCLIC if nx.is_directed_acyclic_graph(graph) else WorkEdges.CYCLIC


def check_edges(subject, rng):
    system = add_property_at_rest(subject.report.system)
    if system.within != x.TRUE:
        return
    try:
        expected = judge_by_brute_force(system)
    except TooLarge:
        yield skip("too large for brute force, or a range error")
        return

    unreduced = search_edges(system, reduce_by(system, ()))
    if unreduced in (expected, WorkEdges.UNKNOWN):
        yield AGREES
    else:
        yield differ(f"the unreduced search is {unreduced.name}", f"instead of {expected.name}")

    for switches in (KEEPING, rng.sample(KEEPING, 4)):
        part = reduce_by(system, switches)
        applied = list_switches(part.applied)
        if not (applied and part.keeps_endless_work):
            continue
        claims_end = search_edges(system, part) is WorkEdges.ACYCLIC
        if expected is WorkEdges.ACYCLIC:
            yield Outcome(rules=("work ends",) if claims_end else ())
        elif claims_end:
            yield differ("the reductions hide endless work", ", ".join(applied))
        else:
            yield Outcome(rules=tuple(f"endless under {switch}" for switch in applied))


LAWS = (
    Law(
        "acyclic-work",
        "If a search finds no cycle of work, even with reductions, the unreduced graph has none.",
        check_edges,
        max_skipped=0.5,
        rules=("work ends", *(f"endless under {switch}" for switch in KEEPING)),
        reads_traces=False,
    ),
)
