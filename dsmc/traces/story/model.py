"""The elements of a picture of a trace, without coordinates.

Steps and messages keep the numbers that they have in the trace. A lane is an index into `Story.lanes`.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.traces.record.data import Anomaly, Bar, Cut, Tag
from dsmc.traces.story.styles import Style

RACE = "race"
#: The looks that tell timers apart.
TIMER_LOOKS = ("countdown1", "countdown2", "countdown3", "countdown4")


class Caption(Frozen):
    """A statement about a step. The arrows of `messages` end level with it. A title has its `steps`."""

    text: str
    style: Style = Style()
    messages: tuple[int, ...] = ()
    steps: tuple[int, ...] = ()
    #: Whether it is the title of several receipts by one node.
    merges_receipts: bool = False

    @property
    def number(self) -> int:
        """The step number beside a title. Only the last of merged receipts follows all the sendings."""
        return self.steps[-1] if self.merges_receipts else self.steps[0]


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
    #: If it is in folded rounds, the number of their row.
    fold: int | None = None

    @property
    def lane(self) -> int | None:
        """The lane on which it is drawn. A step in folded rounds has none."""
        return None if self.fold else self.actor


class Row(Frozen):
    """The drawn steps that one lane takes in succession, or in which several handle a broadcast alike.

    The first caption is the title of the first step, and `place` is where its code is.
    """

    steps: tuple[Marker, ...]
    captions: tuple[Caption, ...]
    place: str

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
        """The step in the numbered circle on each of its lanes."""
        if self.is_shared:
            return self.steps
        title = self.captions[0]
        if title.merges_receipts:
            return tuple(step for step in self.steps if step.number == title.number)
        return self.steps[:1]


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
    #: The texts to try beside it, longest first. Only an arrow that arrives somewhere has any.
    forms: tuple[str, ...]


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
    #: Whether the property reads any state, and whether some messages lead to the violation.
    has_state: bool
    has_chain: bool
    #: What is left out, and the values of constants.
    notes: tuple[str, ...] = ()

    @property
    def has_nodes(self) -> bool:
        """If not, the only lane stands for the whole system."""
        return bool(self.lanes[0].name)

    def name_row(self, row: Row) -> str:
        """Return who acts in a row, such as `Client` or `Replica ×3`."""
        if row.is_shared and row.lane is not None:
            return f"{self.lanes[row.lane].role} ×{len(row.steps)}"
        return self.name_lane(row.lane)

    def name_lane(self, lane: int | None) -> str:
        """Return the name of a lane, or nothing for None."""
        return "" if lane is None else self.lanes[lane].name
