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
_TOP = 32.0  # of the boxes
_SMALL_LINE = 14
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
    tallest_box = (max(map(len, accesses.values())) + 1) * LINE + 10
    tallest_label = max(map(len, labels)) * _SMALL_LINE + 30
    height = max(tallest_box, tallest_label)

    shapes: list[Shape] = [Text(_PAD, 16, "Dependency cycle", Style(bold=True))]
    x = _PAD
    for edge, label in zip(anomaly.dependencies, labels, strict=True):
        lines = accesses[edge.before]
        width = max(map(Style().measure, (edge.before, *lines))) + 20
        box = Box(x, _TOP, width, height, "#eff6ff", BLUE, rounded=True)
        y = _TOP + 13
        shapes += [box, Text(x + 10, y, edge.before, Style(bold=True))]
        shapes += (Text(x + 10, y + n * LINE, line) for n, line in enumerate(lines, start=1))
        x += width
        if edge is not anomaly.dependencies[-1]:
            next_x = x + max(map(_SMALL.measure, label)) + 20
            shaft = connect((x, y), (next_x - TIP, y))
            shapes.append(Curve(shaft, colour_dependency(edge.kind), width=2, tip=(next_x, y)))
            shapes += _write_below(label, x + 10, y)
            x = next_x

    arrow, texts = _draw_closing_edge(anomaly.dependencies[-1], box)
    border = Box(0, 0, x + _PAD, texts[-1].y + _PAD, WHITE, PALE, rounded=True)
    panel = Group("cycle", (border, *shapes, arrow, *texts))
    return Drawing("", border.width, border.height, (panel,))


def _draw_closing_edge(edge: Dependency, last: Box) -> tuple[Curve, list[Text]]:
    """Return the arrow from the last box back to the first, and its label."""
    start_x, end_x = last.x + 40, _PAD + 40
    top = last.y + last.height
    bottom = top + 30
    shaft = connect((start_x, top), (start_x, bottom), (end_x, bottom), (end_x, top + TIP))
    arrow = Curve(shaft, colour_dependency(edge.kind), width=2, tip=(end_x, top))
    lines = textwrap.wrap(_describe(edge), int((last.x + last.width - 60) / _CHAR))
    return arrow, _write_below(lines, end_x, bottom)


def _write_below(lines: list[str], x: float, y: float) -> list[Text]:
    return [Text(x, y + _SMALL_LINE * n, line, _SMALL) for n, line in enumerate(lines, start=1)]


def _describe(edge: Dependency) -> str:
    return f"{edge.kind}: {edge.because}"


def _wrap(edge: Dependency) -> list[str]:
    return textwrap.wrap(_describe(edge), _COLUMNS)
