"""A trace as a Graphviz graph: steps are nodes and messages are edges, with their data as attributes.

It has the lines and lanes of the SVG, but no coordinates. Each line is a rank with a node on every
lane and a caption, and invisible edges keep these in order.
"""

from __future__ import annotations

import html
import textwrap
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import TypeVar, cast

from dsmc.base.escaping import escape_dot, show_controls
from dsmc.traces.record.data import Cut, TraceData
from dsmc.traces.record.phrases import join
from dsmc.traces.render.bars import BAR_LOOKS, TINTS
from dsmc.traces.render.cycle_panel import label_dependency
from dsmc.traces.render.diagram import colour_edge, draw_body, write_legend
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.shapes import Box, Text
from dsmc.traces.render.tags import TAG_LOOKS
from dsmc.traces.story import captions
from dsmc.traces.story.build import build_story
from dsmc.traces.story.model import Arrow
from dsmc.traces.story.styles import GREY, INK, PALE, RED, WHITE, Style
from dsmc.traces.wording import words

_HEADING_COLUMNS = 110
_DEFAULTS = (
    "graph [generator=dsmc, labelloc=t, labeljust=l, fontname=Helvetica, fontsize=12, ranksep=0.15,"
    " nodesep=0.1, splines=false, outputorder=edgesfirst];",
    "node [shape=point, width=0, height=0, style=invis, fontname=Helvetica, fontsize=10, margin=0.04];",
    f'edge [color="{PALE}", arrowhead=none, weight=100, fontname=Helvetica, fontsize=9, arrowsize=0.7];',
)
#: The y of a line in the SVG, and a column: the place of a lane, or a fraction between places.
Cell = tuple[float, float]
Attributes = dict[str, object]
S = TypeVar("S", Box, Text)
#: An edge that has no say in the layout.
_FREE: Attributes = {"constraint": "false", "weight": 0}
_TIPS = {"received": "normal", "in flight": "odot"}


def render(trace: TraceData) -> str:
    """Return the graph, ended by a newline."""
    context = [trace.witness.context] if trace.witness and trace.witness.context else []
    heading = (words.title(trace), *context, " ")
    data = _format(
        spec=trace.spec,
        model=trace.model,
        property=trace.property_name,
        verdict=trace.verdict,
        headline=trace.headline,
        label="".join(f"{textwrap.fill(line, _HEADING_COLUMNS)}\n" for line in heading),
        fontcolor=captions.colour_verdict(trace),
    )
    lines = (*_DEFAULTS, f"graph [{data}];", *_Graph(trace).build())
    return f"digraph {escape_dot(trace.name)} {{\n" + "".join(f"  {s}\n" for s in lines) + "}\n"


