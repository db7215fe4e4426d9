"""The `LivenessGraph` of the C engine, which builds only as much of the graph as a property needs."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import assert_never

from dsmc.base.plurals import many
from dsmc.engine.liveness.fairness import Fairness, Requirement, Return, Take, TakeOrDisable, Visit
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
        if builder.hints and builder.hints.hides_changes:
            binding.Graph.keep_self_loops(builder.search)

    def close(self) -> None:
        """Free the full graph and the prefixes."""
        for built in filter(None, (self._full, *self._prefixes.values())):
            built.native.close()

    @property
    def full(self) -> Graph:
        """The graph of all stored states. Raises `LimitError` or `MemoryError`."""
        return self._get_full().view

    def _get_full(self) -> BuiltGraph:
        """Return the full graph, building it on first use."""
        self._needs_full = True
        self._full = self._full or self._builder.build_full()
        return self._full

    def describe_size(self) -> str:
        """Say how large the graph is, or nothing if a limit came before any step was examined.

        Without a full graph, count all stored states, and the steps that shortcuts and prefixes used.
        """
        if self._full and not self._full.is_truncated:
            return self._full.view.describe_size()
        states = many(self._states, "state")
        steps = self._shortcut_steps + sum(len(p.view.targets) for p in self._prefixes.values())
        if not self._needs_full:
            return f"{states} and {many(steps, 'step')} that matter"
        steps = max(steps, len(self._full.view.targets) if self._full else 0)
        return f"only {steps:,} of the steps between {states}" if steps else ""

    def search_pattern(self, pattern: ViolationPattern) -> CycleResult:
        """Look for a fair lasso that matches a pattern, in the full graph only as a last resort."""
        return self._avoid_full_graph(pattern) or _search_graph(self._get_full(), pattern)

    def _avoid_full_graph(self, pattern: ViolationPattern) -> CycleResult | None:
        """Try proofs by shortcuts, and searches near the initial states, cheapest first.

        Return None if only the full graph can decide the pattern.
        """
        if not self._builder.has_all_successors:
            return None
        if (hints := self._builder.hints) and (hints.symmetric or hints.relaxed):
            return None  # fairness under these reductions needs the full graph's components
        sizes = list(list_prefix_sizes(self._states))
        cheap = [size for size in sizes if size <= self._states * _CHEAP_SHARE]
        scans = [row for row in list_enabled() if not row.builds_edges]
        subgraphs = [row for row in list_enabled() if row.builds_edges and not self._full]
        return (
            self._try_shortcuts(pattern, scans)
            or self._search_prefixes(pattern, cheap)
            or self._try_shortcuts(pattern, subgraphs)
            or self._search_prefixes(pattern, sizes[len(cheap) :])
        )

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
            targets = [_encode_requirement(one, pattern) for one in requirements]
            return components.find_path_within(start, targets)

        stems = map(components.find_stem, components.entries)
        lasso = choose_shortest(close_cycle(stem, find_path, fairness) for stem in stems)
        return CycleResult(lasso, components.reaches_unexpanded, graph.view)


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
        case Return(node):
            return binding.Target.RETURN, node
        case _:
            assert_never(requirement)
