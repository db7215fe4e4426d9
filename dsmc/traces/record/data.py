"""The data of a trace: a run, step by step. Every format is rendered from it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Self, TypeVar

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir.descriptions import Description, Sense
from dsmc.traces.record.findings import Finding
from dsmc.traces.record.phrases import Arguments, Phrase, Place, list_parts, select
from dsmc.traces.record.terms import Shown

if TYPE_CHECKING:
    from dsmc.backends.python.events import Event
    from dsmc.backends.python.machine import TracedStep
    from dsmc.engine.machine import State
    from dsmc.ir.system import System
    from dsmc.traces.record.accesses import Access
    from dsmc.traces.record.graph import Graph
    from dsmc.traces.record.picks import Picked


#: The emphasis of evidence for an anomaly, and of the event or operation that is wrong.
CITED = "cited"
CULPRIT = "culprit"
#: The emphasis of a change that the property reads, and of one that the headline cites.
STATE = "state"
WITNESS = "witness"


class Lane(Frozen):
    """A node; or, for steps of no node, the whole system (`name` is empty)."""

    name: str
    role: str


class Change(Frozen):
    """A variable (or an entry of it) with another value than before.

    `owner` is the lane it belongs to, None if all share it. `ghost` ones are for properties only.
    A name of a process's code is given a value: nothing `was` there.
    """

    name: str
    was: str
    now: str
    owner: int | None
    ghost: bool = False
    #: Of a wide pick inside `for` loops: the values of their variables, such as `a = Account.1`.
    iteration: str | None = None

    @property
    def place(self) -> Place | None:
        """What changes; None for a local name or a quorum."""
        return next(iter(select(self.name, Place)), None)


class RepeatedWrite(Frozen):
    """A variable that one step assigns several times: its net `change`, and its values `between`.

    Of many values, `between` has the first, an ellipsis and the last.
    """

    change: Change
    between: tuple[str, ...]


class Message(Frozen):
    """A message and what became of it.

    `sent` is the number of the step that sent it (0: the start) and `ended` of the one that
    received, lost or dropped it; None if it is still in flight at the end. `fate` is `received`,
    `lost` (by the network), `dropped` (nobody is there who could receive it) or `in flight`;
    `copy_of` the number of the message that it is a duplicate of. `text` has positional fields and
    `label` named ones. A forged message claims to be from `sender`, and comes from `forger`.
    """

    number: int
    kind: str
    text: str
    sender: int
    receiver: int
    sent: int
    ended: int | None
    fate: str
    copy_of: int | None = None
    label: str = ""
    forger: int | None = None
    #: The forger repeats a message that the sender has signed.
    replayed: bool = False
    #: Its text since a later remote call took its number; empty if none did.
    renumbered: str = ""
    #: In a brief picture, the queue or topic through which it goes as an item.
    queue: str = ""

    @property
    def forgery(self) -> str:
        """`forged` or `replayed` in another node's name, or `arbitrary` in the Byzantine node's own;
        empty for a genuine message.
        """
        if self.forger is None:
            return ""
        if self.forger == self.sender:
            return "arbitrary"
        return "replayed" if self.replayed else "forged"

    @property
    def source(self) -> int:
        """The lane that really sent it."""
        return self.sender if self.forger is None else self.forger

    def is_sent_with(self, other: Message) -> bool:
        """Do both belong to one broadcast?"""
        return (self.sent, self.sender, self.label) == (other.sent, other.sender, other.label)


class Bar(Frozen):
    """An operation or transaction of a client, from the step that began it to the one that ended it
    (None: nothing came back). `emphasis` is `CITED`, `CULPRIT` or empty.
    """

    lane: int | None
    text: str
    begun: int
    ended: int | None
    emphasis: str = ""


class Tag(Frozen):
    """A short label for a history event. Without a `step`, it says what a node lacks at the end."""

    step: int | None
    lane: int | None
    text: str
    emphasis: str = ""


class Diagnosis(Frozen):
    """The anomaly by which a run violates a guarantee. `details` add what the sentence lacks."""

    name: str
    sentence: str
    details: tuple[str, ...] = ()
    #: The sentence without the anomaly's name, if another sentence can quote it.
    clause: str = ""
    #: How to record the events instead, if the anomaly may come from that alone.
    advice: str = ""


class Witness(Frozen):
    """The facts that violate a property, and the `context` in which they do."""

    sentence: str
    context: str = ""
    #: How many of the trace's first `reasons` it states, so that a picture need not repeat them.
    covers: int = 0


class Cut(Frozen):
    """Between whom nothing passes: `pairs` from sender to receiver, none if all is whole again.

    `groups` are the nodes of each side if nothing passes between any two of these, in either
    direction; else there are none. `text` says the same: `{A, B} | {C}`.
    """

    pairs: tuple[tuple[int, int], ...]
    groups: tuple[tuple[int, ...], ...]
    text: str


class AbstractStep(Frozen):
    """What the abstract `spec` of a refinement does in a step: its `actions`, none if it stutters, and the
    values of its variables afterwards. If it cannot follow, the `state` has only the mapped values.
    """

    spec: str
    actions: tuple[str, ...]
    state: tuple[tuple[str, str], ...]
    hidden: tuple[str, ...]
    allowed: bool


class Thread(Frozen):
    """A thread of a node. If its process has several, `parameter` is the name of its `number`."""

    process: str
    parameter: str
    number: int
    #: What pictures call the process.
    title: str = ""


class Operation(Frozen):
    """What a component instance says that it did. A failure is one that it allows by itself."""

    instance: str
    text: str
    is_failure: bool = False
    #: Whether the failure makes its step a fault.
    is_fault: bool = False
    description: Description = Description()
    #: Whether it has no effect that a reader could see.
    is_bookkeeping: bool = False

    @property
    def sense(self) -> Sense:
        """What it means for traces."""
        return self.description.sense

    @property
    def values(self) -> list[Shown]:
        """The values in its text."""
        return select(self.text, Shown)


class Culprit(Frozen):
    """A step without which the violation does not occur in a replay: a failure, or the loser of a race.

    If the run never takes the loser, this is the winner of the race, and `pending` describes the loser.
    If the step's own code is at fault, `decision` says what it does.
    """

    step: int
    sentence: str
    overtaken_by: int | None = None
    pending: str = ""
    decision: str = ""


class StepBasics(Frozen):
    """What every step has: who takes it, and what it does to messages and variables."""

    #: Step 0 is the start: what happens in the making of the initial state.
    number: int
    #: The lane of the acting node, or None if no node acts.
    lane: int | None
    title: str
    #: Its kind, such as `handler`, `timeout`, `crash` or `partition`.
    sort: str
    #: The fault that it commits, if any.
    fault: str
    #: The name of its action, and where the spec has that, as in `line 12`.
    action: str
    place: str
    #: The numbers of messages.
    sent: tuple[int, ...]
    received: tuple[int, ...]
    lost: tuple[int, ...]
    dropped: tuple[int, ...]
    changes: tuple[Change, ...]


class StepCode(Frozen):
    """The code that a step runs, and what its title says about that."""

    #: The names and values of its action's parameters.
    labels: tuple[tuple[str, str], ...] = ()
    thread: Thread | None = None
    #: Whether it begins a run of an action or timeout that is a thread.
    starts_thread: bool = False
    #: Whether it is an `if` of a thread.
    is_branch: bool = False
    #: Whether a component takes it by itself, as when a store lets a lease expire.
    is_server_step: bool = False
    #: Whether its title only names the variables that an atomic block changes.
    is_summary: bool = False
    #: The effects that its title states.
    stated: tuple[str, ...] = ()


class StepEvents(Frozen):
    """What a step reports, apart from messages and changes."""

    #: Its events of histories, such as invocations and responses.
    said: tuple[str, ...] = ()
    #: The events that it emits, such as `won(2)`; `won(2) at Server.2` if another node does.
    emits: tuple[str, ...] = ()
    operations: tuple[Operation, ...] = ()
    abstract: AbstractStep | None = None
    #: The ticks that it stands for, if the run has too many to list each one; otherwise 0.
    leap: int = 0
    #: The range error that ends it, if any.
    error: str = ""


class StepFaults(Frozen):
    """What a fault or a recovery does in a step."""

    #: The lanes of the nodes that go down, and of those that come up.
    crashed: tuple[int, ...] = ()
    restarted: tuple[int, ...] = ()
    #: What is cut off from now on, or None if that does not change.
    cut: Cut | None = None
    #: Whether its node crashes during it, and the title without that remark, if the title has it.
    is_interrupted: bool = False
    interrupted_in: str = ""
    #: Of an interrupted step: the volatile variables that it assigns before the crash resets them.
    erases: tuple[str, ...] = ()
    #: Of a crash with torn writes: each unsynced value, and what the disk has in its place.
    #: Of another interrupted step: the same for its own writes that are lost, and are read later.
    unsynced: tuple[Change, ...] = ()


class StepRelevance(Frozen):
    """How a step bears on the property. `selection` decides this."""

    #: Its distance from the violation in the dependence graph.
    distance: float = 0
    #: Whether it is only local bookkeeping.
    silent: bool = False
    #: Whether it is a tick that diagrams show in the row of the next one.
    is_merged: bool = False
    #: Whether it only repeats other steps of a long run, and so is not explained (see `routine`).
    is_routine: bool = False
    #: Its changes outside the property's slice.
    incidental: tuple[Change, ...] = ()
    #: Its changes that give the witness its final values.
    cited: tuple[Change, ...] = ()
    #: Its changes that bear on a condition which decides the violation.
    deciding: tuple[Change, ...] = ()
    #: The shared state that it reads and the property depends on.
    reads: tuple[Change, ...] = ()
    #: Of a restart: the durable state that matters afterwards.
    recovered: tuple[Change, ...] = ()


class StepExplanation(Frozen):
    """The lines that can stand below the title of a step. `wording` writes them."""

    #: The outcomes of its guard and branches, and the local names that later branches rest on.
    branches: tuple[str, ...] = ()
    #: Its statements that compute or pass on a value which the violation depends on, with their values.
    sources: tuple[str, ...] = ()
    #: The distance from the violation of each of its `branches` and `sources`.
    distances: tuple[tuple[str, float], ...] = ()
    #: The values that it picks, or the wide ones that the start chooses, if the violation depends on them.
    picks: tuple[Change, ...] = ()
    #: The equations in which it rounds, wraps or caps such a value.
    calculations: tuple[str, ...] = ()
    #: Whether one of them does more than round.
    wraps_or_caps: bool = False
    #: Sentences on the writes and messages that are missing at this point of the run.
    absences: tuple[str, ...] = ()
    #: The values that a comparison of the states before and after it does not show.
    repeated_writes: tuple[RepeatedWrite, ...] = ()


class Step(StepExplanation, StepRelevance, StepFaults, StepEvents, StepCode, StepBasics):
    """One step of a run. Each base class has one group of its fields."""

    _fields = (
        StepBasics._fields
        + StepCode._fields
        + StepEvents._fields
        + StepFaults._fields
        + StepRelevance._fields
        + StepExplanation._fields
    )
    _defaults = (
        StepCode._defaults
        | StepEvents._defaults
        | StepFaults._defaults
        | StepRelevance._defaults
        | StepExplanation._defaults
    )

    @property
    def plain_title(self) -> str:
        """The title without the number of the thread."""
        if self.thread is None:
            return self.title
        parts = list(list_parts(self.title))
        for position, part in enumerate(parts):
            if isinstance(part, Arguments) and part.items[-1].name == self.thread.parameter:
                others = part.items[:-1]
                parts[position] = Arguments(others) if others else ""
        return Phrase(*parts)


class Need(Frozen):
    """The `verdict` of the property if the `fault` that some `steps` commit occurs at `most` so often.

    `text` says this in a sentence.
    """

    fault: str
    steps: tuple[int, ...]
    most: int
    verdict: str
    text: str
    #: The part of `text` that says what is left out: `without crashes`.
    restriction: str = ""

    @property
    def claim(self) -> str:
        """The first half of `text`, without the search that has shown it: `needs: a crash`."""
        return self.text.partition("; ")[0]


#: Says that the model allows faults, but that the run has none.
NO_FAULT = Need("", (), 0, "violated", "needs no fault")


class Dependency(Frozen):
    """An edge between transactions: `kind` is `ww`, `wr`, `rw`, …; `key` is empty if it has none.

    In a trace, `steps` are those of the two conflicting accesses.
    """

    before: str
    after: str
    kind: str
    key: str
    because: str
    steps: tuple[int, ...] = ()


class Anomaly(Frozen):
    """A dependency cycle. Each transaction has a name and its accesses."""

    name: str
    transactions: tuple[tuple[str, tuple[str, ...]], ...]
    dependencies: tuple[Dependency, ...]


class ShownValue(Frozen):
    """The value of an expression from some step on."""

    step: int
    value: str


class ShownExpression(Frozen):
    """An expression of `--show`, with its value at the start and after each step that changes it."""

    text: str
    values: tuple[ShownValue, ...]


class Execution(Frozen):
    """The machine-level run behind a trace. It takes no part in the equality of traces."""

    system: System
    first: State
    steps: tuple[TracedStep, ...]
    #: The reads and writes of each step, the start included, if the run has been sliced.
    accesses: tuple[list[Access], ...] = ()
    #: The events of the initialisation.
    first_events: tuple[Event, ...] = ()
    #: The values of the wide `pick` statements of each step, the start included, if there are any.
    picked: tuple[tuple[Picked, ...], ...] = ()
    #: The dependences of the property. An excerpt of a run has none.
    graph: Graph | None = None

    def get_graph(self) -> Graph:
        """Return the dependence graph of a whole run."""
        assert self.graph is not None
        return self.graph

    def get_picked(self, number: int) -> tuple[Picked, ...]:
        """Return the values that the wide `pick` statements of a step choose."""
        return self.picked[number] if self.picked else ()

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Execution)

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return f"Execution(<{len(self.steps)} steps>)"


class TraceData(Frozen):
    """A run that decides a property, step by step, with its explanation."""

    spec: str
    model: str
    #: The name of the property.
    name: str
    #: `violated` or `reached`. A scenario is `possible`, or `impossible` if it gets no further.
    verdict: str
    headline: str
    doc: str
    lanes: tuple[Lane, ...]
    steps: tuple[Step, ...]
    messages: tuple[Message, ...]
    #: Why the run has its verdict, one sentence each.
    reasons: tuple[str, ...]
    #: The values of all variables at the start and after each step, except a last step that fails.
    states: tuple[dict[str, Any], ...]
    variables: tuple[tuple[str, Any], ...]
    #: Of an infinite run: the steps after this one repeat forever. If there are none, nothing happens.
    loop: int | None = None
    #: The operations of the histories that the run is about.
    operations: tuple[Bar, ...] = ()
    #: What is known of the faults that the violation needs.
    needs: tuple[Need, ...] = ()
    #: Whether it receives duplicated messages.
    copies: bool = False
    #: The initial and final values of the variables that the property reads.
    relevant: tuple[Change, ...] = ()
    #: The step that violates the property, or else the point of no return.
    decisive: int | None = None
    anomaly: Anomaly | None = None
    execution: Execution | None = None
    diagnosis: Diagnosis | None = None
    tags: tuple[Tag, ...] = ()
    #: The numbers of the messages that lead to the violation, and of those that could have avoided it.
    chain: tuple[int, ...] = ()
    missed: tuple[int, ...] = ()
    #: What the verdict is about, if `name` is not a name from the spec.
    subject: str = ""
    witness: Witness | None = None
    #: What is certain after the `decisive` step, if the violation itself comes later.
    turning_point: str = ""
    #: A step after which that is certain too, if the first such step is unknown. None is then decisive.
    certain_after: int | None = None
    #: Sentences on what would have avoided the violation, each tested by replay.
    causes: tuple[str, ...] = ()
    #: The undelivered messages that the property cannot see. Diagrams draw only the `missed` ones.
    unrelated: tuple[int, ...] = ()
    culprits: tuple[Culprit, ...] = ()
    #: The names and values of the model's constants.
    constants: tuple[tuple[str, str], ...] = ()
    #: The names of those that the user has set with `-D`.
    overridden: tuple[str, ...] = ()
    #: Whether the run is of a smaller instance than the requested one. The headline says so too.
    is_in_smaller_instance: bool = False
    #: The facts behind the `causes` and `culprits`.
    findings: tuple[Finding, ...] = ()
    #: Whether the property is about how runs end, so that a replay had to finish their work.
    is_about_end: bool = False
    #: The messages in flight whose delivery could have avoided the violation, but that are not `missed`.
    awaited: tuple[int, ...] = ()
    #: Whether the tests of causes used up their budget.
    has_untested_causes: bool = False
    #: The property of the spec, if `name` is only one of its clauses.
    clause_of: str = ""
    #: Whether `--counterexamples` added the run. Its `needs` are then those of its kind of violation.
    is_further_kind: bool = False
    shown: tuple[ShownExpression, ...] = ()
    #: Where an undelivered broadcast of the headline is at the end: in these messages, or variables.
    carriers: tuple[int, ...] = ()
    buffers: tuple[Change, ...] = ()
    #: The lanes of the nodes without which a replay of the run still fails.
    bystanders: tuple[int, ...] = ()

    @property
    def outstanding(self) -> tuple[int, ...]:
        """The undelivered messages that a picture follows to the end."""
        return tuple(dict.fromkeys((*self.missed, *self.awaited, *self.carriers)))

    @property
    def property_name(self) -> str:
        """The name by which the spec, and so files and scenarios, know the property."""
        return self.clause_of or self.name

    @property
    def stays(self) -> bool:
        """Does nothing happen any more at its end, for ever?"""
        return self.loop == self.length

    @property
    def is_good(self) -> bool:
        """Does it show that something can be done, and not that something is wrong?"""
        return self.verdict in ("reached", "possible")

    @property
    def length(self) -> int:
        """How many steps it takes."""
        return len(self.steps) - 1

    @cached_property
    def recorded(self) -> tuple[Step, ...]:
        """The `steps`, with each stretch of ticks once (see `stretches`)."""
        return tuple(step for number, step in enumerate(self.steps) if step.number == number)

    @cached_property
    def explained(self) -> tuple[Step, ...]:
        """The `recorded` steps, without the routine of a long run."""
        return tuple(step for step in self.recorded if not step.is_routine)

    def with_steps(self, steps: Iterable[Step]) -> Self:
        """Return the trace with these in place of the recorded steps that have the same numbers."""
        new = {step.number: step for step in steps}
        return replace(self, steps=tuple(new.get(step.number, step) for step in self.steps))

    def message(self, number: int) -> Message:
        """The message of that number."""
        return self.messages[number]


#: A function that edits a trace returns one of the same class.
AnyTrace = TypeVar("AnyTrace", bound=TraceData)
