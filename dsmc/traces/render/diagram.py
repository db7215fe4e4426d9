"""Draws a trace as a space-time diagram: time runs down, and each node has a lane."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from dsmc.base.frozen import replace
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import TraceData
from dsmc.traces.render import bars
from dsmc.traces.render.arrows import DOT, Arrows
from dsmc.traces.render.cycle_panel import add_cycle, label_dependency
from dsmc.traces.render.frame import MARGIN, TOP, add_legend, draw_lane, frame
from dsmc.traces.render.layout import GUTTER, RADIUS, Layout
from dsmc.traces.render.legend import add_key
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
from dsmc.traces.render.tags import REACH, Label, Stack
from dsmc.traces.story.build import build_story
from dsmc.traces.story.model import RACE, Edge, Marker, Row, Story
from dsmc.traces.story.styles import (
    CHAR,
    GREEN,
    GREY,
    ORANGE,
    PALE,
    RED,
    SLATE,
    WHITE,
    Style,
)
from dsmc.traces.wording import words

_STRIPE = "#f7f8fa"
#: The background of a marked row, by the colour of its circle.
_TINTS = {RED: "#fee9e9", ORANGE: "#fff3e0", GREEN: "#e7f8ec", GREY: "#e5e7eb"}


def draw(trace: TraceData, detail: Detail = Detail.NORMAL) -> Drawing:
    """The diagram with its heading and explanation. Its layout needs no other program, so it is the
    same on every machine.
    """
    return draw_layout(trace, Layout(build_story(trace, detail)))


def draw_layout(trace: TraceData, layout: Layout) -> Drawing:
    """Return the same diagram, for a caller that needs its layout too."""
    return frame_body(trace, layout.story, draw_body(layout))


def frame_body(trace: TraceData, story: Story, body: Drawing) -> Drawing:
    """Put the heading of a trace above a drawing, and its explanation below."""
    source = f"spec {trace.spec}"
    if trace.model:
        source += f", model {trace.model}"
    if trace.diagnosis is not None and trace.is_in_smaller_instance:
        source += f": {trace.headline}"
    elif trace.diagnosis is not None:
        source += f": {words.outcome(trace)}"
    elif trace.doc and trace.witness is None:
        source += f": {words.summarise(trace.doc)}"
    body = replace(body, title=story.title)
    return frame(body, [source], story.reasons, good=trace.is_good, context=story.context)


def draw_body(layout: Layout) -> Drawing:
    """The lanes, steps and legend: the part that the viewer shows too."""
    story = layout.story
    circles = dict.fromkeys(filter(None, map(layout.locate, story.steps)), DOT)
    for row in story.rows:
        heads = filter(None, map(layout.locate, row.heads))
        circles |= dict.fromkeys(heads, _measure_circle(row))
    arrows = Arrows(layout, circles)
    # The labels choose their places around straight arrows, and the real arrows then avoid them.
    sketch = _build_router(layout, arrows)
    router = _build_router(layout, arrows)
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
            draw_lane(story.name_lane(n) or story.spec, layout.xs[n], layout.final.top, SLATE)
            for n in sorted(story.order, key=lambda lane: story.lanes[lane].node)
        ),
        *bars.draw_operations(layout),
        *timers,
        *bars.draw_outages(layout),
        *_draw_times(layout),
        *map(partial(_draw_row, layout), story.rows, [None, *story.rows]),
        *_draw_edges(layout),
        *arrows.draw(router),
        *tags,
        *_draw_end(layout),
    )
    body = Drawing(story.outcome, layout.width, layout.bottom, groups)
    body = add_cycle(body, story.anomaly)
    notes = filter(None, [story.clock, *story.notes])
    return add_legend(add_key(body, story), ["; ".join(notes)])


def _build_router(layout: Layout, arrows: Arrows) -> Router:
    """Return a router that keeps labels off the lanes, their names and the closing line."""
    story = layout.story
    router = Router(arrows.find_events(), MARGIN + 4, layout.right - 6)
    bottom = layout.final.top
    half = 12 if story.operations else 2
    barred = {layout.xs[bar.lane or 0] for bar in story.operations}
    barred |= {layout.xs[outage.lane] for outage in story.outages}
    for x in layout.xs:
        router.reserve(x - half, TOP, 2 * half, bottom - TOP, is_bare_lane=x not in barred)
    for y in (TOP - 12, bottom):
        router.reserve(0, y, layout.right, 8)
    return router


def _stack_tags(layout: Layout) -> list[Stack]:
    """Return the labels by row and lane. Those of the leftmost lane go on its left if they can."""
    stacks: dict[tuple[float, float], list[Label]] = {}
    for label in layout.lanes.labels:
        tag = label.tag
        y = layout.locate_tag(tag)
        if tag.lane is not None or not layout.story.has_nodes:
            stacks.setdefault((layout.xs[tag.lane or 0], y), []).append(label)
        elif not layout.story.has_column:
            stacks.setdefault((MARGIN + 8 - REACH, y), []).append(label)
    leftmost = min(layout.xs) if len(layout.story.order) > 1 else None
    return [Stack(labels, (x, y), -1 if x == leftmost else 1) for (x, y), labels in stacks.items()]


def colour_edge(edge: Edge) -> str:
    """Return the colour of the bracket of a dependency or a race."""
    return ORANGE if edge.kind == RACE else RED


def _draw_edges(layout: Layout) -> Iterator[Group]:
    """A square bracket for each dependency, outside the lanes so that it cannot look like a message.

    It opens towards the text, or towards the lanes if there is none.
    """
    edges = sorted(layout.story.edges, key=lambda edge: abs(edge.source - edge.target))
    if layout.story.has_column:
        opening = layout.times_x - 6
        direction = 1
    else:
        opening = layout.right
        direction = -1
    for place, edge in enumerate(edges):
        start, end = (layout.ys[n] + 3 * place for n in (edge.source, edge.target))
        colour = colour_edge(edge)
        back = opening - direction * (GUTTER * (place + 1) - 4)
        shaft = connect((back, end), (opening - direction * TIP, end))
        label_y = min(start, end) + min(abs(end - start) / 2, 14)
        label = label_dependency(edge.kind)
        shapes = (
            Box(min(back, opening), start - 1, abs(opening - back), 2, colour),
            Box(back - 1, min(start, end) - 1, 2, abs(end - start) + 2, colour),
            Curve(shaft, colour, width=2, tip=(opening, end)),
            centre(back + direction * 16, label_y, label, Style(colour, size=10)),
        )
        yield Group(RACE if edge.kind == RACE else "dependency", shapes, tooltip=edge.because)


def _colour_step(story: Story, step: Marker) -> str:
    if step.mark == "decisive":
        return story.colour
    return ORANGE if step.is_faulty else SLATE


def _draw_bands(layout: Layout) -> Iterator[Group]:
    """Stripes that lead the eye from a circle to its text or bracket, and a tint behind marked steps."""
    story = layout.story
    bracketed = {number for edge in story.edges for number in (edge.source, edge.target)}
    for place, row in enumerate(story.rows):
        band = layout.rows[row.number]
        stripe = Box(MARGIN, band.top, layout.width - 2 * MARGIN, band.bottom - band.top, _STRIPE)
        mark = row.steps[0].mark
        if not story.has_column:
            is_bracketed = any(step.number in bracketed for step in row.steps)
            if is_bracketed and (point := layout.locate(row.steps[0])):
                x, y = point
                yield Group("band", (Box(x, y, layout.right - x, 0.6, PALE),))
        elif mark:
            tint = _TINTS[story.colour if mark == "decisive" else ORANGE]
            yield Group(mark, (replace(stripe, fill=tint),))
        elif place % 2 == 0:
            yield Group("band", (stripe,))


def _draw_times(layout: Layout) -> Iterator[Group]:
    """The time of each line of steps at which it has changed."""
    texts: list[Text] = []
    titles = (line for row in layout.story.rows for line in row.captions if line.steps)
    for title in titles:
        number = title.steps[-1]
        time = layout.story.steps[number].time
        if time and not (texts and texts[-1].text == time):
            texts.append(Text(layout.times_x, layout.ys[number], time))
    if texts:
        yield Group("time", tuple(texts))


def _measure_circle(row: Row) -> float:
    """Return the radius of a row's circles. One with a range of numbers is larger."""
    has_range = len(row.captions[0].steps) > 1 and not row.is_shared
    return RADIUS + 4 if has_range else RADIUS


