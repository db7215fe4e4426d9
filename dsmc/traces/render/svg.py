"""Drawings as SVG. They use no style sheet or definitions, so a page can embed several."""

from __future__ import annotations

from dsmc.base.escaping import escape_markup as escape
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import TraceData
from dsmc.traces.render.diagram import draw
from dsmc.traces.render.shapes import Box, Circle, Curve, Drawing, Point, Shape, Text
from dsmc.traces.story.styles import FONT

_FONTS = "ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace"


def render(trace: TraceData, detail: Detail = Detail.NORMAL) -> str:
    """The space-time diagram of a trace."""
    return serialise(draw(trace, detail))


def serialise(drawing: Drawing) -> str:
    """The SVG document, ended by a newline."""
    width, height = round(drawing.width), round(drawing.height)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}"'
        f' viewBox="0 0 {width} {height}" font-family="{_FONTS}" font-size="{FONT:g}">',
        _title(drawing.title),
        _shape(Box(0, 0, width, height, "#ffffff")),
    ]
    for group in drawing.groups:
        classes = " ".join(group.classes)
        name = f' id="{escape(group.id)}"' if group.id else ""
        lines += [f'<g class="{classes}"{name}>{_title(group.tooltip)}']
        lines += [*map(_shape, group.shapes), "</g>"]
    return "\n".join(lines) + "\n</svg>\n"


def _shape(shape: Shape) -> str:
    match shape:
        case Text(x, y, text, style, tooltip):
            look = ' font-weight="bold"' * style.bold + ' font-style="italic"' * style.italic
            look += f' font-size="{style.size:g}"' * (style.size != FONT)
            look += f' class="{shape.topic}"' if shape.topic else ""
            place = f'x="{x:.1f}" y="{y + style.size * 0.35:.1f}"'
            return (
                f'<text {place} fill="{style.colour}"{look}>{escape(text)}{_title(tooltip)}</text>'
            )
        case Box(x, y, width, height):
            size = f'width="{width:.1f}" height="{height:.1f}"' + ' rx="5"' * shape.rounded
            return f'<rect x="{x:.1f}" y="{y:.1f}" {size} {_paint(shape)}/>'
        case Circle(x, y, radius):
            return f'<circle cx="{x:.1f}" cy="{y:.1f}" r="{radius:g}" {_paint(shape)}/>'
        case Curve(points, colour, dashed, width, tip):
            look = (
                f'stroke="{colour}" stroke-width="{width:g}"' + ' stroke-dasharray="5 3"' * dashed
            )
            path = f'<path d="M{_join(points[0])}C{_join(*points[1:])}" fill="none" {look}/>'
            if tip is None:
                return path
            x, y = points[-1]
            dx, dy = (tip[1] - y) * 0.4, (x - tip[0]) * 0.4
            head = _join(tip, (x + dx, y + dy), (x - dx, y - dy))
            return f'{path}<polygon points="{head}" fill="{colour}"/>'


def _paint(shape: Box | Circle) -> str:
    return f'fill="{shape.fill}"' + (f' stroke="{shape.stroke}"' if shape.stroke else "")


def _join(*points: Point) -> str:
    return " ".join(f"{x:.1f},{y:.1f}" for x, y in points)


def _title(text: str) -> str:
    return f"<title>{escape(text)}</title>" if text else ""
