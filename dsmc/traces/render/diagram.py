"""Draws a trace as a space-time diagram: time runs down, and each node has a lane."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from dsmc.base.frozen import replace
from dsmc.traces.record.data import Tag, TraceData
from dsmc.traces.render import bars
from dsmc.traces.render.arrows import DOT, Arrows
from dsmc.traces.render.cycle_panel import add_cycle, colour_dependency, label_dependency
from dsmc.traces.render.frame import MARGIN, TOP, add_legend, draw_lane, frame
from dsmc.traces.render.layout import GUTTER, RADIUS, Layout
from dsmc.traces.render.routing import Router
from dsmc.traces.render.shapes import (
    TIP,
    Box,
    Circle,
    Curve,
    Drawing,
    Group,
    Shape,
    Text,
    centre,
    connect,
)
from dsmc.traces.render.tags import Stack
from dsmc.traces.story.build import build_story
from dsmc.traces.story.captions import CODE
from dsmc.traces.story.model import RACE, Edge, Row, Story
from dsmc.traces.story.styles import BLUE, CHAR, GREY, ORANGE, PURPLE, RED, WHITE, Style
from dsmc.traces.wording import words

#: The legend entry for each class of group.
_LEGEND = {
    "culprit": "red label: the anomaly",
    "cited": "blue label: its evidence",
    "cause": "orange: a cause, tested by replay or search",
    "witness": "filled brown label: a value that refutes the property",
    "chain": "blue arrow: causal path",
    "missed": "red dashed arrow: did not arrive",
    "flying": "○ undelivered",
    "lost": "red ×: lost",
    "dropped": "×: dropped",
    "duplicate": "purple arrow: duplicate",
    "forged": "red arrow: forged",
    "arbitrary": "red arrow: from a Byzantine node",
    "replayed": "red arrow: replayed",
    "down": "red bar: down",
    "byzantine": "red bar: Byzantine",
    "paused": "hollow red bar: paused",
    "partition": "tinted lanes: partition",
    "timer": "narrow bar: a timer, with a cap where it expires",
    "operation": "wide bar: from beginning to outcome",
    "dependency": "ww, wr, rw brackets: conflicting writes (w) and reads (r)",
    RACE: "race bracket: the other order could avoid the violation",
}
#: The entries that name a colour which another mark of the same arrow may replace.
_ARROW_COLOURS = {"chain": BLUE, "duplicate": PURPLE}


def draw(trace: TraceData) -> Drawing:
    """The diagram with its heading and explanation. Its layout needs no other program, so it is the
    same on every machine.
    """
    return draw_layout(trace, Layout(build_story(trace)))


def draw_layout(trace: TraceData, layout: Layout) -> Drawing:
    """Return the same diagram, for a caller that needs its layout too."""
    source = f"spec {trace.spec}"
    if trace.model:
        source += f", model {trace.model}"
    if trace.diagnosis is not None:
        source += f": {trace.headline}"
    elif trace.doc and trace.witness is None:
        source += f": {words.summarise(trace.doc)}"
    story = layout.story
    body = draw_body(layout)
    body = replace(body, title=story.title)
    return frame(body, [source], story.reasons, good=trace.is_good, context=story.context)


def draw_body(layout: Layout) -> Drawing:
    """The lanes, steps and legend: the part that the viewer shows too."""
    story = layout.story
    circles = dict.fromkeys(filter(None, map(layout.locate, story.steps)), DOT)
    heads = [step for row in story.rows for step in row.heads]
    circles |= dict.fromkeys(filter(None, map(layout.locate, heads)), RADIUS)
    arrows = Arrows(layout, circles)
    sketch, router = (Router(arrows.find_events(), MARGIN + 4, layout.right - 6) for _ in range(2))
    end, half = layout.final.top, 12 if story.operations else 2
    barred = {layout.xs[bar.lane or 0] for bar in story.operations}
    barred |= {layout.xs[outage.lane] for outage in story.outages}
    for one in (sketch, router):
        for x in layout.xs:
            one.reserve(x - half, TOP, 2 * half, end - TOP, is_bare_lane=x not in barred)
        for y in (TOP - 12, end):
            one.reserve(0, y, layout.right, 8)
    timers = bars.draw_timers(layout, sketch, router)
    stacks = _stack_tags(layout)
    if stacks:
        arrows.sketch(sketch)
    for stack in stacks:
        stack.choose_area(sketch, router)
    arrows.route(router)
    tags = [group for stack in stacks for group in stack.draw(router)]
    groups = (
        *_draw_bands(layout),
        *bars.draw_partitions(layout, router),
        *(
            draw_lane(story.name_lane(n) or story.spec, layout.xs[n], end, layout.colour(n))
            for n in sorted(story.order, key=lambda lane: story.lanes[lane].node)
        ),
        *bars.draw_operations(layout),
        *timers,
        *bars.draw_outages(layout),
        *_draw_times(layout),
        *(_draw_row(layout, row) for row in story.rows),
        *_draw_edges(layout),
        *arrows.draw(router),
        *tags,
        *_draw_end(layout),
    )
    body = Drawing(story.outcome, layout.width, layout.bottom, groups)
    body = add_cycle(body, story.anomaly)
    return add_legend(body, [*write_legend(story, groups), *story.notes])


def _stack_tags(layout: Layout) -> list[Stack]:
    """The tags by row and lane. Those of the leftmost lane go on its left if they can."""
    found: dict[tuple[float, float], list[Tag]] = {}
    for tag in layout.story.tags:
        if tag.lane is not None or not layout.story.has_nodes:
            y = layout.epilogue.y if tag.step is None else layout.ys[tag.step]
            found.setdefault((layout.xs[tag.lane or 0], y), []).append(tag)
    leftmost = min(layout.xs) if len(layout.xs) > 1 else None
    return [Stack(tags, at, -1 if at[0] == leftmost else 1) for at, tags in found.items()]


def colour_edge(edge: Edge) -> str:
    """Return the colour of the bracket of a dependency or a race."""
    return ORANGE if edge.kind == RACE else colour_dependency(edge.kind)


def _draw_edges(layout: Layout) -> Iterator[Group]:
    """A square bracket for each dependency, outside the lanes so that it cannot look like a message."""
    edges = sorted(layout.story.edges, key=lambda edge: abs(edge.source - edge.target))
    for place, edge in enumerate(edges):
        start, end = (layout.ys[n] + 3 * place - 3 for n in (edge.source, edge.target))
        colour = colour_edge(edge)
        x, right = layout.times_x - GUTTER * (place + 1) + 2, layout.times_x - 6
        label_y = min(start, end) + min(abs(end - start) / 2, 14)
        shapes = (
            Box(x, start - 1, right - x, 2, colour),
            Box(x, min(start, end) - 1, 2, abs(end - start) + 2, colour),
            Curve(connect((x, end), (right - TIP, end)), colour, width=2, tip=(right, end)),
            Text(x + 5, label_y, label_dependency(edge.kind), Style(colour, bold=True, size=10)),
        )
        yield Group(RACE if edge.kind == RACE else "dependency", shapes, tooltip=edge.because)


def _draw_bands(layout: Layout) -> Iterator[Group]:
    """Stripes that lead the eye from a circle to its text, and a colour behind each marked step."""
    width = layout.width - 2 * MARGIN
    for place, row in enumerate(layout.story.rows):
        band = layout.rows[row.number]
        if place % 2 == 0:
            yield Group("band", (Box(MARGIN, band.top, width, band.bottom - band.top, "#f5f6f8"),))
        lines = [line.steps[0] for line in row.captions if line.steps]
        tops = [band.top, *(layout.ys[n] - 11 for n in lines[1:]), band.bottom]
        for n, (top, bottom) in zip(lines, pairwise(tops), strict=True):
            if kind := layout.story.steps[n].mark:
                fill = "#fef9c3" if kind == "decisive" else "#ffedd5"
                yield Group(kind, (Box(MARGIN, top, width, bottom - top, fill),))


def _draw_times(layout: Layout) -> Iterator[Group]:
    """The time of each line of steps, in bold where it has changed."""
    texts: list[Text] = []
    for n in (line.steps[0] for row in layout.story.rows for line in row.captions if line.steps):
        if time := layout.story.steps[n].time:
            is_same = texts and texts[-1].text == time
            style = Style(GREY) if is_same else Style(bold=True)
            texts.append(Text(layout.times_x, layout.ys[n], time, style))
    if texts:
        yield Group("time", tuple(texts))


def _draw_row(layout: Layout, row: Row) -> Group:
    """A circle for the first line, and a bar down to the last. Each line of steps has its number."""
    band, colour = layout.rows[row.number], layout.colour(row.lane or 0)
    x = layout.numbers_x + len(str(layout.story.steps[-1].number)) * CHAR
    numbers = [line.number for line in row.captions if line.steps]
    shapes: list[Shape] = [
        Text(x - len(str(n)) * CHAR, layout.ys[n], str(n), Style(GREY)) for n in numbers
    ]
    if name := layout.story.name_row(row):
        shapes.append(Text(x + CHAR, band.y, name, Style(colour, bold=True)))
    fills = {}
    for step in row.steps:
        fills[step.number] = RED if step.is_faulty else layout.colour(step.lane or 0)
    if point := layout.locate(row.steps[0]):
        if length := layout.follow_calls(row.steps[-1].number, row.lane or 0) - band.y:
            shapes.append(Box(point[0] - 1.5, band.y, 3, length, colour))
        shapes += (Circle(point[0], layout.ys[n], DOT, fills[n], step=n) for n in numbers[1:])
    for head in row.heads:
        if point := layout.locate(head):
            number = str(head.number)
            style = Style(WHITE, bold=True, size=min(10, 24 / len(number)))
            shapes.append(Circle(*point, RADIUS, fills[head.number], step=head.number))
            shapes.append(centre(*point, number, style))
    return Group("step", (*shapes, *band.texts), f"step-{row.number}", row.place)


def _draw_end(layout: Layout) -> Iterator[Group]:
    """The final state, and for a lasso an arrow back to the start of its cycle."""
    final, right = layout.final, layout.width - MARGIN
    colour = layout.story.end[0].style.colour
    rule = Curve(connect((MARGIN, final.top), (right, final.top)), colour, dashed=True)
    yield Group("final", (rule, *layout.epilogue.texts, *final.texts))
    if (loop := layout.story.loop) is not None:
        top = next(row.top for number, row in layout.rows.items() if number > loop)
        back = connect((MARGIN, final.top), (4, final.top), (4, top), (MARGIN, top))
        arrow = Curve(back, RED, width=1.8, tip=(MARGIN + TIP, top))
        start = Box(MARGIN + TIP, top - 0.5, right - MARGIN - TIP, 1, "#fca5a5")
        yield Group("round", (start, arrow), tooltip=words.CYCLE_STARTS)


def write_legend(story: Story, groups: Sequence[Group]) -> list[str]:
    """Return the key to the marks in some groups."""
    kinds = {kind for group in groups for kind in group.classes}
    colours = {arrow.colour for arrow in story.arrows if not arrow.is_hidden}
    kinds -= {kind for kind, colour in _ARROW_COLOURS.items() if colour not in colours}
    entries = ["time runs down", *filter(None, [story.clock])]
    legend = (
        _LEGEND if story.loop is None else _LEGEND | {"flying": "○ in flight when the cycle ends"}
    )
    entries += (text for kind, text in legend.items() if kind in kinds)
    if "decisive" in kinds:
        shows = "decisive step" if story.has_turning_point else f"where {story.outcome}"
        entries.append(f"yellow: {shows}")
    entries += ["brown: state that the property reads"] if story.has_state else []
    texts = [shape for group in groups for shape in group.shapes if isinstance(shape, Text)]
    entries += ["teal: code that leads to the violation"] * any(one.style == CODE for one in texts)
    entries += ["italic: ghost variable"] * any(text.style.italic for text in texts)
    return [" · ".join(entry.replace(" ", "\N{NO-BREAK SPACE}") for entry in entries)]
