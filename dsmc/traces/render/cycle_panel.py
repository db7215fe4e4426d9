"""The dependency cycle of an isolation anomaly, as a panel of a diagram."""

from __future__ import annotations

import textwrap

from dsmc.traces.record.data import Anomaly, Dependency
from dsmc.traces.render.frame import MARGIN
from dsmc.traces.render.shapes import (
    LINE,
    TIP,
    Box,
    Curve,
    Drawing,
    Group,
    Shape,
    Text,
    connect,
    shift,
)
from dsmc.traces.story.styles import BLUE, GREEN, GREY, PALE, RED, WHITE, Style

_COLOURS = {"ww": BLUE, "wr": GREEN, "rw": RED}
_ACCESSES = 12  # further accesses of a transaction are only counted
_COLUMNS = 32  # of the label between two boxes
_PAD = 14.0
_SMALL = Style(size=10)
_CHAR = _SMALL.measure(" ")


def label_dependency(kind: str) -> str:
    """Return the short label of an edge."""
    return "rw" if kind == "predicate rw" else kind


def colour_dependency(kind: str) -> str:
    """The colour of an edge."""
    return _COLOURS.get(label_dependency(kind), GREY)


def list_accesses(accesses: tuple[str, ...]) -> list[str]:
    """The lines of a transaction's box."""
    more = [f"and {len(accesses) - _ACCESSES} more"] if len(accesses) > _ACCESSES else []
    return [*accesses[:_ACCESSES], *more]


def add_cycle(body: Drawing, anomaly: Anomaly | None) -> Drawing:
    """Add a dependency cycle below a drawing."""
    if anomaly is None:
        return body
    panel = _draw_cycle(anomaly)
    groups = (*body.groups, *shift(panel.groups, MARGIN, body.height + 4))
    width = max(body.width, panel.width + 2 * MARGIN)
    return Drawing(body.title, width, body.height + panel.height + 6, groups)


def _draw_cycle(anomaly: Anomaly) -> Drawing:
    """The transactions in a row. Each arrow leads to the next, and the last one back below them."""
    accesses = {name: list_accesses(own) for name, own in anomaly.transactions}
    labels = [_wrap(edge) for edge in anomaly.dependencies]
    height = max(
        (max(map(len, accesses.values())) + 1) * LINE + 10, max(map(len, labels)) * 14 + 30
    )
    shapes: list[Shape] = [Text(_PAD, 16, "Dependency cycle", Style(bold=True))]
    x, top, bottom = _PAD, 32.0, 32.0 + height
    for edge, label in zip(anomaly.dependencies, labels, strict=True):
        lines, colour = accesses[edge.before], colour_dependency(edge.kind)
        width = max(map(Style().measure, (edge.before, *lines))) + 20
        shapes += [
            Box(x, top, width, height, "#eff6ff", BLUE, rounded=True),
            Text(x + 10, top + 13, edge.before, Style(bold=True)),
            *(Text(x + 10, top + 13 + n * LINE, line) for n, line in enumerate(lines, start=1)),
        ]
        if edge is anomaly.dependencies[-1]:
            start, tip, y = (x + 40, bottom), (_PAD + 40, bottom), bottom + 30
            points = connect(start, (start[0], y), (tip[0], y), (tip[0], bottom + TIP))
            label_x, label = tip[0], textwrap.wrap(_describe(edge), int((x + width - 60) / _CHAR))
            x += width
        else:
            label_x, y = x + width + 10, top + 13
            tip = (label_x + max(map(_SMALL.measure, label)) + 10, y)
            points, x = connect((x + width, y), (tip[0] - TIP, y)), tip[0]
        shapes.append(Curve(points, colour, width=2, tip=tip))
        shapes += (Text(label_x, y + 14 * n, line, _SMALL) for n, line in enumerate(label, start=1))
    bottom = y + 14 * len(label) + _PAD
    border = Box(0, 0, x + _PAD, bottom, WHITE, PALE, rounded=True)
    return Drawing("", border.width, bottom, (Group("cycle", (border, *shapes)),))


def _describe(edge: Dependency) -> str:
    return f"{edge.kind}: {edge.because}"


def _wrap(edge: Dependency) -> list[str]:
    return textwrap.wrap(_describe(edge), _COLUMNS)