def _draw_row(layout: Layout, row: Row, previous: Row | None) -> Group:
    """A circle for the first line, and a bar down to the last. Each line of steps has its numbers."""
    story = layout.story
    band = layout.rows[row.number]
    titles = [line for line in row.captions if line.steps]
    shapes: list[Shape] = []
    if story.has_column:
        for title in titles:
            x = layout.actors_x - (len(title.numbers) + 1) * CHAR
            shapes.append(Text(x, layout.ys[title.steps[0]], title.numbers, Style(GREY)))
        name = story.name_row(row)
        if name and (previous is None or name != story.name_row(previous)):
            shapes.append(Text(layout.actors_x, band.y, name, Style(GREY)))

    if point := layout.locate(row.steps[0]):
        x, _ = point
        if length := layout.follow_calls(row.steps[-1].number, row.lane or 0) - band.y:
            shapes.append(Box(x - 1.5, band.y, 3, length, SLATE))
        for title in titles[1:]:
            step = story.steps[title.steps[0]]
            colour = _colour_step(story, step)
            shapes.append(Circle(x, layout.ys[step.number], DOT, colour, step=step.number))

    radius = _measure_circle(row)
    for head in row.heads:
        if point := layout.locate(head):
            text = str(head.number) if row.is_shared else titles[0].numbers
            room = 1.6 * radius if radius == RADIUS else 1.8 * radius
            size = min(10, round(room / Style(size=1).measure(text), 1))
            style = Style(WHITE, bold=True, size=size)
            shapes.append(Circle(*point, radius, _colour_step(story, head), step=head.number))
            shapes.append(centre(*point, text, style))
    return Group("step", (*shapes, *band.texts), f"step-{row.number}", row.steps[0].place)


def _draw_end(layout: Layout) -> Iterator[Group]:
    """The final state, and for a lasso an arrow back to the start of its cycle."""
    final = layout.final
    right = layout.width - MARGIN
    rule = Curve(connect((MARGIN, final.top), (right, final.top)), PALE)
    yield Group("final", (rule, *layout.epilogue.texts, *final.texts))
    if (loop := layout.story.loop) is not None:
        top = next(row.top for number, row in layout.rows.items() if number > loop)
        back = connect((MARGIN, final.top), (4, final.top), (4, top), (MARGIN, top))
        arrow = Curve(back, RED, width=1.8, tip=(MARGIN + TIP, top))
        start = Box(MARGIN + TIP, top - 0.5, right - MARGIN - TIP, 1, "#fca5a5")
        yield Group("round", (start, arrow), tooltip=words.CYCLE_STARTS)
