"""The data of a trace: a run, step by step. Every format is rendered from it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Self, TypeVar

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir.descriptions import Description
from dsmc.traces.record.findings import Finding
from dsmc.traces.record.phrases import Arguments, Phrase, Place, list_parts, select

if TYPE_CHECKING:
    from dsmc.backends.python.events import Event
    from dsmc.backends.python.machine import TracedStep
    from dsmc.engine.machine import State
    from dsmc.ir.system import System
    from dsmc.traces.record.accesses import Access
    from dsmc.traces.record.graph import Graph
    from dsmc.traces.record.picks import Picked


#: The emphasis of evidence for an anomaly, and of the event or operation that is wrong.
CITED, CULPRIT = "cited", "culprit"
#: The emphasis of a change that the property reads, and of one that the headline cites.
STATE, WITNESS = "state", "witness"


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
    renumbered_label: str = ""

    @property
    def last_label(self) -> str:
        """Its label when it ends, or at the end of the run. `label` is the one that it was sent with."""
        return self.renumbered_label or self.label

    @property
    def forgery(self) -> str:
        """`forged` or `replayed` in another node's name, or `arbitrary` in the Byzantine node's own;
        empty for a genuine message.
        """
        if self.forger is None:
            return ""
        return (
            "arbitrary" if self.forger == self.sender else "replayed" if self.replayed else "forged"
        )

    @property
    def source(self) -> int:
        """The lane that really sent it."""
        return self.sender if self.forger is None else self.forger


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


class Step(Frozen):
    """One step. Number 0 is the start: what happened in the making of the initial state.

    `lane` is the acting node's, None if no node acts. `fault` names the fault that the step
    commits; `sort` says what sort of step it is (`handler`, `timeout`, `crash`, `partition`, …).
    `sent`, `received`, `lost`, `dropped` are numbers of messages, `crashed` and `restarted` of
    lanes. `cut` is what is cut off from now on, None if that did not change. `said` is what clients
    asked and got, for histories. A `silent` step is only local bookkeeping, and `incidental` are the
    changes outside the property's slice. `recovered` is the durable state that matters after a
    restart.
    """

    number: int
    lane: int | None
    title: str
    sort: str
    fault: str
    action: str
    place: str
    sent: tuple[int, ...]
    received: tuple[int, ...]
    lost: tuple[int, ...]
    dropped: tuple[int, ...]
    changes: tuple[Change, ...]
    labels: tuple[tuple[str, str], ...] = ()
    crashed: tuple[int, ...] = ()
    restarted: tuple[int, ...] = ()
    cut: Cut | None = None
    error: str = ""
    said: tuple[str, ...] = ()
    silent: bool = False
    incidental: tuple[Change, ...] = ()
    recovered: tuple[Change, ...] = ()
    #: The events that it emits, such as `won(2)`; `won(2) at Server.2` if another node does.
    emits: tuple[str, ...] = ()
    abstract: AbstractStep | None = None
    #: The effects that its title states.
    stated: tuple[str, ...] = ()
    #: Whether its node crashes during it, and the title without that remark, if the title has it.
    is_interrupted: bool = False
    interrupted_in: str = ""
    #: The shared state that it reads and the property depends on.
    reads: tuple[Change, ...] = ()
    #: Its changes that give the witness its final values.
    cited: tuple[Change, ...] = ()
    #: Whether it is a tick that diagrams show in the row of the next one.
    is_merged: bool = False
    thread: Thread | None = None
    #: Whether it begins a run of an action or timeout that is a thread.
    starts_thread: bool = False
    operations: tuple[Operation, ...] = ()
    #: The outcomes of its guard and branches, and the local names that later branches rest on.
    branches: tuple[str, ...] = ()
    #: Whether it is an `if` of a thread.
    is_branch: bool = False
    #: Whether its title only names the variables that an atomic block changes.
    is_summary: bool = False
    #: Always empty; earlier releases have this field.
    code: str = ""
    #: Of a crash: the statements that the node's threads were about to run.
    prevents: tuple[str, ...] = ()
    #: Of an interrupted step: the volatile variables that it assigns before the crash resets them.
    erases: tuple[str, ...] = ()
    #: The values that it picks, or the wide ones that the start chooses, if the violation depends on them.
    picks: tuple[Change, ...] = ()
    #: The equations in which it rounds, wraps or caps such a value.
    calculations: tuple[str, ...] = ()
    #: Whether one of them does more than round.
    wraps_or_caps: bool = False
    #: The ticks that it stands for, if the run has too many to list each one; otherwise 0.
    leap: int = 0
    #: Whether it only repeats other steps of a long run, and so is not explained (see `routine`).
    is_routine: bool = False
    #: Its statements that compute or pass on a value which the violation depends on, with their values.
    sources: tuple[str, ...] = ()
    #: Its distance from the violation, and that of each of its `branches` and `sources`.
    distance: float = 0
    distances: tuple[tuple[str, float], ...] = ()
    #: Sentences on the writes and messages that are missing at this point of the run.
    absences: tuple[str, ...] = ()
    #: Whether a component takes it by itself, as when a store lets a lease expire.
    is_server_step: bool = False
    #: Of a crash with torn writes: each unsynced value, and what the disk has in its place.
    unsynced: tuple[Change, ...] = ()

    @property
    def plain_title(self) -> str:
        """The title without the number of the thread."""
        if self.thread is None:
            return self.title
        parts = list(list_parts(self.title))
        for n, part in enumerate(parts):
            if isinstance(part, Arguments) and part.items[-1].name == self.thread.parameter:
                parts[n] = Arguments(part.items[:-1]) if part.items[:-1] else ""
        return Phrase(*parts)


class Need(Frozen):
    """What becomes of a violation without the faults that `steps` commit: of that kind none, or at
    `most` so many. `verdict` is that of the property then; `text` says all this.
    """

    fault: str
    steps: tuple[int, ...]
    most: int
    verdict: str
    text: str
    #: The part of `text` that says what is left out: `without crashes`. Results of earlier releases
    #: lack it, so it takes no part in equality.
    restriction: str = ""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Need) and self._key(self)[:-1] == self._key(other)[:-1]

    def __hash__(self) -> int:
        return hash(self.text)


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
    """A run that shows something.

    `name` is the property's, `verdict` what the run shows of it (`violated`, `reached`;
    of a scenario `possible`, or `impossible` if the run is as far as one gets); `reasons` say why,
    one sentence each. `states` are the plain values of all variables, before
    the first step and after each (one fewer if the last step has no result). A run that goes on for ever
    has a `loop`: it goes on as it did after so many steps, and if these are all, it stays as it is.
    `operations` are those of the histories that it is about, `needs` what is known of the faults that it
    needs. Messages that are alike may arrive `as_one`, though each should by itself: then it may be none.
    `copies` says whether it takes messages that are duplicated. `relevant` has the initial and final
    values of the variables that the property reads, and `decisive` is the step that decides it.
    `chain` are the numbers of the messages that lead to the violation, and `missed` of those whose
    delivery would have avoided it.
    """

    spec: str
    model: str
    name: str
    verdict: str
    headline: str
    doc: str
    lanes: tuple[Lane, ...]
    steps: tuple[Step, ...]
    messages: tuple[Message, ...]
    reasons: tuple[str, ...]
    states: tuple[dict[str, Any], ...]
    variables: tuple[tuple[str, Any], ...]
    loop: int | None = None
    operations: tuple[Bar, ...] = ()
    needs: tuple[Need, ...] = ()
    as_one: bool = False
    copies: bool = False
    relevant: tuple[Change, ...] = ()
    decisive: int | None = None
    anomaly: Anomaly | None = None
    execution: Execution | None = None
    diagnosis: Diagnosis | None = None
    tags: tuple[Tag, ...] = ()
    chain: tuple[int, ...] = ()
    missed: tuple[int, ...] = ()
    #: What the verdict is about, if `name` is not a name from the spec.
    subject: str = ""
    witness: Witness | None = None
    #: What is certain after the `decisive` step, if the violation itself comes later.
    turning_point: str = ""
    #: Sentences on what would have avoided the violation, each tested by replay.
    causes: tuple[str, ...] = ()
    #: The undelivered messages that the property cannot see. Diagrams draw only the `missed` ones.
    unrelated: tuple[int, ...] = ()
    culprits: tuple[Culprit, ...] = ()
    #: The names and values of the model's constants.
    constants: tuple[tuple[str, str], ...] = ()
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
