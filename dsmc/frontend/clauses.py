"""Splits a guarantee of a spec into its clauses, and states each as a guarantee of its own."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import find_subject
from dsmc.histories.declarations import list_parts
from dsmc.histories.declarations.clauses import CLAUSES, SAGA_ORDER, Clause
from dsmc.ir.history import ANY_ORDER, RECOVERED, History, Promise


def list_clauses(promise: Promise, history: History) -> list[Clause]:
    """Return the clauses that a guarantee states, the most serious first. Most guarantees have none."""
    subject = find_subject(history)
    parts = list_parts(subject, promise.guarantee, promise.words)
    clauses = list(CLAUSES.get((subject, parts[0].name), ()))
    if chosen := {part.title for part in parts if part.variant}:
        clauses = [clause for clause in clauses if clause.title in chosen]
    if ANY_ORDER in promise.words and SAGA_ORDER in clauses:
        clauses.remove(SAGA_ORDER)
    return clauses


def state_clause(promise: Promise, clause: Clause) -> Promise:
    """Return the guarantee that requires only one clause of another. No spec can declare its name."""
    guarantee, *words = clause.title.split()
    if clause.is_at_rest and RECOVERED in promise.words:
        words.append(RECOVERED)
    owner = promise.name_quiescent_part() if clause.is_at_rest else promise.property
    name = f"{owner} ({clause.meaning})"
    return replace(promise, property=name, guarantee=guarantee, words=tuple(words))
