"""Checks one temporal property: it holds if no fair run satisfies its negation.

The negation is split into disjuncts. One that matches a `ViolationPattern` needs only the fair
components of the state graph. Any other is translated into a Büchi automaton, and the fair
components of the product are searched. A fair component yields a `Lasso`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from dsmc.base.frozen import replace
from dsmc.engine.liveness.buchi import build_automaton
from dsmc.engine.liveness.lasso import CycleResult
from dsmc.engine.liveness.ltl import Normal, split_disjuncts
from dsmc.engine.liveness.patterns import ViolationPattern, match_pattern
from dsmc.engine.liveness.product import Product
from dsmc.engine.liveness.shortening import shorten_lasso
from dsmc.engine.liveness.state_graph import Graph


class LimitError(Exception):
    """A limit stopped the check of one property. The argument is the reason."""


class LivenessGraph(Protocol):
    """The state graph of a system, which an implementation may build only as far as needed."""

    @property
    def full(self) -> Graph:
        """The graph of all explored states. Raises `LimitError` or `MemoryError`."""

    def search_pattern(self, pattern: ViolationPattern) -> CycleResult:
        """Look for a fair lasso that matches a pattern. Raises `LimitError` or `MemoryError`."""

    def describe_size(self) -> str:
        """Say how many states and steps were examined so far, or nothing if a limit allowed none."""


def find_violation(
    graph: LivenessGraph, negated: Normal, check_limits: Callable[[], None] = lambda: None
) -> CycleResult:
    """Look for a short fair lasso that satisfies a negated property. `check_limits` may raise."""
    disjuncts = dict.fromkeys(split_disjuncts(negated))
    results = [_search_disjunct(graph, disjunct, check_limits) for disjunct in disjuncts]
    lengths = {index: result.lasso.length for index, result in enumerate(results) if result.lasso}
    if lengths:
        return results[min(lengths, key=lengths.__getitem__)]
    return CycleResult(
        is_open=any(result.is_open for result in results),
        shortcuts=tuple(sorted({name for result in results for name in result.shortcuts})),
    )


def _search_disjunct(
    graph: LivenessGraph, disjunct: Normal, check_limits: Callable[[], None]
) -> CycleResult:
    """Look for a fair lasso that satisfies one disjunct, by its pattern or else by an automaton."""
    if pattern := match_pattern(disjunct):
        result = graph.search_pattern(pattern)
        return replace(result, lasso=result.lasso and result.lasso.normalise())
    product = Product(graph.full, build_automaton(disjunct, check_limits), check_limits)
    result = product.find_accepting_cycle()
    if result.lasso is None:
        return result
    return replace(result, lasso=shorten_lasso(graph.full, disjunct, result.lasso.normalise()))
