"""Strict linearizability (Aguilera and Frølund, 2003): an abandoned operation takes effect in time, or never.

An operation is *abandoned* when its client crashes or gives up. Linearizability lets it take effect at any
later time. Example: write(1) times out, a read returns 0, and the next read returns 1. That is
linearizable, but not strictly so.

The check ends each abandoned operation at that moment, and keeps its outcome unknown. The search for a
linearization may leave out such an *optional* operation. One that never ended at all still has no deadline.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.budget import LIMITS, Budget
from dsmc.histories.linearization.linearizable import linearizable, linearized
from dsmc.histories.linearization.narrowing import until_end
from dsmc.histories.model import Operation, Operations
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Reason, Verdict, Violated

#: The anomaly of a history that an abandoned operation's late effect would explain.
LATE_EFFECT = "late effect"
#: The time for finding that operation, once the violation is known.
_BLAME_SECONDS = 5.0
_RULE = "An operation that was abandoned must take effect before that moment, or never."


def check_strictly(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Return whether each object has a legal order in which no operation takes effect after its end."""
    operations = _end_abandoned(history.operations, spec)
    verdict = linearizable(Operations(operations), spec, budget)
    if not isinstance(verdict, Violated):
        return verdict

    sentences = verdict.sentences
    if any(operation.is_optional for operation in operations):
        sentences = (_RULE, *sentences)
    verdict = replace(verdict, anomaly="not strictly linearizable", sentences=sentences)
    with suppress(*LIMITS):  # a better explanation must not cost the verdict
        brief = Budget(min(_BLAME_SECONDS, budget.left / 2))
        verdict = _blame_late_effect(operations, spec, verdict, brief)
    return verdict


def _end_abandoned(operations: Iterable[Operation], spec: Specification) -> tuple[Operation, ...]:
    """Make each abandoned update optional. An abandoned read constrains nothing."""
    ended = []
    for operation in operations:
        if operation.abandoned is None or spec.observes(operation):
            ended.append(operation)
        else:
            ended.append(replace(operation, returned=operation.abandoned))
    return tuple(ended)


def _blame_late_effect(
    operations: Sequence[Operation], spec: Specification, verdict: Violated, budget: Budget
) -> Violated:
    """Name an abandoned operation whose late effect would explain the first wrong response, if any."""
    blocked = {reason.after for reason in verdict.reasons}
    responses = [op for op in operations if op.id in blocked and not op.is_optional]
    if not responses:
        return verdict  # a limit has ended the search for that response
    culprit = min(responses, key=lambda response: response.deadline)
    assert culprit.returned is not None
    prefix = until_end([op for op in operations if op.object == culprit.object], culprit.returned)

    for suspect in reversed([op for op in prefix if op.is_optional]):
        unbounded = replace(suspect, returned=None)
        relaxed = tuple(unbounded if op is suspect else op for op in prefix)
        is_explained = not isinstance(linearized(Operations(relaxed), spec, budget), list)
        if is_explained:
            return _report_late_effect(suspect, culprit, verdict)
    return verdict


def _report_late_effect(late: Operation, culprit: Operation, verdict: Violated) -> Violated:
    sentence = f"The order could go on if {words.named(late)} took effect after it was abandoned."
    reason = Reason(LATE_EFFECT, late.id, culprit.id, "it takes effect after it was abandoned")
    involved = tuple(dict.fromkeys((late.id, *verdict.involved)))
    return Violated(
        LATE_EFFECT, (*verdict.sentences, sentence), (*verdict.reasons, reason), involved
    )
