"""Checks stricter readings, within one budget for all of them."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.review.hazards.endless import fails_forever
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import find_named_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.variants import JobVariant

_NO_BUDGET = "it needs a longer search"


class Answer(NamedTuple):
    """The result for a stricter reading. With all defaults, it holds without reservation."""

    is_violated: bool = False
    #: What happens in the counterexample, if its diagnosis says that in one clause.
    clause: str = ""
    #: Why the reading is undecided.
    doubt: str = ""
    #: Whether it holds only because a fair run that never meets it also never comes to rest.
    is_endless: bool = False


class ReadingSearch:
    """The searches for the readings of one check, which may do some `work` in all."""

    def __init__(self, check: Check, work: float) -> None:
        self._check = check
        self._work = work

    def decide(self, variant: JobVariant) -> Answer:
        """Check the properties that a variant selects."""
        try:
            return self._recall_or_search(variant)
        except Mistakes as mistakes:  # another observer may exceed a limit of the language
            return Answer(doubt=mistakes.diagnostics[0].message)

    def _recall_or_search(self, variant: JobVariant) -> Answer:
        cache = self._check.cache
        if cache is None:
            return self._search(variant)
        from dsmc.checker.cache.key import key_of

        options = self._check.options
        key = key_of("reading", variant.program, options.fair, options.engine, options.reductions)
        match cache.answers.get(key):
            case [bool(is_violated), str(clause), str(doubt), bool(is_endless)]:
                return Answer(is_violated, clause, doubt, is_endless)
        answer = self._search(variant)
        # The budget is counted, so it would run out again. The user's limits may be raised.
        if answer.doubt in ("", _NO_BUDGET):
            cache.answers.put(key, list(answer))
        return answer

    def _search(self, variant: JobVariant) -> Answer:
        work_left = self._work - sum(entry.work for entry in self._check.runner.log)
        if work_left <= 0:
            return Answer(doubt=_NO_BUDGET)
        compiled = ProgramVariant.compile(variant)._replace(deadline=Deadline(work_left))
        report = run_nested(self._check, compiled, CheckPurpose.READINGS)

        doubt = ""
        for name in compiled.properties:
            result = find_named_result(report, name)
            if result.verdict is Verdict.VIOLATED:
                diagnosis = result.trace.diagnosis if result.trace else None
                return Answer(is_violated=True, clause=diagnosis.clause if diagnosis else "")
            if result.verdict is Verdict.UNKNOWN:
                is_abandoned = cause_of(result.note) is Cause.ABANDONED
                doubt = result.note if result.note and not is_abandoned else _NO_BUDGET
        if doubt:
            return Answer(doubt=doubt)
        return Answer(is_endless=fails_forever(variant, fair=self._check.options.fair))
