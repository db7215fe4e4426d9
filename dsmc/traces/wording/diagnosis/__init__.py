"""Adds the histories of a run to its trace, and names the anomaly if it violates a guarantee.

The result says what matters: the sentence, the events that it cites, the causal chain and the
messages that came too late. Renderers decide only how that looks.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.declarations import judges_recoveries
from dsmc.histories.declarations.transactions import NO_UNCOMMITTED_READ
from dsmc.ir.history import BROKEN, REQUEST, History
from dsmc.ir.system import Property, Purpose, Quiescent, System
from dsmc.traces.explanation.lasso import Claim
from dsmc.traces.record.data import AnyTrace, Tag
from dsmc.traces.record.events import DOES, Story, list_entries
from dsmc.traces.record.operations import Recording, list_transactions
from dsmc.traces.wording.diagnosis.of_database import diagnose_database
from dsmc.traces.wording.diagnosis.of_events import diagnose_events, find_inversion
from dsmc.traces.wording.diagnosis.of_liveness import (
    diagnose_liveness,
    find_request,
    is_refused_before_partition,
    list_refusals,
)
from dsmc.traces.wording.diagnosis.of_operations import diagnose_operations
from dsmc.traces.wording.diagnosis.of_recovery import diagnose_recovery
from dsmc.traces.wording.diagnosis.of_transactions import diagnose_transactions
from dsmc.traces.wording.formulas import describe_claims

_OF_EVENTS = ("broadcast", "commit", "replicas", "saga")


@words.use_spec_notation()
def diagnose(
    trace: AnyTrace, system: System, prop: Property, story: Story, claims: Sequence[Claim]
) -> AnyTrace:
    """The trace with its bars, tags and diagnosis."""
    entries = list(list_entries(story))
    observers = [o for o in system.observers if o.refines is None]
    observer = next((o for o in observers if trace.name in o.properties), None)
    histories = {entry.history: History(entry.history, "", ()) for entry in entries}
    histories |= {o.history.name: o.history for o in observers}
    if observer is not None:
        broken = (
            n for n, state in enumerate(trace.states) if state.get(observer.variable) == BROKEN
        )
        story = story[: next(broken, len(story)) + 1]
        if observer.history.is_database:
            return diagnose_database(trace, observer, story)
        own = [e for e in list_entries(story) if e.history == observer.history.name]
        own = [e for e in own if (e.kind, e.method) != (DOES, REQUEST)]  # no observer sees it
        kind = observer.history.object if observer.history.definition is None else ""
        if kind == "transactions" and judges_recoveries(observer.promise.guarantee):
            return diagnose_recovery(trace, system, prop, observer, story, own)
        if observer.promise.guarantee == NO_UNCOMMITTED_READ:
            return diagnose_events(trace, observer, story, own, is_at_rest=True)
        if kind == "transactions":
            return diagnose_transactions(trace, observer, story, own)
        if kind in _OF_EVENTS:
            return diagnose_events(
                trace, observer, story, own, is_at_rest=isinstance(prop, Quiescent)
            )
        return diagnose_operations(trace, observer, story)
    temporal = {v.subject for v in Purpose.PROGRESS.select(system.variables).values()}
    for history in histories.values():
        if trace.loop is not None and f"{history.name}.{trace.name}" in temporal:
            subject = f"{history.name}.{trace.name}"
            request = find_request(subject, claims)
            # The formula of `convergent` is about its own flags, and not about the run.
            reasons = trace.reasons[0 if request else len(describe_claims(claims)) :]
            if request and is_refused_before_partition(trace, subject, request):
                # What the partition blocks shows only that the rest of the run is fair.
                reasons = tuple(describe_claims(claims))
            trace = replace(trace, reasons=(*reasons, *list_refusals(trace, subject, entries)))
            return diagnose_liveness(trace, Recording(history, story), request)
    recordings = [Recording(history, story) for history in histories.values()]
    bars = [bar for recording in recordings for bar in recording.bars]
    for name in histories:
        bars += [tx.bar for tx in list_transactions(e for e in entries if e.history == name)]
    tags = [tag for recording in recordings for tag in recording.list_tags()]
    tags += [Tag(e.step, e.find_lane(trace), e.label) for e in entries if e.kind == DOES]
    chain = tuple(dict.fromkeys(m.number for m in find_inversion(trace, entries)))
    return replace(trace, operations=tuple(bars), tags=tuple(tags), chain=chain)
