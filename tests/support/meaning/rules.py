"""Where dsmc differs from the reference interpreter on purpose. The manual states each rule."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from dsmc.frontend.lower.faults.copies import is_copied


@dataclass(frozen=True)
class Rule:
    """`adjust` maps the lowered spec and both graphs, the interpreter's first, to the graphs to compare."""

    name: str
    page: str
    quotation: str
    adjust: Callable


def map_valuations(graph, change):
    """Return a graph with a function applied to each valuation."""
    new = {valuation: change(valuation) for valuation in graph.reachable}
    return replace(
        graph,
        initial=frozenset(new[v] for v in graph.initial),
        reachable=frozenset(new.values()),
        quiescent=frozenset(new[v] for v in graph.quiescent),
        steps=frozenset((new[a], new[b]) for a, b in graph.steps if new[a] != new[b]),
    )


def _hide_copied_messages(lowered, *graphs):
    program = lowered.program
    copied = {decl.kind.name for decl in program.messages if is_copied(program, decl)}

    def hide(valuation):
        values = dict(valuation)
        kept = (entry for entry in values["network"] if entry[0][2][0] not in copied)
        return frozenset((values | {"network": frozenset(kept)}).items())

    return tuple(map_valuations(graph, hide) for graph in graphs) if copied else graphs


RULES = (
    Rule(
        "merged copies",
        "design/semantics",
        "dsmc merges a newly sent message with an identical one in flight",
        _hide_copied_messages,
    ),
)
