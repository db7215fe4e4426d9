"""What dsmc must say to excuse a verdict that depends on the spelling.

Each excuse names one cause, and covers only the guarantees that this cause can change.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.checker.api import check
from dsmc.frontend.compile import program_of
from dsmc.frontend.guarantees import find_parts
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from tests.support.laws.subject import PLAIN, Subject, strip_model


def _uses_sessions(program: Program, promise: Promise) -> bool:
    return any(part.uses_sessions for part in find_parts(program, promise))


#: The warnings that a guarantee may hold wrongly, each with the guarantees that it covers.
_WARNINGS: dict[str, Callable[[Program, Promise], bool]] = {
    "D853": _uses_sessions,  # a client of several waiting actions has several sessions
}


def find_excuse(subject: Subject, name: str, before: str, after: str, *, held: bool) -> str | None:
    """Return what explains that a property `held` only before a rewrite, or holds only after it.

    A warning counts only for the text in which the property holds, since a user would rely on that verdict.
    """
    job = subject.load(before if held else after)
    program = program_of(job)
    promise = next((one for one in program.promises if name in one.list_names()), None)
    if promise is None:
        return None
    codes = {code for code, covers in _WARNINGS.items() if covers(program, promise)}
    warnings = check(strip_model(job), PLAIN).warnings if codes else ()
    return next((f"warning {one.code}" for one in warnings if one.code in codes), None)
