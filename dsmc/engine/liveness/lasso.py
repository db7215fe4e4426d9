"""Lassos, the counterexamples to temporal properties, and their construction from fair components."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.base.limits import poll
from dsmc.engine.liveness.fairness import FairComponent, Fairness, Requirement, Return
from dsmc.engine.liveness.paths import Path
from dsmc.engine.liveness.state_graph import UNFAIR, Graph
from dsmc.engine.outcome import Run

#: `FairComponent.find_path`, or its counterpart in the C runtime.
PathFinder: TypeAlias = Callable[[int, Sequence[Requirement]], Path]


class Lasso(Frozen):
    """An infinite run: a stem from an initial node, then a cycle that repeats forever."""

    stem: Path
    cycle: Path

    @property
    def length(self) -> int:
        """The number of steps in the stem and the cycle."""
        return len(self.stem.labels) + len(self.cycle.labels)

    def normalise(self) -> Lasso:
        """Return the shortest form of the same run: its cycle is one period and starts earliest."""
        stem, cycle = self.stem.steps, self.cycle.steps
        for period in range(1, len(cycle)):
            if len(cycle) % period == 0 and cycle[period:] == cycle[:-period]:
                cycle = cycle[:period]
                break
        while stem and cycle and stem[-1] == cycle[-1]:  # rotate the cycle back into the stem
            cycle = [stem.pop(), *cycle[:-1]]
        entry = cycle[0].source if cycle else self.cycle.last
        return Lasso(Path.from_steps(stem, entry), Path.from_steps(cycle, entry))

    def decode(self, graph: Graph) -> Run:
        """Translate the numbers of a graph into states and constraints, omitting stuttering steps."""
        stem = [step for step in self.stem.steps if step.source != step.target]
        steps = stem + [step for step in self.cycle.steps if step.source != step.target]
        nodes = [self.stem.nodes[0], *(step.target for step in steps)]
        taken = (None if step.label == UNFAIR else graph.constraints[step.label] for step in steps)
        return Run(tuple(map(graph.get_state, nodes)), start=len(stem), owed=tuple(taken))


class CycleResult(Frozen):
    """The result of a search for a fair cycle that violates a property.

    Without a lasso, it proves the property unless it `is_open`.
    """

    lasso: Lasso | None = None
    #: Whether a run that may still violate the property reaches an unexpanded node.
    is_open: bool = False
    #: The graph whose numbers the lasso uses.
    graph: Graph | None = None
    #: The names of the shortcuts that ruled out a cycle without the full graph.
    shortcuts: tuple[str, ...] = ()


def find_lasso(
    nearest_first: Iterable[int],
    get_stem: Callable[[int], Path],
    components: Iterable[FairComponent],
) -> Lasso | None:
    """Return a short lasso whose cycle is in one of the components, or None if there are none.

    Two entries are tried: the nearest node of any component, and the nearest where a run can stutter.
    """
    component_of = {node: component for component in components for node in component.nodes}
    candidates = [node for node in nearest_first if node in component_of]
    stuttering = [node for node in candidates if component_of[node].can_stutter(node)]
    return choose_shortest(
        close_cycle(get_stem(entry), component_of[entry].find_path, component_of[entry].fairness)
        for entry in candidates[:1] + stuttering[:1]
    )


def close_cycle(stem: Path, find_path: PathFinder, fairness: Fairness) -> Lasso:
    """Complete a stem that ends in a fair component to a lasso.

    The cycle greedily goes to the nearest unmet requirement, and returns once none is left.
    """
    entry = stem.last
    cycle = Path((entry,), ())
    while (unmet := fairness.list_unmet(cycle)) or not cycle.labels or cycle.last != entry:
        poll()
        cycle = cycle.join(find_path(cycle.last, unmet or [Return(entry)]))
    return Lasso(stem, cycle)


def choose_shortest(lassos: Iterable[Lasso]) -> Lasso | None:
    """Return the first of the shortest lassos, or None if there are none."""
    return min(lassos, key=lambda lasso: lasso.length, default=None)
