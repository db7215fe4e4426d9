"""The elements of a picture of a trace, without coordinates.

Steps and messages keep the numbers that they have in the trace. A lane is an index into `Story.lanes`.
"""

from __future__ import annotations

import enum

from dsmc.base.frozen import Frozen
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import Anomaly, Bar, Cut, Tag
from dsmc.traces.story.styles import Style

RACE = "race"
#: The emphasis of a label that names a fault, another step, or folded rounds.
FAULT, ACTION, ROUNDS = "fault", "action", "rounds"
#: The emphasis of a label that gives the outcome of a test in a loop.
TEST = "test"
#: The looks that tell timers apart.
TIMER_LOOKS = ("countdown1", "countdown2", "countdown3", "countdown4")


class Topic(enum.Enum):
    """What a caption is about. The level of detail selects by it."""

    TITLE = enum.auto()
    #: How the step violates the property, or makes that inevitable.
    VIOLATION = enum.auto()
    #: A race, a decision or a failure that a replay has tested.
    FINDING = enum.auto()
    ABSENCE = enum.auto()
    #: What the abstract spec of a refinement does.
    ABSTRACT = enum.auto()
    #: An event, or an effect of a fault.
    EVENT = enum.auto()
    #: A pick, or arithmetic that rounds, wraps or caps.
    ARITHMETIC = enum.auto()
    TEST = enum.auto()
    #: A statement that computes or passes on a value.
    SOURCE = enum.auto()
    READ = enum.auto()
    CHANGE = enum.auto()
    TRAFFIC = enum.auto()
    #: Something that an arrow, a label, a bar or another text of the picture shows too.
    REPEAT = enum.auto()


class Caption(Frozen):
    """A statement about a step. A title has its `steps`.

    The arrows of `messages` end level with it. Without a text, it only gives them a place to end.
    """

    text: str
    style: Style = Style()
    messages: tuple[int, ...] = ()
    steps: tuple[int, ...] = ()
    topic: Topic = Topic.TITLE
    #: How far its subject is from the violation, in the dependence graph.
    distance: float = 0
    #: The text to use if there is no room for the whole.
    short_text: str = ""
    #: The text is cut off after this many lines.
    most_lines: int | None = None
    #: Whether it is a write of a marked step that has nothing else to show what it does.
    is_reserved: bool = False

    @property
    def numbers(self) -> str:
        """The step number beside a title, or the range of its steps."""
        first, last = self.steps[0], self.steps[-1]
        return str(first) if first == last else f"{first}\N{EN DASH}{last}"


class Track(Frozen):
    """The lane of a `node`, or of one of its racing threads. Only a system without nodes has no name."""

    name: str
    role: str
    node: int


class Marker(Frozen):
    """A step, whether it is drawn or not. `actor` is the lane that takes it, or None if no node acts."""

    number: int
    actor: int | None
    sent: tuple[int, ...]
    is_faulty: bool
    #: `decisive`, `cause` or empty.
    mark: str
    #: Such as `t=3`; empty if no time passes in the run.
    time: str
    #: Where its code is.
    place: str
    #: If it is in folded rounds, the number of their row.
    fold: int | None = None

    @property
    def lane(self) -> int | None:
        """The lane on which it is drawn. A step in folded rounds has none."""
        return None if self.fold else self.actor


class Row(Frozen):
    """The drawn steps that one lane takes in succession, or in which several handle a broadcast alike.

    The first caption is the title of the first step.
    """

    steps: tuple[Marker, ...]
    captions: tuple[Caption, ...]

    @property
    def number(self) -> int:
        """The number of its first step."""
        return self.steps[0].number

    @property
    def lane(self) -> int | None:
        """None if no node acts."""
        return self.steps[0].lane

    @property
    def is_shared(self) -> bool:
        """Are its steps side by side on several lanes?"""
        return self.steps[0].lane != self.steps[-1].lane

    @property
    def heads(self) -> tuple[Marker, ...]:
        """The step in the numbered circle on each of its lanes. A decisive step gives it its colour."""
        if self.is_shared:
            return self.steps
        titled = (step for step in self.steps if step.number in self.captions[0].steps)
        return (next((step for step in titled if step.mark == "decisive"), self.steps[0]),)

    def list_parts(self) -> list[Row]:
        """Return a row for each title, with the captions below it."""
        rows: list[Row] = []
        for caption in self.captions:
            if caption.steps:
                steps = tuple(step for step in self.steps if step.number in caption.steps)
                rows.append(Row(steps, (caption,)))
            else:
                rows[-1] = Row(rows[-1].steps, (*rows[-1].captions, caption))
        return rows


