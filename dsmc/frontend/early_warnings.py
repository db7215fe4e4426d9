"""The warnings to print before a search, because its counterexamples make no sense without them."""

from __future__ import annotations

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.program import check_spec


def list_early_warnings(job: Job) -> list[Diagnostic]:
    """Return the warnings about events that belong to another saga or session than they seem to."""
    program = check_spec(job.files, job.instance).program
    if program is None or not program.histories:
        return []

    from dsmc.frontend.lower.procs import procs
    from dsmc.frontend.pitfalls.threads import check_sessions

    return list(check_sessions(procs(program)))
