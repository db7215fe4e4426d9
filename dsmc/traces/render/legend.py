"""The key below a space-time diagram: a small sample of each mark that does not explain itself."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.traces.render.bars import BAR_LOOKS, OUTAGE
from dsmc.traces.render.frame import MARGIN
from dsmc.traces.render.shapes import (
    TIP,
    Box,
    Circle,
    Curve,
    Drawing,
    Group,
    Shape,
    Text,
    connect,
    draw_cross,
    shift,
)
from dsmc.traces.render.tags import TAG_LOOKS
from dsmc.traces.story.model import TIMER_LOOKS, Arrow, Story
from dsmc.traces.story.styles import BLUE, GREY, ORANGE, RED, WHITE, Style

_STYLE = Style(GREY, size=10)
#: A sample lies between x = 0 and this width, around y = 0.
_SAMPLE = 20.0
_SPACE = 5.0


class _Entry(NamedTuple):
    meaning: str
    sample: Sequence[Shape]


def add_key(body: Drawing, story: Story) -> Drawing:
    """Return the drawing with one line of samples below it."""
    shapes: list[Shape] = []
    x, y = MARGIN, body.height + 16
    for meaning, sample in dict(_list_entries(body, story)).items():
        text = Text(_SAMPLE + _SPACE, 0, meaning, _STYLE)
        (entry,) = shift([Group("key", (*sample, text))], x, y)
        shapes += entry.shapes
        x += text.x + text.width + 2 * _SPACE
    if not shapes:
        return body
    groups = (*body.groups, Group("key", tuple(shapes)))
    return replace(body, width=max(body.width, x), height=y + 6, groups=groups)


def _list_entries(body: Drawing, story: Story) -> Iterator[_Entry]:
    kinds = {kind for group in body.groups for kind in group.classes}
    shapes = [shape for group in body.groups for shape in group.shapes]
    circled = {shape.step for shape in shapes if isinstance(shape, Circle)}
    steps = [step for row in story.rows for step in row.steps]
    if any(step.mark == "decisive" and step.number in circled for step in steps):
        meaning = "violation" if story.colour == RED else "last step"
        yield _Entry(
            "point of no return" if story.has_turning_point else meaning, _dot(story.colour)
        )
    if any(step.is_faulty and step.mark != "decisive" and step.lane is not None for step in steps):
        yield _Entry("fault", _dot(ORANGE))
    if "cited" in kinds:
        yield _Entry("evidence", [Box(2, -5, _SAMPLE - 2, 10, BLUE, rounded=True)])

    for arrow in story.arrows:
        if not arrow.is_hidden and (meaning := _explain_arrow(arrow)):
            yield _Entry(meaning, _draw_arrow(arrow))

    timer = TAG_LOOKS[TIMER_LOOKS[0]]
    bars = {
        "down": (OUTAGE, ORANGE),
        "byzantine": (OUTAGE, ORANGE),
        "paused": (WHITE, ORANGE),
        "timer": (timer.fill, timer.outline),
        "operation": BAR_LOOKS[""],
    }
    for kind, (fill, outline) in bars.items():
        if kind in kinds:
            yield _Entry(kind, [Box(_SAMPLE - 7, -7, 7, 14, fill, outline)])


def _dot(colour: str) -> list[Shape]:
    return [Circle(_SAMPLE - 6, 0, 6, colour)]


def _explain_arrow(arrow: Arrow) -> str:
    """Return what the look of an arrow means; nothing for a plain one."""
    if arrow.fate != "received":
        return arrow.fate
    if arrow.is_discarded:
        return "discarded"
    if arrow.forgery:
        return "from a Byzantine node" if arrow.forgery == "arbitrary" else arrow.forgery
    if arrow.emphasis in ("missed", "late"):
        return "too late"
    if arrow.copy_of is not None:
        return "redelivery" if arrow.queue else "duplicate"
    return "causal path" if arrow.emphasis else ""


def _draw_arrow(arrow: Arrow) -> list[Shape]:
    line = Curve(connect((0, 0), (_SAMPLE - TIP, 0)), arrow.colour, dashed=arrow.is_discarded)
    if arrow.fate == "received":
        return [replace(line, width=2.4 if arrow.emphasis else line.width, tip=(_SAMPLE, 0))]
    line = replace(line, dashed=True)
    if arrow.fate == "in flight":
        return [line, Circle(_SAMPLE - 4, 0, 3.5, WHITE, arrow.colour)]
    return [line, *draw_cross(_SAMPLE - 4, 0, arrow.colour)]
