"""What lasts for several steps of a diagram: partitions, outages, operations and transactions."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.traces.record.data import CITED, CULPRIT
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.routing import Router
from dsmc.traces.render.shapes import Box, Group, Shape, centre
from dsmc.traces.render.tags import PITCH
from dsmc.traces.story.styles import BLUE, RED, Style

TINTS = ("#dcfce7", "#e0f2fe", "#fae8ff", "#f5f5dc")
#: The fill and outline of a bar, for each emphasis.
BAR_LOOKS = {"": ("#ede9fe", "#a78bfa"), CITED: ("#bfdbfe", BLUE), CULPRIT: ("#fecaca", RED)}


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
            shapes += (Box(x - 2, y, 4, min(9, bottom - y), RED) for y in dashes)
            label = centre(x, top, "partition", Style(RED, bold=True, size=10))
            router.reserve(x - 3, top + 10, 6, bottom - top - 10)
            shapes += router.place_text([(label.x, label.y)], label.text, label.style)
        yield Group("partition", tuple(shapes), tooltip=cut.text)


def draw_outages(layout: Layout) -> Iterator[Group]:
    """A bar on a lane while its node is down or Byzantine."""
    for one in layout.story.outages:
        if one.lane in layout.lanes.order:
            top, bottom = layout.follow_calls(one.begun, one.lane), layout.find_end(one.ended)
            bar = Box(layout.xs[one.lane] - 3, top, 6, bottom - top, "#fecaca", RED)
            yield Group("byzantine" if one.is_byzantine else "down", (bar,))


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
            tags = sum((tag.step, tag.lane) == (one.ended, one.lane) for tag in layout.story.tags)
            last_tag = layout.ys[one.ended] + PITCH * (tags - 1)
            bottom = max(layout.follow_calls(one.ended, one.lane or 0), last_tag) + 12
        bar = Box(x - 12, top, 24, bottom - top, *BAR_LOOKS[one.emphasis], rounded=True)
        kind = " ".join(filter(None, ("operation", "open" * (one.ended is None), one.emphasis)))
        yield Group(kind, (bar,), tooltip=one.text)
