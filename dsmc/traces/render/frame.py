"""What all diagrams share: a heading, lanes on the left, and a legend and an explanation below."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterable, Sequence

from dsmc.traces.render.shapes import LINE, Box, Drawing, Group, Shape, Text, centre, shift
from dsmc.traces.story.styles import CHAR, GREEN, GREY, PALE, RED, WHITE, Style

MARGIN = 16.0
HEAD_TOP, TOP = 6.0, 32.0  # where the names of the lanes begin, and the lanes
LEAST_WIDTH = 640.0
_VALUE = re.compile(r"`[^`]*`|\[[^][]*\]|\{[^{}]*\}|\([^()]*\)| :?= ")
_HEAD = Style(WHITE, bold=True)


def place_lanes(names: Sequence[str], *, with_arrows: bool) -> tuple[list[float], float]:
    """The x of each lane, and of the text column on their right."""
    head = max((_HEAD.measure(name) for name in names), default=0) + 16
    if with_arrows:
        share = 460 // max(1, len(names))
        least_gap = min(170, max(80, share))
        least_edge = 44
    else:
        least_gap = 60
        least_edge = 34
    gap = max(head + 10, least_gap)
    edge = max(head / 2, least_edge)
    xs = [MARGIN + 8 + edge + n * gap for n in range(len(names))]
    return xs, max(xs, default=0) + edge + 10


def draw_lane(name: str, x: float, bottom: float, colour: str) -> Group:
    """A lifeline under its name."""
    width = _HEAD.measure(name) + 16
    line = Box(x - 0.75, TOP - 6, 1.5, bottom - TOP + 6, PALE)
    head = Box(x - width / 2, HEAD_TOP, width, 21, colour, rounded=True)
    return Group("lane", (line, head, centre(x, TOP - 15.5, name, _HEAD)))


def frame(
    body: Drawing,
    subtitles: Sequence[str],
    sentences: Sequence[str],
    *,
    good: bool = False,
    context: str = "",
) -> Drawing:
    """Add the title, its `context` and subtitles above a drawing, and a box of sentences below it."""
    room = body.width - 2 * MARGIN
    title = Style(GREEN if good else RED, bold=True, size=14)
    heading: list[Shape] = []
    y = 4.0
    titles = [(body.title, title), (context, Style(title.colour, size=12))]
    titles += [(subtitle, Style(GREY)) for subtitle in subtitles]
    for text, style in titles:
        for line in wrap_values(text, int(room / style.measure(" "))):
            y += style.size + 6
            heading.append(Text(MARGIN, y, line, style))
    offset = y + 18 - HEAD_TOP
    groups = [Group("heading", tuple(heading)), *shift(body.groups, 0, offset)]

    top = body.height + offset
    lines: list[Shape] = []
    for sentence in sentences:
        indent = " " * (len(sentence) - len(sentence.lstrip()) + 4)
        for line in textwrap.wrap(sentence, int((room - 20) / CHAR), subsequent_indent=indent):
            lines.append(indent_text(MARGIN + 10, top + 15 + len(lines) * LINE, line, Style()))
    if lines:
        box = Box(MARGIN, top, room, len(lines) * LINE + 14, "#f9fafb", PALE, rounded=True)
        groups.append(Group("verdict", (box, *lines)))
        top += box.height + MARGIN
    return Drawing(body.title, body.width, top, tuple(groups), body_top=offset)


def wrap_values(text: str, columns: int) -> list[str]:
    """Wrap text outside quoted code and bracketed values, unless one is longer than a line."""
    kept = _VALUE.sub(lambda m: m[0].replace(" ", "\0") if len(m[0]) < columns - 20 else m[0], text)
    return [line.replace("\0", " ") for line in textwrap.wrap(kept, columns)]


def add_legend(body: Drawing, notes: Iterable[str]) -> Drawing:
    """Add notes in small print below a drawing."""
    style = Style(GREY, size=10)
    columns = int((body.width - 2 * MARGIN) / style.measure(" "))
    lines = [line for note in notes for line in textwrap.wrap(note, columns)]
    key = (Text(MARGIN, body.height + 12 + n * 14, line, style) for n, line in enumerate(lines))
    groups = (*body.groups, Group("legend", tuple(key)))
    return Drawing(body.title, body.width, body.height + 14 * len(lines) + 14, groups)


def indent_text(x: float, y: float, line: str, style: Style, tooltip: str = "") -> Text:
    """A line whose leading spaces become an offset, since SVG would drop them."""
    text = line.lstrip()
    return Text(x + (len(line) - len(text)) * CHAR, y, text, style, tooltip)
