"""Rejects `never stuck` after a guarantee on which it would have no effect."""

from __future__ import annotations

from dsmc.frontend.guarantees import find_history, find_subject, has_quiescent_part, write_guarantee
from dsmc.frontend.typecheck.scope import Scope
from dsmc.histories.declarations import list_readings
from dsmc.histories.declarations.model import Premise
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
    """Name a stricter reading of the guarantee that is judged at rest, if one applies to every spec."""
    subject = find_subject(find_history(program, promise))
    for reading in list_readings(subject, promise.guarantee, promise.words):
        name = reading.guarantee or promise.guarantee
        stricter = Promise(name, name, promise.history, reading.words, progress=promise.progress)
        if reading.premise is Premise.NONE and has_quiescent_part(program, stricter):
            line = write_guarantee(stricter)
            return f"remove `never stuck` here, and add `{line}`"
    return "remove `never stuck`, or state the goal with `never stuck name { condition }`"
