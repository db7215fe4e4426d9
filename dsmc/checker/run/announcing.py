"""Passes on each verdict of a check as soon as it is final.

A run is final once the validator accepts it and it does not depend on merged messages, although a
later search may find a shorter one. Its verdict is announced at once, so that no limit can lose it, and
again when the run is minimised and explained. A proof is final when the search plan says so.
Announced results are built from a ledger in the same way as those of the report.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime, overtime
from dsmc.base.phases import phase
from dsmc.base.work import meter_apart
from dsmc.checker.findings import Findings, SearchOutcome, skip_search
from dsmc.checker.known import KnownResults
from dsmc.checker.ledger import Ledger, VariantRelation, is_witness, record_runs
from dsmc.checker.options import Options
from dsmc.checker.results import Result
from dsmc.checker.subject import Subject
from dsmc.checker.verdicts import Evidence, build_results
from dsmc.engine.outcome import NOT_TOLD, Run
from dsmc.engine.progress import Progress
from dsmc.engine.stop import catch_stop
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.ir import system as y
from dsmc.traces.runs.steps import ReplayError

Listener: TypeAlias = Callable[[Result], None]


class Announcer:
    """Collects the runs that the searches of one variant find, and replays them.

    It announces the results for which `is_valid` says that they carry over to the original program.
    A side check announces proofs only together with one that it has no range error. Otherwise an
    error that the main search finds later could void them.

    If nobody waits for verdicts, it takes from a running search only the runs that exceed `CALLS`. Such a run
    restarts the check (see `endless_calls`), and the search that has found it might never end.
    """

    def __init__(
        self,
        target: Subject,
        options: Options,
        known: KnownResults,
        notice: Callable[[str], None],
        is_valid: Callable[[Result], bool],
        is_side_check: bool = False,
    ) -> None:
        self._is_side_check = is_side_check
        self._target = target
        self._options = options
        self._known = known
        self._notice = notice
        self._is_valid = is_valid
        self._properties = target.system.properties  # without the probes
        self._shown = {
            number
            for number, prop in enumerate(self._properties)
            if prop.name not in known.shared_readings
        }
        #: The properties whose runs are announced while the searches go on.
        self.followed = {
            number
            for number, prop in enumerate(self._properties)
            if number in self._shown
            and (known.has_listener or known.on_verdict or limits_calls(prop))
        }
        #: Receives the number of a property whose counterexample is not one of the user's program.
        self.on_spurious: Callable[[int], None] = lambda _: None
        self._ledger = Ledger()
        #: The properties whose runs were already fetched from a search.
        self._fetched: set[int] = set()
        self._pending: dict[int, Run] = {}
        #: The runs whose traces were announced.
        self._explained: dict[int, Run] = {}
        #: The evidence for the announced verdicts, which a later stop must not take back.
        self.announced = Ledger()

    def add(self, ledger: Ledger) -> None:
        """Queue the runs of a search for announcement. Its proofs are ignored, as they may be retracted."""
        self._ledger += ledger.select(ledger.runs)
        self._fetched.update(ledger.runs)
        for number, run in ledger.runs.items():
            if number in self.followed and run is not NOT_TOLD:
                self._pending[number] = run

    @meter_apart()  # it is no work of the search
    def watch(self, now: Progress) -> None:
        """Announce what a running search has found so far.

        Each newly decided property has its run fetched once, because the engine must reconstruct it.
        """
        if now.find_run is not None:
            for number in sorted(now.decided - self._fetched):
                if number in self.followed and (run := now.find_run(number)):
                    self._pending[number] = run
                self._fetched.add(number)
        self.announce_runs()

    def announce_reductions(self) -> None:
        """Tell the check, once, that its first attempt was too short."""
        listener = self._known.before_reductions
        self._known.before_reductions = None
        if listener:
            listener()

    def announce_verdicts(self, runs: Mapping[int, Run]) -> None:
        """Validate runs, and announce their verdicts without traces.

        Building a trace can take long. Announced first, the verdict survives a limit that is reached
        meanwhile. Probes and shared readings are skipped.
        """
        for number in sorted(runs.keys() - self.announced.entries.keys()):
            is_run_built = runs[number] is not NOT_TOLD
            if number not in self._shown or not is_run_built:
                continue
            is_spurious = False
            # The replay may overrun the time limit. A run that fails it is simply not announced.
            with catch_stop(self._notice), overtime(), suppress(ReplayError):
                found = skip_search().add(record_runs({number: runs[number]}))
                evidence = Evidence(self._target, Findings(found), self._options)
                result = evidence.judge_unexplained(number)
                if result.is_unexplained and self._carries_over(result, evidence, number):
                    self._publish(result, evidence.conclude([number]), evidence)
                else:
                    is_spurious = not is_witness(self._properties[number])
            if is_spurious:
                self.on_spurious(number)

    def _carries_over(self, result: Result, evidence: Evidence, number: int) -> bool:
        """Return whether a run of the searched variant is also a run of the user's program.

        The trace is costly, so it is built only if the bare result does not show that.
        """
        if self._is_valid(result):
            return True
        return self._is_valid(replace(result, trace=evidence.find_trace(number), note=""))

    @meter_apart()
    def announce_runs(self) -> None:
        """Announce the runs that were queued since the last call.

        All verdicts come first. Each run is then minimised, and announced again with its trace.
        """
        machine = self._target.machine
        self.announce_verdicts(self._pending)
        if not self._known.has_listener:
            self._pending = {
                n: run for n, run in self._pending.items() if limits_calls(self._properties[n])
            }
        with catch_stop(self._notice):  # a stop must not discard the results of the plan
            for number in sorted(self._pending):
                run = self._pending.pop(number)
                if number in self._explained:
                    continue
                with phase("replaying a counterexample"), no_overtime(), suppress(ReplayError):
                    if self._options.minimise and not is_witness(self._properties[number]):
                        from dsmc.traces.minimal import minimal

                        run = minimal(machine, number, run).run
                    self._announce(skip_search().add(record_runs({number: run})), number)

    def adopt_minimised(self, found: Findings) -> Findings:
        """Put the announced runs, which were minimised, in place of those in `found` that are no shorter.

        This is for a check that was stopped before it could minimise its final runs.
        """
        ledger = found.outcome.ledger
        runs = {
            number: run
            for number, run in self._explained.items()
            if number in ledger.runs and run.length <= ledger.runs[number].length
        }
        return replace(found, outcome=replace(found.outcome, ledger=ledger.with_runs(runs)))

    def announce_proofs(self, found: SearchOutcome) -> None:
        """Announce the properties that an outcome has proved, unless a later stage may withdraw the proof.

        Temporal properties wait for the end of the check. So do `never stuck` and the guarantees of mirrors,
        which also need the search for stuck states.
        """
        if not self._known.has_listener:
            return
        self.add(found.ledger)
        found = found.add(self._ledger)
        if self._is_side_check and self._target.machine.error not in found.ledger.proved:
            return  # a range error that the main search finds later could void its proofs
        with catch_stop(self._notice):
            for number, prop in enumerate(self._properties):
                if y.awaits_mirrors(self._target.system, prop):
                    continue
                is_final = not (isinstance(prop, y.Temporal) or y.is_never_stuck(prop))
                if number in found.ledger.proved and is_final:
                    self._announce(found, number)

    def _announce(self, found: SearchOutcome, number: int) -> None:
        """Announce the result for a property, with its trace, if the outcome decides it.

        Results that are valid only for the searched variant, and not for the user's program, are withheld.
        """
        evidence = Evidence(self._target, Findings(found), self._options)
        ledger = evidence.conclude([number])
        if ledger.open:
            return
        for result in filter(self._is_valid, build_results(ledger, evidence)):
            self._explained |= ledger.runs
            # A later search may still find a shorter run.
            self._publish(replace(result, shortest=number not in ledger.runs), ledger, evidence)

    def _publish(self, result: Result, ledger: Ledger, evidence: Evidence) -> None:
        """Hand a result to the listener, and keep its evidence in case the check is stopped later."""
        entry = ledger.transfer(VariantRelation.SAME_PROGRAM, evidence, evidence.system)
        self.announced = Ledger({**self.announced.entries, **entry.entries})
        self._known.add(result)
