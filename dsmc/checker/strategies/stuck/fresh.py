"""Proves that nothing is stuck from the graph in which old messages wait (see `reduce.saturation.fresh`).

Besides the conditions of that module, the proof needs that:

1. the graph is complete, and no step in it has a range error (`search_phases`);
2. fresh work leads from every state to each goal of the property (`_can_leave`);
3. there is no `explore while`, under which the verdict also depends on the loops of the graph (`may_apply`).

It does not rest on the check at rest, because its reductions keep all range errors.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from dsmc.backends.python.enumeration import is_too_wide
from dsmc.base.frozen import replace
from dsmc.checker.strategies.stuck.graphs import GraphSearch, OpenGraph, estimate_state_work
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.liveness.properties import list_predicates
from dsmc.engine.outcome import Statistics
from dsmc.engine.stuck.reachability import NodeSet, Reachability
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.temporal import conditions
from dsmc.reduce.interface import Applied, ByEvents, Hints, Reduced, describe, list_names
from dsmc.reduce.plan import Reductions
from dsmc.reduce.saturation.fresh import Phases

#: The name of the proof in the log.
METHOD = "fresh messages"


class FreshResult(NamedTuple):
    """What the graph of the two phases has shown."""

    statistics: Statistics
    #: The names of the properties that are never stuck.
    proved: Collection[str] = ()
    #: Those of them whose condition fresh work can also make true for good.
    settling: Collection[str] = ()
    #: Whether some step fails an assertion. That may be spurious.
    fails_assertion: bool = False


def may_apply(system: y.System, allowed: Reductions) -> bool:
    """Return whether the options and the kind of system allow the proof."""
    is_bounded = system.within != x.TRUE
    return allowed.allows("saturation") and not is_bounded and not is_too_wide(system)


def search_phases(graphs: GraphSearch, part: Reduced, phases: Phases, work: float) -> FreshResult:
    """Examine the phases of a reduced system within a budget. Its symmetry applies to them too."""
    joined = replace(part, system=phases.joined)

    def count_states(engine: str) -> float:
        return work / estimate_state_work(joined, engine)

    with graphs.open_graph(joined, count_states, in_c=graphs.can_use_c(joined.system)) as built:
        stopped = graphs.explain_stop(built.paths.graph)
        statistics = replace(
            built.statistics, complete=not stopped, stopped=stopped, reductions=describe([part])
        )
        if stopped:
            return FreshResult(statistics)

        proved = set()
        settling = set()
        for prop in joined.system.properties:
            if isinstance(prop, y.Temporal):
                failing = _list_failing_nodes(built, prop)
                if all(_can_leave(built.paths, nodes) for nodes in failing):
                    proved.add(prop.name)
                if all(_can_leave_for_good(built.paths, nodes) for nodes in failing):
                    settling.add(prop.name)
    return FreshResult(statistics, proved, settling, bool(built.failed_assertions))


def _list_failing_nodes(built: OpenGraph, prop: y.Temporal) -> list[NodeSet]:
    """Return for each goal of a property the nodes in which it is false or undefined."""
    predicates = list_predicates(built.part.system)
    goals = map(predicates.index, conditions(prop.formula))
    return [built.paths.select(may_be(goal, False)) for goal in goals]


def _can_leave(paths: Reachability, nodes: NodeSet) -> bool:
    """Return whether a path leads out of some nodes of the second phase from each. It has only work."""
    all_labels = range(len(paths.graph.constraints))
    trapped = ~paths.find_ancestors(~nodes, all_labels)
    return not trapped


def _can_leave_for_good(paths: Reachability, nodes: NodeSet) -> bool:
    """Return whether a path leads from each of some nodes to one from which none leads back to them."""
    all_labels = range(len(paths.graph.constraints))
    return _can_leave(paths, paths.find_ancestors(nodes, all_labels))


def list_simulations(part: Reduced, phases: Phases) -> tuple[Reduced, Reduced]:
    """Describe both phases as saturations, so that the audit tests them step by step.

    The first phase must follow each run of the reduced system. That system must in turn follow each run with
    fresh messages, since it has the same variables and at least the same messages.
    """

    def record_simulation(source: y.System) -> Applied:
        errors = list_names(prop for prop in source.properties if isinstance(prop, y.NoError))
        return Applied(
            switches=("saturation",),
            source=source,
            lift=ByEvents(),
            proves=errors,
            exact=frozenset(),
            shortest=frozenset(),
        )

    first = part.add(record_simulation(part.system), phases.saturated, facts=phases.facts)
    second = Reduced(part.system, (record_simulation(phases.fresh),), Hints(facts=phases.facts))
    return first, second
