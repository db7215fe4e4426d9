"""One declaration for each guarantee: its safety and progress parts, what it implies, its source, and the
events without which it holds vacuously.

The type checker, lowering, the commands and the manual read these. They import no checker.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.histories.declarations import events, operations, transactions
from dsmc.histories.declarations.clauses import INTERNAL_DECLARATIONS
from dsmc.histories.declarations.model import Declaration, Family, Need, Reading, Relation, Subject

__all__ = [
    "DECLARATIONS",
    "Declaration",
    "Family",
    "Need",
    "Relation",
    "Subject",
    "expand_guarantee",
    "judges_recoveries",
    "list_declarations",
    "list_implied",
    "list_parts",
    "list_readings",
    "map_synonyms",
]

DECLARATIONS = (*operations.DECLARATIONS, *transactions.DECLARATIONS, *events.DECLARATIONS)


def list_declarations(subject: Subject, *families: Family) -> tuple[Declaration, ...]:
    """Return the guarantees of a kind of history: all of them, or those of some families."""
    own = (one for one in DECLARATIONS if one.subject is subject)
    return tuple(one for one in own if not families or one.family in families)


def list_parts(subject: Subject, name: str, words: Collection[str] = ()) -> tuple[Declaration, ...]:
    """Return the declarations whose conjunction a spec states as `name(h, words…)`."""
    declared = [one for one in (*DECLARATIONS, *INTERNAL_DECLARATIONS) if one.subject is subject]
    named = [one for one in declared if name in (one.name, *one.synonyms)]
    if chosen := tuple(one for one in named if one.variant in words):
        return chosen
    plain = next(one for one in named if not one.variant)
    return tuple(one for one in declared if one.variant in plain.parts) or (plain,)


def list_readings(subject: Subject, name: str, words: Collection[str] = ()) -> list[Reading]:
    """Return the stricter readings of the guarantee that a spec states as `name(h, words…)`."""
    parts = list_parts(subject, name, words)
    if parts[0].variant and parts[0].variant not in words:  # the name alone stands for these parts
        parts = tuple(whole for whole in list_declarations(subject) if whole.title == name)
    return [reading for part in parts for reading in part.stricter]


def expand_guarantee(name: str) -> tuple[str, ...]:
    """Return the guarantees that a name states: three for `acid`, and otherwise just itself."""
    for declaration in DECLARATIONS:
        if declaration.name == name and declaration.stands_for:
            return declaration.stands_for
    return (name,)


def judges_recoveries(name: str) -> bool:
    """Return whether a guarantee of transactions is about their `recover` events."""
    declarations = list_declarations(Subject.TRANSACTIONS, Family.RECOVERY)
    return any(declaration.name == name for declaration in declarations)


def list_implied(subject: Subject, title: str) -> tuple[str, ...]:
    """Return the titles of all guarantees that one implies, in the order of their declarations."""
    declared = {one.title: one for one in list_declarations(subject)}
    found, pending = set[str](), list(declared[title].implies)
    while pending:
        if (weaker := pending.pop()) not in found:
            found.add(weaker)
            pending += declared[weaker].implies
    return tuple(other for other in declared if other in found)


def map_synonyms(declarations: Collection[Declaration]) -> dict[str, str]:
    """Map the other names of some guarantees to their own."""
    return {synonym: one.name for one in declarations for synonym in one.synonyms}
