"""Warns of threads that are inferred to be punctual, although no run reaches any of their waits.

Punctuality removes runs, so a `sleep` that never runs could hide a race. Each inferred thread gets a witness.
The check's survey usually finds them all, and a search decides the rest.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.checker.coverage.probing import add_wait_witnesses, list_inferred_threads
from dsmc.checker.nested import CheckContext, run_nested
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.results import Result
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.variants import derive

if TYPE_CHECKING:
    from dsmc.frontend.lower.flow.punctual import PunctualThread

#: The answer that is cached. Warnings are not, because they refer to places in the source.
_ALL_REACHED = "all"
_ADVICE = "write `punctual` or `not punctual` before it, or before the handler of its callback"


def examine_waits(check: CheckContext, *, is_relied_on: bool) -> list[Diagnostic]:
    """Warn of each thread that is taken to be punctual because of a `sleep` or timeout that no run reaches.

    No time passes between a punctual thread's steps, which removes runs and may hide a race. If the search is
    inconclusive, there is a warning only if a proof relies on that (`is_relied_on`).
    """
    threads = _find_inferred(check.job)
    if not threads:
        return []
    key = ""
    if check.cache:
        from dsmc.checker.cache.key import key_of

        program = derive(check.job, properties=()).program
        key = key_of("waits", program, check.options.limits.states)
        if check.cache.answers.get(key) == _ALL_REACHED:
            return []
    missed: list[Result] = []
    with suppress(Mistakes):  # the command reports the errors of a model itself
        is_reached = check.ask_survey(threads)
        missed = _search(check, [name for name in threads if not is_reached.get(name)])
        if check.cache and not missed:
            check.cache.answers.put(key, _ALL_REACHED)

    warnings = []
    for witness in missed:
        if witness.verdict is Verdict.VIOLATED:  # no run reaches a wait
            warnings.append(_warn_unreached(threads[witness.name]))
        elif is_relied_on:
            warnings.append(_warn_undecided(threads[witness.name], witness.note))
    return warnings


def list_unexamined_waits(job: Job, reason: str) -> list[Diagnostic]:
    """Return the warnings that are due if `examine_waits` could not finish."""
    return [_warn_undecided(thread, reason) for thread in _find_inferred(job).values()]


def _find_inferred(job: Job) -> Mapping[str, PunctualThread]:
    """Return the threads that are punctual without a declaration, by the names of their witnesses."""
    with suppress(Mistakes):
        return list_inferred_threads(unchosen(job))
    return {}  # the spec has errors, which the command reports itself


def _search(check: CheckContext, names: Sequence[str]) -> list[Result]:
    """Search for runs in which the named threads reach a wait. Return the results for which none is found."""
    if not names:
        return []
    variant = derive(check.job, properties=names, rewrite=partial(add_wait_witnesses, names))
    results = run_nested(check, ProgramVariant.compile(variant), CheckPurpose.WAITS).results
    return [
        result for result in results if result.name in names and result.verdict is not Verdict.HOLDS
    ]


def _name(thread: PunctualThread) -> str:
    return ".".join(filter(None, (thread.role.name, thread.name)))


def _warn_unreached(thread: PunctualThread) -> Diagnostic:
    return Diagnostic(
        "D845",
        f"`{_name(thread)}` is taken to be punctual, but no run reaches its `sleep` or `timeout after`",
        thread.process.span,
        "no time passes between the steps of this thread, which may hide a race",
        _ADVICE,
    )


def _warn_undecided(thread: PunctualThread, reason: str) -> Diagnostic:
    return Diagnostic(
        "D846",
        f"`{_name(thread)}` is taken to be punctual, but it is unknown whether a run reaches its"
        f" `sleep` or `timeout after` ({reason})",
        thread.process.span,
        "the verdicts assume that no time passes between the steps of this thread",
        _ADVICE,
    )
