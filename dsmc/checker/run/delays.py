"""Lets a symbolic plan search the system with a delay step, and translates its runs back into ticks."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.wide import build_machine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import Outcome
from dsmc.checker.plan.requests import Query
from dsmc.engine.outcome import Run
from dsmc.engine.progress import Progress
from dsmc.reduce.delays.step import add_long_delays

DELAYS = "durations are long, so one step of the search passes any time up to the next deadline"


class Delays:
    """`machine` is the one to search for a query. Unless that has a delay step, nothing is translated."""

    def __init__(self, original: PythonMachine, query: Query) -> None:
        is_wanted = query.has_delays and query.config.engine == "symbolic"
        delayed = add_long_delays(original.system) if is_wanted else None
        self._original = original
        self.machine = build_machine(delayed) if delayed else original
        self._restored: dict[Run, Run] = {}

    def restore(self, found: Outcome) -> Outcome:
        """Return an outcome in the terms of the original. A run of few steps may have many ticks."""
        if self.machine is self._original:
            return found
        entries = found.ledger.entries
        runs = {
            number: replace(entries[number], run=self._restore_run(run), shortest=not run.states)
            for number, run in found.ledger.runs.items()
        }
        ledger = replace(found.ledger, entries={**entries, **runs})
        return replace(found, ledger=ledger, notes=(*found.notes, DELAYS))

    def restore_progress(self, now: Progress) -> Progress:
        """Return a report of progress whose runs are those of the original."""
        if self.machine is self._original or (find_run := now.find_run) is None:
            return now
        return replace(now, find_run=lambda n: (run := find_run(n)) and self._restore_run(run))

    @overtime()  # the run would be lost
    def _restore_run(self, run: Run) -> Run:
        from dsmc.traces.lifting.delays import restore_ticks

        if run not in self._restored:
            self._restored[run] = restore_ticks(self._original, run)
        return self._restored[run]
