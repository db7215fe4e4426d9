"""Finds the faults that one kind of violation needs.

Suppose that a restart breaks a property in one handler, and a duplicate breaks it in another. The property
is violated without duplicates, yet the second bug needs one. So the searches with fewer faults look for
the same kind, and not for any violation.
"""

from __future__ import annotations

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.details.kinds import Kind
from dsmc.checker.explanations.kinds.finding import Finder
from dsmc.checker.fault_analysis.needs import Answer, needs
from dsmc.checker.ledger import match_properties
from dsmc.checker.nested import CheckContext
from dsmc.checker.results import KindResult
from dsmc.checker.tracing.trace_building import record_run
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import catch_stop
from dsmc.frontend.variants import JobVariant
from dsmc.traces.model import Trace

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
