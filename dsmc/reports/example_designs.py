"""Names a shipped example that is free of an anomaly.

Most anomalies have several causes, and a run does not tell them apart. So a report offers no remedy.
"""

from __future__ import annotations

from dsmc.ir.system import NoDeadlock, Property, Quiescent
from dsmc.traces.model import Trace

_WITHOUT_DEADLOCK = "transfers"
_WITHOUT_STUCK_RUN = "stuck_consumer"
#: The anomalies that each example avoids. Each is the `name` of a `Diagnosis`.
ANOMALIES_BY_EXAMPLE = {
    "atomic_commit": (
        "split decision",
        "reversed decision",
        "conflicting outcomes",
        "split outcome",
        "commit without unanimity",
        "needless abort",
    ),
    "stuck_commit": ("blocked participant",),
    "fifo_broadcast_guarantees": ("FIFO violation",),
    "causal_chat": ("causal inversion",),
    "total_order_broadcast_guarantees": ("order disagreement", "order cycle"),
    "exactly_once": ("duplicate delivery", "duplicate dequeue"),
    "consumer_group": ("lost message", "lost element"),
    "forged_sender": ("spurious delivery", "phantom value", "unwritten value"),
    "saga": ("duplicate step", "duplicate compensation", "out-of-order compensation"),
    "saga_barrier": (
        "compensation overtakes its step",
        "late step",
        "step after its compensation",
        "step during compensation",
        "step after the end",
        "spurious compensation",
        "compensation without its step",
    ),
    "order_saga": ("missing compensation", "unfinished saga"),
    "saga_pivot": ("compensation after success", "false success"),
    "quorum_reads": ("stale read",),
    "linearizable_register": ("non-monotonic read",),
    "treiber_stack": ("non-linearizable result", "overcount"),
    "fenced_lock": ("mutual exclusion violation",),
    "sequential_store": ("sequential inconsistency", "divergent write order"),
    "causal_store": ("causality violation", "PRAM violation"),
    "session_guarantees": (
        "read-your-writes violation",
        "non-monotonic writes",
        "write before its cause",
    ),
    "anti_entropy": ("divergence",),
    "cap_register": ("unavailability",),
    "isolation": (
        "dirty read",
        "dirty write",
        "circular information flow",
        "uncommitted read",
        "lost update",
        "non-repeatable read",
        "read skew",
        "internal inconsistency",
    ),
    "write_skew": ("write skew", "long fork", "anti-dependency cycle", "dependency cycle"),
    "transaction_manager": ("phantom",),
    "redo_log": (
        "lost commit",
        "vanished transaction",
        "lost dependency",
        "torn transaction",
        "half transaction",
    ),
    "sharded_transfer": ("aborted write",),
}


def find_example(prop: Property, trace: Trace) -> str | None:
    """Return the example for a counterexample. There is none for an invariant, which may mean anything."""
    if trace.diagnosis:
        for example, anomalies in ANOMALIES_BY_EXAMPLE.items():
            if trace.diagnosis.name in anomalies:
                return example
        return None
    if isinstance(prop, NoDeadlock):
        return _WITHOUT_DEADLOCK
    if isinstance(prop, Quiescent) and trace.loop is not None:
        return _WITHOUT_STUCK_RUN
    return None
