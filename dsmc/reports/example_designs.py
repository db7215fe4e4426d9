"""Names a shipped example that is free of an anomaly.

Most anomalies have several causes, and a run does not tell them apart. So a report offers no remedy.
"""

from __future__ import annotations

from dsmc.ir.system import NoDeadlock, Property
from dsmc.traces.model import Trace

_WITHOUT_DEADLOCK = "transfers"
#: Related anomalies, and an example that avoids them. Each is the `name` of a `Diagnosis`.
EXAMPLES = {
    (
        "split decision",
        "reversed decision",
        "conflicting outcomes",
        "split outcome",
    ): "atomic_commit",
    ("commit without unanimity", "needless abort"): "atomic_commit",
    ("blocked participant",): "stuck_commit",
    ("FIFO violation",): "fifo_broadcast_guarantees",
    ("causal inversion",): "causal_chat",
    ("order disagreement", "order cycle"): "total_order_broadcast_guarantees",
    ("duplicate delivery", "duplicate dequeue"): "exactly_once",
    ("lost message", "lost element"): "consumer_group",
    ("spurious delivery", "phantom value", "unwritten value"): "forged_sender",
    ("duplicate step", "duplicate compensation", "out-of-order compensation"): "saga",
    ("compensation overtakes its step", "late step", "step after its compensation"): "saga_barrier",
    ("step during compensation", "step after the end"): "saga_barrier",
    ("spurious compensation", "compensation without its step"): "saga_barrier",
    ("missing compensation", "unfinished saga"): "order_saga",
    ("compensation after success", "false success"): "saga_pivot",
    ("stale read",): "quorum_reads",
    ("non-monotonic read",): "linearizable_register",
    ("non-linearizable result", "overcount"): "treiber_stack",
    ("mutual exclusion violation",): "fenced_lock",
    ("sequential inconsistency", "divergent write order"): "sequential_store",
    ("causality violation", "PRAM violation"): "causal_store",
    (
        "read-your-writes violation",
        "non-monotonic writes",
        "write before its cause",
    ): "session_guarantees",
    ("divergence",): "anti_entropy",
    ("unavailability",): "cap_register",
    ("dirty read", "dirty write", "circular information flow", "uncommitted read"): "isolation",
    ("lost update",): "isolation",
    ("non-repeatable read", "read skew", "internal inconsistency"): "isolation",
    ("write skew", "long fork", "anti-dependency cycle", "dependency cycle"): "write_skew",
    ("phantom",): "transaction_manager",
    ("lost commit", "vanished transaction", "lost dependency"): "redo_log",
    ("torn transaction", "half transaction"): "redo_log",
    ("aborted write",): "sharded_transfer",
}


def find_example(prop: Property, trace: Trace) -> str | None:
    """Return the example for a counterexample. A user's own condition may mean anything, so it has none."""
    if trace.diagnosis:
        for anomalies, example in EXAMPLES.items():
            if trace.diagnosis.name in anomalies:
                return example
        return None
    if isinstance(prop, NoDeadlock):
        return _WITHOUT_DEADLOCK
    return None
