"""What lasts for several steps of a diagram: partitions, outages, operations and transactions."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from dsmc.traces.record.data import CITED, CULPRIT
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.routing import Router
from dsmc.traces.render.shapes import Box, Group, Shape, centre
from dsmc.traces.render.tags import PITCH, TAG_LOOKS
from dsmc.traces.story.styles import BLUE, ORANGE, RED, WHITE, Style

TINTS = ("#ecfdf3", "#eef6ff", "#fbf3ff", "#f9f9e8")
OUTAGE = "#fed7aa"
#: The fill and outline of a bar, for each emphasis.
BAR_LOOKS = {"": ("#f1f5f9", "#94a3b8"), CITED: ("#bfdbfe", BLUE), CULPRIT: ("#fecaca", RED)}


def draw_partitions(layout: Layout, router: Router) -> Iterator[Group]:
    """A tint for each side and a wall between them; without sides, a tint on the affected lanes."""
    for top, bottom, cut in layout.partitions:
        sides = cut.groups or (tuple(sorted({lane for pair in cut.pairs for lane in pair})),)
        walls, shapes = layout.lanes.find_walls(cut), list[Shape]()
        for n, side in enumerate(sides):
            xs = sorted(layout.xs[lane] for lane in side)
            spans = [(x - 22, x + 22) for x in xs]
            if walls:
                left = max((x + 6 for x in walls if x < xs[0]), default=xs[0] - 34)
                spans = [(left, min((x - 6 for x in walls if x > xs[-1]), default=xs[-1] + 34))]
            tint = TINTS[n % len(TINTS)]
            shapes += (Box(a, top, b - a, bottom - top, tint) for a, b in spans)
        for x in walls:
            dashes = range(int(top) + 10, int(bottom) - 4, 14)
            shapes += (Box(x - 2, y, 4, min(9, bottom - y), ORANGE) for y in dashes)
            label = centre(x, top, "partition", Style(ORANGE, size=10))
            router.reserve(x - 3, top + 10, 6, bottom - top - 10)
            if layout.story.has_column:  # otherwise the step has a label
                shapes += router.place_text([(label.x, label.y)], label.text, label.style)
        yield Group("partition", tuple(shapes), tooltip=cut.text)


def draw_outages(layout: Layout) -> Iterator[Group]:
    """A bar on a lane while its node is down, Byzantine or paused."""
    for one in layout.story.outages:
        if one.lane in layout.lanes.order:
            top, bottom = layout.follow_calls(one.begun, one.lane), layout.find_end(one.ended)
            if any(bar.ended == one.begun for bar in layout.story.operations):  # it ends first
                last_label = layout.ys[one.begun] + layout.measure_labels([one.begun]) - PITCH
                top = max(top, last_label)
            fill = WHITE if one.kind == "paused" else OUTAGE
            yield Group(
                one.kind, (Box(layout.xs[one.lane] - 3, top, 6, bottom - top, fill, ORANGE),)
            )


def draw_timers(layout: Layout, *routers: Router) -> list[Group]:
    """A bar for each timer, on its lane or else beside it. One that expires ends in a cap, above the
    first line after that tick.
    """
    groups = []
    bottoms: dict[float, float] = {}
    for one in layout.story.timers:
        top, bottom = layout.ys[one.begun], layout.final.top
        if one.ended is not None:
            below = (y - 12 for n, y in layout.ys.items() if n > one.ended)
            bottom = layout.ys.get(one.ended, min(below, default=bottom))
        places = (layout.xs[one.lane] + (n + 1) // 2 * 11 * (-1) ** n for n in count())
        x = next(x for x in places if bottoms.get(x, 0) <= top)
        bottoms[x] = bottom
        colour, fill, stroke = TAG_LOOKS[one.look]
        shapes = [Box(x - 4, top, 8, bottom - top, fill, stroke)]
        shapes += [Box(x - 6, bottom - 3, 12, 3, colour)] * one.expires
        for router in routers:
            router.reserve(x - 4, top, 8, bottom - top)
        groups.append(Group("timer", tuple(shapes), tooltip=one.text))
    return groups


def draw_operations(layout: Layout) -> Iterator[Group]:
    """A bar from each beginning to its outcome, or to the end if it has none."""
    for one in layout.story.operations:
        x = (
            layout.right - 20
            if one.lane is None and layout.story.has_nodes
            else layout.xs[one.lane or 0]
        )
        top, bottom = layout.ys[one.begun] - 12, layout.final.top
        if one.ended is not None:
            last_tag = layout.ys[one.ended] + layout.measure_labels([one.ended]) - PITCH
            bottom = max(layout.follow_calls(one.ended, one.lane or 0), last_tag) + 12
        bar = Box(x - 12, top, 24, bottom - top, *BAR_LOOKS[one.emphasis], rounded=True)
        marks = ("open" * (one.ended is None), one.emphasis)
        yield Group("operation", (bar,), tooltip=one.text, marks=marks)
