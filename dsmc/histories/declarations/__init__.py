"""One declaration for each guarantee: its safety and progress parts, what it implies, its source, and the
events without which it holds vacuously.

The type checker, lowering, the commands and the manual read these. They import no checker.

Example: for `guarantee atomicity(k)` on a commit history, `list_parts` returns the declarations of AC1,
AC2 and AC4. A declaration alone never holds: an observer rejects a guarantee that it does not implement.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.graphs import find_reachable
from dsmc.histories.declarations import events, operations, transactions
from dsmc.histories.declarations.clauses import SAGA_CLAUSE_DECLARATIONS
from dsmc.histories.declarations.model import Declaration, Family, Need, Reading, Relation, Subject

__all__ = [
    "DECLARATIONS",
    "Declaration",
    "Family",
    "Need",
    "Relation",
    "Subject",
    "apply_reading",
    "expand_guarantee",
    "judges_recoveries",
    "list_declarations",
    "list_implied",
    "list_parts",
    "list_reading_names",
    "list_readings",
    "map_synonyms",
    "name_reading",
]

DECLARATIONS = (*operations.DECLARATIONS, *transactions.DECLARATIONS, *events.DECLARATIONS)


def list_declarations(subject: Subject, *families: Family) -> tuple[Declaration, ...]:
    """Return the guarantees of a kind of history: all of them, or those of some families."""
    declared = [known for known in DECLARATIONS if known.subject is subject]
    if families:
        declared = [known for known in declared if known.family in families]
    return tuple(declared)


def _list_with_clauses(subject: Subject) -> list[Declaration]:
    everything = (*DECLARATIONS, *SAGA_CLAUSE_DECLARATIONS)
    return [known for known in everything if known.subject is subject]


def list_parts(subject: Subject, name: str, words: Collection[str] = ()) -> tuple[Declaration, ...]:
    """Return the declarations whose conjunction a spec states as `name(h, words…)`."""
    declared = _list_with_clauses(subject)
    named = [known for known in declared if name in (known.name, *known.synonyms)]
    if variants := tuple(known for known in named if known.variant in words):
        return variants

    plain = next(known for known in named if not known.variant)
    parts = tuple(known for known in declared if known.variant in plain.parts)
    return parts or (plain,)


def list_readings(subject: Subject, name: str, words: Collection[str] = ()) -> list[Reading]:
    """Return the stricter readings of the guarantee that a spec states as `name(h, words…)`."""
    parts = list_parts(subject, name, words)
    if parts[0].variant and parts[0].variant not in words:  # the name alone stands for these parts
        parts = tuple(whole for whole in list_declarations(subject) if whole.title == name)
    return [reading for part in parts for reading in part.stricter]


def apply_reading(
    subject: Subject, name: str, words: Collection[str], reading: Reading
) -> tuple[str, tuple[str, ...]]:
    """Return the name and the words of the guarantee that a reading makes of `name(h, words…)`."""
    if reading.guarantee:
        modifiers = list_parts(subject, reading.guarantee, reading.words)[0].modifiers
        words = [word for word in words if word in modifiers]
    return reading.guarantee or name, tuple(sorted({*words, *reading.words}))


def name_reading(reading: Reading, name: str, words: Collection[str]) -> str:
    """Return the word after `excuses` for a reading, given the guarantee that `apply_reading` returns."""
    return reading.name or "_".join((name, *words))


def list_reading_names(subject: Subject, name: str, words: Collection[str] = ()) -> list[str]:
    """Return the names of a guarantee's readings and of theirs, whether or not they apply to a spec."""
    names = []
    guarantees = [(name, tuple(sorted(words)))]
    for guarantee in guarantees:  # the list grows
        for reading in list_readings(subject, *guarantee):
            stricter = apply_reading(subject, *guarantee, reading)
            if stricter not in guarantees:
                guarantees.append(stricter)
            elif stricter != guarantee or not reading.name:
                continue
            names.append(name_reading(reading, *stricter))
    return list(dict.fromkeys(names))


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
    declared = {declaration.title: declaration for declaration in _list_with_clauses(subject)}
    implied = find_reachable(declared[title].implies, lambda weaker: declared[weaker].implies)
    return tuple(other for other in declared if other in implied)


def map_synonyms(declarations: Collection[Declaration]) -> dict[str, str]:
    """Map the other names of some guarantees to their own."""
    return {
        synonym: declaration.name
        for declaration in declarations
        for synonym in declaration.synonyms
    }
