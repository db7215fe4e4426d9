"""Where the lanes of a space-time diagram stand."""

from __future__ import annotations

import math
from itertools import pairwise

from dsmc.base.frozen import replace
from dsmc.traces.record.data import Cut, Tag
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.render.frame import MARGIN, place_lanes
from dsmc.traces.render.tags import REACH, wrap_tag
from dsmc.traces.story.model import Story
from dsmc.traces.story.state_tags import LONGEST

_ROOMY = 190.0  # a gap with room for the labels of highlighted arrows
_WIDEST = 860.0  # labels do not widen the lanes beyond this
_FEWEST_COLUMNS = 14  # narrower tags would be hard to read


class Lanes:
    """`xs` has the x of each lane, and `order` the drawn lanes from left to right.

    Each lane has room for its `labels`, and for the text of an arrow that is `arrow_width` wide. Labels
    are wrapped as far as it takes to keep the `right` edge within `most_width`.
    """

    def __init__(self, story: Story, arrow_width: float, most_width: float = math.inf) -> None:
        self._story = story
        self.order = list(story.order)
        self._places = [story.find_place(lane) for lane in range(len(story.lanes))]
        cuts = [partition.cut for partition in story.partitions if partition.cut.groups]
        self._splits = {cut: self._find_splits(cut) for cut in cuts}

        least_gap = min(arrow_width + 50, _WIDEST / len(self.order))
        if story.has_chain and len(self.order) <= 3:
            least_gap = max(least_gap, _ROOMY)
        for columns in range(LONGEST, _FEWEST_COLUMNS - 1, -1):
            self.labels = [wrap_tag(self._add_number(tag), columns) for tag in story.tags]
            xs, self.right = self._spread(least_gap)
            if self.right <= most_width:
                break
            least_gap *= 0.98
        self.xs = [xs[place] for place in self._places]

    def _add_number(self, tag: Tag) -> Tag:
        """A step of no node has no circle, so its label shows its number."""
        if tag.lane is None and tag.step and self._story.has_nodes:
            return replace(tag, text=Phrase(f"{tag.step}. ", tag.text))
        return tag

    def _spread(self, least_gap: float) -> tuple[list[float], float]:
        """Return the x of each drawn lane, and the right edge of their labels."""
        story = self._story
        room = [0.0] * len(self.order)
        free_width = 0.0
        for label in self.labels:
            if label.tag.lane is None and story.has_nodes:
                free_width = max(free_width, label.width + 3 * MARGIN)
            else:
                place = self._places[label.tag.lane or 0]
                room[place] = max(room[place], REACH + label.width + 6)

        names = [story.name_lane(lane) or story.spec for lane in self.order]
        plain, plain_right = place_lanes(names, with_arrows=bool(story.arrows))
        walls = {place for splits in self._splits.values() for place in splits}
        inner = [0.0, *room[1:-1], 0.0]  # the outer lanes have their labels outside
        xs = [max(plain[0], room[0] + 20) if len(names) > 1 else plain[0]]
        for place, (left, right) in enumerate(pairwise(plain)):
            widest = max(inner[place : place + 2])
            needed = 2 * widest + 8 if place in walls else widest + 18
            xs.append(xs[-1] + max(right - left, least_gap, needed))
        beyond_last = max(plain_right - plain[-1], room[-1] + 10)
        return xs, max(xs[-1] + beyond_last, free_width)

    def find_walls(self, cut: Cut) -> list[float]:
        """The x of each line between the sides of a partition; none if lines cannot separate them."""
        neighbours = (self.order[place : place + 2] for place in self._splits.get(cut, ()))
        return [(self.xs[left] + self.xs[right]) / 2 for left, right in neighbours]

    def _find_splits(self, cut: Cut) -> list[int]:
        spans = sorted(sorted(self._places[lane] for lane in group) for group in cut.groups)
        adjoin = all(left[-1] + 1 == right[0] for left, right in pairwise(spans))
        return [span[-1] for span in spans[:-1]] if adjoin else []
