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
from dsmc.ir.system import Observer, Property, Purpose, Quiescent, System, Temporal
from dsmc.traces.explanation.lasso import Claim
from dsmc.traces.record.data import AnyTrace, Tag
from dsmc.traces.record.events import DOES, Entry, Story, list_entries
from dsmc.traces.record.operations import Recording, list_transactions
from dsmc.traces.wording.diagnosis.clients import Actor, name_clients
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
    """Return the trace with the operations and events of its histories, and their anomaly if any."""
    actors = [Actor(step.lane, step.thread) for step in trace.steps]
    story = name_clients(system, actors, story)
    observers = [observer for observer in system.observers if observer.refines is None]
    for observer in observers:
        if trace.name in observer.properties and not isinstance(prop, Temporal):
            return _diagnose_safety(trace, system, prop, observer, story)

    entries = list(list_entries(story))
    histories = {entry.history: History(entry.history, "", ()) for entry in entries}
    histories |= {observer.history.name: observer.history for observer in observers}
    liveness_guarantees = {v.subject for v in Purpose.PROGRESS.select(system.variables).values()}
    for history in histories.values():
        if trace.loop is not None and f"{history.name}.{trace.name}" in liveness_guarantees:
            return _diagnose_lasso(trace, history, story, entries, claims)
    return _add_histories(trace, list(histories.values()), story, entries)


def _diagnose_safety(
    trace: AnyTrace, system: System, prop: Property, observer: Observer, story: Story
) -> AnyTrace:
    """Diagnose the violation that an observer has found, in the way that suits its kind of history."""
    for number, state in enumerate(trace.states):
        if state.get(observer.variable) == BROKEN:
            story = story[: number + 1]
            break
    history = observer.history
    if history.is_database:
        return diagnose_database(trace, observer, story)

    entries = []
    for entry in list_entries(story):
        is_request = entry.kind == DOES and entry.method == REQUEST  # no observer sees it
        if entry.history == history.name and not is_request:
            entries.append(entry)

    built_in = history.object if history.definition is None else ""
    guarantee = observer.promise.guarantee
    if built_in == "transactions" and judges_recoveries(guarantee):
        return diagnose_recovery(trace, system, prop, observer, story, entries)
    if guarantee == NO_UNCOMMITTED_READ:
        return diagnose_events(trace, observer, story, entries, is_at_rest=True)
    if built_in == "transactions":
        return diagnose_transactions(trace, observer, story, entries)
    if built_in in _OF_EVENTS:
        return diagnose_events(
            trace, observer, story, entries, is_at_rest=isinstance(prop, Quiescent)
        )
    return diagnose_operations(trace, observer, story)


def _diagnose_lasso(
    trace: AnyTrace,
    history: History,
    story: Story,
    entries: Sequence[Entry],
    claims: Sequence[Claim],
) -> AnyTrace:
    """Diagnose a violation of `available` or `convergent`, and keep only the reasons that bear on it."""
    subject = f"{history.name}.{trace.name}"
    request = find_request(subject, claims)
    about_formula = tuple(describe_claims(claims))  # the reasons begin with these
    if request is None:
        # The formula of `convergent` is about its own flags, and not about the run.
        reasons = trace.reasons[len(about_formula) :]
    elif is_refused_before_partition(trace, subject, request):
        # What the partition blocks shows only that the rest of the run is fair.
        reasons = about_formula
    else:
        reasons = trace.reasons
    trace = replace(trace, reasons=(*reasons, *list_refusals(trace, subject, entries)))
    return diagnose_liveness(trace, Recording(history, story), request)


def _add_histories(
    trace: AnyTrace, histories: Sequence[History], story: Story, entries: Sequence[Entry]
) -> AnyTrace:
    """Add the bars and labels of all histories to a run that is not about a guarantee."""
    recordings = [Recording(history, story) for history in histories]
    bars = [bar for recording in recordings for bar in recording.bars]
    for history in histories:
        own = [entry for entry in entries if entry.history == history.name]
        transactions = list_transactions(own, has_late_events=history.has_late_events)
        bars += [transaction.bar for transaction in transactions]

    tags = [tag for recording in recordings for tag in recording.list_tags()]
    tags += [Tag(e.step, e.find_lane(trace), e.label) for e in entries if e.kind == DOES]
    chain = dict.fromkeys(message.number for message in find_inversion(trace, entries))
    return replace(trace, operations=tuple(bars), tags=tuple(tags), chain=tuple(chain))
