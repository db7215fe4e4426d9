"""Adds further counterexamples to the results of a check.

The verdicts are final by then, and nothing here is cached. A limit costs only the further runs, and the
claim that there are no more.
"""

from __future__ import annotations

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import SHORT_OVERTIME, overtime, require_time
from dsmc.base.phases import phase
from dsmc.checker.details import Kind
from dsmc.checker.explanations.kinds.blame import Conditional
from dsmc.checker.explanations.kinds.finding import Finder, classify_trace
from dsmc.checker.fault_analysis import Answer, needs
from dsmc.checker.ledger import match_properties
from dsmc.checker.limited import enforce_limits
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Counterexample, KindResult, Result
from dsmc.checker.run.runner import Runner
from dsmc.checker.tracing.trace_building import record_run
from dsmc.checker.verdicts import add_details, judge_run
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED, catch_stop
from dsmc.frontend.variants import JobVariant, derive
from dsmc.ir import system as y
from dsmc.traces.model import Trace

#: The work of a search (see `base.work`), unless the user limits its states or time.
_WORK = 20.0
_SAFETY = Conditional | y.Assertion | y.NoDeadlock | y.NoError
_NO_CULPRIT = "runs that no statement can be blamed for all count as one"


def add_counterexamples(report: Report, options: Options, watch: Watcher | None) -> Report:
    """Return a report in which each violated safety property has runs of different kinds."""
    runner = Runner(options.limits, watch)
    if report.interrupted:
        runner.notice(INTERRUPTED)
    check = CheckContext(report.job, options, runner, statistics=report.statistics)

    results = []
    for result in report.results:
        if result.verdict is not Verdict.VIOLATED:
            results.append(result)
        elif not isinstance(result.prop, _SAFETY):
            results.append(replace(result, kinds_doubt="it is not a safety property"))
        elif result.shown is None:
            results.append(replace(result, kinds_doubt="the first violation has no trace"))
        else:
            results.append(_Collector(check, result, result.shown).collect())
    report = add_details(report, tuple(results))
    return replace(runner.add_log(report), interrupted=runner.interrupted)


class _Collector:
    """Gathers the counterexamples of one property."""

    def __init__(self, check: CheckContext, result: Result, first: Trace) -> None:
        self._check = check
        self._result = result
        self._first = first
        self._first_kind = classify_trace(result.prop, first)
        self._others: dict[Kind, Trace] = {}
        self._has_more_kinds = False

    def collect(self) -> Result:
        """Return the result with its counterexamples, and with what is known of further ones."""
        runner = self._check.runner
        doubt = ""
        with (
            catch_stop(runner.notice) as caught,
            enforce_limits(self._check.options.limits.with_left(runner.seconds_left())),
            phase(f"looking for other violations of {self._result.name}"),
        ):
            runner.raise_if_stopped()
            require_time()
            try:
                doubt = self._search()
            except Mistakes as mistakes:  # the added code may exceed a limit of the language
                doubt = mistakes.diagnostics[0].message
        self._add_clauses()

        found = [Counterexample(self._first_kind, self._first)]
        found += map(Counterexample._make, self._others.items())
        result = replace(self._result, counterexamples=tuple(found))
        if self._has_more_kinds:
            return replace(result, has_more_kinds=True)
        if doubt := caught.reason or doubt:
            return replace(result, kinds_doubt=doubt)
        has_blameless_run = any(kind == Kind() for kind, _ in found)
        if isinstance(result.prop, y.AT_REST) and has_blameless_run:
            # Any number of bugs can keep something from happening.
            return replace(result, kinds_doubt=_NO_CULPRIT)
        return replace(result, has_more_kinds=False)

    @property
    def _is_full(self) -> bool:
        """Whether there are as many runs as `--counterexamples` asks for, including the first."""
        return 1 + len(self._others) >= self._check.options.counterexamples

    @overtime(SHORT_OVERTIME)  # to explain the runs that a search has found by the time limit
    def _search(self) -> str:
        """Search for runs that violate the property in other ways than the first, and store one of each kind.

        Return why some kinds may be missing, or "" if the search was complete.
        """
        job = self._check.job
        prop = self._result.prop
        # The observers of other properties would only add states, but they can have range errors.
        selected = self._check.options.properties if isinstance(prop, y.NoError) else (prop.name,)
        variant = derive(job, properties=selected or None)
        (number,) = match_properties([prop], variant.system.properties).values()

        finder = Finder(self._check, variant, number, work=_WORK, first=self._first)
        try:
            for candidate in finder.list_candidates():
                if candidate.kind in self._others or finder.may_be_first(candidate.kind):
                    continue
                if self._is_full:
                    self._has_more_kinds = True
                    break
                machine = finder.prepare_replay(candidate)
                judged = judge_run(job, machine, number, candidate.run, options=self._check.options)
                if judged.trace is None:
                    return judged.note
                self._others[candidate.kind] = judged.trace
        finally:
            self._first_kind = finder.first_kind  # it may have found the statement to blame

        if self._check.options.minimise:
            for kind, trace in self._others.items():
                self._others[kind] = add_needs(self._check, finder, kind, trace)
        return finder.gap

    def _add_clauses(self) -> None:
        """Add the counterexamples to the guarantee's other clauses, if they show a new anomaly.

        The search for kinds misses those that occur only after another, because an observer stops at the
        first.
        """
        for _, clause in self._result.clauses:
            if clause.shown is None:
                continue
            kind = classify_trace(clause.prop, clause.shown)
            if any(kind.anomaly == known.anomaly for known in (self._first_kind, *self._others)):
                continue
            if self._is_full:
                self._has_more_kinds = True
            else:
                self._others[kind] = clause.shown


