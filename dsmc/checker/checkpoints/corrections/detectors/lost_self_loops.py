"""Recognise the saved liveness proofs that releases 0.3.0.dev0 to 0.9.0 may have got wrong.

A step that changes only what a reduction hides is a self-loop of the reduced graph, and may form a fair
cycle. In these releases only the first thread kept such steps. Their saved states are right, so unlike
the rows of `corrections.table`, this correction discards only results.
"""

from __future__ import annotations

from dsmc.checker.ledger import Proved
from dsmc.search.native.checkpoint.manifest import JsonObject

#: The name under which saved work lists this correction.
NAME = "lost-self-loops"
TEXT = "with several threads, a liveness check could miss a loop that a reduction had hidden"

#: In these releases, one thread built every graph of up to this many states.
_SINGLE_THREAD_STATES = 512


def may_affect(result: JsonObject) -> bool:
    """Return whether a saved result may have a liveness proof from a graph that lacked some self-loops.

    Some releases lost them in a reduced graph that several threads built. The result's number of threads
    does not help, because more could join after that number was recorded.
    """
    if NAME in result["corrections"]:
        return False

    findings = result["findings"]
    statistics = findings["statistics"]
    reductions = set(statistics["applied"])
    has_proof = any(kind == Proved.__name__ for _, kind, *_ in findings["ledger"])
    used_graph = bool(findings["graph_note"]) and "quiescence" not in reductions
    may_hide_changes = bool(reductions - {"symmetry"})
    is_large: bool = statistics["states"] > _SINGLE_THREAD_STATES
    return has_proof and used_graph and may_hide_changes and is_large
