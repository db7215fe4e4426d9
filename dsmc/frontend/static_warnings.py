"""The warnings that need no search.

A command prints them first, since a search may take long, and its counterexamples may make no sense without
them. The report lists them again with the other warnings, so the results are cached.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.hints import warn_of_comments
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
    """Yield the warnings that follow from the text of a model, the cheap ones first."""
    yield from _check_text(job.files, job.instance)
    for suspect in _find_suspects(job.files, job.instance):
        if not _needs_evidence(suspect):
            yield suspect.warning


def list_unconfirmed_suspects(job: Job) -> list[Suspect]:
    """Return the pitfalls that only a search can confirm."""
    return list(filter(_needs_evidence, _find_suspects(job.files, job.instance)))


def _needs_evidence(suspect: Suspect) -> bool:
    return suspect.situation is not None or suspect.safe_form is not None


@cache_per_instance
def _check_text(files: tuple[Parsed, ...], instance: Instance) -> tuple[Diagnostic, ...]:
    warnings = warnings_of(files, instance)
    if check_spec(files, instance).program is None:
        return warnings
    return (*warnings, *warn_of_comments(files, instance), *warn_of_interference(files, instance))


@cache_per_instance
def _find_suspects(files: tuple[Parsed, ...], instance: Instance) -> tuple[Suspect, ...]:
    program = check_spec(files, instance).program
    return tuple(list_suspects(locate_servers(program))) if program else ()
