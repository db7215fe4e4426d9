"""Where the lanes of a space-time diagram stand."""

from __future__ import annotations

from itertools import pairwise

from dsmc.traces.record.data import Cut
from dsmc.traces.render.frame import place_lanes
from dsmc.traces.render.tags import REACH, measure_tag
from dsmc.traces.story.build import Story

_ROOMY = 190.0  # a gap with room for the labels of highlighted arrows
_WIDEST = 860.0  # labels do not widen the lanes beyond this


class Lanes:
    """`xs` has the x of each lane, and `order` the drawn lanes from left to right. Each lane has room
    for its tags and for an arrow's `label` of that width.
    """

    def __init__(self, story: Story, label: float) -> None:
        trace, tags = story.trace, story.tags
        self.order = order_lanes(story)
        names = [trace.lanes[lane].name or trace.spec for lane in self.order]
        cuts = [step.cut for step in trace.steps if step.cut is not None and step.cut.groups]
        threads = {story.nodes[lane]: place for place, lane in reversed([*enumerate(self.order)])}
        #: A node without a lane of its own is represented by its first thread. An idle one has no use
        #: for its place.
        self._places = [
            self.order.index(lane) if lane in self.order else threads.get(lane, 0)
            for lane in range(len(trace.lanes))
        ]
        self._splits = {cut: self._find_splits(cut) for cut in cuts}
        walls = {place for splits in self._splits.values() for place in splits}
        room = [0.0] * len(names)
        for tag in tags:
            place = self._places[tag.lane or 0]
            room[place] = max(room[place], REACH + measure_tag(tag) + 6)
        has_arrows = bool(trace.messages)
        plain, right = place_lanes(names, with_arrows=has_arrows)
        least = max(
            _ROOMY if trace.chain and len(names) <= 3 else 0, min(label + 50, _WIDEST / len(names))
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


def order_lanes(story: Story) -> list[int]:
    """Return the lanes from left to right. The sides of the first partition stand together, and a node
    outside it goes beside the only side that it talks to, or else first.
    """
    trace = story.trace
    cut = next((step.cut for step in trace.steps if step.cut and step.cut.groups), None)
    if cut is None:
        return list(story.lanes)
    sides = {lane: n for n, group in enumerate(cut.groups) for lane in group}

    def locate(lane: int) -> float:
        if lane in sides:
            return sides[lane]
        ends = ((m.source, m.receiver) for m in trace.messages if m.fate == "received")
        partners = {
            sides[other] for pair in ends if lane in pair for other in pair if other in sides
        }
        is_bridge = any(trace.lanes[other].role == trace.lanes[lane].role for other in sides)
        if is_bridge:
            return 0.5
        return len(cut.groups) if partners == {len(cut.groups) - 1} else -1

    return sorted(story.lanes, key=lambda lane: locate(story.nodes[lane]))