class _Graph:
    """Fills a grid of cells from the layout of the SVG."""

    def __init__(self, trace: TraceData) -> None:
        self._trace, self._story = trace, build_story(trace)
        self._layout = layout = Layout(self._story)
        self._groups = draw_body(layout).groups
        self._xs = [layout.xs[lane] for lane in layout.lanes.order]
        self._end, self._text = layout.final.y, len(self._xs)
        after = [layout.epilogue.y] * any(tag.step is None for tag in self._story.tags)
        self._ys = sorted({0.0, *layout.ys.values(), *layout.arrivals.values(), *after, self._end})
        self._names: dict[Cell, str] = {}
        self._nodes: dict[Cell, Attributes] = {}
        self._steps: dict[int, Cell] = {}
        #: The invisible steps and events that follow a cell on its lane.
        self._folded: dict[Cell, list[Cell]] = {}
        self._edges: list[tuple[Cell, Cell, Attributes]] = []

    def build(self) -> Iterator[str]:
        """Yield the statements."""
        self._add_lanes()
        self._add_captions()
        self._add_steps()
        self._add_tags()
        for message in self._story.arrows:
            self._add_message(message)
        self._link_folded()
        self._add_brackets()
        names = {cell: self._names.get(cell, f"p{n}") for n, cell in enumerate(sorted(self._nodes))}
        yield from (f"{names[cell]} [{_format(**self._nodes[cell])}];" for cell in names)
        for tail, head, data in self._edges:
            yield f"{names[tail]} -> {names[head]} [{_format(**data)}];"
        for y in sorted({y for y, _ in names}):
            rank = " -> ".join(name for cell, name in names.items() if cell[0] == y)
            # The first rank keeps the lanes far enough apart for labels.
            gap = max(7, 16 - 2 * self._text) if self._story.arrows and not y else 2
            yield f"{{rank=same; edge [style=invis, weight=1, minlen={gap}]; {rank}}}"

    def _locate(self, y: float, lane: int) -> Cell:
        return y, self._xs.index(self._layout.xs[lane])

    def _link(self, tail: Cell, head: Cell, kind: str, /, **data: object) -> None:
        for cell in (tail, head):
            self._nodes.setdefault(cell, {"kind": "point"})
        self._edges.append((tail, head, {"kind": kind, **data}))

    def _add_rule(
        self, ends: Iterable[float], column: float, kind: str, look: Attributes, **data: object
    ) -> None:
        """Add a vertical line, with a node in each rank to keep it straight. Its first edge has the data."""
        top, bottom = sorted(ends)
        for a, b in pairwise(y for y in self._ys if top <= y <= bottom):
            self._link((a, column), (b, column), kind, **look, **data)
            kind, data = "layout", {}

    def _add_lanes(self) -> None:
        for lane in self._layout.lanes.order:
            for top, bottom in pairwise(self._ys):
                ends = self._locate(top, lane), self._locate(bottom, lane)
                self._link(
                    *ends, "lane", headclip="false", tailclip="false", **self._style_lane(lane, top)
                )
            name = self._story.name_lane(lane) or self._story.spec
            for kind, y, step in (("start", 0.0, 0), ("end", self._end, self._trace.length)):
                self._names[cell := self._locate(y, lane)] = f"{kind}{lane}"
                self._nodes[cell] = {"kind": kind, "step": step, "lane": self._name(lane)}
                self._nodes[cell] |= _style_box(name, WHITE, self._layout.colour(lane))
        for top, bottom, cut in self._layout.partitions:
            for column in self._list_walls(cut):
                span = top, next(y for y in self._ys if y >= bottom)
                look = {"color": RED, "fontcolor": RED, "style": "dashed", "penwidth": 3}
                self._add_rule(
                    span, column, "partition", look, text=cut.text, taillabel="partition"
                )

    def _style_lane(self, lane: int, y: float) -> Attributes:
        """Return the look of a lane below a line, which shows its bar or its side of a partition."""
        ys, x = self._layout.ys, self._layout.xs[lane]
        for b in self._select(Box, "down", "byzantine", "paused"):
            if b.x < x < b.x + b.width and b.y <= y < b.y + b.height:
                is_hollow = b.fill == WHITE
                return (
                    {"color": f"{RED}:{WHITE}:{RED}", "penwidth": 2}
                    if is_hollow
                    else {"color": RED, "penwidth": 5}
                )
        for b in self._select(Box, "timer"):
            if abs(b.x + b.width / 2 - x) < 24 and b.stroke and b.y <= y < b.y + b.height:
                return {"color": b.stroke, "penwidth": 7}
        for one in self._story.operations:
            end = self._end if one.ended is None else ys[one.ended]
            if (one.lane or 0) == lane and ys[one.begun] <= y < end:
                return {"color": BAR_LOOKS[one.emphasis][0], "penwidth": 14}
        for top, bottom, cut in self._layout.partitions:
            sides = cut.groups or ([node for pair in cut.pairs for node in pair],)
            for n, side in enumerate(sides):
                if lane in side and top <= y < bottom:
                    return {"color": TINTS[n % len(TINTS)], "penwidth": 26}
        return {}

    def _add_captions(self) -> None:
        """Add the text beside each line, with the colour of a marked step, and the legend below."""
        texts = [
            text
            for text in self._select(Text, "time", "step", "final")
            if text.x > self._layout.right - 1
        ]
        marks = self._select(Box, "decisive", "cause")
        width = max(400, round(max(text.x + text.width for text in texts) - self._layout.times_x))
        for top, bottom in pairwise([*self._ys, self._layout.bottom]):
            fill = next((box.fill for box in marks if box.y <= top < box.y + box.height), WHITE)
            row = _write_row([text for text in texts if top <= text.y < bottom], width, fill)
            self._nodes[top, self._text] = {"kind": "caption"} | _style_table(row)
        self._ys.append(self._layout.bottom)
        self._add_rule((0.0, self._ys[-1]), self._text, "layout", {"style": "invis"})
        why, legend = self._story.reasons, write_legend(self._story, self._groups)
        rows = _write_row(_wrap(why, width, INK), width, "#f5f6f8" if why else WHITE)
        rows += _write_row(_wrap([*legend, *self._story.notes], width, GREY), width, WHITE)
        self._nodes[self._ys[-1], self._text] = {"kind": "legend"} | _style_table(rows)

    def _add_steps(self) -> None:
        """Add a node for every step. One that has no mark in the SVG is invisible, after the caption."""
        y, firsts = self._ys[1], self._layout.rows
        for step, whole in zip(self._story.steps[1:], self._trace.steps[1:], strict=True):
            y = self._layout.ys.get(step.number, y)
            node = whole.lane if step.fold else step.lane
            lane = node or 0
            cell: Cell = (y, self._text + step.number)
            look: Attributes = {}
            if self._layout.locate(step) and self._locate(y, lane) not in self._names:
                colour = RED if step.is_faulty else self._layout.colour(lane)
                is_first = step.number in firsts
                cell = self._locate(y, lane)
                look = _style_box(
                    str(step.number), *((WHITE, colour) if is_first else (colour, WHITE)), colour
                )
            elif lane in self._layout.lanes.order and (
                node is not None or not self._story.has_nodes
            ):
                self._folded.setdefault(self._locate(y, lane), []).append(cell)
            self._names[cell], self._steps[step.number] = f"step{step.number}", cell
            self._nodes[cell] = look | {
                "kind": "step",
                "step": step.number,
                "lane": self._name(node),
                "title": whole.title,
                "action": whole.action,
                "place": whole.place,
                "fault": whole.fault,
                "abstract": "; ".join(words.describe_abstract(whole)),
                "changes": "; ".join(
                    words.change(self._trace, c, whole.lane) for c in whole.changes
                ),
            }

    def _add_tags(self) -> None:
        """Replace a node that has tags by a table of them, below its number."""
        cells: dict[Cell, str] = {}
        for tag in self._story.tags:
            if tag.lane is not None or not self._story.has_nodes:
                y = self._layout.epilogue.y if tag.step is None else self._layout.ys[tag.step]
                cell, (colour, fill, _) = self._locate(y, tag.lane or 0), TAG_LOOKS[tag.emphasis]
                text = "" if cell in cells else self._nodes[cell].get("label", "")
                line = Text(0, 0, join("  ", [str(text), tag.text]), Style(colour))
                cells[cell] = cells.get(cell, "") + _write_row([line], 0, fill)
        for cell, rows in cells.items():
            self._nodes[cell] |= _style_table(rows)

    def _add_message(self, m: Arrow) -> None:
        data = {"message": m.number, "type": m.kind, "text": self._trace.message(m.number).label}
        data |= {"sender": self._name(m.sender), "receiver": self._name(m.receiver)}
        data |= {name: getattr(m, name) for name in ("sent", "ended", "fate", "forgery", "copy_of")}
        if m.is_hidden:
            self._link(*self._find_hidden_ends(m), "message", **data, **_FREE, style="invis")
            return
        (tail, head), colour = self._find_ends(m), m.colour
        look = _FREE | {
            "color": colour,
            "fontcolor": colour,
            "style": "dashed" * (m.fate != "received"),
        }
        look |= {"penwidth": 1 if colour in (INK, GREY) else 2}
        label, tip = (m.forms or [m.kind])[0], _TIPS.get(m.fate)
        if tip is None:
            self._nodes[head] |= {
                "shape": "plain",
                "style": "solid",
                "label": "×",
                "fontcolor": colour,
                "fontsize": 16,
            }
        if tail[1] == head[1] and tail != head:  # a straight edge would lie on the lane
            bend = (head[0], head[1] + 0.1)
            self._link(tail, bend, "layout", xlabel=label, **look)
            self._link(bend, head, "layout", arrowhead=tip, **look)
            look, label = _FREE | {"style": "invis", "tailport": "e"}, ""
        self._link(tail, head, "message", **data, **look, xlabel=label, arrowhead=tip)

    def _find_hidden_ends(self, m: Arrow) -> tuple[Cell, Cell]:
        """A message without an arrow ends at an invisible node, which says whether it was received."""
        tail = self._steps.get(m.sent, self._locate(0.0, m.source))
        column = self._text + len(self._trace.steps)
        if m.ended is None or m.fate != "received":
            self._nodes[tail[0], column] = {"kind": "undelivered"}
            return tail, (tail[0], column)
        head = self._steps.get(m.ended, tail)[0], column + 1 + m.number
        self._nodes[head] = {"kind": "event", "step": m.ended, "lane": self._name(m.receiver)}
        if m.receiver in self._layout.lanes.order:
            self._folded.setdefault(self._locate(head[0], m.receiver), []).append(head)
        return tail, head

    def _link_folded(self) -> None:
        """Lead the `lane` edges through the invisible nodes. The visible line there only draws."""
        for tail, head, data in list(self._edges):
            if data["kind"] == "lane" and tail in self._folded:
                data["kind"] = "layout"
                inner = sorted(
                    self._folded[tail], key=lambda cell: cast("int", self._nodes[cell]["step"])
                )
                for one, other in pairwise([tail, *inner, head]):
                    self._link(one, other, "lane", **_FREE, style="invis")

    def _find_ends(self, m: Arrow) -> tuple[Cell, Cell]:
        """A message that does not arrive ends before its receiver or a wall, or else beside its sender."""
        layout, first = self._layout, m
        while first.copy_of is not None:
            first = self._story.arrows[first.copy_of]
        start = layout.follow_calls(first.sent, first.source, first.number)
        end = layout.arrivals.get(m.number, self._ys[self._ys.index(start) + 1])
        tail = self._mark_event(
            end if first.sent == first.ended and m is first else start, first.source, first.sent
        )
        if m.ended is not None and m.fate == "received":
            return tail, self._mark_event(end, m.receiver, m.ended)
        near, far = tail[1], self._locate(end, m.receiver)[1]
        side = -1 if far < near else 1
        column = far - 0.2 * side if m.number in layout.arrivals else near + 0.2 * side
        for top, bottom, cut in layout.partitions:
            if top <= end < bottom and m.fate != "lost" and (m.source, m.receiver) in cut.pairs:
                walls = (w for w in self._list_walls(cut) if (w - near) * (column - w) > 0)
                column = next(walls, column + 0.1 * side) - 0.1 * side
        self._nodes[end, column] = {"kind": "undelivered"}
        return tail, (end, column)

    def _mark_event(self, y: float, lane: int, step: int) -> Cell:
        """Return the cell in which a lane takes part in a step, such as by a synchronous receipt."""
        node = self._nodes[cell := self._locate(y, lane)]
        if node["kind"] == "point":
            dot = {
                "style": "filled",
                "width": 0.07,
                "height": 0.07,
                "color": self._layout.colour(lane),
            }
            node |= {"kind": "event", "step": step, "lane": self._name(lane)} | dot
        return cell

    def _add_brackets(self) -> None:
        """Add a bracket beside the text for each dependency, and one in the margin for a cycle."""
        ys, loop = self._layout.ys, self._story.loop
        edges = sorted(self._story.edges, key=lambda edge: abs(edge.source - edge.target))
        for place, edge in enumerate(edges):
            colour = colour_edge(edge)
            column = self._text - 0.7 + 0.7 / (place + 2)
            data: Attributes = {
                "xlabel": label_dependency(edge.kind),
                "fontcolor": colour,
                "tooltip": edge.because,
            }
            data |= {"type": edge.kind, "source": edge.source, "target": edge.target}
            self._add_bracket(
                ys[edge.source], ys[edge.target], (column, self._text), "dependency", colour, **data
            )
        if loop is not None:
            top = min(y for step, y in ys.items() if step > loop)
            self._add_bracket(self._end, top, (-1, 0), "loop", RED, target=loop + 1)

    def _add_bracket(
        self,
        start: float,
        end: float,
        columns: tuple[float, float],
        kind: str,
        colour: str,
        **data: object,
    ) -> None:
        (back, front), look = columns, {"color": colour, "penwidth": 2}
        self._add_rule((start, end), back, kind, look, **data)
        self._link((start, back), (start, front), "layout", **look, **_FREE)
        self._link((end, back), (end, front), "layout", arrowhead="normal", **look, **_FREE)

    def _list_walls(self, cut: Cut) -> list[float]:
        return [bisect_right(self._xs, x) - 0.5 for x in self._layout.lanes.find_walls(cut)]

    def _select(self, of: type[S], *kinds: str) -> list[S]:
        """Return the shapes of one type in some groups of the SVG."""
        shapes = (shape for group in self._groups if group.kind in kinds for shape in group.shapes)
        return [shape for shape in shapes if isinstance(shape, of)]

    def _name(self, lane: int | None) -> str:
        """Return the name of the node behind a lane."""
        node = None if lane is None else self._story.lanes[lane].node
        return self._story.name_lane(node) or self._story.spec


