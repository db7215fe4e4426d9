"""Puts the claims about a violated temporal formula into words."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.traces.explanation.lasso import Claim, Recurrence, Truth, list_given, quote_formula
from dsmc.traces.record.phrases import Name, Phrase, StepRef, equate, fill, join, quote
from dsmc.traces.wording.conditions import describe_facts

_TRUTHS = {
    Truth.FALSE: "{} is false {}",
    Truth.TRUE: "{} is true {}",
    Truth.UNDEFINED: "{} is undefined {}",
    Truth.NEVER: "{} is not true {} or in any later state",
}
_RECURRENCES = {
    None: "",
    Recurrence.IN_EVERY_ITERATION: ", and again in every iteration of the cycle",
    Recurrence.UNCHANGED: ", and this never changes",
}


def describe_claims(claims: Iterable[Claim]) -> list[str]:
    """Return a line for each claim, with its details indented below it."""
    lines = []
    for claim in claims:
        lines.append(describe_claim(claim))
        if claim.details_at is not None:
            lines.append(fill("  in the cycle, {}:", describe_time(claim.details_at)))
        lines += describe_facts(claim.details, 1 if claim.details_at is None else 2)
    return lines


def describe_claim(claim: Claim) -> str:
    """Return a claim without its details."""
    given = dict.fromkeys(equate(Name(one.name), one.value) for one in list_given(claim.formula))
    subject = join(" with ", [quote(quote_formula(claim.formula) or "it"), join(", ", given)])
    sentence = fill(_TRUTHS[claim.truth], subject, describe_time(claim.time))
    return Phrase(sentence, _RECURRENCES[claim.recurrence])


def describe_time(time: int) -> str:
    """Return `after step 3`, or `in the initial state`."""
    return Phrase("after ", StepRef(time)) if time else "in the initial state"
