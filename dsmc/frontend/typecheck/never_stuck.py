"""Rejects `never stuck` after a guarantee on which it would have no effect."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import has_quiescent_part, write_guarantee
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir.history import ProgressForm, Promise
from dsmc.ir.protocol import Program


def check_modifiers(scope: Scope, program: Program) -> None:
    """Report each such line. One line may state several guarantees, as `acid` does."""
    modified = [one for one in program.promises if one.progress is ProgressForm.NEVER_STUCK]
    handled = {promise.span for promise in modified if has_quiescent_part(program, promise)}
    for promise in modified:
        if promise.span not in handled:
            handled.add(promise.span)
            name = promise.stated_by or promise.guarantee
            message = f"`{name}` requires nothing at rest, so it cannot get stuck"
            scope.problems.add("D607", promise.span, message, help=_suggest(program, promise))


def _suggest(program: Program, promise: Promise) -> str:
    from dsmc.frontend.readings import find_readings  # it imports the type checker

    for reading, stricter in find_readings(program, promise):
        if has_quiescent_part(program, stricter) and not reading.edit:
            line = write_guarantee(replace(stricter, progress=ProgressForm.NEVER_STUCK))
            return f"remove `never stuck` here, and add `{line}`"
    return "remove `never stuck`, or state the goal with `never stuck name { condition }`"
