"""A trace as a Graphviz file, which draws the picture of the SVG and holds the graph of the run.

The file selects the layout `nop2`, with which Graphviz keeps all given positions and curves. The
node of a step is drawn as its circle, and the edge of a message as its arrow. Each other shape of
the picture gets a node or edge that only draws, and the rest of the graph is invisible.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from dsmc.base.escaping import escape_dot
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.render.diagram import draw_layout
from dsmc.traces.render.frame import MARGIN, TOP
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.shapes import Box, Circle, Curve, Drawing, Point, Shape, Text
from dsmc.traces.story.build import build_story
from dsmc.traces.story.model import Arrow
from dsmc.traces.story.styles import WHITE, Style
from dsmc.traces.wording import words

_POINTS_PER_INCH = 72
_DEFAULTS = (
    "graph [generator=dsmc, layout=nop2, pad=0];",
    'node [shape=none, label="", width=0, height=0, margin=0, fontname=Courier];',
    "edge [arrowsize=0.7];",
)
_INVISIBLE: Attributes = {"style": "invis"}


def render(trace: TraceData, detail: Detail = Detail.NORMAL) -> str:
    """Return the file, ended by a newline."""
    layout = Layout(build_story(trace, detail))
    drawing = draw_layout(trace, layout)
    about: Attributes = {
        "spec": trace.spec,
        "model": trace.model,
        "property": trace.property_name,
        "verdict": trace.verdict,
        "headline": trace.headline,
    }

    below = list(_write_shape("page", Box(0, 0, drawing.width, drawing.height, WHITE)))
    above: list[str] = []
    for number, group in enumerate(drawing.groups):
        for position, shape in enumerate(group.shapes):
            if _is_in_graph(shape):
                continue
            # Graphviz paints in the order of the file. No arrow or circle may cover a text or a tag.
            layer = above if isinstance(shape, Text) or group.kind == "tag" else below
            layer += _write_shape(f"g{number}_{position}", shape, group.kind)

    graph = _write_graph(RunGraph(trace, layout), drawing)
    statements = [*_DEFAULTS, _write("graph", about), *below, *graph, *above]
    body = "".join(f"  {statement}\n" for statement in statements)
    return f"digraph {escape_dot(trace.name)} {{\n{body}}}\n"


def _write_graph(graph: RunGraph, drawing: Drawing) -> Iterator[str]:
    """Yield the nodes and edges of the run, with the looks of the shapes that stand for them."""
    step_looks: dict[str, Attributes] = {}
    message_looks: dict[object, Attributes] = {}
    for group in drawing.groups:
        for shape in filter(_is_in_graph, group.shapes):
            if isinstance(shape, Circle):
                step_looks[f"step{shape.step}"] = _style_node(shape)
            elif isinstance(shape, Curve):
                message_looks[shape.message] = _style_edge(shape)

    for node in graph.nodes:
        x, y = node.position
        hidden = _INVISIBLE | {"pos": _write_point((x, y + drawing.body_top))}
        yield _write(node.name, node.attributes | step_looks.get(node.name, hidden))
    for edge in graph.edges:
        look = message_looks.get(edge.attributes.get("message"), _INVISIBLE)
        yield _write(f"{edge.tail.name} -> {edge.head.name}", edge.attributes | look)


def _is_in_graph(shape: Shape) -> bool:
    """Is it the circle of a step or the arrow of a message?"""
    if isinstance(shape, Circle):
        return shape.step is not None
    return isinstance(shape, Curve) and shape.message is not None


def _write_shape(name: str, shape: Shape, group_kind: str = "") -> Iterator[str]:
    """Yield the statements for a shape that only draws."""
    if isinstance(shape, Curve):
        yield _write(f"{name}a", {"kind": "point", "pos": _write_point(shape.points[0])})
        yield _write(f"{name}b", {"kind": "point", "pos": _write_point(shape.points[-1])})
        yield _write(f"{name}a -> {name}b", {"kind": "layout", **_style_edge(shape)})
    elif isinstance(shape, Text):
        kind = "legend" if group_kind in ("key", "legend", "verdict") else "caption"
        yield _write(name, {"kind": kind, **_style_node(shape)})
    else:
        yield _write(name, {"kind": "point", **_style_node(shape)})


def _style_node(shape: Text | Box | Circle) -> Attributes:
    match shape:
        case Text(x, y, text, style, tooltip):
            # The newline aligns the text on the left, however wide the font is.
            look = _style_label(f"{text}\n", style) | {"tooltip": tooltip}
            return look | _place((x + shape.width / 2, y), shape.width, style.size)
        case Box(x, y, width, height):
            look = {"shape": "box", "style": "filled,rounded" if shape.rounded else "filled"}
            return look | _paint(shape) | _place((x + width / 2, y + height / 2), width, height)
        case Circle(x, y, radius):
            look = {"shape": "circle", "style": "filled"}
            return look | _paint(shape) | _place((x, y), 2 * radius, 2 * radius)


def _style_label(text: str, style: Style) -> Attributes:
    look: Attributes = {"label": text, "fontcolor": style.colour, "fontsize": style.size}
    weight = "Bold" if style.bold else ""
    slant = "Oblique" if style.italic else ""
    if weight or slant:
        look["fontname"] = f"Courier-{weight}{slant}"
    return look


def _style_edge(curve: Curve) -> Attributes:
    look: Attributes = {"color": curve.colour, "penwidth": curve.width}
    if curve.dashed:
        look["style"] = "dashed"
    spline = " ".join(map(_write_point, curve.points))
    if curve.tip is None:
        return look | {"dir": "none", "pos": spline}
    return look | {"pos": f"e,{_write_point(curve.tip)} {spline}"}


def _paint(shape: Box | Circle) -> Attributes:
    return {"fillcolor": shape.fill, "color": shape.stroke or "transparent"}


def _place(middle: Point, width: float, height: float) -> Attributes:
    return {
        "pos": _write_point(middle),
        "width": width / _POINTS_PER_INCH,
        "height": height / _POINTS_PER_INCH,
    }


def _write_point(point: Point) -> str:
    """In Graphviz, y grows upward."""
    x, y = point
    return f"{x:.1f},{-y:.1f}"


def _write(subject: str, attributes: Attributes) -> str:
    """Return the statement for a node or an edge. Empty attributes are left out."""
    pairs = []
    for name, value in attributes.items():
        if value in ("", None):
            continue
        if isinstance(value, str):
            pairs.append(f"{name}={escape_dot(value)}")
        elif isinstance(value, float):
            pairs.append(f"{name}={round(value, 3):g}")
        else:
            pairs.append(f"{name}={value}")
    return f"{subject} [{', '.join(pairs)}];"


# ---------------------------------------------------------------- run graph
# A run as a graph for programs to read: steps are nodes, and messages are edges.
#
# If step 1 of A sends a message that step 2 of B receives, the graph is
#
#     start0 ─lane→ step1 ─lane→ end0
#                     │ message
#     start1 ─lane→ step2 ─lane→ end1
#
# It has every step and message, even those that the picture leaves out. docs/reference/formats.md lists
# the kinds and their attributes.

Attributes = dict[str, object]


class Node(NamedTuple):
    """A node, with its place in the layout."""

    name: str
    position: Point
    attributes: Attributes


class Edge(NamedTuple):
    """An edge from `tail` to `head`."""

    tail: Node
    head: Node
    attributes: Attributes


class RunGraph:
    """The `nodes` and `edges` of a run."""

    def __init__(self, trace: TraceData, layout: Layout) -> None:
        self.nodes: list[Node] = []
        self.edges: list[Edge] = []
        self._trace = trace
        self._layout = layout
        self._story = layout.story
        #: The nodes on each lane so far, from its start.
        self._lanes: dict[int, list[Node]] = {}
        #: The node that sends each message so far.
        self._tails: dict[int, Node] = {}
        #: By step, the messages that it sends, and those that it receives from earlier steps.
        self._leaving: dict[int, list[Arrow]] = defaultdict(list)
        self._arriving: dict[int | None, list[Arrow]] = defaultdict(list)
        for arrow in self._story.arrows:
            self._leaving[arrow.sent].append(arrow)
            if arrow.fate == "received" and arrow.ended != arrow.sent:
                self._arriving[arrow.ended].append(arrow)

        for lane in self._story.order:
            self._open_lane(lane)
        y = TOP
        for number, step in enumerate(trace.steps):
            y = layout.ys.get(number, y)  # an omitted step is level with the previous one
            if number:
                self._add_step(number, step, y)
            self._add_traffic(number, y)
        self._close_lanes()
        self._add_spans()

    def _add_node(self, kind: str, position: Point, name: str = "", **data: object) -> Node:
        node = Node(name or f"p{len(self.nodes)}", position, {"kind": kind, **data})
        self.nodes.append(node)
        return node

    def _name_lane(self, lane: int | None) -> str:
        """The lane of a thread has the name of its node."""
        node = None if lane is None else self._story.lanes[lane].node
        return self._story.name_lane(node) or self._story.spec

    def _open_lane(self, lane: int) -> list[Node]:
        """Return the nodes of a lane, after adding its start if it has none."""
        if lane not in self._lanes:
            position = (self._layout.xs[lane], TOP)
            name = self._name_lane(lane)
            label = self._story.name_lane(lane) or name
            start = self._add_node(
                "start", position, f"start{lane}", step=0, lane=name, label=label
            )
            self._lanes[lane] = [start]
        return self._lanes[lane]

    def _close_lanes(self) -> None:
        for lane, nodes in self._lanes.items():
            position = (self._layout.xs[lane], self._layout.final.top)
            name = self._name_lane(lane)
            end = self._add_node("end", position, f"end{lane}", step=self._trace.length, lane=name)
            for earlier, later in pairwise([*nodes, end]):
                self.edges.append(Edge(earlier, later, {"kind": "lane"}))

    def _add_step(self, number: int, step: Step, y: float) -> None:
        lane = self._story.steps[number].actor if self._story.has_nodes else 0
        x = self._layout.numbers_x if lane is None else self._layout.xs[lane]
        changes = [words.change(self._trace, change, step.lane) for change in step.changes]
        node = self._add_node(
            "step",
            (x, y),
            f"step{number}",
            step=number,
            lane=self._name_lane(lane),
            title=step.title,
            action=step.action,
            place=step.place,
            fault=step.fault,
            abstract="; ".join(words.describe_abstract(step)),
            changes="; ".join(changes),
        )
        if lane is not None:
            self._open_lane(lane).append(node)

    def _add_event(self, lane: int, step: int, y: float) -> Node:
        """Add the part of a lane in a step, such as the receipt of a synchronous message."""
        position = (self._layout.xs[lane], y)
        event = self._add_node("event", position, step=step, lane=self._name_lane(lane))
        self._open_lane(lane).append(event)
        return event

    def _join_step(self, lane: int, step: int, y: float) -> Node:
        """Return the latest node that a lane has in the current step, adding one if necessary."""
        latest = self._open_lane(lane)[-1]
        if latest.attributes["step"] == step:
            return latest
        return self._add_event(lane, step, y)

    def _add_traffic(self, number: int, y: float) -> None:
        """Add the messages of a step in causal order, so that a reply leaves after its request came."""
        for arrow in self._arriving[number]:
            self._add_message(arrow, self._join_step(arrow.receiver, number, y))

        for arrow in self._leaving[number]:
            if arrow.copy_of is None:
                self._tails[arrow.number] = self._join_step(arrow.source, number, y)
            else:
                self._tails[arrow.number] = self._tails[arrow.copy_of]

            end_y = self._layout.arrivals.get(arrow.number, y)
            if arrow.fate != "received":
                head = self._add_node("undelivered", (self._layout.xs[arrow.receiver], end_y))
            elif arrow.ended != number:
                continue
            elif arrow.copy_of is not None or arrow.forgery:
                # The step that receives it also stands for the fault that made it.
                head = self._join_step(arrow.receiver, number, y)
            else:
                head = self._add_event(arrow.receiver, number, end_y)
            self._add_message(arrow, head)

    def _add_message(self, arrow: Arrow, head: Node) -> None:
        attributes: Attributes = {
            "kind": "item" if arrow.queue else "message",
            "message": arrow.number,
            "type": arrow.kind,
            "text": arrow.label if arrow.queue else self._trace.message(arrow.number).label,
            "sender": self._name_lane(arrow.sender),
            "receiver": self._name_lane(arrow.receiver),
            "sent": arrow.sent,
            "ended": arrow.ended,
            "fate": arrow.fate,
            "forgery": arrow.forgery,
            "copy_of": arrow.copy_of,
        }
        self.edges.append(Edge(self._tails[arrow.number], head, attributes))

    def _add_spans(self) -> None:
        """Add an edge along each wall of a partition, each dependency, and the cycle of a lasso."""
        layout = self._layout
        for top, bottom, cut in layout.partitions:
            for x in layout.lanes.find_walls(cut):
                self._add_span("partition", x, top, bottom, text=cut.text)
        for edge in self._story.edges:
            self._add_span(
                "dependency",
                layout.times_x,
                layout.ys[edge.source],
                layout.ys[edge.target],
                type=edge.kind,
                source=edge.source,
                target=edge.target,
                tooltip=edge.because,
            )
        if (loop := self._story.loop) is not None:
            top = min(y for step, y in layout.ys.items() if step > loop)
            self._add_span("loop", MARGIN, layout.final.top, top, target=loop + 1)

    def _add_span(self, kind: str, x: float, start: float, end: float, **data: object) -> None:
        tail = self._add_node("point", (x, start))
        head = self._add_node("point", (x, end))
        self.edges.append(Edge(tail, head, {"kind": kind, **data}))
