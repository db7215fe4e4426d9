"""The views of a design as DOT source, which Graphviz lays out."""

from __future__ import annotations

import textwrap
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from dsmc.analyses.views.roles import TOP_LEVEL, Architecture, LinkKind
from dsmc.base.escaping import escape_dot, escape_markup
from dsmc.base.graphviz import choose_layout
from dsmc.frontend.syntax.spans import find_declaration, join_lines
from dsmc.ir import types as t
from dsmc.ir.system import Variable

if TYPE_CHECKING:
    from dsmc.analyses.views.state_machine import Edge, StateMachine

_DEFAULTS = (
    "graph [fontname=Helvetica, fontsize=10, labeljust=l, nodesep=0.5, pad=0.15]",
    "node [fontname=Helvetica, fontsize=11, shape=box]",
    'node [style="rounded,filled", color="#0b62d6", fillcolor="#e4efff"]',
    'edge [fontname=Helvetica, fontsize=10, color="#5f6975", arrowsize=0.8]',
)
_COMPONENT_STYLE = 'shape=component, style=filled, color="#5f6975", fillcolor="#f6f8fa"'
_FAULT_STYLE = 'style=dashed, color="#c4202d", fontcolor="#c4202d"'
_LINK_STYLES = {
    LinkKind.MESSAGE: "style=solid",
    LinkKind.CALL: "style=dashed, arrowhead=vee",
    LinkKind.CALLBACK: "style=dotted, arrowhead=vee",
}
_LINK_LEGENDS = {
    LinkKind.MESSAGE: "solid: messages",
    LinkKind.CALL: "dashed: calls",
    LinkKind.CALLBACK: "dotted: callbacks",
}
#: The characters in a line of a box, and of the caption.
_BOX_WIDTH = 48
_CAPTION_WIDTH = 80


def render_roles(architecture: Architecture) -> str:
    """Return a box for each role and component, and one arrow for all links of a kind between two."""
    statements = ["rankdir=LR"]
    for role, variables in architecture.roles.items():
        title = role.name if role.size == 1 else f"{role.name}[{role.size}]"
        label = _render_box(title, map(_describe_variable, variables))
        statements.append(f"{escape_dot(role.name)} [label={label}]")
    for instance, component in architecture.components.items():
        label = _render_box(instance, [component])
        statements.append(f"{escape_dot(instance)} [label={label}, {_COMPONENT_STYLE}]")
    if any(link.source == TOP_LEVEL for link in architecture.links):
        statements.append(f"{escape_dot(TOP_LEVEL)} [style=rounded]")

    arrows = defaultdict(list)
    for link in architecture.links:
        arrows[link.source, link.target, link.kind].append(link.label)
    for (source, target, kind), labels in arrows.items():
        ends = f"{escape_dot(source)} -> {escape_dot(target)}"
        statements.append(f"{ends} [label={_render_lines(labels)}, {_LINK_STYLES[kind]}]")

    kinds = {link.kind for link in architecture.links}
    legend = "; ".join(text for kind, text in _LINK_LEGENDS.items() if kind in kinds)
    return _render_graph("roles", statements, [legend] if architecture.components else [])


def _describe_variable(variable: Variable) -> str:
    """Return the declaration of a variable, with its type as the spec writes it."""
    declaration = find_declaration(variable.span)
    _, value_type = t.parts(variable.type)
    type_text = join_lines(declaration.type.span) if declaration else t.show(value_type)
    return f"{variable.storage.value} {variable.short_name}: {type_text}"


def _render_box(title: str, lines: Iterable[str]) -> str:
    rows = [f"<tr><td><b>{escape_markup(title)}</b></td></tr>"]
    for line in _wrap(lines, _BOX_WIDTH):
        rows.append(f'<tr><td align="left">{escape_markup(line)}</td></tr>')
    return f'<<table border="0" cellspacing="0">{"".join(rows)}</table>>'


def render_state_machine(machine: StateMachine) -> str:
    """Return a box for each local state, and arrows that list the triggers of each change."""
    describe = machine.projection.describe
    edges = _omit_redundant(machine.edges)
    ends = {state for edge in edges for state in (edge.source, edge.target)}
    # Graphviz places first what comes first.
    initial = sorted(machine.initial, key=describe)
    states = [*initial, *sorted(ends - machine.initial, key=describe)]
    numbers = {state: number for number, state in enumerate(states)}

    statements = ["start [shape=point, width=0.12, color=black, fillcolor=black]"]
    for state, number in numbers.items():
        lines = _wrap(describe(state), _BOX_WIDTH)
        label = escape_dot(lines[0]) if len(lines) == 1 else _render_lines(lines)
        statements.append(f"s{number} [label={label}]")
    statements += [f"start -> s{numbers[state]}" for state in initial]

    arrows = defaultdict(set)
    for edge in edges:
        key = edge.trigger.is_fault, numbers[edge.source], numbers[edge.target]
        arrows[key].add(edge.trigger.text)
    statements += choose_layout(len(states), len(arrows))
    for (is_fault, source, target), triggers in sorted(arrows.items()):
        style = _FAULT_STYLE if is_fault else "style=solid"
        label = _render_lines(sorted(triggers))
        statements.append(f"s{source} -> s{target} [label={label}, {style}]")

    caption = [machine.projection.title]
    if any(edge.trigger.is_fault for edge in edges):
        caption.append("red and dashed: faults and restarts")
    if machine.is_bounded:
        caption.append("only steps from the states that `explore while` allows")
    caption.append(describe_gaps(machine))
    return _render_graph("state_machine", statements, caption)


def describe_gaps(machine: StateMachine) -> str:
    """Return the warning for an incomplete state machine, or nothing."""
    if not machine.stopped:
        return ""
    return f"Edges may be missing: the search did not finish ({machine.stopped})."


def _omit_redundant(edges: set[Edge]) -> list[Edge]:
    """Keep an interrupted step only if no whole step makes the same change.

    A crash can interrupt nearly every handler, which would otherwise double all arrows.
    """
    whole = [edge for edge in edges if not edge.trigger.is_interrupted]
    changes = {(edge.source, edge.target) for edge in whole}
    return whole + [edge for edge in edges if (edge.source, edge.target) not in changes]


def _wrap(lines: Iterable[str], width: int) -> list[str]:
    return [part for line in lines for part in textwrap.wrap(line, width, subsequent_indent="  ")]


def _render_lines(lines: Iterable[str]) -> str:
    """Return a left-justified label. The spaces keep it clear of its arrow."""
    return escape_dot("".join(f" {line} \n" for line in lines))


def _render_graph(name: str, statements: Sequence[str], caption: Sequence[str]) -> str:
    if lines := _wrap(caption, _CAPTION_WIDTH):
        statements = [*statements, f"label={_render_lines(['', *lines])}"]
    body = "".join(f"  {statement};\n" for statement in (*_DEFAULTS, *statements))
    return f"digraph {name} {{\n{body}}}\n"
