"""The guarantees of operations on an object."""

from __future__ import annotations

from functools import partial

from dsmc.base.frozen import replace
from dsmc.histories.declarations.model import (
    ANSWERS,
    LASTING_PARTITION,
    Declaration,
    Family,
    Need,
    Premise,
    Reading,
    Subject,
)

_INVOCATION = Need("no operation begins", "begin")
_RESULT = Need("no read ends", "end")
_WRITE = Need("no write begins", "begin", ("write", "put", "add", "cas"))
_in_session = partial(replace, in_session=True)
_SECOND_OPERATION = _in_session(
    _INVOCATION, missing="no session has two operations", after=_INVOCATION
)
_SECOND_WRITE = _in_session(_WRITE, missing="no write follows another in a session", after=_WRITE)
_WRITE_AFTER_READ = _in_session(
    _WRITE, missing="no write follows a read in a session", after=_RESULT
)
_SECOND_READ = _in_session(_RESULT, missing="no read follows another in a session", after=_RESULT)
_READ_AFTER_WRITE = _in_session(
    _RESULT, missing="no read follows a write in a session", after=_WRITE
)
_RECURRING_READS = Need("no fair run keeps reading after its last update", "end", recurs=True)

_SAME_SESSION = Reading(
    "a client's session loses its guarantee", words=("recovered",), premise=Premise.RESTART
)

_consistency = partial(
    Declaration, Subject.OPERATIONS, Family.CONSISTENCY, needs=(_RESULT,), unchecked=ANSWERS
)
_session_order = partial(
    _consistency,
    uses_sessions=True,
    partly_needs=(_SECOND_OPERATION,),
    modifiers=("recovered",),
    stricter=(_SAME_SESSION,),
)
_register = partial(_session_order, is_for_registers=True)
_session_guarantee = partial(_register, partly_needs=())
_fresh_reads = partial(_session_guarantee, modifiers=("real_time", "recovered"))
_availability = partial(
    Declaration,
    Subject.OPERATIONS,
    Family.AVAILABILITY,
    safety="",
    needs=(_INVOCATION,),
    is_temporal=True,
    stricter=(LASTING_PARTITION,),
)
_workload = partial(
    Declaration,
    Subject.OPERATIONS,
    Family.WORKLOAD,
    source="Jepsen",
    needs=(_RESULT,),
    is_for_recordings=True,
)

_TERRY = "Terry et al. 1994"
_PRAM = ("read_your_writes", "monotonic_reads", "monotonic_writes")

#: The consistency models that order the operations on each object by real time alone.
REAL_TIME_MODELS = ("strict_linearizable", "linearizable")

DECLARATIONS = (
    _consistency(
        "strict_linearizable",
        "As `linearizable`, and an operation whose client crashed or gave up takes effect before"
        " that moment, or never",
        "Aguilera and Frølund 2003",
        ("linearizable",),
        is_opt_in=True,
    ),
    _consistency(
        "linearizable",
        "The operations on each object have a legal order that respects real time",
        "Herlihy and Wing 1990",
        ("sequential",),
    ),
    _session_order(
        "sequential",
        "All operations have one legal order that respects session order",
        "Lamport 1979",
        ("causal_memory", "causal_convergent"),
    ),
    _register(
        "causal_memory",
        "For each session, one order that respects causality explains all its reads",
        "Ahamad et al. 1995; Bouajjani et al. 2017",
        ("causal", "pram", "writes_follow_reads"),
    ),
    _register(
        "causal_convergent",
        "Each read is explained by its causal past, under one global order of the writes",
        "Burckhardt 2014; Bouajjani et al. 2017",
        ("causal", *_PRAM, "writes_follow_reads"),
    ),
    _register(
        "causal",
        "Each read is explained by some order of its causal past",
        "Bouajjani et al. 2017",
        ("read_your_writes",),
    ),
    _register(
        "pram",
        "For each session, one order that respects session order explains all its reads",
        "Lipton and Sandberg 1988",
        _PRAM,
    ),
    _fresh_reads(
        "read_your_writes",
        "A read returns the session's last write or a newer one",
        _TERRY,
        needs=(_RESULT, _WRITE, _READ_AFTER_WRITE),
    ),
    _fresh_reads(
        "monotonic_reads",
        "A session never reads an older value after a newer one",
        _TERRY,
        needs=(_RESULT, _WRITE, _SECOND_READ),
    ),
    _session_guarantee(
        "monotonic_writes",
        "The writes of a session are observed in the order in which it issued them",
        _TERRY,
        needs=(_RESULT, _WRITE, _SECOND_WRITE, _SECOND_READ),
    ),
    _session_guarantee(
        "writes_follow_reads",
        "A write is observed only after the writes that its session had read",
        _TERRY,
        needs=(_RESULT, _WRITE, _WRITE_AFTER_READ, _SECOND_READ),
    ),
    _availability(
        "available",
        progress="Each operation invoked by a live node gets a response, under any partition."
        " `refused` and `unknown` are not responses",
        source="Gilbert and Lynch 2002",
        implies=("available majority", "available sticky"),
    ),
    _availability(
        "available majority",
        progress="As `available`, provided a majority of servers are up and connected to the client"
        " in both directions",
        source="Gilbert and Lynch 2002, weakened",
    ),
    _availability(
        "available sticky",
        progress="As `available`, provided all nodes that the client has sent to are up and connected",
        source="Bailis et al. 2013",
    ),
    Declaration(
        Subject.OPERATIONS,
        Family.CONVERGENCE,
        "convergent",
        "",
        "Vogels 2009",
        needs=(_RECURRING_READS,),
        progress="Eventual consistency: if updates stop, all reads eventually agree",
        is_temporal=True,
        on_recordings="After the last update, the sessions' last reads of an object agree",
    ),
    _workload(
        "counter_bounds",
        "Each read lies between the sums of the acknowledged and the attempted additions;"
        " nil counts as 0",
    ),
    _workload(
        "no_lost_adds",
        "The last read of a set contains every acknowledged element, and only attempted ones",
    ),
    _workload(
        "constant_total",
        "All reads of a bank's accounts have the opening total, or without --initial the same total",
    ),
    _workload("nonnegative", "No read shows a negative balance"),
    _workload(
        "no_long_fork",
        "No two reads observe two writes in opposite orders; each key is written once",
    ),
)
