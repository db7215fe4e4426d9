"""Words the code that never ran: as a failure for each piece, or as one note if the run cannot judge it."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.source import Span
from dsmc.checker.coverage.points import DeadCode, Sort
from dsmc.checker.results import Surprise
from dsmc.engine.stop import RESUMABLE, Cause, cause_of

_ONLY_WITH_BUG = "only in models that switch a bug on"


def refuse_dead_code(dead: DeadCode) -> Surprise:
    """Return the failure for code that no model is known to run without a bug."""
    point = dead.point
    if dead.doubt:
        return leave_unknown(f"{point.cite()} runs", dead.doubt, point.span)

    if point.sort is Sort.MESSAGE:
        expected = f"{point.cite()} is received"
        found = "no model has a handler or `receive` for it"
    else:
        expected = f"{point.cite()} runs"
        found = f"it runs {_ONLY_WITH_BUG}" if dead.needs_bug else "it never runs"
    line = f"expect {point.name} unused"
    return Surprise(expected, found, accepted_by=line, kind=CaveatKind.DEAD_CODE, span=point.span)


def leave_unknown(expected: str, stop: str, span: Span) -> Surprise:
    """Return the failure for a question about dead code that a limit or an error has left open."""
    return Surprise(
        expected,
        f"that is unknown: {stop}",
        unknown=True,
        kind=CaveatKind.INCOMPLETE_REVIEW,
        span=span,
        is_cut_short=cause_of(stop) in RESUMABLE,
        is_interrupted=cause_of(stop) is Cause.INTERRUPTED,
    )


def describe_dead_code(dead: DeadCode) -> Caveat:
    """Return the caveat that goes with the failure for a piece of code."""
    point = dead.point
    if dead.doubt:
        text = f"it is unknown whether {point.cite()} runs in any model: {dead.doubt}"
        return Caveat(CaveatKind.INCOMPLETE_REVIEW, text, span=point.span)
    verb = "is received" if point.sort is Sort.MESSAGE else "runs"
    where = _ONLY_WITH_BUG if dead.needs_bug else "in no model"
    return Caveat(CaveatKind.DEAD_CODE, f"{point.cite()} {verb} {where}", span=point.span)


def note_unused_code(found: Sequence[DeadCode]) -> Caveat:
    """Return one note that names all the code which the models of this run were not seen to run."""
    groups: dict[str, list[str]] = {}
    for dead in found:
        groups.setdefault(_choose_heading(dead), []).append(dead.point.cite())
    text = "; ".join(f"{heading}: {', '.join(cited)}" for heading, cited in groups.items())

    is_undecided = all(dead.doubt for dead in found)
    kind = CaveatKind.INCOMPLETE_REVIEW if is_undecided else CaveatKind.DEAD_CODE
    return Caveat(kind, text, span=found[0].point.span)


def _choose_heading(dead: DeadCode) -> str:
    if dead.doubt:
        return f"not seen to run before the search stopped ({dead.doubt})"
    if dead.point.sort is Sort.MESSAGE:
        return "never received"
    return f"ran {_ONLY_WITH_BUG}" if dead.needs_bug else "never ran"
