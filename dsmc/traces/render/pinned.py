"""The source from which Graphviz makes a PNG or PDF with the same geometry as the SVG.

It selects the `nop2` layout, which keeps all positions and splines.
"""

from __future__ import annotations

from dsmc.base.escaping import escape_dot as quote
from dsmc.traces.record.data import TraceData
from dsmc.traces.render.diagram import draw
from dsmc.traces.render.shapes import Box, Circle, Curve, Point, Shape, Text
from dsmc.traces.story.styles import WHITE

_INCH = 72


def render(trace: TraceData) -> str:
    """The space-time diagram of a trace, ended by a newline."""
    drawing = draw(trace)
    lines = [
        f"digraph {quote(trace.name)} {{",
        "  graph [layout=nop2, outputorder=nodesfirst, pad=0];",
        '  node [shape=box, label="", margin=0, penwidth=0, fontname=Courier];',
        "  edge [arrowsize=0.7];",
        _shape("page", Box(0, 0, drawing.width, drawing.height, WHITE)),
    ]
    for number, group in enumerate(drawing.groups):
        name = group.id.replace("-", "") or f"{group.kind}{number}"
        lines += [_shape(f"{name}_{n}", shape) for n, shape in enumerate(group.shapes)]
    return "\n".join(lines) + "\n}\n"


def _shape(name: str, shape: Shape) -> str:
    match shape:
        case Text(x, y, text, style, tooltip):
            label, face = quote(text + "\n"), "Bold" * style.bold + "Oblique" * style.italic
            look = f'shape=none, label={label}, fontcolor="{style.colour}", fontsize={style.size:g}'
            look += f', fontname="Courier-{face}"' if face else ""
            look += f", tooltip={quote(tooltip)}" if tooltip else ""
            return _node(name, (x + shape.width / 2, y), shape.width, style.size, look)
        case Box(x, y, width, height):
            look = 'style="filled,rounded"' if shape.rounded else "style=filled"
            return _node(name, (x + width / 2, y + height / 2), width, height, look + _paint(shape))
        case Circle(x, y, radius):
            look = "shape=circle, style=filled" + _paint(shape)
            return _node(name, (x, y), 2 * radius, 2 * radius, look)
        case Curve(points, colour, dashed, width, tip):
            spline = " ".join(map(_position, points))
            look = f'pos="e,{_position(tip)} {spline}"' if tip else f'pos="{spline}", dir=none'
            look += f', color="{colour}", penwidth={width:g}' + ", style=dashed" * dashed
            tail = _node(f"{name}_from", points[0], 1, 1, "shape=none")
            head = _node(f"{name}_to", tip or points[-1], 1, 1, "shape=none")
            return f"{tail}\n{head}\n  {name}_from -> {name}_to [{look}];"


def _node(name: str, middle: Point, width: float, height: float, look: str) -> str:
    size = f"width={width / _INCH:.3f}, height={height / _INCH:.3f}"
    return f'  {name} [{look}, pos="{_position(middle)}", {size}];'


def _paint(shape: Box | Circle) -> str:
    outline = f'color="{shape.stroke}", penwidth=1' if shape.stroke else "color=transparent"
    return f', fillcolor="{shape.fill}", {outline}'


def _position(point: Point) -> str:
    return f"{point[0]:.1f},{-point[1]:.1f}"
