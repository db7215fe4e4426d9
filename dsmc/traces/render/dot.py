"""A trace as a Graphviz file, which draws the picture of the SVG and holds the graph of the run.

The file selects the layout `nop2`, with which Graphviz keeps all given positions and curves. The
node of a step is drawn as its circle, and the edge of a message as its arrow. Each other shape of
the picture gets a node or edge that only draws, and the rest of the graph is invisible.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.escaping import escape_dot
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import TraceData
from dsmc.traces.render.diagram import draw_layout
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.run_graph import Attributes, RunGraph
from dsmc.traces.render.shapes import Box, Circle, Curve, Drawing, Point, Shape, Text
from dsmc.traces.story.build import build_story
from dsmc.traces.story.styles import WHITE, Style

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
