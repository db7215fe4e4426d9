"""How the releases identified themselves and their finished results in a checkpoint."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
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

_FIRST, _SECOND = Generation.RELEASE_246D402C, Generation.RELEASE_CF67BFBE
_THIRD = Generation.RELEASE_C78C0539
#: The `hash_package` of each release, as a checkout and as a wheel.
WRITERS = {
    "7a0ef44259127b914453b2e8fada7331843ba780acf157f11d2def5c4f14bf08": _FIRST,
    "8eecfbd1a479f7d5aea4bee4224c6483abf8a864f64991176205309afdcc4e5b": _FIRST,
    "6d4c6ec773d56117064ac41be9e22a598ce5c43dfb58bdbfe1073a191b88b0fb": _SECOND,
    "33d78461d4a849edcd0b0ebc8ee2890f984685d822c8bed3976abbd5ccba0305": _SECOND,
    "f44ed13c699368cc57181d2ec2730a42173c9d8dc060c38439bacdabef33a18b": _THIRD,
    "90bad54d1531cb7c9e2913c1bbc9276e3f0e4396c388f80cd309ef2ef496bcdd": _THIRD,
}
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
    if release is Generation.CURRENT:
        return write_out(value)

    def select(record: Frozen) -> dict[str, Any]:
        omitted = _OMITTED_IN.get(type(record), ())
        fields = {
            name: field
            for name, field in select_fields(record).items()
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
    request, items = replace(attempt, reason=Reason.SOLVER_REDUCTIONS), describe([part]).items
    for percent, place in product(range(101), range(len(items) + 1)):
        phrase = ("", f"partial order (about {percent}% of transitions explored)")
        listed = ReductionList((*items[:place], phrase, *items[place:]))
        yield request, (listed, part.names, proves, part.shortest)
