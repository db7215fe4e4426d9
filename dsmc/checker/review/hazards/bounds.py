"""Finds an `explore while` that excludes every state.

Example: `explore while depth > 2`, where `depth < 2` was meant. The search then ends in the initial state,
and every invariant that is true there holds.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.checker.review.hazards.sample import Sample
from dsmc.checker.review.hazards.searches import Searches
from dsmc.engine.judge import is_within
from dsmc.ir import system as y
from dsmc.ir.protocol import Program


def find_empty_bound(
    program: Program, system: y.System, searches: Searches
) -> Iterator[Diagnostic]:
    """Report the bound of a program if no initial state of its `system` lies within it."""
    doubt = Diagnostic(
        "D860",
        "no state lies within `explore while`",
        program.within.span,
        "this is false from the start, so no step is explored",
        "write the condition under which the search goes on, such as `explore while depth < 3`",
    )
    sample = Sample(system)
    if any(is_within(sample.machine, state) for state in sample):
        return

    is_any_within: bool | None = False
    if not sample.complete:  # there are too many initial states to try them all
        is_any_within = searches.confirm_situation(doubt, program, lambda lowered: lowered.within)
    if is_any_within is False:
        yield doubt
