"""Names isolation anomalies as Berenson et al. (1995) do, where Adya's cycle has that shape.

Example: A's read of x missed B's write (`rw`), which A then overwrote (`ww`). That cycle is a *lost update*.
"""

from __future__ import annotations

from dsmc.histories import words
from dsmc.histories.naming import Breach
from dsmc.histories.verdict import Reason, Violated

_NAMES = {
    "G0": "dirty write",
    "G1a": "dirty read",
    "G1b": "dirty read",
    "G1c": "circular information flow",
    "G-single": "anti-dependency cycle",
    "G2": "anti-dependency cycle",
    "G2-item": "anti-dependency cycle",
    "G-nonadjacent": "anti-dependency cycle",
    "internal": "internal inconsistency",
}
_ORDERS = ("session order", "real time")
#: A longer cycle is too much for one sentence.
_CLAUSES = 3


def name_anomaly(verdict: Violated) -> Breach:
    """Return the anomaly of a verdict on transactions."""
    if named := _name_pair(verdict):
        name, clause = named
        return Breach(name, clause, verdict.involved)

    base, _, order = verdict.anomaly.rpartition("-")  # as in `G1c-realtime`
    name = _NAMES.get(verdict.anomaly, verdict.anomaly)
    if order in ("realtime", "session"):
        name = "dependency cycle" if base in _NAMES else base
    if any(edge.kind == "predicate rw" for edge in verdict.reasons):
        name = "phantom"
    edges = (edge for edge in verdict.reasons if edge.kind != "initial")
    clauses = [_explain(edge) for edge in edges] or [verdict.sentences[0].rstrip(".")]
    return Breach(name, "; ".join(clauses), verdict.involved, is_specific=len(clauses) <= _CLAUSES)


def _explain(edge: Reason) -> str:
    if edge.kind == "session order":
        return f"{edge.before} ran before {edge.after} in the same session"
    return edge.because


def _name_pair(verdict: Violated) -> tuple[str, str] | None:
    """The name and clause of a cycle of two in which a reader missed the other's write."""
    edges = sorted(verdict.reasons, key=lambda edge: edge.kind != "rw")
    if len(edges) != 2 or edges[0].kind != "rw":
        return None
    missed, back = edges
    reader = missed.before
    writer = missed.after
    key = words.key(missed.key)
    other = words.key(back.key or missed.key)
    match back.kind, key == other:
        case "rw", False:
            return "write skew", (
                f"{reader} read {key} and wrote {other}, while {writer} read {other} and wrote"
                f" {key}; each read missed the other's write"
            )
        case "rw", True:
            both = f"{reader} and {writer} both read and wrote {key}"
            return "lost update", f"{both}, and each read missed the other's write"
        case "ww", True:
            return "lost update", (
                f"{reader}'s read of {key} missed {writer}'s write, which {reader} then overwrote"
            )
        case "wr", True:
            return "non-repeatable read", (
                f"{reader} read {key} both before and after {writer}'s write to it"
            )
        case "wr", False:
            return (
                "read skew",
                f"{reader} saw {writer}'s write to {other}, but not its write to {key}",
            )
        case kind, _ if kind in _ORDERS:
            return "stale read", f"{reader} missed the write to {key} of {writer}, which had ended"
        case _:
            return None
