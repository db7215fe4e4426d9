"""The `LivenessGraph` of the C engine, which builds only as much of the graph as a property needs.

The full graph costs several times as much as the search. So for a common kind of property, a
`ViolationPattern`, two cheaper methods come first: `shortcuts`, which can only prove it, and *prefixes*,
the subgraphs near the initial states, which can only refute it. Their order is a heuristic. They are used
only if:

1. the search has stored every successor of every state (`GraphBuilder.has_all_successors`);
2. no reduction distorts fairness in a way that only the full graph corrects (`_distorts_fairness`).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import assert_never

from dsmc.base.plurals import many
from dsmc.engine.liveness.fairness import (
    Fairness,
    Feed,
    Requirement,
    Return,
    Take,
    TakeOrDisable,
    Visit,
)
from dsmc.engine.liveness.lasso import CycleResult, choose_shortest, close_cycle
from dsmc.engine.liveness.paths import Path
from dsmc.engine.liveness.patterns import ViolationPattern
from dsmc.engine.liveness.prefixes import list_prefix_sizes
from dsmc.engine.liveness.state_graph import Graph
from dsmc.search.native import binding
from dsmc.search.temporal.native_builder import BuiltGraph, GraphBuilder
from dsmc.search.temporal.shortcuts import Shortcut, list_enabled

#: A prefix with at most this share of the states is cheap, whatever is found in it.
_CHEAP_SHARE = 1 / 64


class NativeGraph:
    """A `LivenessGraph` over the visited set of a search in C. `close` frees what it has built."""

    def __init__(self, builder: GraphBuilder) -> None:
        self._builder = builder
        self._states = builder.search.counts().states
        self._full: BuiltGraph | None = None
        self._needs_full = False
        self._prefixes: dict[int, BuiltGraph] = {}
        #: The number of steps that successful shortcuts have examined.
        self._shortcut_steps = 0
        builder.keep_hidden_changes()

    def close(self) -> None:
        """Free the full graph and the prefixes."""
        if self._full is not None:
            self._full.native.close()
        for prefix in self._prefixes.values():
            prefix.native.close()

    @property
    def full(self) -> Graph:
        """The graph of all stored states. Raises `LimitError` or `MemoryError`."""
        return self._get_full().view

    def _get_full(self) -> BuiltGraph:
        """Return the full graph, building it on first use."""
        self._needs_full = True  # for the report, even if a limit keeps it from being built
        if self._full is None:
            self._full = self._builder.build_full()
        return self._full

    def describe_size(self) -> str:
        """Say how large the graph is, or nothing if a limit came before any step was examined.

        Without a full graph, count all stored states, and the steps that shortcuts and prefixes used.
        """
        if self._full and not self._full.is_truncated:
            return self._full.view.describe_size()

        states = many(self._states, "state")
        prefix_steps = sum(len(prefix.view.targets) for prefix in self._prefixes.values())
        steps = self._shortcut_steps + prefix_steps
        if not self._needs_full:
            return f"{states} and {many(steps, 'step')} that matter"

        # A limit has stopped the construction of the full graph.
        if self._full is not None:
            steps = max(steps, len(self._full.view.targets))
        return f"only {steps:,} of the steps between {states}" if steps else ""

    def search_pattern(self, pattern: ViolationPattern) -> CycleResult:
        """Look for a fair lasso that matches a pattern, in the full graph only as a last resort."""
        return self._avoid_full_graph(pattern) or _search_graph(self._get_full(), pattern)

    def _avoid_full_graph(self, pattern: ViolationPattern) -> CycleResult | None:
        """Try proofs by shortcuts, and searches near the initial states, cheapest first.

        Return None if only the full graph can decide the pattern.
        """
        if not self._builder.has_all_successors or self._distorts_fairness():
            return None

        sizes = list(list_prefix_sizes(self._states))
        small_sizes = [size for size in sizes if size <= self._states * _CHEAP_SHARE]
        large_sizes = sizes[len(small_sizes) :]
        # A shortcut either only scans the stored states, or builds a part of the graph, which costs more.
        scans = [shortcut for shortcut in list_enabled() if not shortcut.builds_edges]
        subgraphs = []
        if self._full is None:  # otherwise a subgraph would save nothing
            subgraphs = [shortcut for shortcut in list_enabled() if shortcut.builds_edges]

        return (
            self._try_shortcuts(pattern, scans)
            or self._search_prefixes(pattern, small_sizes)
            or self._try_shortcuts(pattern, subgraphs)
            or self._search_prefixes(pattern, large_sizes)
        )

    def _distorts_fairness(self) -> bool:
        """Return whether a reduction can make a fair cycle look unfair, except in the full graph."""
        hints = self._builder.hints
        return hints is not None and bool(hints.symmetric or hints.relaxed)

    def _try_shortcuts(
        self, pattern: ViolationPattern, shortcuts: Iterable[Shortcut]
    ) -> CycleResult | None:
        """Return the proof of the first shortcut that excludes a pattern, if any does."""
        for shortcut in shortcuts:
            steps = shortcut.prove(self._builder, pattern)
            if steps is not None:
                self._shortcut_steps += steps
                return CycleResult(shortcuts=(shortcut.name,))
        return None

    def _search_prefixes(
        self, pattern: ViolationPattern, sizes: Iterable[int]
    ) -> CycleResult | None:
        """Return the lasso of the first prefix that has one. A prefix without one proves nothing."""
        for size in sizes:
            if size not in self._prefixes:
                self._prefixes[size] = self._builder.build_prefix(size)
            result = _search_graph(self._prefixes[size], pattern)
            if result.lasso is not None:
                return result
        return None


def _search_graph(graph: BuiltGraph, pattern: ViolationPattern) -> CycleResult:
    """Look for a fair lasso that matches a pattern. C finds the fair components and the paths."""
    fairness = Fairness.from_graph(graph.view, pattern.recurring)
    with binding.FairComponents(graph.native, pattern) as components:

        def find_path(start: int, requirements: Sequence[Requirement]) -> Path:
            targets = [_encode_requirement(requirement, pattern) for requirement in requirements]
            return components.find_path_within(start, targets)

        # Each candidate is a path into a fair component, followed by a fair cycle within it.
        stems = map(components.find_stem, components.entries)
        lasso = choose_shortest(close_cycle(stem, find_path, fairness) for stem in stems)
        return CycleResult(lasso, is_open=components.reaches_unexpanded, graph=graph.view)


def _encode_requirement(
    requirement: Requirement, pattern: ViolationPattern
) -> tuple[binding.Target, int]:
    """Translate a requirement on a cycle into the target of a path search in C."""
    match requirement:
        case Visit(index):
            return binding.Target.VISIT, pattern.recurring[index]
        case Take(label):
            return binding.Target.FULFIL, label
        case TakeOrDisable(label):
            return binding.Target.AVOID, label
        case Feed(supply):
            return binding.Target.FEED, supply
        case Return(node):
            return binding.Target.RETURN, node
        case _:
            assert_never(requirement)
