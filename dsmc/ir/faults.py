"""What may go wrong: one row for each fault of the language, saying what its line may contain.

Each has a pass in `frontend/lower/`.
"""

from __future__ import annotations

import enum

from dsmc.base.frozen import Frozen


class Takes(enum.Enum):
    """What stands after the name of a fault."""

    NOTHING = "nothing"
    ROLE = "a role"
    MESSAGE = "an optional message"
    LABEL = "a label"
    CONSTANT = "a constant"
    CODE = "a handler or action"


class FaultForm(Frozen):
    """A row: what the fault takes, the words that may be added, what it means, what one and several of them
    are called. Do runs of rounds know it (see `lineage`)?
    """

    takes: Takes
    words: tuple[str, ...]
    doc: str
    nouns: tuple[str, str] = ("", "")
    groups: bool = False
    in_rounds: bool = False


FAULTS: dict[str, FaultForm] = {
    "crash": FaultForm(
        Takes.ROLE,
        ("between steps",),
        "A node stops permanently and loses its volatile state.",
        ("crash", "crashes"),
        in_rounds=True,
    ),
    "restart": FaultForm(
        Takes.ROLE,
        ("between steps",),
        "A node stops, loses its volatile state, and recovers later.",
        ("restart", "restarts"),
        in_rounds=True,
    ),
    "outage": FaultForm(
        Takes.ROLE,
        ("between steps",),
        "All nodes of a role stop at once and recover later.",
        ("outage", "outages"),
        in_rounds=True,
    ),
    "lose": FaultForm(
        Takes.MESSAGE,
        (),
        "One copy of a message in flight is lost.",
        ("loss", "losses"),
        in_rounds=True,
    ),
    "lose reply of": FaultForm(
        Takes.LABEL,
        (),
        "The labelled statement takes effect, but its caller sees a failure.",
        ("lost reply", "lost replies"),
    ),
    "duplicate": FaultForm(
        Takes.MESSAGE,
        (),
        "A message in flight is delivered twice, or any number of times if the fault has no limit.",
        ("duplicate", "duplicates"),
        in_rounds=True,
    ),
    "reorder": FaultForm(
        Takes.MESSAGE,
        (),
        "A message overtakes earlier messages on a FIFO channel.",
        ("reordering", "reorderings"),
        in_rounds=True,
    ),
    "partition": FaultForm(
        Takes.NOTHING,
        ("asymmetric", "heals"),
        "The nodes are split into groups that cannot exchange messages.",
        ("partition", "partitions"),
        groups=True,
        in_rounds=True,
    ),
    "fail": FaultForm(
        Takes.LABEL,
        (),
        "The labelled statement throws instead of running.",
        ("failure", "failures"),
    ),
    "omit send": FaultForm(
        Takes.ROLE,
        (),
        "A faulty node may drop any message that it sends. The limit counts faulty nodes.",
        ("send omission", "send omissions"),
    ),
    "omit receive": FaultForm(
        Takes.ROLE,
        (),
        "A faulty node may drop any message instead of receiving it. The limit counts faulty nodes.",
        ("receive omission", "receive omissions"),
    ),
    "flap": FaultForm(
        Takes.NOTHING,
        ("asymmetric",),
        "A partition repeatedly forms and heals, up to the limit.",
        ("flapping partition", "flapping partitions"),
        groups=True,
        in_rounds=True,
    ),
    "slow": FaultForm(
        Takes.ROLE,
        (),
        "A node is no longer subject to fairness, so its steps may be delayed indefinitely.",
        ("slow node", "slow nodes"),
    ),
    "drift": FaultForm(
        Takes.NOTHING,
        (),
        "Clocks differ by at most the limit, or timers gain or lose that many ticks in total.",
        ("clock drift", "clock drift"),
    ),
    "corrupt": FaultForm(
        Takes.MESSAGE,
        (),
        "The contents of a message in flight are altered. A `signed` message is discarded instead.",
        ("corruption", "corruptions"),
    ),
    "byzantine": FaultForm(
        Takes.ROLE,
        ("forging", "replaying", "from start"),
        "A node stops following the protocol and may send any message to any node at any time.",
        ("byzantine node", "byzantine nodes"),
    ),
    "pause": FaultForm(
        Takes.ROLE,
        (),
        "A node takes no steps and misses its deadlines until it resumes.",
        ("pause", "pauses"),
    ),
    "delay": FaultForm(
        Takes.MESSAGE,
        (),
        "A message in flight may exceed its delay bound.",
        ("late message", "late messages"),
    ),
    "misconfigure": FaultForm(
        Takes.CONSTANT,
        (),
        "A node switches to another of the values given by `in`.",
        ("misconfiguration", "misconfigurations"),
    ),
    "cascade": FaultForm(
        Takes.ROLE,
        (),
        "A node crashes while more messages than `over` allows are in flight to it.",
        ("overload crash", "overload crashes"),
    ),
    "mutate": FaultForm(
        Takes.CODE,
        (),
        "A handler or action runs although its guard is false.",
        ("ignored guard", "ignored guards"),
    ),
}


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


def restrict_cut(
    cut: frozenset[tuple[int, int, int]], nodes: frozenset[int]
) -> frozenset[tuple[int, int, int]]:
    """The pairs of a cut that lie among some nodes."""
    return frozenset(pair for pair in cut if nodes.issuperset(pair[1:]))


#: The faults by which nodes lose messages: each node may lose as many as it likes.
OMISSIONS = (OMIT_SEND, OMIT_RECEIVE) = ("omit send", "omit receive")
#: The faults that cut nodes off from each other.
SEPARATING = (PARTITION, FLAP) = ("partition", "flap")
#: A node that says anything no longer does what its code says.
BYZANTINE = "byzantine"
#: Its modifiers.
FORGING, REPLAYING, FROM_START = FAULTS[BYZANTINE].words
#: The title of the step in which a node becomes Byzantine.
TURNS_BYZANTINE = "turns byzantine"
#: Ends the title of a step during which its node crashes.
INTERRUPTED = ", interrupted by a crash"
#: The faults that make a labelled statement throw.
THROWING = (FAIL, LOSE_REPLY) = ("fail", "lose reply of")
CORRUPT = "corrupt"
SLOW = "slow"
DRIFT = "drift"
PAUSE = "pause"
DELAY = "delay"
MISCONFIGURE = "misconfigure"
CASCADE = "cascade"
MUTATE = "mutate"
#: The faults that stop nodes: they forget what is volatile.
STOPPING = ("crash", "restart", "outage", BYZANTINE, CASCADE)
