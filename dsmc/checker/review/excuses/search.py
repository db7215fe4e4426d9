"""Checks stricter readings, each within a budget or with the full limits."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.nested import CheckContext, run_nested
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.results import Result
from dsmc.checker.review.excuses.stuck_readings import NO_BUDGET
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import find_named_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.variants import JobVariant


class Answer(NamedTuple):
    """The result for a stricter reading. With all defaults, it holds without reservation."""

    is_violated: bool = False
    #: What happens in the counterexample, if its diagnosis says that in one clause.
    clause: str = ""
    #: Why the reading is undecided.
    doubt: str = ""
    #: The violation, with its trace. Only a full search keeps it.
    counterexample: Result | None = None


class ReadingSearch:
    """The searches for the readings of one check, each of which may do some `work`."""

    def __init__(self, check: CheckContext, work: float) -> None:
        self._check = check
        self._work = work

    def decide(self, variant: JobVariant, *, is_full: bool = False) -> Answer:
        """Check the properties that a variant selects. Only the user's limits stop a full search."""
        try:
            return self._recall_or_search(variant, is_full)
        except Mistakes as mistakes:  # another observer may exceed a limit of the language
            return Answer(doubt=mistakes.diagnostics[0].message)

    def _recall_or_search(self, variant: JobVariant, is_full: bool) -> Answer:
        """Return the answer for a stricter reading from the cache, or search for it and store it."""
        cache = self._check.cache
        if cache is None:
            return self._search(variant, is_full)
        from dsmc.checker.cache.key import key_of

        options = self._check.options
        # A full search may decide what one with a budget leaves open, so they share no answers.
        settings = (
            options.fair,
            options.engine,
            options.reductions,
            options.limits.states,
            is_full,
        )
        key = key_of("reading", variant.program, settings)
        match cache.answers.get(key):
            case [bool(is_violated), str(clause), str(doubt)]:
                may_need_trace = is_full and (is_violated or doubt)
                if not may_need_trace:  # the cache has no traces
                    return Answer(is_violated, clause, doubt)
        answer = self._search(variant, is_full)
        # The budget is counted, so it would run out again. The user's limits may be raised.
        if answer.doubt in ("", NO_BUDGET):
            cache.answers.put(key, [answer.is_violated, answer.clause, answer.doubt])
        return answer

    def _search(self, variant: JobVariant, is_full: bool) -> Answer:
        """Check a variant, within the budget unless `is_full`. The first violation is the answer."""
        deadline = None if is_full else Deadline(self._work)
        compiled = ProgramVariant.compile(variant)._replace(deadline=deadline)
        report = run_nested(self._check, compiled, CheckPurpose.READINGS)

        doubt = ""
        for name in compiled.properties:
            result = find_named_result(report, name)
            if result.verdict is Verdict.VIOLATED:
                diagnosis = result.trace.diagnosis if result.trace else None
                clause = diagnosis.clause if diagnosis else ""
                kept = result if is_full else None
                return Answer(is_violated=True, clause=clause, counterexample=kept)
            if result.verdict is Verdict.UNKNOWN:
                is_abandoned = cause_of(result.note) is Cause.ABANDONED
                doubt = result.note if result.note and not is_abandoned else NO_BUDGET
        return Answer(doubt=doubt)
