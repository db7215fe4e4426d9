"""Checks a job without the warnings and the fault analysis, for tests of what a spec means."""

from __future__ import annotations

from typing import Any

from dsmc.checker.api import Options, Report, check_program, program_of
from dsmc.frontend.project import Job

#: The parts of a report that do not depend on the omitted work.
_KNOWN = frozenset({"job", "omitted", "result", "results", "statistics", "surprises", "system"})


class Verdicts:
    """A report that refuses to show what it lacks, so that no test of a warning passes by default."""

    def __init__(self, report: Report) -> None:
        self._report = report

    def __getattr__(self, name: str) -> Any:
        if name not in _KNOWN:
            raise AttributeError(f"`{name}` needs a full check: use the fixture `explained`")
        return getattr(self._report, name)

    def __repr__(self) -> str:
        return repr(self._report)


def find_verdicts(job: Job, options: Options) -> Verdicts:
    """Decide the properties of a job. Raises `Mistakes`."""
    return Verdicts(check_program(job, program_of(job), options))
