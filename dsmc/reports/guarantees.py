"""Presents a guarantee as one thing, under the name that the user wrote.

The checker turns `guarantee all_or_compensated(s)` into two properties: `all_or_compensated` for every
state, and `all_or_compensated_at_rest` for quiescent states. Likewise, `durability(tx, rows)` has the part
`durability_on_recovery`. Programs see both names,
but a headline or a summary shows only the one that the user wrote.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from dsmc.checker.results import Result, Surprise
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectProperty
from dsmc.ir.system import System

#: A name, or quoted code, in which names must stay as they are.
_WORD = re.compile(r"`[^`]*`|[\w.']+(?<!\.)")


class FailedPart(NamedTuple):
    """Why a property that holds by itself has not passed."""

    #: Such as `fails at rest`.
    text: str
    result: Result


def map_parts(system: System) -> dict[str, str]:
    """Return the name of the guarantee for the generated name of each part."""
    parts: dict[str, str] = {}
    for observer in system.observers:
        guarantee = observer.promise.property
        parts |= {name: guarantee for name in observer.properties if name != guarantee}
    return parts


def describe_part(part: str, guarantee: str) -> str:
    """Return what a generated name adds to that of its guarantee: `at rest` or `on recovery`."""
    suffix = part.removeprefix(f"{guarantee}_").rstrip("'")
    return suffix.replace("_", " ")


def rename_parts(text: str, parts: Mapping[str, str]) -> str:
    """Write `reliable (at rest)` for `reliable_at_rest`, except in a line that is to be pasted."""

    def rename(match: re.Match[str]) -> str:
        word = match[0]
        if guarantee := parts.get(word):
            return f"{guarantee} ({describe_part(word, guarantee)})"
        return word

    return _WORD.sub(rename, text)


def is_plain_violation(unmet: Surprise) -> bool:
    """Return whether all that is unmet is that a property should hold, and does not."""
    is_expected_to_hold = unmet.expected == f"{unmet.property} {Verdict.HOLDS.value}"
    return is_expected_to_hold and unmet.found == Verdict.VIOLATED.value


def name_guarantee(job: Job, system: System, name: str) -> str:
    """Return what a headline calls a property.

    An `expect` line can name a guarantee or its part, so a model with one needs to know which has failed.
    """
    guarantee = map_parts(system).get(name, name)
    expected = {line.name for line in job.expectations if isinstance(line, ExpectProperty)}
    if guarantee != name and guarantee in expected:
        return f"{guarantee} ({describe_part(name, guarantee)})"
    return guarantee


def find_failed_part(
    result: Result, system: System, results: Sequence[Result]
) -> FailedPart | None:
    """Return the part that keeps a property which holds from passing."""
    if result.verdict is not Verdict.HOLDS:
        return None
    parts = [part for part, guarantee in map_parts(system).items() if guarantee == result.name]
    for other in results:
        if other.name in parts and other.verdict is Verdict.VIOLATED:
            return FailedPart(f"fails {describe_part(other.name, result.name)}", other)
    return None
