"""The outcome of a comparison, and how differences are described."""

from __future__ import annotations

import traceback
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from tests.support.meaning.values import show_valuation, show_value


@dataclass(frozen=True)
class Difference:
    """Shrinking preserves the `kind`."""

    kind: str
    detail: str

    def __str__(self):
        return f"{self.kind}: {self.detail}"


@dataclass(frozen=True)
class Outcome:
    """`skipped` says why nothing was compared, and `rules` names those that changed the comparison."""

    differences: tuple[Difference, ...] = ()
    skipped: str = ""
    rules: tuple[str, ...] = ()

    @property
    def agrees(self):
        return not (self.differences or self.skipped)

    def __str__(self):
        if self.skipped:
            return f"not compared: {self.skipped}"
        return "\n".join(map(str, self.differences)) or "agrees"


def describe_rejection(mistakes):
    first = mistakes.diagnostics[0]
    return f"rejected with {first.code}: {first.message}"


def describe_error(where, error):
    frame = traceback.extract_tb(error.__traceback__)[-1]
    place = f"{Path(frame.filename).name}, {frame.name}"
    return Difference(f"{type(error).__name__} of {where} in {place}", str(error))


def compare_graphs(graphs, parts=("initial", "reachable", "steps", "quiescent")):
    """Yield the nearest difference in each direction between two named graphs.

    Only the first part that differs is reported, because the others follow from it.
    """
    names = list(graphs)
    keys = [{key for one in graph.initial for key, _ in one} for graph in graphs.values()]
    if all(keys) and keys[0] != keys[1]:
        only = (f"only {names[n]} has {sorted(keys[n] - keys[1 - n])}" for n in (0, 1))
        yield Difference("names in a valuation", "; ".join(only))
        return
    for part in parts:
        found = [
            difference
            for name, other in (names, names[::-1])
            if (difference := find_excess(name, graphs[name], graphs[other], part))
        ]
        yield from found
        if found:
            return


def find_excess(name, graph, other, part):
    """Describe the nearest element of a part of a named graph that the other graph lacks, if any."""
    excess = getattr(graph, part) - getattr(other, part)
    if not excess:
        return None
    runs = _find_shortest_runs(graph)
    ends = ((*runs[one[0]], one[1]) if part == "steps" else runs[one] for one in excess)
    run = min(ends, key=lambda run: (len(run), show_valuation(run[-1])))
    lines = [f"{len(excess)}, for example at the end of", show_valuation(run[0])]
    for number, (before, after) in enumerate(pairwise(run), 1):
        changes = (f"{key} := {show_value(value)}" for key, value in after - before)
        lines.append(f"{number}. {', '.join(sorted(changes))}")
    return Difference(f"{part} only for {name}", "\n    ".join(lines))


def _find_shortest_runs(graph):
    """Different states may share a valuation, so a run may join parts of several real ones."""
    targets = {}
    for source, target in graph.steps:
        targets.setdefault(source, []).append(target)
    runs = {valuation: (valuation,) for valuation in graph.initial}
    waiting = list(runs)
    for source in waiting:
        for target in targets.get(source, ()):
            if target not in runs:
                runs[target] = (*runs[source], target)
                waiting.append(target)
    return runs
