"""Finds a saga that has no step in effect, but retries forever. `all_or_compensated` allows that.

Such a saga is recognised by its missing end. So if work can go on forever, a failed saga that finishes
without recording its end is reported too: it would hide a stuck one.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.results import Excuse, Result
from dsmc.checker.review.excuses.saga_steps import write_end
from dsmc.checker.review.excuses.search import Answer
from dsmc.checker.review.excuses.stuck_readings import NO_BUDGET, STUCK, StuckReading
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.readings import require_saga_ends
from dsmc.frontend.variants import JobVariant, Rewrite, derive
from dsmc.histories.naming import Breach
from dsmc.ir.history import Promise
from dsmc.ir.system import is_never_stuck
from dsmc.released.saga_starts.requests import SAGA_ENDS, has_saga_request, require_saga_progress
from dsmc.traces.model import Trace
from dsmc.traces.record.data import Diagnosis

#: The name with which a model accepts a run that comes to rest without the end of a saga.
_UNENDED_SAGA = "unended_saga"
_REQUIREMENT = f"never stuck {SAGA_ENDS} {{ … }}"


class SagaFinding(NamedTuple):
    """The result of a `SagaEndSearch`. With all defaults, no saga retries forever."""

    excuse: Excuse | None = None
    #: Why the question is undecided.
    doubt: str = ""
    #: What was taken on trust instead of a search.
    assumption: str = ""


class SagaEndSearch(Frozen):
    """The search for one guarantee that holds. Its two functions check a variant within their limits."""

    job: Job
    promise: Promise
    read_stuck: Callable[[JobVariant], dict[str, StuckReading]]
    check_at_rest: Callable[[JobVariant], Answer]

    def run(self, known: StuckReading | None) -> SagaFinding:
        """Examine the sagas. `known` is the reading under `require_saga_ends`, if that was searched."""
        name = self.promise.name_quiescent_part()
        stuck = self._read(name, require_saga_ends) if known is None else known
        if not (stuck.run or stuck.doubt):
            return self._examine_starts() if stuck.is_endless else SagaFinding()

        at_rest = self.check_at_rest(derive(self.job, properties=[name], rewrite=require_saga_ends))
        if not at_rest.is_violated:
            return _report_stuck(stuck._replace(doubt=stuck.doubt or at_rest.doubt))

        as_stated = self._read(name)
        if as_stated.is_endless:
            return self._report_missing_end(at_rest.counterexample)
        return SagaFinding(doubt=as_stated.doubt)

    def _examine_starts(self) -> SagaFinding:
        """Look for a saga that gets stuck before its history has any event."""
        program = unchosen(self.job)
        assumes_start = not has_saga_request(self.promise, program)
        stated = [f"`{prop.name}`" for prop in program.properties if is_never_stuck(prop)]
        if assumes_start and stated:
            covering = " or ".join(stated)
            assumption = (
                f"a saga that is stuck before its first step is assumed to violate {covering}"
            )
            return SagaFinding(assumption=assumption)

        rewrite = partial(require_saga_progress, self.promise)
        stuck = self._read(SAGA_ENDS, rewrite)
        if stuck.doubt not in ("", NO_BUDGET):
            # The cause may be the early stop: FIFO links and delays need a proof on the whole graph.
            stuck = self._read(SAGA_ENDS, partial(rewrite, stops_early=False))
        if not stuck.run or stuck.is_endless:
            return _report_stuck(stuck)
        if assumes_start:
            return _report_missing_start(stuck.counterexample)
        return self._report_missing_end(stuck.counterexample)

    def _read(self, name: str, rewrite: Rewrite | None = None) -> StuckReading:
        return self.read_stuck(derive(self.job, properties=[name], rewrite=rewrite))[name]

    def _report_missing_end(self, violation: Result | None) -> SagaFinding:
        end = write_end(unchosen(self.job), self.promise)
        excuse = Excuse(
            "a failed saga that records no end, which may hide one that retries forever",
            name=_UNENDED_SAGA,
            counterexample=_add_headline(violation, "a saga has failed, but records no end"),
            advice=f"record `{end}` after each failure too",
        )
        return SagaFinding(excuse)


def _report_missing_start(violation: Result | None) -> SagaFinding:
    excuse = Excuse(
        "a saga that never starts or records no end, which may hide one that retries forever",
        name=_UNENDED_SAGA,
        counterexample=_add_headline(violation, "a saga never starts, or records no end"),
        advice=f"say which sagas must end with `{_REQUIREMENT}`",
    )
    return SagaFinding(excuse)


def _report_stuck(stuck: StuckReading) -> SagaFinding:
    if stuck.doubt or not stuck.run:
        return SagaFinding(doubt=stuck.doubt)
    excuse = Excuse(
        f"a saga that never records its end, in {stuck.run}",
        _REQUIREMENT,
        name=STUCK,
        counterexample=_add_headline(stuck.counterexample, "a saga has begun, but can never end"),
    )
    return SagaFinding(excuse)


def _add_headline(violation: Result | None, clause: str) -> Result | None:
    """Name the anomaly of a saga that has recorded no event, so that no observer could name it."""
    if violation is None:
        return None
    breach = Breach("unfinished saga", clause)

    def diagnose(trace: Trace | None) -> Trace | None:
        if trace is None or trace.diagnosis:
            return trace
        return replace(trace, diagnosis=Diagnosis(breach.name, breach.sentence, trace.reasons))

    return replace(
        violation, trace=diagnose(violation.trace), faultless=diagnose(violation.faultless)
    )