def _style_box(label: str, colour: str, fill: str, stroke: str = "") -> Attributes:
    look = {"shape": "box", "style": "filled,rounded", "fillcolor": fill, "color": stroke or fill}
    return {"label": label, "fontcolor": colour, **look}


class _Markup(str):
    """An HTML-like label."""

    __slots__ = ()


def _style_table(rows: str) -> Attributes:
    label = _Markup(f'<<table border="0" cellspacing="0">{rows}</table>>')
    return {"shape": "plain", "style": "solid", "label": label}


def _write_row(texts: Iterable[Text], width: int, fill: str) -> str:
    lines: dict[float, list[str]] = {}
    for text in sorted(texts, key=lambda text: (text.y, text.x)):
        part = html.escape(show_controls(text.text), quote=False).replace("\\", "\\\\") or " "
        part = f"<b>{part}</b>" if text.style.bold else part
        lines.setdefault(text.y, []).append(f'<font color="{text.style.colour}">{part}</font>')
    body = "<br/>".join("  ".join(parts) for parts in lines.values())
    return f'<tr><td align="left" balign="left" width="{width}" bgcolor="{fill}">{body}</td></tr>'


def _wrap(sentences: Iterable[str], width: int, colour: str) -> list[Text]:
    lines = (line for text in sentences for line in textwrap.wrap(text, width // 6))
    return [Text(0, y, line, Style(colour)) for y, line in enumerate(lines)]


def _format(**attributes: object) -> str:
    """Empty attributes are left out."""
    return ", ".join(
        f"{name}={escape_dot(value) if isinstance(value, str) and not isinstance(value, _Markup) else value}"
        for name, value in attributes.items()
        if value not in ("", None)
    )
