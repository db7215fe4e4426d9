"""Suggests `atomicity` for a protocol that violates `atomic_commit` only by giving up after a timeout."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.checker.results import ClauseResult
from dsmc.engine.outcome import Verdict
from dsmc.histories.declarations.clauses import NON_TRIVIALITY
from dsmc.ir.history import Promise
from dsmc.ir.system import Kind
from dsmc.traces.model import Trace
from dsmc.traces.record.causality import find_between
from dsmc.traces.record.data import Step
from dsmc.traces.record.events import Entry, list_entries


def suggest_atomicity(promise: Promise, clauses: Sequence[ClauseResult]) -> str:
    """Suggest the weaker guarantee `atomicity` if a commit protocol's only flaw is to abort after a timeout.

    That violates clause AC3 (non-triviality), but is often intended. In all other cases, return "".
    """
    violated = {clause: result for clause, result in clauses if result.verdict is Verdict.VIOLATED}
    if violated.keys() != {NON_TRIVIALITY}:
        return ""
    trace = violated[NON_TRIVIALITY].shown
    timeout = _find_timeout(trace, promise.history) if trace else None
    if timeout is None:
        return ""

    has_unknown = any(result.verdict is Verdict.UNKNOWN for _, result in clauses)
    has_second_property = "ac5" in promise.words
    # "Only" is certain if no clause is open, and no further property (AC5) may be violated too.
    subject = "AC3" if has_unknown or has_second_property else "only AC3"
    return (
        f"{subject} is violated, because the timeout in step {timeout.number} leads to an abort;"
        f" if the protocol may give up, write `guarantee atomicity({promise.history})`"
    )


def _find_timeout(trace: Trace, history: str) -> Step | None:
    """Return the timeout that leads to the first abort of a trace, if there is one.

    It is the last that causally precedes the abort. A timeout that also precedes a vote is skipped, because
    it only asked for votes.
    """
    assert trace.execution is not None
    events_by_step = [(), *(step.events for step in trace.execution.steps)]
    entries = [entry for entry in list_entries(events_by_step) if entry.history == history]
    # With ids, the last event belongs to the transaction that is aborted needlessly.
    entries = [entry for entry in entries if entry.args[1:] == entries[-1].args[1:]]
    aborts = [entry for entry in entries if entry.method == "decide" and not entry.args[0]]
    if not aborts:  # the abort is part of the initial state
        return None

    abort = aborts[0]
    votes = [entry for entry in entries if entry.method == "vote" and entry.step < abort.step]
    for step in reversed(trace.steps[: abort.step + 1]):
        if step.sort != Kind.TIMEOUT.value or not _happens_before(trace, step, abort):
            continue
        if not any(_happens_before(trace, step, vote) for vote in votes):
            return step
    return None


def _happens_before(trace: Trace, step: Step, event: Entry) -> bool:
    """Return whether an event follows a step at the same node, or at the end of a chain of messages."""
    if step.lane is None or event.lane is None or step.lane == event.lane:
        return step.number <= event.step
    return bool(find_between(trace, (step.number, step.lane), (event.step, event.lane)))
