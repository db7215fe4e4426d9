"""The messages of a space-time diagram."""

from __future__ import annotations

import math
from itertools import chain

from dsmc.base.frozen import replace
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.routing import Router
from dsmc.traces.render.shapes import Circle, Curve, Group, Point, Shape, connect, draw_cross, move
from dsmc.traces.story.model import Arrow
from dsmc.traces.story.styles import BLUE, INK, SLATE, WHITE, Style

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
