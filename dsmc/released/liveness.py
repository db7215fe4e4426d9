"""The liveness functions of earlier releases that changed their arguments.

This module serves the import paths `dsmc.engine.liveness.decide` and `dsmc.backends.python.graph`.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.liveness.check import LimitError, find_violation
from dsmc.engine.liveness.lasso import CycleResult
from dsmc.engine.liveness.ltl import Normal
from dsmc.engine.liveness.state_graph import Constraint, Graph
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits
from dsmc.engine.progress import Watcher
from dsmc.ir.expr import Expr
from dsmc.search.temporal.python_graph import PythonGraph, explore_graph

__all__ = ["Labelled", "LimitError", "build", "decide"]


class Labelled(NamedTuple):
    """A graph, with some of its fields under their earlier names."""

    graph: Graph
    state: Callable[[int], State]
    owed: Sequence[Constraint | None]
    cuts_off: bool
    stopped: str


def build(
    machine: PythonMachine,
    conditions: Sequence[Expr],
    *,
    fair: bool = True,
    limits: Limits = Limits(),  # noqa: B008 - immutable
    watch: Watcher | None = None,
    only: Container[State] | None = None,
) -> Labelled:
    """Call `explore_graph`, and label the nodes with the values of the given state predicates."""
    graph, _ = explore_graph(machine, limits, watch, fair=fair, only=only)
    states = map(graph.get_state, range(graph.size))
    graph = replace(graph, facts=list(map(machine.facts(conditions), states)))
    return Labelled(graph, graph.get_state, graph.constraints, graph.has_range_error, graph.stopped)


def decide(graph: Graph, broken: Normal) -> CycleResult:
    """Look for a fair lasso of a graph that satisfies a negated property."""
    return find_violation(PythonGraph(graph), broken)
