"""The clauses of the guarantees that require several things, the most serious first.

A report gives each clause a verdict, so that a needless abort cannot hide a split decision. A guarantee
implies each of its clauses, and a run that violates a clause violates the guarantee.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.frozen import Frozen, replace
from dsmc.histories.declarations import events
from dsmc.histories.declarations.model import Declaration, Subject


class Clause(Frozen):
    """One of the things that a guarantee requires."""

    #: The title of the declaration that requires only this, such as `atomic_commit ac1`.
    title: str
    #: What it requires, in a few words.
    meaning: str
    #: The names that diagnoses give to its violations.
    anomalies: tuple[str, ...] = ()
    #: It is about quiescent states, so it belongs to the property whose name ends in `_at_rest`.
    is_at_rest: bool = False
    #: Its title is that of an anomaly, which it forbids.
    is_anomaly: bool = False

    @property
    def name(self) -> str:
        """Its name in reports, such as `ac1`."""
        if self.is_anomaly:
            return f"no_{self.title}"
        return self.title.split()[-1]


NON_TRIVIALITY = Clause("atomic_commit ac3", "no abort without a reason", ("needless abort",))
COMMIT_CLAUSES = (
    Clause("atomic_commit ac1", "all decisions agree", ("split decision",)),
    Clause("atomic_commit ac2", "commit only if all vote yes", ("commit without unanimity",)),
    Clause("atomic_commit ac4", "decisions are final", ("reversed decision",)),
    NON_TRIVIALITY,
    Clause("atomic_commit ac5", "all correct nodes decide", is_at_rest=True),
)

SAGA_EFFECTS = Clause(
    "all_or_compensated effects",
    "no late or stray step",
    (
        "duplicate step",
        "late step",
        "step after its compensation",
        "compensation overtakes its step",
    ),
)
SAGA_OUTCOME = Clause(
    "all_or_compensated outcome",
    "all steps or none at the end",
    ("missing compensation", "compensation after success"),
)
SAGA_ORDER = Clause(
    "all_or_compensated order", "the newest step is undone first", ("out-of-order compensation",)
)
SAGA_TERMINATION = Clause(
    "all_or_compensated termination", "no saga is left unfinished", is_at_rest=True
)
SAGA_CLAUSES = (SAGA_EFFECTS, SAGA_OUTCOME, SAGA_ORDER, SAGA_TERMINATION)

#: By the kind of history and the name of the guarantee. `atomicity` consists of parts of `atomic_commit`.
CLAUSES: dict[tuple[Subject, str], tuple[Clause, ...]] = {
    (Subject.COMMIT, "atomic_commit"): COMMIT_CLAUSES,
    (Subject.SAGA, "all_or_compensated"): SAGA_CLAUSES,
    (Subject.BROADCAST, "exactly_once"): (
        Clause("no_creation", "only sent messages are delivered", ("spurious delivery",)),
        Clause("no_duplication", "no message is delivered twice", ("duplicate delivery",)),
        Clause("uniform", "no message is lost", is_at_rest=True),
    ),
    (Subject.TRANSACTIONS, "read_committed"): (
        Clause("dirty_write", "no G0", ("dirty write",), is_anomaly=True),
        Clause("dirty_read", "no G1a or G1b", ("dirty read",), is_anomaly=True),
        Clause(
            "circular_information_flow", "no G1c", ("circular information flow",), is_anomaly=True
        ),
    ),
}


def select_saga_clauses(words: Collection[str]) -> tuple[Clause, ...]:
    """Return the clauses of `all_or_compensated` that some words name, or else all of them."""
    return tuple(clause for clause in SAGA_CLAUSES if clause.name in words) or SAGA_CLAUSES


def _declare_saga_clause(clause: Clause) -> Declaration:
    (whole,) = (
        declared for declared in events.DECLARATIONS if declared.title == "all_or_compensated"
    )
    alone = replace(whole, title=clause.title, stricter=())
    if clause.is_at_rest:
        return replace(alone, safety="")
    return replace(alone, safety=clause.meaning, progress="")


#: A spec can state these alone, but a recorded history cannot.
SAGA_CLAUSE_DECLARATIONS = tuple(map(_declare_saga_clause, SAGA_CLAUSES))
