"""What may go wrong: one row for each fault of the language, saying what its line may contain.

Each has a pass in `frontend/lower/`.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Sequence

from dsmc.base.frozen import Frozen
from dsmc.ir.types import Enum, Role, Type


class Takes(enum.Enum):
    """What stands after the name of a fault."""

    NOTHING = "nothing"
    ROLE = "a role"
    MESSAGE = "an optional message"
    LABEL = "a label"
    CONSTANT = "a constant"
    CODE = "a handler or action"


class Trait(enum.Flag):
    """What the rest of dsmc needs to know about a fault."""

    STOPS = enum.auto()  # a node, which loses its volatile state
    PERMANENT = enum.auto()  # the node never recovers
    THROWS = enum.auto()  # a labelled statement
    REMOVES = enum.auto()  # this and the next four: a message in flight
    COPIES = enum.auto()
    MOVES = enum.auto()
    ALTERS = enum.auto()
    DELAYS = enum.auto()
    IMMEDIATE = enum.auto()  # without a condition, it can strike in the initial state
    MONOTONE = enum.auto()  # a larger budget keeps every run
    IN_ROUNDS = enum.auto()  # lineage-driven search supports it
    SCRIPTED = enum.auto()  # a scenario can name it, followed by a node


class FaultForm(Frozen):
    """A fault's argument, modifiers, meaning, singular and plural nouns, and traits."""

    takes: Takes
    words: tuple[str, ...]
    doc: str
    nouns: tuple[str, str]
    traits: Trait
    #: Whether it takes groups of nodes.
    groups: bool = False
    #: If it needs messages in flight: what they can do, as in "none can be lost".
    verb: str = ""


#: A crash may leave any unsynced writes on the disk. This modifier only states that default.
TORN = "with torn writes"
#: The modifier of a crash whose disk overwrites values only in an atomic `sync`.
UNTORN = "without torn writes"
#: The modifier of an outage that stops all its roles at once.
TOGETHER = "together"
#: The modifier of an outage whose roles share only its budget.
SEPARATELY = "separately"
_OF_NODE = Trait.IMMEDIATE | Trait.SCRIPTED | Trait.MONOTONE
FAULTS: dict[str, FaultForm] = {
    "crash": FaultForm(
        Takes.ROLE,
        ("between steps", TORN, UNTORN),
        "A node stops permanently and loses its volatile state.",
        ("crash", "crashes"),
        _OF_NODE | Trait.STOPS | Trait.PERMANENT | Trait.IN_ROUNDS,
    ),
    "restart": FaultForm(
        Takes.ROLE,
        ("between steps", TORN, UNTORN),
        "A node stops, loses its volatile state, and recovers later.",
        ("restart", "restarts"),
        _OF_NODE | Trait.STOPS | Trait.IN_ROUNDS,
    ),
    "outage": FaultForm(
        Takes.ROLE,
        (TOGETHER, SEPARATELY, "between steps", TORN, UNTORN),
        "All nodes of a role stop at once and recover later.",
        ("outage", "outages"),
        _OF_NODE | Trait.STOPS | Trait.IN_ROUNDS,
    ),
    "lose": FaultForm(
        Takes.MESSAGE,
        (),
        "One copy of a message in flight is lost.",
        ("loss", "losses"),
        Trait.REMOVES | Trait.MONOTONE | Trait.IN_ROUNDS,
        verb="be lost",
    ),
    "lose reply of": FaultForm(
        Takes.LABEL,
        (),
        "The labelled statement takes effect, but its caller sees a failure.",
        ("lost reply", "lost replies"),
        Trait.THROWS | Trait.MONOTONE,
    ),
    "duplicate": FaultForm(
        Takes.MESSAGE,
        (),
        "A message in flight is delivered twice, or any number of times if the fault has no limit.",
        ("duplicate", "duplicates"),
        Trait.COPIES | Trait.MONOTONE | Trait.IN_ROUNDS,
        verb="be duplicated",
    ),
    "reorder": FaultForm(
        Takes.MESSAGE,
        (),
        "A message overtakes earlier messages on a FIFO channel.",
        ("reordering", "reorderings"),
        Trait.MOVES | Trait.MONOTONE | Trait.IN_ROUNDS,
        verb="be reordered",
    ),
    "partition": FaultForm(
        Takes.NOTHING,
        ("servers", "asymmetric", "heals"),
        "The nodes are split into groups that cannot exchange messages.",
        ("partition", "partitions"),
        Trait.MONOTONE | Trait.IN_ROUNDS,
        groups=True,
    ),
    "fail": FaultForm(
        Takes.LABEL,
        (),
        "The labelled statement throws instead of running.",
        ("failure", "failures"),
        Trait.THROWS | Trait.MONOTONE,
    ),
    "omit send": FaultForm(
        Takes.ROLE,
        (),
        "A faulty node may drop any message that it sends. The limit counts faulty nodes.",
        ("send omission", "send omissions"),
        Trait.REMOVES | Trait.MONOTONE,
        verb="be omitted",
    ),
    "omit receive": FaultForm(
        Takes.ROLE,
        (),
        "A faulty node may drop any message instead of receiving it. The limit counts faulty nodes.",
        ("receive omission", "receive omissions"),
        Trait.REMOVES | Trait.MONOTONE,
        verb="be omitted",
    ),
    "flap": FaultForm(
        Takes.NOTHING,
        ("servers", "asymmetric"),
        "A partition repeatedly forms and heals, up to the limit.",
        ("flapping partition", "flapping partitions"),
        Trait.MONOTONE | Trait.IN_ROUNDS,
        groups=True,
    ),
    "slow": FaultForm(
        Takes.ROLE,
        (),
        "A node is no longer subject to fairness, so its steps may be delayed indefinitely.",
        ("slow node", "slow nodes"),
        _OF_NODE,
    ),
    "drift": FaultForm(
        Takes.NOTHING,
        (),
        "Clocks differ by at most the limit, or timers gain or lose that many ticks in total.",
        ("clock drift", "clock drift"),
        Trait.SCRIPTED,
    ),
    "corrupt": FaultForm(
        Takes.MESSAGE,
        (),
        "The contents of a message in flight are altered. A `signed` message is discarded instead.",
        ("corruption", "corruptions"),
        Trait.ALTERS | Trait.MONOTONE,
        verb="change",
    ),
    "byzantine": FaultForm(
        Takes.ROLE,
        ("forging", "replaying", "from start"),
        "A node stops following the protocol and may send any message to any node at any time.",
        ("byzantine node", "byzantine nodes"),
        _OF_NODE | Trait.STOPS | Trait.PERMANENT,
    ),
    "pause": FaultForm(
        Takes.ROLE,
        (),
        "A node takes no steps and misses its deadlines until it resumes.",
        ("pause", "pauses"),
        _OF_NODE,
    ),
    "delay": FaultForm(
        Takes.MESSAGE,
        (),
        "A message in flight may exceed its delay bound.",
        ("late message", "late messages"),
        Trait.DELAYS | Trait.MONOTONE,
    ),
    "misconfigure": FaultForm(
        Takes.CONSTANT,
        (),
        "A node switches to another of the values given by `in`.",
        ("misconfiguration", "misconfigurations"),
        Trait.SCRIPTED | Trait.MONOTONE,
    ),
    "cascade": FaultForm(
        Takes.ROLE,
        (TORN, UNTORN),
        "A node crashes while more messages than `over` allows are in flight to it.",
        ("overload crash", "overload crashes"),
        Trait.STOPS | Trait.PERMANENT | Trait.MONOTONE,
        verb="pile up",
    ),
    "mutate": FaultForm(
        Takes.CODE,
        (),
        "A handler or action runs although its guard is false.",
        ("ignored guard", "ignored guards"),
        Trait.MONOTONE,
    ),
}


