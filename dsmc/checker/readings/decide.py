"""Gives each reading a result, with as few searches as possible."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime, overtime
from dsmc.base.phases import phase
from dsmc.checker.expectations import is_accepted
from dsmc.checker.limited import enforce_limits
from dsmc.checker.nested import CheckContext, CheckPurpose, run_nested
from dsmc.checker.options import Report
from dsmc.checker.readings.rows import add_excuses
from dsmc.checker.results import Result
from dsmc.checker.review.loop import catch_failed_review
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import find_named_result, find_worst, has_counterexample, rename_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import INTERRUPTED
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import has_quiescent_part, list_properties, write_guarantee
from dsmc.frontend.lower.analyses.topology import find_topology
from dsmc.frontend.readings import StatedReading, find_all_readings, is_excused
from dsmc.frontend.variants import JobVariant, derive
from dsmc.histories.declarations.model import Premise
from dsmc.ir.history import STUCK, ProgressForm, Promise

_Readings = Sequence[StatedReading]


@overtime()  # the time limit must not discard the verdicts between its searches
def add_readings(check: CheckContext, variant: JobVariant, report: Report) -> Report:
    """Decide the readings of what holds in the `report` on a variant, and return it with their results.

    A limit, Ctrl-C or a bug in dsmc makes a reading unknown, and keeps all other results.
    """
    if not report.is_compiled or not any(map(_is_proved, report.results)):
        return report
    readings = list_readings(variant)
    if not readings:
        return report

    options = check.find_options_left()
    options = replace(options, limits=replace(options.limits, enough=frozenset()))
    runner = Runner(options.limits, check.runner.watch, check.runner.countdown)
    if report.interrupted:
        runner.notice(INTERRUPTED)
    check = replace(check, options=options, runner=runner)

    decider = _Decider(check.learn_from(report.statistics, report.shortcut), variant, report)
    decider.decide_all(readings)
    report = add_excuses(replace(decider.report, readings=tuple(decider.decided.values())))
    return replace(runner.add_log(report), interrupted=runner.interrupted)


def list_readings(variant: JobVariant) -> list[StatedReading]:
    """Return the readings of a variant's properties, including those that it does not select.

    An analysis that adds a guarantee tries the stricter guarantees itself. So only the readings that it has
    no other way to check are listed for that one: stuck states, and those of `available`.
    """
    declared = {promise.property for promise in unchosen(variant.job).promises}
    added = [promise for promise in variant.guarantees if promise.property not in declared]
    tried = {promise.property for promise in added if promise.guarantee != "available"}
    readings = find_all_readings(replace(variant, properties=None).program)
    return [stated for stated in readings if stated.word == STUCK or stated.owner not in tried]


def _is_proved(result: Result) -> bool:
    """A search that examines only some runs has a word of its `own` instead of "holds"."""
    return result.verdict is Verdict.HOLDS and not result.own


class _Decider:
    """The searches for the readings of one report."""

    def __init__(self, check: CheckContext, variant: JobVariant, report: Report) -> None:
        self._check = check
        self._variant = variant
        self._program = replace(variant, properties=None).program
        self.report = report
        #: The results so far, by the names of the readings.
        self.decided: dict[str, Result] = {}
        #: The parts of readings that the main search has decided, and those that are never stuck.
        self._shared = {result.name: result for result in report.shared_results}
        self._never_stuck: set[str] = set()
        #: The properties and readings that hold, so that their own readings are due.
        self._holding = {result.name for result in report.results if _is_proved(result)}

    def decide_all(self, readings: _Readings) -> None:
        """Decide stuck states, then take what the main search has decided, and last search for the rest.

        A reading whose weaker form is violated gets no result, because one run explains both.
        """
        stuck = [stated for stated in readings if stated.word == STUCK]
        others = [stated for stated in readings if stated.word != STUCK]
        # A violation comes first, since it limits the work on the rest.
        self._record_shared(
            stated for stated in others if self._get_shared_verdict(stated) is Verdict.VIOLATED
        )
        holding = [stated for stated in others if self._get_shared_verdict(stated) is Verdict.HOLDS]
        self._decide_stuck_states(self._list_due(stuck), self._list_due(holding))
        self._record_shared(filter(self._needs_no_search, others))

        # Each gets its own system, since one reading could prevent the reductions that another needs.
        for stated in sorted(others, key=lambda stated: not stated.can_share):
            if due := self._list_due([stated]):
                self._record(due, self._run_limited(self._search_alone, due))

    def _record_shared(self, readings: Iterable[StatedReading]) -> None:
        due = self._list_due(list(readings))
        self._record(due, list(filter(None, map(self._get_shared_result, due))))

    def _get_shared_result(self, stated: StatedReading) -> Result | None:
        """Return what the main search has decided about a reading, which leaves out stuck states."""
        assert stated.promise is not None
        parts = [self._shared.get(name) for name in list_properties(self._program, stated.promise)]
        for part in parts:
            if part is None or part.verdict is Verdict.VIOLATED:
                # A seeming half transaction may have a shape that the sample has missed.
                return part if stated.can_share else None
        return parts[0]

    def _get_shared_verdict(self, stated: StatedReading) -> Verdict:
        result = self._get_shared_result(stated)
        return result.verdict if result else Verdict.UNKNOWN

    def _needs_no_search(self, stated: StatedReading) -> bool:
        """Return whether a shared reading is violated, or also proved for runs that never come to rest."""
        verdict = self._get_shared_verdict(stated)
        if verdict is not Verdict.HOLDS:
            return verdict is Verdict.VIOLATED
        forbids_stuck_states = self._choose_progress(stated).progress is ProgressForm.NEVER_STUCK
        return not forbids_stuck_states or stated.name in self._never_stuck

    def _decide_stuck_states(self, stuck: _Readings, shared: _Readings) -> None:
        """Decide the readings about stuck states. Their search also serves the `shared` readings."""
        promises = map(self._choose_progress, shared)
        further = [promise for promise in promises if promise.progress is ProgressForm.NEVER_STUCK]

        def search(readings: _Readings) -> list[Result]:
            from dsmc.checker.readings.stuck import decide_stuck_states

            found = decide_stuck_states(self._check, self._variant, self.report, readings, further)
            self.report = found.report
            self._never_stuck = found.never_stuck
            return found.results

        if stuck or further:
            self._record(stuck, self._run_limited(search, stuck))

    def _record(self, readings: _Readings, results: list[Result]) -> None:
        for stated, result in zip(readings, results, strict=True):
            if not self._holding.issuperset(stated.requires):
                continue
            result = replace(rename_result(result, stated.name), reading=result.reading or stated)
            self.decided[stated.name] = result
            if result.verdict is Verdict.HOLDS:
                self._holding.add(stated.name)
            elif self._check.known:
                self._check.known.add(result)

    def _list_due(self, readings: _Readings) -> list[StatedReading]:
        """Return the undecided readings whose weaker forms hold, or are among these."""
        results = (*self.report.results, *self.decided.values())
        if self._check.options.first and has_counterexample(results):
            return []
        due: dict[str, StatedReading] = {}
        for stated in readings:
            is_settled = any(is_accepted(self.report.job, weaker) for weaker in stated.weaker)
            is_open = stated.name not in self.decided and not is_settled
            if is_open and self._holding.union(due).issuperset(stated.requires):
                due.setdefault(stated.name, stated)
        return list(due.values())

    def _run_limited(
        self, search: Callable[[_Readings], list[Result]], readings: _Readings
    ) -> list[Result]:
        """Run a search in the time that is left. If it does not end, all its readings are unknown."""
        runner = self._check.runner
        with (
            catch_failed_review("the check of an extra property", runner.notice) as caught,
            enforce_limits(self._check.find_options_left().limits),
            phase("checking stricter forms of what holds"),
            no_overtime(),
        ):
            runner.raise_if_stopped()
            try:
                return search(readings)
            except Mistakes as mistakes:  # a further observer may exceed a limit of the language
                caught.reason = mistakes.diagnostics[0].message
        return [
            Result(stated.placeholder, Verdict.UNKNOWN, note=caught.reason) for stated in readings
        ]

    def _search_alone(self, readings: _Readings) -> list[Result]:
        (stated,) = readings
        promise = stated.promise
        assert promise is not None
        match stated.reading.premise:
            case Premise.HEALING:
                variant, faults = self._stop_healing(promise)
                result = self._check_guarantee(variant, promise)
                stated = replace(stated, statement=f"faults {{ {faults} }}")
                note = f"with `{stated.statement}`" if result.trace else result.note
                return [replace(result, reading=stated, note=note)]
            case Premise.UNNAMED_KEYS:
                from dsmc.checker.readings.half_transactions import find_half_transaction

                check = partial(self._check_guarantee, self._variant)
                return [find_half_transaction(self._variant.job, promise, check)]

        promise = self._choose_progress(stated)
        result = self._check_guarantee(self._variant, promise)
        is_stuck = result.trace is not None and result.trace.loop is not None
        statement = write_guarantee(promise) if is_stuck else stated.statement
        return [replace(result, reading=replace(stated, statement=statement))]

    def _choose_progress(self, stated: StatedReading) -> Promise:
        """Return the guarantee of a reading. It forbids stuck states, unless its owner has some already."""
        promise = stated.promise
        assert promise is not None
        if stated.reading.premise is Premise.UNNAMED_KEYS:
            return promise  # it judges only the rows at rest
        failed = (r.reading for r in self.decided.values() if r.verdict is not Verdict.HOLDS)
        stuck_owners = {other.owner for other in failed if other and other.word == STUCK}
        has_stuck_run = stated.owner in stuck_owners or is_excused(
            self._program, stated.owner, STUCK
        )
        if has_stuck_run or not has_quiescent_part(self._program, promise):
            return promise
        return replace(promise, progress=ProgressForm.NEVER_STUCK)

    def _stop_healing(self, promise: Promise) -> tuple[JobVariant, str]:
        """Return the variant in which a partition may last forever, and its faults as text."""
        from dsmc.checker.inputs.partitions import find_partitions

        # As in `dsmc cap`, each client keeps a server. Otherwise no design would be available.
        job = self._variant.job
        topology = find_topology(self._program, [promise.history])
        faults = find_partitions(job, self._program, topology).build_faults(heals=False)
        lasting = derive(job, faults=[*faults.others, *faults.partitions])
        return replace(self._variant, job=lasting.job), faults.text

    def _check_guarantee(self, variant: JobVariant, promise: Promise) -> Result:
        """Check a guarantee in a system of its own, and return the worst result of its parts."""
        parts = list_properties(self._program, promise)
        variant = derive(
            variant.job, properties=parts, guarantees=[promise], rewrite=variant.rewrite
        )
        report = run_nested(self._check, ProgramVariant.compile(variant), CheckPurpose.READINGS)
        return find_worst(find_named_result(report, name) for name in parts)
