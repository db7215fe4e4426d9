"""Routes arrows around the events of a diagram, and finds free places for their labels."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, pairwise, product
from typing import NamedTuple

from dsmc.base.limits import poll
from dsmc.traces.render.shapes import TIP, Box, Curve, Point, Shape, Text, connect, move
from dsmc.traces.story.styles import WHITE, Style

Cell = tuple[int, int]
#: The left, top, width and height of a rectangle.
Area = tuple[float, float, float, float]

_CELL = 3.0  # resolution of the occupancy grid
_RESERVED_COST = 1000  # a label may cover an arrow, but not another label
_CLEARANCE = 4.0  # between an arrow and an event that it passes
_ABOVE_TIP = 20.0  # a label this far above an arrow's tip clears the circle of the step
_LABEL_MARGINS = (26, 11)  # between a label and other arrows: the preferred one, and the least


class _Cost(NamedTuple):
    """The cells in which a route meets something, the worst kind first."""

    events: int
    labels: int
    arrows: int


class _Route(NamedTuple):
    cost: _Cost
    curve: Curve
    cells: set[Cell]


class Router:
    """Tracks the occupied space between `left` and `right`. `events` maps centres to radii."""

    def __init__(self, events: dict[Point, float], left: float, right: float) -> None:
        self._radii = events
        self._left = left
        self._right = right
        self._near: dict[Cell, set[Point]] = {}
        self._arrows: set[Cell] = set()
        self._reserved: set[Cell] = set()
        #: The reserved cells that have more than the line of a lane.
        self._solid: set[Cell] = set()
        self._avoided: set[Cell] = set()
        for point, radius in events.items():
            self._add_event(point, radius)

    def _add_event(self, point: Point, radius: float) -> None:
        x, y = point
        reach = radius + _CLEARANCE
        for cell in _cover(x - reach, y - reach, 2 * reach, 2 * reach):
            self._near.setdefault(cell, set()).add(point)

    def reserve(
        self, x: float, y: float, width: float, height: float, *, is_bare_lane: bool = False
    ) -> None:
        """Keep labels out of a rectangle. As a last resort, an arrow's label may cover a bare lane."""
        cells = set(_cover(x, y, width, height))
        self._reserved |= cells
        if not is_bare_lane:
            self._solid |= cells

    def avoid(self, x: float, y: float, width: float, height: float) -> None:
        """Keep arrows out of a rectangle where possible."""
        self._avoided.update(_cover(x - 1, y - 1, width + 2, height + 2))

    def sketch(self, start: Point, end: Point) -> None:
        """Count a straight line as an arrow."""
        self._arrows.update(map(_locate, _sample(connect(start, end))))

    def count_conflicts(self, area: Area) -> float:
        """How much of a rectangle is taken by arrows and labels; infinite if it is out of bounds."""
        if not self._left <= area[0] <= self._right - area[2]:
            return math.inf
        cells = set(_cover(*area))
        return len(cells & self._arrows) + _RESERVED_COST * len(cells & self._reserved)

    def route(
        self, start: Point, end: Point, colour: str, *, tip: bool = True, via: Point | None = None
    ) -> Curve:
        """The simplest arrow that avoids other events and does not run along another arrow.

        A route `via` a given corner is preferred, and may run along others.
        """
        tried: list[_Route] = []
        preferred = [(via,)] if via else []
        for corners in chain(preferred, _list_detours(start, end)):
            if not all(self._left <= x <= self._right for x, _ in corners):
                continue
            path = (start, *corners, end)
            first = move(start, path[1], self._radii.get(start, 0))
            last = move(end, path[-2], self._radii.get(end, 0) if tip else 0)
            points = connect(first, *corners, move(last, path[-2], TIP) if tip else last)
            cells = set(map(_locate, _sample(points)))
            hits = sum(not self._near[c] <= {start, end} for c in cells & self._near.keys())
            shared = 0 if corners in preferred else len(cells & self._arrows)
            runs_along = shared > len(cells) * 0.4  # merely to cross an arrow costs nothing
            cost = _Cost(hits, len(cells & self._avoided), shared if runs_along else 0)
            tried.append(_Route(cost, Curve(points, colour, tip=last if tip else None), cells))
            if not any(cost):
                break
        _, curve, cells = min(tried, key=lambda route: route.cost)
        self._arrows |= cells
        if curve.tip is not None:
            x, y = curve.points[-1]
            self.reserve(x - 4, y - 4, 8, 8)
        return curve

    def place_stub(self, start: Point, side: int, radius: float) -> tuple[Point, Point]:
        """The ends of a short line to the left (-1) or right (1), whose end mark covers nothing."""

        def count_conflicts(end: Point) -> tuple[int, int]:
            x, y = end
            reach = radius + 1
            mark = set(_cover(x - reach, y - reach, 2 * reach, 2 * reach))
            line = set(map(_locate, _sample(connect(move(start, end, 16), end))))
            hits = sum(self._near[cell] != {start} for cell in line & self._near.keys())
            hits += len(mark & self._arrows) + len(mark & self._reserved)
            return hits, len((line | mark) & self._avoided) + len(line & self._arrows)

        ends = [
            (start[0] + side * length * math.cos(angle), start[1] + length * math.sin(angle))
            for length in (38, 50, 27)
            for angle in (0.3, 0.0, 0.6, 0.9, 1.2, -0.3, -0.6)
        ]
        end = min((e for e in ends if self._left <= e[0] <= self._right), key=count_conflicts)
        self.sketch(start, end)
        self._add_event(end, radius - 2)
        self.reserve(end[0] - radius, end[1] - radius, 2 * radius, 2 * radius)
        return move(start, end, self._radii.get(start, 0)), end

    def label(
        self,
        curve: Curve,
        text: str,
        style: Style,
        bundle: Iterable[Curve] = (),
        *,
        is_needed: bool = False,
    ) -> list[Shape]:
        """A label beside an arrow, if it can be placed where no other arrow is as close. A bold
        label belongs to a highlighted arrow, and its colour is enough to tell which. The label
        also stands for the arrows in its `bundle`, so these may be close. Any arrow may be close to
        a label that `is_needed`.
        """
        points = _sample(curve.points)
        width = style.measure(text)
        others = self._arrows.difference(map(_locate, points))
        for sibling in bundle:
            others.difference_update(map(_locate, _sample(sibling.points)))
        beside, at_tip = _list_label_places(points, width)

        margins: Sequence[int] = (*_LABEL_MARGINS, 0) if style.bold else _LABEL_MARGINS
        if is_needed:
            margins = (0,)
        for places, obstacles, margin in product(
            (beside, at_tip), (self._reserved, self._solid), margins
        ):
            for x, y in places:
                if not self._is_free(x, y, width, obstacles):
                    continue
                around = _cover(x - 6, y - margin, width + 12, 2 * margin)
                if margin and not others.isdisjoint(around):
                    continue
                area = (x - 2, y - 6, width + 4, 12)
                self.reserve(*area)
                backing = [Box(*area, WHITE)] if obstacles is self._solid else []
                return [*backing, Text(x, y, text, style)]
        return []

    def place_text(self, places: Iterable[Point], text: str, style: Style) -> list[Text]:
        """The text at the first free place, if there is one."""
        width = style.measure(text)
        for x, y in places:
            if self._is_free(x, y, width, self._reserved):
                self.reserve(x - 2, y - 6, width + 4, 12)
                return [Text(x, y, text, style)]
        return []

    def _is_free(self, x: float, y: float, width: float, obstacles: set[Cell]) -> bool:
        return self._left <= x <= self._right - width and not any(
            cell in self._arrows or cell in obstacles or cell in self._near
            for cell in _cover(x - 1, y - 6, width + 2, 12)
        )


