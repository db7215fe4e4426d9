"""Draws a trace as a space-time diagram: time runs down, and each node has a lane."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import chain
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import TraceData
from dsmc.traces.render import bars
from dsmc.traces.render.bars import BAR_LOOKS, OUTAGE
from dsmc.traces.render.cycle_panel import add_cycle, label_dependency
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
    Point,
    Shape,
    Text,
    centre,
    connect,
    draw_cross,
    move,
    shift,
)
from dsmc.traces.render.tags import REACH, TAG_LOOKS, Label, Stack
from dsmc.traces.story.build import build_story
from dsmc.traces.story.model import RACE, TIMER_LOOKS, Arrow, Edge, Marker, Row, Story
from dsmc.traces.story.styles import (
    BLUE,
    CHAR,
    GREEN,
    GREY,
    INK,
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


# ---------------------------------------------------------------- arrows
# The messages of a space-time diagram.

#: The class of a message, by its fate.
FATES = {"received": "received", "lost": "lost", "dropped": "dropped", "in flight": "flying"}
_SHORT = 30.0  # a message that does not arrive ends this far from its receiver
_FORK = 26.0  # between a lane and the point where its arrow branches off a common line
_LONGEST_BRANCH = 130.0  # a longer one would run along its lane
_RING, DOT = 3.5, 3.0


class Arrows:
    """Draws each message as a group. `steps` maps the centres of step circles to their radii."""

    def __init__(self, layout: Layout, steps: dict[Point, float]) -> None:
        self._story, self._layout, self._steps = layout.story, layout, steps
        self._drawn = [m for m in layout.story.arrows if not m.is_hidden]
        self._ending = [m for m in self._drawn if m.number in layout.arrivals]
        self._curves: dict[int, Curve] = {}
        self._shapes: dict[int, list[Shape]] = {}
        #: The steps that are side by side with others.
        self._shared = {s.number for row in self._story.rows if row.is_shared for s in row.steps}

    def find_events(self) -> dict[Point, float]:
        """Everything that an arrow must not seem to end at, with its radius."""
        ends = [*map(self._start, self._drawn), *map(self._end, self._ending)]
        return dict.fromkeys(ends, DOT) | self._steps

    def sketch(self, router: Router) -> None:
        """Enter the straight line of each message."""
        for m in self._ending:
            router.sketch(self._start(m), self._end(m))

    def route(self, router: Router) -> None:
        """Route the shortest arrows first, then the stubs."""
        for m in sorted(self._ending, key=lambda m: self._end(m)[1] - self._start(m)[1]):
            self._curves[m.number] = curve = self._route(router, m)
            self._shapes[m.number] = [curve, *self._mark_end(m)]
        for m in self._drawn:
            if m.number not in self._curves:
                self._shapes[m.number] = self._draw_stub(router, m)

    def draw(self, router: Router) -> list[Group]:
        """The routed arrows, with labels in the remaining space. The highlighted ones choose first."""
        labelled: set[int] = set()
        # A short arrow has the fewest places to choose from.
        by_length = sorted(self._ending, key=lambda m: math.dist(self._start(m), self._end(m)))
        for m in sorted(by_length, key=lambda m: not m.emphasis):
            if m.number in labelled:
                continue
            bundle = {other.number: self._curves[other.number] for other in self._list_bundle(m)}
            curve, is_key = self._curves[m.number], bool(m.emphasis)
            colour = INK if curve.colour == BLUE else curve.colour
            style = Style(colour, bold=is_key, size=10)
            labels = (router.label(curve, text, style, bundle.values()) for text in m.forms)
            crowded = (router.label(curve, text, style, is_needed=True) for text in m.forms)
            if label := next(filter(None, chain(labels, crowded)), None):
                self._shapes[m.number] += label
                labelled.update(bundle)
        for m in self._drawn:
            line = self._shapes[m.number][0]
            if m.forms and m.number not in self._curves and isinstance(line, Curve):
                style = Style(m.colour, size=10)
                self._shapes[m.number] += router.label(line, m.forms[0], style, is_needed=True)
        return [self._group(m, self._shapes[m.number]) for m in self._drawn]

    def _start(self, m: Arrow) -> Point:
        while m.copy_of is not None:
            m = self._story.arrows[m.copy_of]
        x = self._layout.xs[m.source]
        if m.sent != m.ended:
            return x, self._layout.follow_calls(m.sent, m.source, m.number)
        loops = m.source == m.receiver and m.fate == "received"
        return x, self._layout.arrivals[m.number] - (12 if loops else 0)

    def _end(self, m: Arrow) -> Point:
        x, y = self._layout.xs[m.receiver], self._layout.arrivals[m.number]
        if m.fate == "received":
            return x, y
        source = self._layout.xs[m.source]
        for top, bottom, cut in () if m.queue else self._layout.partitions:  # none stops a queue
            if top <= y < bottom and m.fate != "lost" and (m.source, m.receiver) in cut.pairs:
                walls = self._layout.lanes.find_walls(cut)
                for wall in sorted(walls, key=lambda wall: abs(wall - source)):
                    if min(source, x) < wall < max(source, x):
                        return wall - math.copysign(9, x - source), y
        return x if m.ended is None else x - math.copysign(_SHORT, x - source), y

    def _route(self, router: Router, m: Arrow) -> Curve:
        has_tip = m.fate in ("received", "in flight")
        curve = router.route(
            self._start(m), self._end(m), m.colour, tip=has_tip, via=self._find_fork(m)
        )
        width = 2.4 if m.emphasis else curve.width
        is_dashed = m.fate != "received" or m.is_discarded
        return replace(curve, dashed=is_dashed, width=width, message=m.number)

    def _find_fork(self, m: Arrow) -> Point | None:
        """The arrows to or from a shared row run along one level line. Return where this one leaves it."""
        start_x, start_y = self._start(m)
        end_x, end_y = self._end(m)
        if end_y - start_y > _LONGEST_BRANCH:
            return None
        reach = math.copysign(_FORK, end_x - start_x)
        if m.ended in self._shared:
            return end_x - reach, start_y
        if m.sent in self._shared and m.fate == "received":
            return start_x + reach, end_y
        return None

    def _list_bundle(self, m: Arrow) -> list[Arrow]:
        """Return the arrows that run along the same level line, and so need only one label."""
        if self._find_fork(m) is None:
            return [m]
        course = self._describe_course(m)
        alike = (other for other in self._ending if other.label == m.label)
        return [other for other in alike if self._describe_course(other) == course]

    def _describe_course(self, m: Arrow) -> tuple[float, float, bool]:
        """Return the heights of an arrow's ends, and whether it points right."""
        start_x, start_y = self._start(m)
        end_x, end_y = self._end(m)
        return start_y, end_y, start_x < end_x

    def _mark_end(self, m: Arrow) -> list[Shape]:
        x, y = self._end(m)
        if m.fate == "in flight":
            return [Circle(x, y, DOT, WHITE, m.colour)]
        if m.fate != "received":
            return draw_cross(x, y, m.colour)
        return self._mark((x, y))

    def _mark(self, point: Point) -> list[Shape]:
        return [] if point in self._steps else [Circle(*point, DOT, SLATE)]

    def _draw_stub(self, router: Router, m: Arrow) -> list[Shape]:
        side = 1 if self._layout.xs[m.receiver] > self._layout.xs[m.source] else -1
        start, end = router.place_stub(self._start(m), side, _RING)
        line = Curve(
            connect(start, move(end, start, _RING)), m.colour, dashed=True, message=m.number
        )
        return [line, Circle(*end, _RING, WHITE, line.colour)]

    def _group(self, m: Arrow, shapes: list[Shape]) -> Group:
        sent = f"sent in step {m.sent}" if m.sent else "sent at the start"
        ended = m.fate if m.ended is None else f"{m.fate} in step {m.ended}"
        ends = f"from {self._story.name_lane(m.source)} to {self._story.name_lane(m.receiver)}"
        marks = (FATES[m.fate], m.emphasis, "duplicate" * (m.copy_of is not None), m.forgery)
        parts = (*shapes, *self._mark(self._start(m)))
        tooltip = f"{m.label} {ends}: {sent}, {ended}"
        return Group("message", parts, f"message-{m.number}", tooltip, marks)


# ---------------------------------------------------------------- legend
# The key below a space-time diagram: a small sample of each mark that does not explain itself.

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