# ---------------------------------------------------------------- faults
# Finds the faults that one kind of violation needs.
#
# Suppose that a restart breaks a property in one handler, and a duplicate breaks it in another. The property
# is violated without duplicates, yet the second bug needs one. So the searches with fewer faults look for
# the same kind, and not for any violation.

#: The work of each search with fewer faults, unless the user limits its states or time.
_FAULT_WORK = 2.0
_NOT_COMPARABLE = "it has violations that may be of this kind"


def add_needs(check: CheckContext, original: Finder, kind: Kind, trace: Trace) -> Trace:
    """Add to a further counterexample which faults its kind of violation needs.

    The searches with fewer faults look for that same kind, since another bug may violate the property without
    them.
    """

    def ask(fewer: JobVariant) -> Answer:
        reason = ""
        with catch_stop(check.runner.notice) as caught:
            check.runner.raise_if_stopped()
            try:
                return {trace.name: _seek_kind(check, original, kind, fewer)}
            except Mistakes as mistakes:
                reason = mistakes.diagnostics[0].message
        return {trace.name: KindResult(Verdict.UNKNOWN, note=caught.reason or reason)}

    trace = replace(trace, is_further_kind=True)
    found = needs(check.job, {trace.name: trace}, ask)
    return replace(trace, needs=found.needs[trace.name])


def _seek_kind(check: CheckContext, original: Finder, kind: Kind, fewer: JobVariant) -> KindResult:
    """Search a variant with `fewer` faults for a violation of this kind.

    The verdict is "violated" if there is one, and "holds" if there is certainly none, so that the faults are
    needed.
    """
    matches = match_properties([original.prop], fewer.system.properties)
    if not matches:  # an assertion in code that only the omitted faults run
        return KindResult(Verdict.HOLDS)
    (number,) = matches.values()

    finder = Finder(check, fewer, number, work=_FAULT_WORK)
    culprit = kind._replace(anomaly="")  # only the handler and the statement to blame
    for candidate in finder.list_candidates():
        if candidate.kind == kind:
            trace = record_run(check.job, finder.prepare_replay(candidate), number, candidate.run)
            return KindResult(Verdict.VIOLATED, candidate.run.length, trace)
        if finder.rules_out(culprit):
            break

    # Fewer faults can mean longer steps, so the same bug may be blamed on other code.
    blames_only_known_code = finder.culprits <= original.culprits
    if finder.rules_out(culprit) and blames_only_known_code:
        return KindResult(Verdict.HOLDS)
    return KindResult(Verdict.UNKNOWN, note=finder.gap or _NOT_COMPARABLE)