def _list_label_places(points: Sequence[Point], width: float) -> tuple[list[Point], list[Point]]:
    """Return where a label may start beside an arrow, from its middle outwards, and above its tip."""
    start_x, start_y = points[0]
    tip_x, tip_y = points[-1]
    order = sorted(range(0, len(points), 4), key=lambda n: abs(n - len(points) * 0.6))
    anchors = [points[n] for n in order]
    above = [(-width / 2, -10), (5, -8), (-width - 5, -8)]
    below = [(5, 9), (-width - 5, 9)]
    if start_y == tip_y:  # between level arrows, a label belongs to the lower one
        candidates = [*product(anchors, above), *product(anchors, below)]
    else:
        candidates = list(product(anchors, above + below))
    beside = [(x + dx, y + dy) for (x, y), (dx, dy) in candidates]

    beyond = 14 if start_x < tip_x else -14
    at_tip = [(tip_x + dx - width / 2, tip_y - _ABOVE_TIP) for dx in (0, beyond)]
    return beside, at_tip


def _list_detours(start: Point, end: Point) -> Iterator[tuple[Point, ...]]:
    """The corners of candidate routes: straight, with one bend, then along a gap between lanes."""
    (x1, y1), (x2, y2) = start, end
    dx, dy = x2 - x1, y2 - y1
    if dx:
        yield ()
        length = math.hypot(dx, dy)
        for bend, part in product((14, -14, 28, -28, 44, -44), (0.5, 0.25, 0.75)):
            x = x1 + dx * part - dy * bend / length
            y = y1 + dy * part + dx * bend / length
            if min(x1, x2) < x < max(x1, x2) and min(y1, y2) <= y <= max(y1, y2):
                yield ((x, y),)
    side = 1 if dx > 0 else -1
    descent = math.copysign(min(abs(dy) / 4, 24), dy)
    for slope, offset in product((descent, 0), (26, 33, 40, 47, 54)):
        for x in (x1 + side * offset, x2 - side * offset):
            yield (x, y1 + slope), (x, y2 - slope)
    if dx:  # between two crowded rows
        for part in (0.5, 0.35, 0.65):
            yield (x1 + side * 20, y1 + dy * part), (x2 - side * 20, y1 + dy * part)


def _sample(points: Sequence[Point]) -> list[Point]:
    """Closely spaced points along the result of `connect`."""
    corners = [points[0]]  # of a polyline that follows each cubic Bézier curve
    for n in range(0, len(points) - 1, 3):
        a, b, c, d = (complex(*point) for point in points[n : n + 4])
        is_straight = a == b
        for t in (1.0,) if is_straight else (0.2, 0.4, 0.6, 0.8, 1.0):
            p = (1 - t) ** 3 * a + 3 * t * (1 - t) * ((1 - t) * b + t * c) + t**3 * d
            corners.append((p.real, p.imag))
    samples = []
    for (x1, y1), (x2, y2) in pairwise(corners):
        count = math.ceil(math.hypot(x2 - x1, y2 - y1) / 2)
        samples += [(x1 + (x2 - x1) * n / count, y1 + (y2 - y1) * n / count) for n in range(count)]
    return [*samples, points[-1]]


def _locate(point: Point) -> Cell:
    return int(point[0] // _CELL), int(point[1] // _CELL)


def _cover(x: float, y: float, width: float, height: float) -> Iterable[Cell]:
    poll()
    left, top = _locate((x, y))
    right, bottom = _locate((x + width, y + height))
    return product(range(left, right + 1), range(top, bottom + 1))
