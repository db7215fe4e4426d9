"""The warnings and doubts that need no search.

A command prints them first, since a search may take long, and its counterexamples may make no sense without
them. The report lists them again with the others, so the results are cached.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, refuse_errors
from dsmc.base.frozen import replace
from dsmc.frontend.allowances import apply_allowances, check_allowed_codes
from dsmc.frontend.compile import unchosen
from dsmc.frontend.hints import warn_of_comments
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.servers import locate_servers
from dsmc.frontend.pitfalls import list_suspects
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion.interference import warn_of_interference
from dsmc.frontend.typecheck.instance import Instance, cache_per_instance
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.warnings import warnings_of


def list_static_warnings(job: Job) -> Iterator[Diagnostic]:
    """Yield the warnings and doubts that follow from the text of a model, the cheap ones first."""
    yield from _check_text(job.files, job.instance)
    suspects = _find_suspects(job.files, job.instance)
    yield from apply_allowances(one.warning for one in suspects if not _needs_evidence(one))


def refuse_static_doubts(job: Job) -> None:
    """Raise `Mistakes` with the doubts that need no search, for a tool that runs no check."""
    refuse_errors(list_static_warnings(job))


def list_unconfirmed_suspects(job: Job) -> list[Suspect]:
    """Return the pitfalls that only a search can confirm, unless an `allow` accepts them."""
    suspects = []
    for suspect in filter(_needs_evidence, _find_suspects(job.files, job.instance)):
        for warning in apply_allowances([suspect.warning]):
            suspects.append(replace(suspect, warning=warning))
    return suspects


def list_suspected(job: Job) -> list[Diagnostic]:
    """Return the diagnostics of all pitfalls, whether or not they are confirmed or accepted."""
    from dsmc.frontend.pitfalls.sessions import list_splits

    suspected = [suspect.warning for suspect in _find_suspects(job.files, job.instance)]
    return suspected + list_splits(procs(unchosen(job)))


def estimate_warnings(job: Job) -> tuple[Diagnostic, ...]:
    """Return what an editor shows. A pitfall that is likely, but needs a search, is only a warning there."""
    found = list(list_static_warnings(job))
    for suspect in list_unconfirmed_suspects(job):
        if suspect.is_estimated:
            found.append(replace(suspect.warning, is_advisory=True))
    return tuple(sorted(dict.fromkeys(found), key=lambda diagnostic: diagnostic.order))


def _needs_evidence(suspect: Suspect) -> bool:
    return suspect.situation is not None or suspect.safe_form is not None


@cache_per_instance
def _check_text(files: tuple[Parsed, ...], instance: Instance) -> tuple[Diagnostic, ...]:
    warnings = (*warnings_of(files, instance), *check_allowed_codes(files))
    if check_spec(files, instance).program is None:
        return warnings
    return (*warnings, *warn_of_comments(files, instance), *warn_of_interference(files, instance))


@cache_per_instance
def _find_suspects(files: tuple[Parsed, ...], instance: Instance) -> tuple[Suspect, ...]:
    program = check_spec(files, instance).program
    return tuple(list_suspects(locate_servers(program))) if program else ()
