"""How format 3 identifies and stores its finished results."""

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

_FIRST = Generation.RELEASE_246D402C
_SECOND = Generation.RELEASE_CF67BFBE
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
    return write_out(value, lambda record: _select_fields_as(record, release))


def _select_fields_as(record: Frozen, release: Generation) -> dict[str, Any]:
    """Return the fields by which a release identified a record, in the order in which it had them."""
    known = _FIELDS.get(name_class(type(record)), "").split()
    fields = {name: getattr(record, name) for name in known}
    # A later field counts only where it changes the meaning, and then no saved hash matches.
    for name, value in select_fields(record).items():
        if name in known or name in DESCRIPTIVE:
            continue
        if name == "has_late_events":
            continue  # such an event was a range error, so no proof has one
        if not _has_default(record, name, value):
            fields[name] = value
    if release is Generation.CURRENT:
        return fields

    omitted = _OMITTED.union(_OMITTED_IN.get(type(record), ()))
    for name, value in list(fields.items()):
        is_newer = release <= _ADDED.get((type(record), name), 0)
        if name in omitted or (is_newer and _has_default(record, name, value)):
            del fields[name]

    if release is _FIRST:
        match record:
            case Origin(title=title):
                fields["text"] = title
            case Budget():
                fields["reserve"] = 0.0
            case Attempt():
                fields["guided"] = False
                fields["after"] = fields.pop("after")  # it was the last field
    return fields


def _has_default(record: Frozen, name: str, value: object) -> bool:
    return name in record._defaults and value == record._defaults[name]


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
    asked = {
        prop.name
        for number, prop in enumerate(system.properties)
        if number in attempt.properties or isinstance(prop, NoError)
    }
    proves = part.proves & asked
    request = replace(attempt, reason=Reason.SOLVER_REDUCTIONS)

    items = describe_as_released(part).items
    for percent, place in product(range(101), range(len(items) + 1)):
        phrase = ("", f"partial order (about {percent}% of transitions explored)")
        listed = ReductionList((*items[:place], phrase, *items[place:]))
        yield request, (listed, part.names, proves, part.shortest)


def upgrade_entry(path: Path, data: dict[str, Any], asked: Collection[int]) -> dict[str, Any]:
    """Return the data of a result as `journal` writes it. Raises `Mistakes` if it is damaged."""
    try:
        data = _upgrade(data, asked)
        writer = data.get("writer", "0")
        int(writer, 16)  # raises unless it is a hash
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
    proof = ["Proved", statistics["applied"], ""]
    with_run = {number for number, *_ in old["decided"]}
    is_exhaustive = statistics["complete"] and not statistics["applied"]
    proven = asked if is_exhaustive else old["proven"]

    ledger = [[number, *proof] for number in proven if number not in with_run]
    for number, *run in old["decided"]:
        is_shortest = number not in old["not_shortest"]
        ledger.append([number, "RunFound", [*run, None, []], is_shortest, ""])
    for number, verdict, note, lasso in old["lives"]:
        if lasso:
            ledger.append([number, "RunFound", lasso, False, note])
        elif verdict == "holds":
            ledger.append([number, *proof])
        else:
            ledger.append([number, "Open", note])

    changed = {"statistics": statistics, "ledger": ledger, "graph_note": old["lives_note"]}
    findings = old | changed | {"unminimised": ()}
    return data | {"generation": Generation.RELEASE_246D402C, "findings": findings}
