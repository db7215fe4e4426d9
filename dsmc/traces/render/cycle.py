"""An isolation anomaly's dependency cycle in Graphviz's language."""

from __future__ import annotations

from dsmc.base.escaping import escape_dot as quote
from dsmc.traces.record.data import Anomaly
from dsmc.traces.render.cycle_panel import colour_dependency, label_dependency, list_accesses


def render(guarantee: str, anomaly: Anomaly) -> str:
    """Transactions are nodes; each edge has its kind and key, and a numbered reason below."""
    numbered = list(enumerate(anomaly.dependencies, start=1))
    reasons = "".join(f"{n}. {edge.because}\n" for n, edge in numbered)
    caption = quote(f" \n{guarantee} is violated: {anomaly.name}\n{reasons}")
    lines = [
        "digraph cycle {",
        f"  graph [label={caption}, fontname=Helvetica, fontsize=11, nodesep=0.7, pad=0.2];",
        '  node [shape=box, style="rounded,filled", fillcolor="#f5f6f8", margin="0.2,0.1",'
        " fontname=Helvetica, fontsize=11];",
        "  edge [fontname=Helvetica, fontsize=11];",
    ]
    nodes = {name: f"t{n}" for n, (name, _) in enumerate(anomaly.transactions)}
    for name, accesses in anomaly.transactions:
        label = quote("\n   ".join([name, *list_accesses(accesses)]) + "\n")
        lines.append(f"  {nodes[name]} [label={label}];")
    for n, edge in numbered:
        label = quote(f"  {n}. {edge.kind}" + (f" (key {edge.key})  " if edge.key else "  "))
        colour = quote(colour_dependency(edge.kind))
        look = f"label={label}, color={colour}, fontcolor={colour}"
        if label_dependency(edge.kind) == "rw":
            look += ", style=dashed"
        lines.append(f"  {nodes[edge.before]} -> {nodes[edge.after]} [{look}];")
    return "\n".join(lines) + "\n}\n"
