"""The form of a guarantee's declaration."""

from __future__ import annotations

from enum import Enum

from dsmc.base.frozen import Frozen


class Subject(Enum):
    """A kind of history. Except for `OPERATIONS`, the value is its type in the language."""

    OPERATIONS = "operations"
    TRANSACTIONS = "transactions"
    BROADCAST = "broadcast"
    COMMIT = "commit"
    SAGA = "saga"
    REPLICAS = "replicas"


class Family(Enum):
    """A group of guarantees that are compared with each other."""

    CONSISTENCY = "consistency"
    AVAILABILITY = "availability"
    CONVERGENCE = "convergence"
    ISOLATION = "isolation"
    ORDER = "order"
    REACH = "reach"
    #: The members of the remaining families are not ranked.
    ANOMALY = "anomaly"
    WORKLOAD = "workload"
    RECOVERY = "recovery"
    #: They are about transactions that never end.
    COMPLETION = "completion"
    OTHER = "other"


class Relation(Enum):
    """What a run must contain for an ordering guarantee to compare anything. The value says how to get it."""

    SAME_SENDER = "let a node send two messages, and record every delivery"
    CAUSE_AND_EFFECT = "let a node send after it has sent or delivered, and record every delivery"
    PAIR_AT_ONE_NODE = "send two messages to one node, and record every delivery"
    PAIR_AT_TWO_NODES = "send two messages to the same two nodes, and record every delivery"
    MESSAGE_AT_TWO_NODES = "send a message to two nodes, and record every delivery"
    TWO_MESSAGES = "send a second one"
    #: No guarantee needs just this, but `SAME_SENDER` implies it.
    TWO_SENDS = "let a node send twice"


class Need(Frozen):
    """An event that some run must contain. Otherwise a guarantee holds vacuously."""

    #: Says that the event never occurs.
    missing: str
    #: `begin` or `end` of an operation, or `does` for an event without a duration.
    kind: str
    #: The methods that count. If empty: any that begins, any whose result is checked, or any recurring read.
    methods: tuple[str, ...] = ()
    #: The event must follow this one in its run, provided that this one occurs in any run.
    after: Need | None = None
    #: The two events must belong to one session.
    in_session: bool = False
    #: The two events must have the same first argument.
    matches: bool = False
    #: It is the `send` of a message whose destinations include its sender.
    is_to_sender: bool = False
    #: It must occur infinitely often in a fair run that has finitely many updates.
    recurs: bool = False
    #: One event is not enough: the run must contain deliveries or messages in this relation.
    relation: Relation | None = None
    #: The related messages must have the same key.
    per_key: bool = False
    #: A restarted client continues its session.
    spans_restarts: bool = False
    #: It states a success: by its first argument, or without one by following the event `after`.
    is_success: bool = False
    #: An event of these methods takes back the event `after`.
    undone_by: tuple[str, ...] = ()


class Premise(Enum):
    """What a model must have for a stricter reading to make a difference."""

    NONE = "nothing"
    RESTART = "a fault that restarts a node"
    DESTINATIONS = "a `send` that names its destinations"
    NO_ATOMICITY = "no `atomicity` whose recoveries or rows decide an unfinished transaction"
    UNANSWERED_READS = "reads, and recoveries or rows that `atomicity` judges"
    UNNAMED_KEYS = "rows, and transactions that need not name their keys in `ready`"
    NO_SAGA_OUTCOME = "no form of `all_or_compensated`"
    #: Such a reading is checked under a partition that may last forever.
    HEALING = "a partition that must heal"


class Reading(Frozen):
    """A stricter form of a guarantee, which is checked as a further property if the guarantee holds."""

    #: What happens in a run that only this form forbids. It completes "a run in which".
    excused: str
    #: The guarantee to state, if it is another one, and the words to add.
    guarantee: str = ""
    words: tuple[str, ...] = ()
    premise: Premise = Premise.NONE
    #: The word after `excuses`, if it is not the name of the stricter guarantee.
    name: str = ""

    def describe_run(self, clause: str = "") -> str:
        """Describe an excused run, with the `clause` of its diagnosis if it has one."""
        run = "a run with a restart" if self.premise is Premise.RESTART else "a run"
        return f"{run} in which {clause or self.excused}"


#: The stricter reading of every kind of availability.
LASTING_PARTITION = Reading(
    "a request waits until the partition heals", premise=Premise.HEALING, name="lasting_partition"
)


class Unchecked(Frozen):
    """Progress that a guarantee does not require, and that none of its stricter readings checks."""

    #: It completes "does not check that".
    progress: str
    #: How to check it. `{history}` stands for the history's name.
    remedy: str
    #: The guarantees that check it. Any property about quiescent states or whole runs counts too.
    guarantees: tuple[str, ...] = ()


#: The remedy is not `available`, which also forbids giving up, and fails if every retry may be lost.
ANSWERS = Unchecked(
    "clients get an answer",
    "add `never stuck answered {{ … }}` with the condition that none waits",
    guarantees=("available",),
)


class Declaration(Frozen):
    """One guarantee, or one variant of it, such as `available(h, majority)`."""

    subject: Subject
    family: Family
    #: The name in specs, followed by the variant, if any: `available majority`.
    title: str
    #: What every prefix of a run must satisfy. Empty if the guarantee has no safety part.
    safety: str
    source: str
    #: The titles of the next weaker guarantees of the same subject.
    implies: tuple[str, ...] = ()
    #: Without any one of these, the guarantee has nothing to relate, and holds vacuously if it holds.
    needs: tuple[Need, ...] = ()
    #: Without any one of these, one clause of it cannot be violated.
    partly_needs: tuple[Need, ...] = ()
    #: The outcome for which a design exists. A spec needs a run with it, but a recorded run may fail.
    goal: Need | None = None
    #: What must eventually happen: in every quiescent state or, if `is_temporal`, in every fair run.
    progress: str = ""
    is_temporal: bool = False
    #: The words that change its meaning without naming a variant, such as `recovered`.
    modifiers: tuple[str, ...] = ()
    #: The variants whose conjunction it is. They may belong to another guarantee of the same subject.
    parts: tuple[str, ...] = ()
    #: The guarantees that it states. Each becomes a property of its own, and it becomes none itself.
    stands_for: tuple[str, ...] = ()
    synonyms: tuple[str, ...] = ()
    #: Its safety part forbids giving up, so it counts as availability and not as consistency.
    forbids_refusal: bool = False
    #: It depends on which write each read observed, so it does not apply to custom objects.
    is_for_registers: bool = False
    #: Its verdict depends on which operations or transactions share a session.
    uses_sessions: bool = False
    #: It can be checked only on recorded histories.
    is_for_recordings: bool = False
    #: What replaces the progress part on a recorded history, which is finite.
    on_recordings: str = ""
    #: The readings to check if it holds.
    stricter: tuple[Reading, ...] = ()
    #: The commands that try every guarantee leave it out, unless the spec states it.
    is_opt_in: bool = False
    #: If it holds, a note says that it does not require this.
    unchecked: Unchecked | None = None

    @property
    def name(self) -> str:
        """The name of the guarantee, without the variant."""
        return self.title.partition(" ")[0]

    @property
    def variant(self) -> str:
        """The word that selects it, as in `available(h, majority)`. Empty for the plain guarantee."""
        return self.title.partition(" ")[2]

    @property
    def meaning(self) -> str:
        """The definition that `dsmc history check` applies."""
        return self.on_recordings or self.safety
