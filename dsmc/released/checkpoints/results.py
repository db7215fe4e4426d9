"""How the releases identified and stored their finished results."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator
from importlib import resources
from itertools import product
from pathlib import Path
from typing import Any

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.cache.key import select_fields, write_out
from dsmc.checker.plan.requests import Attempt, Budget, Reason
from dsmc.engine.outcome import ReductionList
from dsmc.ir.history import History, Promise
from dsmc.ir.system import APART, Assertion, NoError, Origin, System, Variable
from dsmc.ir.types import Message, Record
from dsmc.reduce.interface import Reduced, describe
from dsmc.reduce.plan import Generation
from dsmc.search.native.checkpoint.errors import report_damage
from dsmc.search.native.checkpoint.systems import DESCRIPTIVE, name_class

_FIRST, _SECOND = Generation.RELEASE_246D402C, Generation.RELEASE_CF67BFBE
_THIRD = Generation.RELEASE_C78C0539
#: The fields that each class had in the last version with format 3.
_FIELDS = json.loads((resources.files(__package__) / "fields.json").read_text(encoding="utf-8"))
#: The fields that the releases left out of an identity: those of any record, and those of one class.
_OMITTED = frozenset({"shown", "file", "expanded", "component"})
_OMITTED_IN: dict[type, set[str]] = {
    Record: {"generic", "carries"},
    Message: {"is_entry"},
    Assertion: {"is_deadline"},
    Variable: {"purpose", "subject"},
    Origin: {
        "construct",
        "receives",
        "labels",
        "starts_at",
        "faultless_kind",
        "starts",
        "variants",
        "interrupted_by",
        "whole",
    },
}
#: The fields that a release lacked, with the last one that did.
_ADDED: dict[tuple[type, str], Generation] = {
    (Variable, "is_hidden"): _FIRST,
    (Promise, "taken"): _SECOND,
    (History, "has_keys"): _THIRD,
}


def write_as(value: object, release: Generation) -> str:
    """Return the text that `write_out` gave for a value in a release."""

    def select(record: Frozen) -> dict[str, Any]:
        known = _FIELDS.get(name_class(type(record)), "").split()
        fields = {name: getattr(record, name) for name in known}
        # A later field counts only where it changes the meaning, and then no saved hash matches.
        fields |= {
            name: field
            for name, field in select_fields(record).items()
            if name not in (*known, *DESCRIPTIVE) and field != record._defaults.get(name, record)
        }
        if release is Generation.CURRENT:
            return fields
        omitted = _OMITTED_IN.get(type(record), ())
        fields = {
            name: field
            for name, field in fields.items()
            if name not in _OMITTED and name not in omitted
            if release > _ADDED.get((type(record), name), 0) or field != record._defaults[name]
        }
        match record if release is _FIRST else None:
            case Origin(title=title):
                fields["text"] = title
            case Budget():
                fields["reserve"] = 0.0
            case Attempt():
                fields |= {"guided": False, "after": fields.pop("after")}
        return fields

    return write_out(value, select)


def describe_as_released(part: Reduced) -> ReductionList:
    """Return the reductions in the words of the releases, which called all internal state faults."""

    def reword(phrase: str) -> str:
        phrase = re.sub(r"the internal state (?:of |`)([\w.]+)`?", r"faults of \1", phrase)
        labels, end, _ = phrase.partition(" sliced away")
        return ", ".join(dict.fromkeys(labels.split(", "))) + end if end else phrase

    return ReductionList(tuple((head, reword(text)) for head, text in describe([part]).items))


def list_ordered_requests(
    attempt: Attempt, part: Reduced | None, system: System
) -> Iterator[tuple[Attempt, Any]]:
    """Yield the requests and claims under which release 246d402c may have stored the result of an
    attempt with its partial order. They name the share of transitions that it explored.
    """
    searched = tuple(prop for prop in system.properties if not isinstance(prop, APART))
    part = part or Reduced(replace(system, properties=searched))
    asked = enumerate(system.properties)
    proves = part.proves & {
        p.name for n, p in asked if n in attempt.properties or isinstance(p, NoError)
    }
    request, items = (
        replace(attempt, reason=Reason.SOLVER_REDUCTIONS),
        describe_as_released(part).items,
    )
    for percent, place in product(range(101), range(len(items) + 1)):
        phrase = ("", f"partial order (about {percent}% of transitions explored)")
        listed = ReductionList((*items[:place], phrase, *items[place:]))
        yield request, (listed, part.names, proves, part.shortest)


def upgrade_entry(path: Path, data: dict[str, Any], asked: Collection[int]) -> dict[str, Any]:
    """Return the data of a result as `journal` writes it. Raises `Mistakes` if it is damaged."""
    try:
        data = _upgrade(data, asked)
        int(writer := data.get("writer", "0"), 16)
    except (KeyError, TypeError, ValueError):
        raise report_damage(path) from None
    return data | {"format": 3, "writer": [writer, ""], "corrections": [], "properties": []}


def _upgrade(data: dict[str, Any], asked: Collection[int]) -> dict[str, Any]:
    """Return a result with its findings in the present form.

    In the first form, a complete unreduced search proved what it was `asked` without saying so.
    """
    old = data["findings"]
    if "ledger" in old:
        return {"generation": Generation.RELEASE_CF67BFBE} | data
    statistics = old["statistics"] | {"reductions": ()}
    proof, decided = ["Proved", statistics["applied"], ""], {n for n, *_ in old["decided"]}
    proven = asked if statistics["complete"] and not statistics["applied"] else old["proven"]
    ledger = [[n, *proof] for n in proven if n not in decided]
    ledger += (
        [n, "RunFound", [*run, None, []], n not in old["not_shortest"], ""]
        for n, *run in old["decided"]
    )
    for n, verdict, note, run in old["lives"]:
        entry = proof if verdict == "holds" else ["Open", note]
        ledger.append([n, *(["RunFound", run, False, note] if run else entry)])
    changed = {"statistics": statistics, "ledger": ledger, "graph_note": old["lives_note"]}
    findings = old | changed | {"unminimised": ()}
    return data | {"generation": Generation.RELEASE_246D402C, "findings": findings}
