"""The results that a check has announced, which its report keeps wherever the check is stopped."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import replace
from dsmc.checker.expectations import unexpected
from dsmc.checker.options import Report
from dsmc.checker.results import Result, Surprise
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import cause_of
from dsmc.ir.system import NoError, System


class KnownResults:
    """Records the compiled system and the results of a check, and passes them on."""

    def __init__(
        self, announce: Callable[[Result], None] | None, on_compiled: Callable[[System], None]
    ) -> None:
        self._announce, self._on_compiled = announce, on_compiled
        self._system: System | None = None
        self._results: dict[str, Result] = {}

    def begin(self, system: System) -> None:
        """Record the system whose properties are checked."""
        self._system = system
        self._on_compiled(system)

    def add(self, result: Result) -> None:
        """Record a final result."""
        if result.verdict is not Verdict.UNKNOWN:
            self._results[result.name] = result
        if self._announce:
            self._announce(result)

    def restore(self, report: Report) -> Report:
        """Put back the results that a limit or an interrupt made a later phase discard."""
        listed = {result.name: result for result in report.results}
        stop = report.statistics.stopped
        lost = {
            name: result
            for name, result in self._results.items()
            if name not in listed or listed[name].verdict is Verdict.UNKNOWN
            if result.trace or cause_of(listed[name].note if name in listed else stop)
        }
        if self._system is None or not lost:
            return report
        # A check that was abandoned as a whole lists only the properties that have a written name.
        added = {
            prop.name: Result(prop, Verdict.UNKNOWN, note=stop)
            for prop in self._system.properties
            if prop.name not in listed and not isinstance(prop, NoError)
        } | lost
        every = listed | added
        results = tuple(every[p.name] for p in self._system.properties if p.name in every)
        kept = {"", *(result.name for result in results)}.difference(added)
        surprises = [one for one in report.surprises if one.property in kept]
        surprises += unexpected(report.job, tuple(added.values()))
        if stop and not report.statistics.states:  # range errors, counts and coverage are open
            surprises.append(Surprise("the check finishes", stop, unknown=True))
        return replace(report, system=self._system, results=results, surprises=tuple(surprises))
