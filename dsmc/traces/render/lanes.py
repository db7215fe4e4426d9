"""Where the lanes of a space-time diagram stand."""

from __future__ import annotations

from itertools import pairwise

from dsmc.traces.record.data import Cut
from dsmc.traces.render.frame import place_lanes
from dsmc.traces.render.tags import REACH, measure_tag
from dsmc.traces.story.model import Story

_ROOMY = 190.0  # a gap with room for the labels of highlighted arrows
_WIDEST = 860.0  # labels do not widen the lanes beyond this


class Lanes:
    """`xs` has the x of each lane, and `order` the drawn lanes from left to right. Each lane has room
    for its tags and for an arrow's `label` of that width.
    """

    def __init__(self, story: Story, label: float) -> None:
        self.order = list(story.order)
        names = [story.name_lane(lane) or story.spec for lane in self.order]
        cuts = [one.cut for one in story.partitions if one.cut.groups]
        threads = {story.lanes[n].node: place for place, n in reversed([*enumerate(self.order)])}
        #: A node without a lane of its own is represented by its first thread. An idle one has no use
        #: for its place.
        self._places = [
            self.order.index(lane) if lane in self.order else threads.get(lane, 0)
            for lane in range(len(story.lanes))
        ]
        self._splits = {cut: self._find_splits(cut) for cut in cuts}
        walls = {place for splits in self._splits.values() for place in splits}
        room = [0.0] * len(names)
        for tag in story.tags:
            place = self._places[tag.lane or 0]
            room[place] = max(room[place], REACH + measure_tag(tag) + 6)
        has_arrows = bool(story.arrows)
        plain, right = place_lanes(names, with_arrows=has_arrows)
        least = max(
            _ROOMY if story.has_chain and len(names) <= 3 else 0,
            min(label + 50, _WIDEST / len(names)),
        )
        inner = [0.0, *room[1:-1], 0.0]  # the outer lanes have their tags outside
        xs = [max(plain[0], room[0] + 20) if len(names) > 1 else plain[0]]
        for place, (a, b) in enumerate(pairwise(plain)):
            needed = max(inner[place : place + 2])
            xs.append(xs[-1] + max(b - a, least, 2 * needed + 8 if place in walls else needed + 18))
        self.xs = [xs[place] for place in self._places]
        self.right = xs[-1] + max(right - plain[-1], room[-1] + 10)

    def find_walls(self, cut: Cut) -> list[float]:
        """The x of each line between the sides of a partition; none if lines cannot separate them."""
        neighbours = (self.order[place : place + 2] for place in self._splits.get(cut, ()))
        return [(self.xs[left] + self.xs[right]) / 2 for left, right in neighbours]

    def _find_splits(self, cut: Cut) -> list[int]:
        spans = sorted(sorted(self._places[lane] for lane in group) for group in cut.groups)
        adjoin = all(left[-1] + 1 == right[0] for left, right in pairwise(spans))
        return [span[-1] for span in spans[:-1]] if adjoin else []
