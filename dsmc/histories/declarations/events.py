"""The guarantees of broadcast, atomic commitment, sagas and replicas."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial

from dsmc.base.frozen import replace
from dsmc.histories.declarations.model import (
    LASTING_PARTITION,
    Declaration,
    Family,
    Need,
    Premise,
    Reading,
    Relation,
    Subject,
    Unchecked,
)

NO_BLOCKING = "no_blocking"

_SEND = Need("no message is sent", "does", ("send",))
_OWN_SEND = Need("no node sends a message to itself", "does", ("send",), is_to_sender=True)
_DELIVERY = Need("no message is delivered", "does", ("deliver",))
_TRANSFER = Need(
    "no message is both sent and delivered", "does", ("deliver",), after=_SEND, matches=True
)
_VOTE = Need("no node votes", "does", ("vote",))
_DECISION = Need("no node decides", "does", ("decide",))
_STEP = Need("no step takes effect", "does", ("step",))
_COMMIT = Need("no run commits", "does", ("decide",), is_success=True)
#: The guarantee holds, so a saga that ends with a step in effect has all of them in effect.
_SUCCESS = Need(
    "no saga succeeds",
    "does",
    ("end",),
    after=_STEP,
    in_session=True,
    spans_restarts=True,
    is_success=True,
    undone_by=("compensate", "cancel"),
)
_REQUEST = Need("no update is requested", "does", ("request",))
_UPDATE = Need("no update is applied", "does", ("apply",))
_VALUE = Need("no replica shows a value", "does", ("show",))
_UPDATED_VALUE = Need("no replica shows a value after an update", "does", ("show",), after=_UPDATE)

_related = partial(Need, kind="does", methods=("deliver",))
_FIFO_PAIR = _related("no node delivers two messages of one sender", relation=Relation.SAME_SENDER)
_CAUSAL_PAIR = _related(
    "no node delivers two causally related messages", relation=Relation.CAUSE_AND_EFFECT
)
_COMMON_PAIR = _related(
    "no two nodes deliver the same two messages", relation=Relation.PAIR_AT_TWO_NODES
)
_ANY_PAIR = _related("no node delivers two messages", relation=Relation.PAIR_AT_ONE_NODE)
_COMMON_MESSAGE = _related(
    "no two nodes deliver the same message", relation=Relation.MESSAGE_AT_TWO_NODES
)
#: Without a recorded `send`, it is unknown which other messages a node could have delivered.
_TWO_MESSAGES = _related("no run has two messages", relation=Relation.TWO_MESSAGES, after=_SEND)
#: Those of `total_order(b, global)`. In a cycle through three nodes, no two have a pair in common.
_GLOBAL_ORDER_NEEDS = (_DELIVERY, _ANY_PAIR, _COMMON_MESSAGE)

_RECOVERED = Reading("a restarted node falls behind", words=("recovered",), premise=Premise.RESTART)
_ONE_DELIVERY = Reading("a node delivers a message twice", "no_duplication")
_NO_GAP = Reading("a node skips a message that another has delivered", "uniform_total_order")
_NO_CYCLE = Reading(
    "the orders of several nodes form a cycle", words=("global",), premise=Premise.DESTINATIONS
)
#: AC5 would ask too much. A node that never voted holds nothing, and presumed abort tells it no outcome.
_VOTERS_DECIDE = Reading("a node votes yes and never decides", NO_BLOCKING)
_EVENTUAL_DELIVERY = Reading("the replicas end with different values", "convergent")
_EACH_REQUEST = Reading("one update answers several requests", words=("each",))
_ONE_EFFECT = Reading("a step or a compensation takes effect once too often", "exactly_once")
_SETTLED = Reading(
    "a saga is left half done",
    "all_or_compensated",
    ("any_order",),
    Premise.NO_SAGA_OUTCOME,
    name="all_or_compensated",
)

_DELIVERIES = Unchecked(
    "messages are delivered",
    "add `guarantee reliable({history}, recovered) never stuck`",
    guarantees=("reliable", "uniform", "exactly_once"),
)

_broadcast = partial(Declaration, Subject.BROADCAST, needs=(_DELIVERY,))
_safe_broadcast = partial(_broadcast, unchecked=_DELIVERIES)
_commit = partial(
    Declaration,
    Subject.COMMIT,
    Family.OTHER,
    source="Bernstein, Hadzilacos and Goodman 1987",
    needs=(_DECISION,),
    goal=_COMMIT,
)

_HADZILACOS = "Hadzilacos and Toueg 1994"
_DEFAGO = "Défago, Schiper and Urbán 2004"
_SHAPIRO = "Shapiro et al. 2011"

DECLARATIONS = (
    _safe_broadcast(
        Family.ORDER,
        "fifo_order",
        "No node delivers a message before an earlier message from the same sender",
        _HADZILACOS,
        needs=(_DELIVERY, _SEND, _TRANSFER, _FIFO_PAIR),
        stricter=(_ONE_DELIVERY,),
        modifiers=("per_key",),
    ),
    _safe_broadcast(
        Family.ORDER,
        "causal_order",
        "No node delivers a message before one that its sender had already sent or delivered",
        _HADZILACOS,
        ("fifo_order",),
        needs=(_DELIVERY, _SEND, _TRANSFER, _CAUSAL_PAIR),
        stricter=(_ONE_DELIVERY,),
        modifiers=("per_key",),
    ),
    _safe_broadcast(
        Family.ORDER,
        "total_order",
        "No two nodes first deliver two messages in opposite orders",
        _DEFAGO,
        needs=(_DELIVERY, _COMMON_PAIR),
        stricter=(_NO_GAP,),
        modifiers=("per_key", "global"),
    ),
    _safe_broadcast(
        Family.ORDER,
        "uniform_total_order",
        "For any two nodes, one's delivery sequence is a prefix of the other's",
        _DEFAGO,
        ("total_order",),
        # Two nodes can violate it with one delivery each, so it needs no pair at one node.
        needs=(_DELIVERY, _COMMON_MESSAGE, _TWO_MESSAGES),
        stricter=(_NO_CYCLE, _ONE_DELIVERY),
        modifiers=("per_key", "global"),
    ),
    _safe_broadcast(
        Family.OTHER, "no_duplication", "No node delivers a message twice", _HADZILACOS
    ),
    _safe_broadcast(
        Family.OTHER, "no_creation", "No node delivers a message that was not sent", _HADZILACOS
    ),
    _broadcast(
        Family.REACH,
        "reliable",
        "",
        _HADZILACOS,
        progress="Every correct group member has delivered every message that a correct node sent"
        " or delivered",
        stricter=(_RECOVERED,),
        partly_needs=(_SEND,),
        modifiers=("recovered",),
    ),
    _broadcast(
        Family.REACH,
        "uniform",
        "",
        _HADZILACOS,
        ("reliable",),
        progress="As `reliable`, but including messages delivered by nodes that crashed",
        stricter=(_RECOVERED,),
        partly_needs=(_SEND,),
        modifiers=("recovered",),
    ),
    _broadcast(
        Family.OTHER,
        "exactly_once",
        "`no_duplication` and `no_creation`",
        _HADZILACOS,
        progress="As `uniform`",
        stricter=(_RECOVERED,),
        modifiers=("recovered",),
    ),
    _broadcast(
        Family.AVAILABILITY,
        "available",
        "",
        "Gilbert and Lynch 2002",
        progress="A live node delivers each message that it sends to itself, under any partition",
        needs=(_SEND, _OWN_SEND),
        stricter=(LASTING_PARTITION,),
        is_temporal=True,
    ),
    _commit(
        "atomicity",
        "All decisions agree and are final, and commit requires unanimous yes votes: ac1, ac2 and ac4",
        parts=("ac1", "ac2", "ac4"),
        stricter=(_VOTERS_DECIDE,),
    ),
    _commit(
        "atomic_commit",
        "ac1 to ac4",
        parts=("ac1", "ac2", "ac3", "ac4"),
        stricter=(_VOTERS_DECIDE,),
    ),
    _commit("atomic_commit ac1", "All decisions agree"),
    _commit("atomic_commit ac2", "Commit requires unanimous yes votes"),
    _commit(
        "atomic_commit ac3",
        "No node aborts if all voted yes and no fault has occurred",
        needs=(_DECISION, _VOTE),
        forbids_refusal=True,
    ),
    _commit("atomic_commit ac4", "Decisions are final"),
    _commit(
        "atomic_commit ac5",
        "",
        progress="All correct nodes have decided",
        implies=(NO_BLOCKING,),
        modifiers=("recovered",),
        stricter=(_RECOVERED,),
    ),
    _commit(
        NO_BLOCKING,
        "",
        source="Bernstein, Hadzilacos and Goodman 1987 (AC5), weakened",
        needs=(_VOTE,),
        progress="Every correct node that has voted yes has decided",
        modifiers=("recovered",),
        stricter=(_RECOVERED,),
        is_opt_in=True,
    ),
    Declaration(
        Subject.REPLICAS,
        Family.OTHER,
        "strong_convergence",
        "Replicas that have applied the same updates show the same value, regardless of order and"
        " repetition",
        _SHAPIRO,
        needs=(_VALUE, _UPDATED_VALUE),
        stricter=(_EVENTUAL_DELIVERY,),
    ),
    Declaration(
        Subject.REPLICAS,
        Family.CONVERGENCE,
        "convergent",
        "",
        _SHAPIRO,
        needs=(_VALUE, _UPDATED_VALUE),
        progress="All correct replicas show the same value",
        modifiers=("recovered",),
        stricter=(_RECOVERED,),
    ),
    Declaration(
        Subject.REPLICAS,
        Family.AVAILABILITY,
        "available",
        "",
        "Gilbert and Lynch 2002",
        needs=(_REQUEST,),
        modifiers=("each",),
        stricter=(LASTING_PARTITION, _EACH_REQUEST),
        progress="A live node that requests an update gets one applied, under any partition",
        is_temporal=True,
    ),
    Declaration(
        Subject.SAGA,
        Family.OTHER,
        "all_or_compensated",
        "Each saga ends with all its steps in effect, or with all of them compensated in reverse order",
        "Garcia-Molina and Salem 1987",
        needs=(_STEP,),
        goal=_SUCCESS,
        progress="A saga that has begun or has a step in effect has ended",
        modifiers=("any_order",),
        stricter=(_ONE_EFFECT,),
    ),
    Declaration(
        Subject.SAGA,
        Family.OTHER,
        "exactly_once",
        "Each step and compensation takes effect at most once, and a compensation needs its step",
        "Garcia-Molina and Salem 1987",
        needs=(_STEP,),
        goal=_SUCCESS,
        stricter=(_SETTLED,),
    ),
)


def modify_order(order: Declaration, words: Collection[str]) -> Declaration:
    """Return an ordering guarantee with the needs that it has under `global` and `per_key`."""
    needs = order.needs
    if "global" in words and order.name == "total_order":
        needs = _GLOBAL_ORDER_NEEDS
    if "per_key" in words:
        needs = tuple(replace(need, per_key=True) if need.relation else need for need in needs)
    return replace(order, needs=needs)
