"""The lines of a model that a command does not use, which its report names."""

from __future__ import annotations

from collections.abc import Container, Iterable

from dsmc.checker.results import Surprise
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import (
    ExpectAll,
    Expectation,
    ExpectClass,
    ExpectCount,
    ExpectCovered,
    ExpectProperty,
    ExpectTolerance,
)

#: The settings that every command applies.
TIME_AND_MEMORY = ("seconds", "memory")

_SETTINGS = {
    "order": "explore {} first",
    "store": "explore by fingerprints",
    "strategy": "explore by lineage",
    "first": "explore until first violation",
    "states": "explore at most {} states",
    "seconds": "explore at most … seconds",
    "memory": "explore at most … MiB",
}


def list_unused(
    job: Job,
    settings: Container[str],
    expectations: tuple[type[Expectation], ...],
    *,
    decided: Container[Expectation] = (),
    unmet: Iterable[Surprise] = (),
) -> tuple[str, ...]:
    """Return the `explore` and `expect` lines of a model that a command ignores, for its `not used:` note.

    The command obeys the named `settings` and the kinds of `expectations`. An expectation that it has
    `decided` or found `unmet` was used too, whatever its kind.
    """
    lines = list(list_unused_settings(job, settings))
    refuted = {surprise.property for surprise in unmet}
    for expectation in job.expectations:
        is_refuted = (
            isinstance(expectation, ExpectProperty | ExpectTolerance)
            and expectation.name in refuted
        )
        if is_refuted or expectation in decided:
            continue
        if not isinstance(expectation, expectations):
            lines.append(_describe_kind(expectation))
        elif isinstance(expectation, ExpectProperty) and expectation.steps is not None:
            lines.append("expect … in N steps")
    return tuple(dict.fromkeys(lines))


def list_unused_settings(job: Job, used: Container[str] = ()) -> tuple[str, ...]:
    """Return the `explore` settings of a model other than those that a command uses."""
    return tuple(_SETTINGS[name].format(value) for name, value in job.settings if name not in used)


def describe_unused(lines: tuple[str, ...]) -> tuple[str, ...]:
    """Return the note on unused lines, if there are any."""
    return ("not used: " + ", ".join(f"`{line}`" for line in lines),) if lines else ()


def _describe_kind(expectation: Expectation) -> str:
    match expectation:
        case ExpectProperty(_, word):
            return f"expect … {word}"
        case ExpectAll():
            return "expect all hold"
        case ExpectCount(what):
            return f"expect {what}"
        case ExpectClass():
            return "expect cap"
        case ExpectCovered():
            return "expect covered"
        case ExpectTolerance(_, budgets):
            return "expect … tolerates" if budgets else "expect … never holds"
