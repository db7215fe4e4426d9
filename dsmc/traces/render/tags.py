"""The labels of history events and of changes, drawn beside their lanes."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.traces.record.data import CITED, CULPRIT, STATE, WITNESS, Tag
from dsmc.traces.render.routing import Area, Router
from dsmc.traces.render.shapes import Box, Group, Point, centre
from dsmc.traces.story.model import TIMER_LOOKS
from dsmc.traces.story.state_tags import LONGEST
from dsmc.traces.story.styles import BLUE, BROWN, PURPLE, RED, WHITE, Style
from dsmc.traces.wording.values import abbreviate, elide

REACH = 16.0  # from a lane to its tags
PITCH = 18.0  # between the tags of one step
_HEIGHT = 16.0
#: The text colour, fill and outline for each emphasis.
TAG_LOOKS = {
    "": (PURPLE, "#f5f3ff", "#c4b5fd"),
    CITED: (WHITE, BLUE, ""),
    CULPRIT: (WHITE, RED, ""),
    STATE: (BROWN, "#fffbeb", "#d6b27c"),
    WITNESS: (WHITE, BROWN, ""),
    TIMER_LOOKS[0]: ("#155e75", "#a5f3fc", "#0891b2"),
    TIMER_LOOKS[1]: ("#3f6212", "#d9f99d", "#65a30d"),
    TIMER_LOOKS[2]: ("#86198f", "#f5d0fe", "#c026d3"),
    TIMER_LOOKS[3]: ("#334155", "#e2e8f0", "#64748b"),
}
_STYLE = Style(size=10)


def measure_tag(tag: Tag) -> float:
    """The width of a tag."""
    return _STYLE.measure(_shorten(tag)) + 10


def _shorten(tag: Tag) -> str:
    forms = (tag.text, abbreviate(tag.text))
    return next((text for text in forms if len(text) <= LONGEST), elide(tag.text))


class Stack:
    """The tags of one lane in one row. `side` is the preferred one, left (-1) or right (1)."""

    def __init__(self, tags: Sequence[Tag], anchor: Point, side: int) -> None:
        self._tags, self._lane_x = tags, anchor[0]
        width, height = max(map(measure_tag, tags)), PITCH * (len(tags) - 1) + _HEIGHT
        x, top = anchor[0], anchor[1] - _HEIGHT / 2
        self._areas: list[Area] = [
            (x + REACH if to_right else x - REACH - width, top + dy, width, height)
            for dy in (0, 12, -12)
            for to_right in (side > 0, side < 0)
        ]

    def choose_area(self, sketch: Router, router: Router) -> None:
        """Make the router avoid the area that the fewest straight arrows cross."""
        self._areas.sort(key=sketch.count_conflicts)
        sketch.reserve(*self._areas[0])
        router.avoid(*self._areas[0])

    def draw(self, router: Router) -> list[Group]:
        """The tags in an area that is free once the arrows are routed; else they cover some."""
        area = min(self._areas, key=router.count_conflicts)
        router.reserve(*area)
        left, top, total, _ = area
        groups = []
        for n, tag in enumerate(self._tags):
            colour, fill, stroke = TAG_LOOKS[tag.emphasis]
            width, y = measure_tag(tag), top + n * PITCH
            x = left if left > self._lane_x else left + total - width
            style = Style(colour, bold=colour == WHITE, size=_STYLE.size)
            shapes = (
                Box(x, y, width, _HEIGHT, fill, stroke, rounded=True),
                centre(x + width / 2, y + _HEIGHT / 2, _shorten(tag), style),
            )
            groups.append(Group("tag", shapes, marks=(tag.emphasis,)))
        return groups
