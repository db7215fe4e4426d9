"""Reads a space-time diagram from its SVG, as a person would: by position, colour and text."""

import re
from dataclasses import dataclass, field, replace
from xml.etree import ElementTree as ET

from tests.support.geometry import SVG, parse_points

WHITE = "#ffffff"


@dataclass
class Text:
    x: float
    y: float
    text: str
    colour: str
    topic: str = ""


@dataclass
class Line:
    """A numbered line of a row, and the text up to the next one. `lane` is the one under its circle."""

    number: int
    y: float
    actor: str
    lane: str | None
    circled: int | None
    texts: list[Text] = field(default_factory=list)
    time: str = ""
    #: The end of its range of numbers.
    last: int = 0


@dataclass
class Arrow:
    tooltip: str
    start: complex
    end: complex
    labels: list[str]


@dataclass
class Label:
    """A box beside a lane that states the values of variables."""

    lane: str
    y: float
    text: str


@dataclass
class Bar:
    """A timer or a pause. `labels` are the texts of the boxes of its colour beside its top."""

    lane: str
    top: float
    bottom: float
    text: str
    has_cap: bool
    labels: list[str]


class Picture:
    """`lanes` has the x of each lane by name. `omitted` are the steps that the legend lists."""

    def __init__(self, svg):
        self._groups = list(ET.fromstring(svg).iter(f"{SVG}g"))
        self.lanes = {
            _read_texts(group)[0].text: _measure(group.find(f"{SVG}rect"))[0] + 0.75
            for group in self._select("lane")
        }
        self._actor = ""
        self.lines = [line for group in self._select("step") for line in self._read_row(group)]
        self.arrows = [_read_arrow(group) for group in self._select("message")]
        self.labels = [self._read_label(group) for group in self._select("state", "witness")]
        self.bars = [self._read_bar(group) for group in self._select("timer")]
        self.pauses = [self._read_pause(group) for group in self._select("paused")]
        for text in (text for group in self._select("time") for text in _read_texts(group)):
            for line in self.lines:
                if line.y > text.y - 1:
                    line.time = text.text
        (final,) = self._select("final")
        self.bottom = parse_points(final.find(f"{SVG}path").get("d"))[0].imag
        self.ending = _unwrap(_read_texts(final))
        self.legend = self._read_prose("legend")
        self.key = [text.text for group in self._select("key") for text in _read_texts(group)]
        self.prose = self._read_prose("heading", "verdict")
        listed = re.search(r"not drawn: steps? (\d+(?:, \d+)*)", self.legend)
        self.omitted = set(map(int, listed[1].split(", "))) if listed else set()

    def find_line(self, y, lane=None):
        """Return the line whose text includes a height, or None below the last row.

        Of several steps side by side, it is the one on the `lane`.
        """
        above = [line for line in self.lines if line.y <= y + 1]
        if not above or y >= self.bottom:
            return None
        return max(above, key=lambda line: (line.y, line.lane == lane))

    def find_lane(self, x):
        """Return the name of the nearest lane."""
        return min(self.lanes, key=lambda name: abs(self.lanes[name] - x))

    def _select(self, *kinds):
        return [group for group in self._groups if set(kinds) & set(group.get("class").split())]

    def _read_prose(self, *kinds):
        texts = [text.text for group in self._select(*kinds) for text in _read_texts(group)]
        return " ".join(texts).replace("\N{NO-BREAK SPACE}", " ")

    def _read_row(self, group):
        texts = _read_texts(group)
        circled = [_read_range(text.text)[0] for text in texts if text.colour == WHITE]
        margin = [text for text in texts if text.colour != WHITE and not text.topic]
        numbers = [text for text in margin if text.text[0].isdigit()]
        actor = next((text.text for text in margin if text not in numbers), "")
        if circled:  # a name is not repeated
            actor = actor or self._actor
        self._actor = actor
        texts = [text for text in texts if text.topic]
        if len(circled) > 1:
            return self._read_shared_row(group, actor, circled, _unwrap(texts))
        circles = {float(one.get("cy")): float(one.get("cx")) for one in group.iter(f"{SVG}circle")}
        lines = []
        for number in numbers:
            lanes = [self.find_lane(x) for y, x in circles.items() if abs(y - number.y) < 1]
            inner = None if lines or not circled else circled[0]
            first, last = _read_range(number.text)
            lines.append(Line(first, number.y, actor, next(iter(lanes), None), inner, last=last))
        for text in _unwrap(texts):
            [line for line in lines if line.y <= text.y][-1].texts.append(text)
        return lines

    def _read_shared_row(self, group, actor, numbers, texts):
        """Return a line for each circle, with the texts that are about all nodes or `at` its own."""
        lines = []
        for number, circle in zip(numbers, group.iter(f"{SVG}circle"), strict=True):
            lane = self.find_lane(float(circle.get("cx")))
            assert actor == f"{lane.rpartition('.')[0]} ×{len(numbers)}"
            line = Line(number, texts[0].y, lane, lane, number, last=number)
            for text in texts:
                nodes, statement = re.fullmatch(r"(?:at (.*?): )?(.*)", text.text).groups()
                if nodes is None or lane in nodes.split(", "):
                    line.texts.append(replace(text, text=statement))
            lines.append(line)
        return lines

    def _read_bar(self, group):
        bar, *cap = group.iter(f"{SVG}rect")
        x, top, width, height = _measure(bar)
        lane = self.find_lane(x + width / 2)
        boxes = [
            one
            for one in self._select("tag")
            if one.find(f"{SVG}rect").get("fill") == bar.get("fill")
        ]
        labels = [
            one.text
            for one in map(self._read_label, boxes)
            if one.lane == lane and one.y > top - 13
        ]
        return Bar(lane, top, top + height, group.find(f"{SVG}title").text, bool(cap), labels)

    def _read_pause(self, group):
        x, top, _, height = _measure(group.find(f"{SVG}rect"))
        return Bar(self.find_lane(x), top, top + height, "", False, [])

    def _read_label(self, group):
        x, _, width, _ = _measure(group.find(f"{SVG}rect"))
        gaps = {
            name: min(abs(x - at - 16), abs(at - x - width - 16)) for name, at in self.lanes.items()
        }
        texts = _read_texts(group)
        return Label(min(gaps, key=gaps.get), texts[0].y, " ".join(text.text for text in texts))


def _read_range(text):
    numbers = text.split("\N{EN DASH}")
    return int(numbers[0]), int(numbers[-1])


def _measure(rect):
    return [float(rect.get(name)) for name in ("x", "y", "width", "height")]


def _read_texts(group):
    """The y of a text is its middle."""
    found = []
    for one in group.iter(f"{SVG}text"):
        y = float(one.get("y")) - 0.35 * float(one.get("font-size", 11))
        found.append(
            Text(float(one.get("x")), y, one.text or "", one.get("fill"), one.get("class", ""))
        )
    return found


def _unwrap(texts):
    """Append each indented line to the one before it."""
    found = []
    for text in texts:
        if found and text.x > found[0].x + 1:
            found[-1].text += f" {text.text}"
        else:
            found.append(text)
    return found


def _read_arrow(group):
    points = parse_points(group.find(f"{SVG}path").get("d"))
    head = group.find(f"{SVG}polygon")
    end = points[-1] if head is None else parse_points(head.get("points"))[0]
    labels = [text.text for text in _read_texts(group)]
    return Arrow(group.find(f"{SVG}title").text, points[0], end, labels)
