"""Lets a symbolic plan search the system with a delay step, and translates its results back into ticks.

With ticks of a millisecond, a timeout of an hour is 3,600,000 steps away. A *delay step* passes an unknown
amount of time at once, up to the next deadline (see `reduce.delays`).
"""

from __future__ import annotations

from contextlib import suppress

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.caching import cached_property
from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger, RunFound, record_stop
from dsmc.checker.plan.query import Query
from dsmc.engine.outcome import Run
from dsmc.engine.progress import Progress
from dsmc.engine.stop import Cause, Stop
from dsmc.reduce.delays.step import add_long_delays
from dsmc.traces.runs.steps import ReplayError

DELAYS = MethodNote(
    "durations are long, so one step of the search passes any time up to the next deadline"
)
_FAULTY_DELAY_STEP = Stop(Cause.FAILED_AUDIT, detail="its delay step differs from the ticks")


class Delays:
    """`machine` is the one to search for a query. Unless that has a delay step, nothing is translated."""

    def __init__(self, original: PythonMachine, query: Query) -> None:
        is_wanted = query.facts.has_delays and query.config.engine == "symbolic"
        delayed = add_long_delays(original.system) if is_wanted else None
        self._original = original
        self._is_audited = query.policy.audits
        self.machine = build_machine(delayed) if delayed else original
        self._restored: dict[Run, Run | None] = {}

    @overtime()  # the verdicts would be lost
    def restore(self, found: SearchOutcome) -> SearchOutcome:
        """Translate the outcome of a search with delay steps into the original, where time passes in ticks.

        A run with few delay steps may have many ticks, so it is not known to be the shortest. If a run does
        not replay, or the audit of the delay step fails, all proofs are withdrawn.
        """
        if self.machine is self._original:
            return found
        ledger = found.ledger
        runs = found.ledger.runs
        restored = {
            number: RunFound(ticked, shortest=run.length < 1, note=ledger.get_run_note(number))
            for number, run in runs.items()
            if (ticked := self._restore_run(run))
        }
        has_false_run = len(restored) < len(runs)
        if has_false_run or (ledger.proved and not self._passes_audit):
            # The delay step is faulty, so only the runs that did replay are kept.
            statistics = replace(found.statistics, complete=False, stopped=_FAULTY_DELAY_STEP)
            found = SearchOutcome(record_stop(ledger.entries, _FAULTY_DELAY_STEP), statistics)
        ledger = Ledger({**found.ledger.entries, **restored})
        return replace(found, ledger=ledger, notes=(*found.notes, DELAYS))

    def restore_progress(self, now: Progress) -> Progress:
        """Return a report of progress whose runs are those of the original."""
        find_delayed = now.find_run
        if self.machine is self._original or find_delayed is None:
            return now

        def find_run(number: int) -> Run | None:
            run = find_delayed(number)
            return self._restore_run(run) if run else None

        return replace(now, find_run=find_run)

    def _restore_run(self, run: Run) -> Run | None:
        """Expand the delay steps of a run into ticks, once for each run. None if it does not replay."""
        from dsmc.traces.lifting.delays import restore_ticks

        if run not in self._restored:
            restored = None
            with suppress(ReplayError):
                restored = restore_ticks(self._original, run)
            self._restored[run] = restored
        return self._restored[run]

    @cached_property
    def _passes_audit(self) -> bool:
        """Whether the delay step could take each single tick that the audit has tried, or audits are off."""
        from dsmc.checker.audit.delays import has_every_tick

        return not self._is_audited or has_every_tick(self._original)
