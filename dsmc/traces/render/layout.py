"""The rows and columns of a space-time diagram.

Lanes and arrows are on the left, and the text of each step is in a column on their right. Arrows
therefore cannot cross that text, and long values do not widen the lanes.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Sequence
from itertools import pairwise

from dsmc.base.frozen import Frozen, replace
from dsmc.traces.record.data import Cut, Tag
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.render.frame import LEAST_WIDTH, MARGIN, TOP, indent_text, place_lanes
from dsmc.traces.render.shapes import LINE, Point, Text
from dsmc.traces.render.tags import REACH, wrap_tag
from dsmc.traces.story.model import Caption, Marker, Story
from dsmc.traces.story.state_tags import LONGEST
from dsmc.traces.story.styles import CHAR, Style
from dsmc.traces.story.wrapping import wrap_caption

RADIUS = 9.0  # of a step's circle
GUTTER = 36.0  # the width that each dependency takes, between the lanes and the text
_PADDING = 7.0
_ARROW_PITCH = 24.0  # between level arrows, each with a label above it
#: A brief picture aims at this width for up to five lanes, and in proportion for more.
_BRIEF_WIDTH = 996.0


class Band(Frozen):
    """A horizontal band and its text."""

    top: float
    bottom: float
    texts: tuple[Text, ...]

    @property
    def y(self) -> float:
        """The middle of its first line."""
        return self.top + _PADDING + LINE / 2


class Layout:
    """`rows` has the band of each row by its number, `ys` the y of each drawn step, and `arrivals` the y
    at which each message ends. `epilogue` is the band after the last step, in which missed messages arrive.
    """

    def __init__(self, story: Story) -> None:
        self.story = story
        labels = (one.forms[0] for one in story.arrows if one.forms)
        label = max(map(Style(size=10).measure, labels), default=0)
        gutters = GUTTER * len(story.edges)
        times = (max(len(step.time) for step in story.steps) + 2) * CHAR if story.clock else 0
        page = math.inf if story.has_column else _BRIEF_WIDTH * max(1, len(story.order) / 5)
        self.lanes = Lanes(story, label, page - gutters - times - MARGIN)
        self.xs, self.right = self.lanes.xs, self.lanes.right
        #: Where the columns begin: the times if there are any, the step numbers, and who acts.
        self.times_x = self.right + gutters
        self.numbers_x = self.times_x + times
        titles = (line for row in story.rows for line in row.captions if line.steps)
        self.actors_x = self.numbers_x + (max(len(title.numbers) for title in titles) + 1) * CHAR
        longest = max(len(story.name_row(row)) for row in story.rows)
        self._text_x = self.actors_x + (longest + 2) * CHAR if story.has_column else MARGIN

        self._deliveries = list(map(story.find_delivery, story.tags))
        self.bottom = TOP
        self.arrivals: dict[int, float] = {}
        self.ys: dict[int, float] = {0: TOP}
        self.rows = {row.number: self._add_band(row.captions) for row in story.rows}
        self.ys |= {step.number: self.ys[step.fold] for step in story.steps if step.fold}
        self.epilogue = self._add_band(
            story.late, self.measure_labels([None]), 10.0 * bool(story.late)
        )
        self.final = self._add_band(story.end)
        bands = (*self.rows.values(), self.epilogue, self.final)
        ends = [text.x + text.width + 8 for band in bands for text in band.texts]
        self.width = max(LEAST_WIDTH, max([self.numbers_x, *ends]) + MARGIN)
        #: The top and bottom of each partition.
        self.partitions = [
            (self.ys[p.begun], self.find_end(p.ended), p.cut) for p in story.partitions
        ]

    def find_end(self, step: int | None) -> float:
        """The y at which something ends in a step, or with the run if that is None."""
        return self.final.top if step is None else self.ys[step]

    def locate(self, step: Marker) -> Point | None:
        """The centre of a step's circle; None if it is folded or belongs to no lane."""
        lane = step.lane if self.story.has_nodes else 0
        if lane is None or not step.number or step.number not in self.ys:
            return None
        return self.xs[lane], self.ys[step.number]

    def follow_calls(self, step: int, lane: int, before: float = math.inf) -> float:
        """The y of a lane after its synchronous messages of a step that are numbered below `before`."""
        arrows = (self.story.arrows[n] for n in self.story.steps[step].sent if n < before)
        sent = (one for one in arrows if not one.is_hidden)
        calls = (
            m
            for m in sent
            if m.ended == step and (m.source == lane or (m.receiver, m.fate) == (lane, "received"))
        )
        return max((self.arrivals[m.number] for m in calls), default=self.ys[step])

    def measure_labels(
        self, steps: Collection[int | None], messages: Collection[int] = ()
    ) -> float:
        """Return the height of the highest stack of labels beside some steps and ends of arrows."""
        heights: dict[int | None, float] = defaultdict(float)
        for label, delivery in zip(self.lanes.labels, self._deliveries, strict=True):
            is_here = label.tag.step in steps if delivery is None else delivery in messages
            if is_here:
                heights[label.tag.lane] += label.height
        return max(heights.values(), default=0)

    def locate_tag(self, tag: Tag) -> float:
        """Return the y of a tag's stack. An effect of a message is level with its arrival."""
        if tag.step is None:
            return self.epilogue.y
        delivery = self.story.find_delivery(tag)
        if delivery is not None and delivery in self.arrivals:
            return self.arrivals[delivery]
        return self.ys[tag.step]

    def _add_band(self, lines: Sequence[Caption], labels: float = 0, padding: float = 0) -> Band:
        """Add a band below the others. Its text and its level arrows each run down at their own pace."""
        top = self.bottom + padding
        y = top + _PADDING + LINE / 2
        below_drawing = y + labels
        texts: list[Text] = []
        for place, caption in enumerate(lines):
            if caption.steps or caption.messages:
                level = y
                if place:
                    gap = _ARROW_PITCH - LINE if caption.messages else 4
                    level = max(y if caption.text else top, below_drawing) + gap
                self.ys |= dict.fromkeys(caption.steps, level)
                self.arrivals |= dict.fromkeys(caption.messages, level)
                height = max(LINE, self.measure_labels(caption.steps, caption.messages))
                below_drawing = max(below_drawing, level + height)
                if caption.text:
                    y = level
            pieces = wrap_caption(caption.text, caption.most_lines)
            tooltip = "" if pieces == wrap_caption(caption.text) else caption.text
            for piece in pieces:
                text = indent_text(self._text_x, y, piece, caption.style, tooltip)
                texts.append(replace(text, topic=caption.topic.name.lower()))
                tooltip = ""
                y += LINE
        if lines or labels:
            spacing = 0 if self.story.has_column else _PADDING
            self.bottom = max(y, below_drawing) - LINE / 2 + _PADDING + padding + spacing
        return Band(top, self.bottom, tuple(texts))


# ---------------------------------------------------------------- lanes
# Where the lanes of a space-time diagram stand.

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
