"""The shapes of a drawing, which `svg.py` and `dot.py` serialise. Units are points; y grows downward.

Text is monospaced, so its size is known without a font.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.traces.story.styles import INK, RED, Style

Point = tuple[float, float]

LINE = 16.0
TIP = 8.0  # length of an arrowhead


class Text(Frozen):
    """A line that starts at x and is centred on y."""

    x: float
    y: float
    text: str
    style: Style = Style()
    tooltip: str = ""
    #: What a caption is about. It becomes the class of the text.
    topic: str = ""

    @property
    def width(self) -> float:
        """Its width."""
        return self.style.measure(self.text)


class Box(Frozen):
    """A rectangle, from its top left corner."""

    x: float
    y: float
    width: float
    height: float
    fill: str
    stroke: str = ""
    rounded: bool = False


class Circle(Frozen):
    """A circle, from its centre."""

    x: float
    y: float
    radius: float
    fill: str
    stroke: str = ""
    #: The number of the step that it stands for.
    step: int | None = None


class Curve(Frozen):
    """A chain of cubic Bézier curves (3n + 1 points). An arrowhead runs from its end to `tip`."""

    points: tuple[Point, ...]
    colour: str = INK
    dashed: bool = False
    width: float = 1.2
    tip: Point | None = None
    #: The number of the message that it stands for.
    message: int | None = None


Shape = Text | Box | Circle | Curve


class Group(Frozen):
    """The shapes of one thing. Its `kind` and `marks` become its classes."""

    kind: str
    shapes: tuple[Shape, ...]
    id: str = ""
    tooltip: str = ""
    marks: tuple[str, ...] = ()

    @property
    def classes(self) -> list[str]:
        """Its kind, and the marks that are not empty."""
        return [self.kind, *filter(None, self.marks)]


class Drawing(Frozen):
    """A picture; later groups cover earlier ones."""

    title: str
    width: float
    height: float
    groups: tuple[Group, ...]
    #: How far a heading has moved the rest down.
    body_top: float = 0


def centre(x: float, y: float, text: str, style: Style) -> Text:
    """A line centred on a point."""
    return Text(x - style.measure(text) / 2, y, text, style)


def shift(groups: Iterable[Group], dx: float, dy: float) -> tuple[Group, ...]:
    """The groups, moved right and down."""

    def shift_shape(shape: Shape) -> Shape:
        if not isinstance(shape, Curve):
            return replace(shape, x=shape.x + dx, y=shape.y + dy)
        tip = shape.tip and (shape.tip[0] + dx, shape.tip[1] + dy)
        return replace(shape, points=tuple((x + dx, y + dy) for x, y in shape.points), tip=tip)

    return tuple(replace(group, shapes=tuple(map(shift_shape, group.shapes))) for group in groups)


def move(start: Point, towards: Point, distance: float) -> Point:
    """The point at a distance from `start`, in the direction of another."""
    part = distance / (math.dist(start, towards) or 1)
    return start[0] + (towards[0] - start[0]) * part, start[1] + (towards[1] - start[1]) * part


def connect(*corners: Point) -> tuple[Point, ...]:
    """The Bézier points of a polyline with rounded corners."""
    points = [corners[0]]
    for before, corner, after in zip(corners, corners[1:], corners[2:], strict=False):
        radius = min(40.0, math.dist(before, corner) / 2, math.dist(corner, after) / 2)
        enter, leave = move(corner, before, radius), move(corner, after, radius)
        points += [points[-1], enter, enter]
        points += [move(corner, before, radius / 3), move(corner, after, radius / 3), leave]
    return (*points, points[-1], corners[-1], corners[-1])


def draw_cross(x: float, y: float, colour: str = RED) -> list[Shape]:
    """The mark of a crash or a loss."""
    return [Curve(connect((x - 4, y - d), (x + 4, y + d)), colour, width=2.2) for d in (4, -4)]