def list_faults(traits: Trait) -> tuple[str, ...]:
    """Return the names of the faults that have any of the traits."""
    return tuple(name for name, form in FAULTS.items() if form.traits & traits)


def separated(
    groups: tuple[frozenset[int], ...], *, one_way: bool = False
) -> frozenset[tuple[int, int, int]]:
    """The ordered pairs of nodes in different groups, as plain values of pairs; `one_way`: only those
    from a group to a later one.
    """
    return frozenset(
        (0, a, b)
        for i, one in enumerate(groups)
        for j, other in enumerate(groups)
        if (i < j if one_way else i != j)
        for a in one
        for b in other
        if a != b
    )


def number_nodes(roles: Iterable[Role]) -> frozenset[int]:
    """Return the nodes of some roles as values of the type `Node`, as groups and cuts hold them."""
    return frozenset(role.first + index for role in roles for index in range(role.size))


def list_ends(cut: frozenset[tuple[int, int, int]]) -> frozenset[int]:
    """The nodes at either end of the links of a cut."""
    return frozenset(node for pair in cut for node in pair[1:])


def restrict_cut(
    cut: frozenset[tuple[int, int, int]], nodes: frozenset[int]
) -> frozenset[tuple[int, int, int]]:
    """The pairs of a cut that lie among some nodes."""
    return frozenset(pair for pair in cut if nodes.issuperset(pair[1:]))


#: The faults by which nodes lose messages: each node may lose as many as it likes.
OMISSIONS = (OMIT_SEND, OMIT_RECEIVE) = ("omit send", "omit receive")
#: The faults that cut nodes off from each other.
SEPARATING = tuple(name for name, form in FAULTS.items() if form.groups)
PARTITION, FLAP = "partition", "flap"
#: Their modifier that separates only servers, and leaves each client one of them.
SERVERS = "servers"
#: A node that says anything no longer does what its code says.
BYZANTINE = "byzantine"
#: Its modifiers.
FORGING, REPLAYING, FROM_START = FAULTS[BYZANTINE].words
FAIL, LOSE_REPLY = "fail", "lose reply of"
CORRUPT = "corrupt"
SLOW = "slow"
DRIFT = "drift"
#: The title of the step of `drift` that takes real time.
MISSED_TICK = "time passes, but local timers miss the tick"
PAUSE = "pause"
DELAY = "delay"
MISCONFIGURE = "misconfigure"
CASCADE = "cascade"
MUTATE = "mutate"
STOPPING, THROWING = list_faults(Trait.STOPS), list_faults(Trait.THROWS)
#: The steps that a scenario names like faults: the end of a pause, and those of failure detectors.
REACTIONS = ("resume", "suspect", "trust", "stabilise")
#: The traits of the faults that only change which messages are in flight, or their order.
TRANSPORT = Trait.REMOVES | Trait.COPIES | Trait.MOVES


def list_stopped_roles(mark_types: Sequence[Type]) -> tuple[str, ...]:
    """Return the roles that a fault within a step stops, given the types of the values in its mark.

    The first value is the interrupted node. An outage of several roles adds an enum with their names.
    """
    match mark_types:
        case [Role(), Enum(members=roles)]:
            return roles
        case [Role(name=role), *_]:
            return (role,)
    return ()