class Arrow(Frozen):
    """A message from the lane that really sent it. `Message` describes the fields of the same name."""

    number: int
    kind: str
    label: str
    source: int
    sender: int
    receiver: int
    sent: int
    ended: int | None
    fate: str
    copy_of: int | None
    forgery: str
    colour: str
    #: `missed`, `late`, `chain` or empty.
    emphasis: str
    is_hidden: bool
    #: The texts to try beside it, longest first.
    forms: tuple[str, ...]
    #: If it enters a cycle, the equal messages that the cycle leaves in flight for its next pass.
    successors: tuple[int, ...] = ()
    queue: str = ""
    #: Whether it is a reply that arrives after its call has timed out.
    is_discarded: bool = False


class Edge(Frozen):
    """A relation between two steps that is not a message: `ww`, `wr`, `rw`, or a `RACE`."""

    source: int
    target: int
    kind: str
    because: str


class Outage(Frozen):
    """The steps between which a lane is `down`, `byzantine` or `paused`. `ended` is None if it stays so."""

    lane: int
    begun: int
    ended: int | None
    kind: str


class Timer(Frozen):
    """The steps between which a timer runs. `ended` is None if it outlasts the run. Timers of one name
    have the same `look`, which is the emphasis of their labels.
    """

    lane: int
    text: str
    begun: int
    ended: int | None
    expires: bool
    look: str


class Partition(Frozen):
    """The steps between which a cut lasts. `ended` is None if it lasts to the end."""

    cut: Cut
    begun: int
    ended: int | None


class Story(Frozen):
    """Everything that a diagram shows. `steps` and `arrows` are complete, and indexed by number."""

    spec: str
    #: The heading, and the line below it.
    title: str
    context: str
    outcome: str
    lanes: tuple[Track, ...]
    #: The lanes to draw, from left to right.
    order: tuple[int, ...]
    steps: tuple[Marker, ...]
    rows: tuple[Row, ...]
    arrows: tuple[Arrow, ...]
    tags: tuple[Tag, ...]
    operations: tuple[Bar, ...]
    outages: tuple[Outage, ...]
    partitions: tuple[Partition, ...]
    timers: tuple[Timer, ...]
    #: Says which clock the times of the steps are from.
    clock: str
    edges: tuple[Edge, ...]
    anomaly: Anomaly | None
    #: The step after which a cycle of at least one step begins.
    loop: int | None
    #: The lines below the rows: the missed messages, then how the run ends.
    late: tuple[Caption, ...]
    end: tuple[Caption, ...]
    reasons: tuple[str, ...]
    has_turning_point: bool
    #: The colour of the verdict and of the violating step or point of no return.
    colour: str
    detail: Detail
    #: Whether some messages lead to the violation.
    has_chain: bool
    #: What is left out, and the values of constants.
    notes: tuple[str, ...] = ()

    @property
    def has_nodes(self) -> bool:
        """If not, the only lane stands for the whole system."""
        return bool(self.lanes[0].name)

    @property
    def has_column(self) -> bool:
        """Is there text beside the lanes?"""
        return self.detail is not Detail.BRIEF

    def find_delivery(self, tag: Tag) -> int | None:
        """Return the synchronous message that leads to a tag on another lane than that of its step."""
        if tag.step is None or tag.lane == self.steps[tag.step].lane:
            return None
        for number in reversed(self.steps[tag.step].sent):
            arrow = self.arrows[number]
            arrives_at_once = arrow.fate == "received" and arrow.ended == tag.step
            if arrives_at_once and arrow.receiver == tag.lane and not arrow.is_hidden:
                return number
        return None

    def find_place(self, lane: int) -> int:
        """Return the index of a lane in `order`. The first thread stands in for a node without a lane."""
        if lane in self.order:
            return self.order.index(lane)
        nodes = [self.lanes[drawn].node for drawn in self.order]
        return nodes.index(lane) if lane in nodes else 0

    def name_row(self, row: Row) -> str:
        """Return who acts in a row, such as `Client` or `Replica ×3`."""
        if row.is_shared and row.lane is not None:
            return f"{self.lanes[row.lane].role} ×{len(row.steps)}"
        return self.name_lane(row.lane)

    def name_lane(self, lane: int | None) -> str:
        """Return the name of a lane, or nothing for None."""
        return "" if lane is None else self.lanes[lane].name
