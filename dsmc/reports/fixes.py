"""The usual fix for each kind of anomaly.

A run does not determine which line is wrong. So a sentence here says how designs commonly avoid an anomaly,
and claims nothing about the design that was checked.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.ir.system import NoDeadlock, Property, Quiescent
from dsmc.traces.model import Trace

#: The two kinds of failure that need no guarantee to be recognised.
_DEADLOCK = "deadlock"
_STUCK_RUN = "stuck run"


class UsualFix(NamedTuple):
    """What to do about some anomalies, and the shipped example that shows it."""

    #: Each is the `name` of a `Diagnosis`.
    anomalies: tuple[str, ...]
    remedy: str
    example: str

    def describe(self) -> str:
        """Return the sentence of a report."""
        return f"the usual fix is to {self.remedy}; see `dsmc examples {self.example}`"


FIXES = (
    # Any spec
    UsualFix(
        (_DEADLOCK,),
        "take locks in one order, and to give a timeout to each wait for another node",
        "transfers",
    ),
    UsualFix(
        (_STUCK_RUN,),
        "give each retry a way to end: answer a repeated request too, and bound or set aside work"
        " that fails every time",
        "stuck_consumer",
    ),
    # Atomic commit
    UsualFix(
        ("split decision", "reversed decision", "conflicting outcomes", "split outcome"),
        "store the one decision durably before anyone learns it, and never to change it",
        "atomic_commit",
    ),
    UsualFix(
        ("commit without unanimity", "needless abort"),
        "commit once every participant has voted yes, and to abort only after a no or a failure",
        "atomic_commit",
    ),
    UsualFix(
        ("blocked participant",),
        "let a participant ask until it learns the outcome, and to answer it even after a restart",
        "stuck_commit",
    ),
    # Delivery
    UsualFix(
        ("FIFO violation",),
        "number the messages, and to hold each back until its predecessors are delivered",
        "fifo_broadcast_guarantees",
    ),
    UsualFix(
        ("causal inversion",),
        "send a vector clock with each message, and to hold it back until its causes are delivered",
        "causal_chat",
    ),
    UsualFix(
        ("order disagreement", "order cycle"),
        "let a sequencer or consensus number the messages, and to deliver them in that order",
        "total_order_broadcast_guarantees",
    ),
    UsualFix(
        ("duplicate delivery", "duplicate dequeue"),
        "store the id of a message atomically with its effect, and to ignore a known id",
        "exactly_once",
    ),
    UsualFix(
        ("lost message", "lost element"),
        "keep and resend a message until it is acknowledged, and to acknowledge it only after its effect",
        "consumer_group",
    ),
    UsualFix(
        ("spurious delivery", "phantom value", "unwritten value"),
        "accept a value only from its real source, which records it before passing it on",
        "forged_sender",
    ),
    # Sagas
    UsualFix(
        ("duplicate step", "duplicate compensation"),
        "record atomically with the effect that it has happened, and to answer a repeat from that record",
        "saga",
    ),
    UsualFix(
        (
            "compensation overtakes its step",
            "late step",
            "step after its compensation",
            "step during compensation",
            "step after the end",
        ),
        "let a compensation leave a marker, to refuse a step that finds the marker, and to end the"
        " saga only when each compensation is confirmed",
        "saga_barrier",
    ),
    UsualFix(
        ("spurious compensation", "compensation without its step"),
        "record each step atomically with its effect, and to undo only a step that is recorded",
        "saga_barrier",
    ),
    UsualFix(
        ("missing compensation",),
        "keep a saga going, also after a crash or a repeated request, until every step has taken"
        " effect, or every step that may have run is compensated",
        "order_saga",
    ),
    UsualFix(
        ("out-of-order compensation",),
        "undo the newest step first, and to await its confirmation before undoing the next",
        "saga",
    ),
    UsualFix(
        ("compensation after success", "false success"),
        "store the outcome once, and to choose success only when every step is confirmed",
        "saga_pivot",
    ),
    UsualFix(
        ("unfinished saga",),
        "save each request with the saga, to retry it until it is answered or given up,"
        " to answer a repeat too, and then to record the end",
        "order_saga",
    ),
    # Replicated objects
    UsualFix(
        ("stale read",),
        "read where the write is known to be, such as at the leader or from overlapping quorums",
        "quorum_reads",
    ),
    UsualFix(
        ("non-monotonic read",),
        "write a value back to a quorum before returning it, or to refuse an older version",
        "linearizable_register",
    ),
    UsualFix(
        ("non-linearizable result", "overcount"),
        "let each operation take effect once, in one atomic step such as a compare-and-set on a version",
        "treiber_stack",
    ),
    UsualFix(
        ("mutual exclusion violation",),
        "grant a lock atomically, and to shut out earlier holders with a fencing token",
        "fenced_lock",
    ),
    UsualFix(
        ("sequential inconsistency", "divergent write order"),
        "apply writes in one order everywhere, and to let a client wait for its own write",
        "sequential_store",
    ),
    UsualFix(
        ("causality violation", "PRAM violation"),
        "send each write with its dependencies, and to apply it only after them",
        "causal_store",
    ),
    UsualFix(
        ("read-your-writes violation", "non-monotonic writes", "write before its cause"),
        "let a client carry the versions that it has seen, and a replica wait until it has them",
        "session_guarantees",
    ),
    UsualFix(
        ("divergence",),
        "repeat the exchange of updates, and to merge them by a rule that ignores their order",
        "anti_entropy",
    ),
    UsualFix(
        ("unavailability",),
        "answer without waiting for a node that may be unreachable, at the price of weaker consistency",
        "cap_register",
    ),
    # Isolation
    UsualFix(
        ("dirty read", "dirty write", "circular information flow", "uncommitted read"),
        "keep a write private or locked until its transaction commits",
        "isolation",
    ),
    UsualFix(
        ("lost update",),
        "lock a row before reading it, or to refuse the write if the row has changed since",
        "isolation",
    ),
    UsualFix(
        ("non-repeatable read", "read skew", "internal inconsistency"),
        "read from one snapshot, or to hold read locks until the commit",
        "isolation",
    ),
    UsualFix(
        ("write skew", "long fork", "anti-dependency cycle", "dependency cycle"),
        "run the transactions as serializable, or to lock every row that they read",
        "write_skew",
    ),
    UsualFix(
        ("phantom",),
        "lock the range that a search covers, and not only the rows that it finds",
        "transaction_manager",
    ),
    # Recovery
    UsualFix(
        ("lost commit", "vanished transaction", "lost dependency"),
        "sync the log before anyone learns of the commit",
        "redo_log",
    ),
    UsualFix(
        ("torn transaction", "half transaction"),
        "log all writes before applying any, and to redo them during recovery",
        "redo_log",
    ),
    UsualFix(
        ("aborted write",),
        "apply a write only after the commit is logged, or to undo it during recovery",
        "sharded_transfer",
    ),
)
_BY_ANOMALY = {anomaly: fix for fix in FIXES for anomaly in fix.anomalies}


def find_usual_fix(prop: Property, trace: Trace) -> UsualFix | None:
    """Return the fix for a counterexample. There is none for an invariant, which may mean anything."""
    if trace.diagnosis:
        return _BY_ANOMALY.get(trace.diagnosis.name)
    if isinstance(prop, NoDeadlock):
        return _BY_ANOMALY[_DEADLOCK]
    if isinstance(prop, Quiescent) and trace.loop is not None:
        return _BY_ANOMALY[_STUCK_RUN]
    return None
