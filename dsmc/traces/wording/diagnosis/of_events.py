"""Diagnoses violations of broadcast, commit, saga and replica guarantees."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.backends.python.machine import numbered
from dsmc.base.frozen import replace
from dsmc.histories.naming import Breach
from dsmc.histories.observing.commitment import AtomicCommit
from dsmc.histories.observing.delivery import Broadcast, PerKey
from dsmc.histories.observing.replication import Converged, StrongConvergence
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated, Saga
from dsmc.histories.observing.uncommitted import UncommittedReads
from dsmc.ir.system import Observer
from dsmc.traces.explanation.why import make_world
from dsmc.traces.record.causality import find_chain, find_future
from dsmc.traces.record.data import CITED, CULPRIT, AnyTrace, Diagnosis, Message, Tag, TraceData
from dsmc.traces.record.events import Entry, Story
from dsmc.traces.record.phrases import Phrase, Prose, StepRef, fill
from dsmc.traces.wording.diagnosis.observed import list_events, observe
from dsmc.traces.wording.waiting import explain_standstill


def diagnose_events(
    trace: AnyTrace, observer: Observer, story: Story, entries: Sequence[Entry], *, is_at_rest: bool
) -> AnyTrace:
    """The trace with the anomaly that the observer finds."""
    checker = numbered(observer).remembers
    memory, what, count = observe(observer, story)
    entries, breach = entries[:count], None
    if what is None:
        if isinstance(
            checker, Broadcast | AtomicCommit | AllOrCompensated | Converged | UncommittedReads
        ):
            breach = checker.find_omission(memory)
    elif isinstance(
        checker, Broadcast | PerKey | AtomicCommit | AllOrCompensated | SagaOnce | StrongConvergence
    ):
        breach = checker.find_breach(memory, what)
    if breach is None:
        return replace(trace, reasons=list_events(entries))
    cited = [e for e in entries if _is_cited(e, breach)]
    if breach.name == "spurious compensation" and len(cited) > 1:
        assert isinstance(checker, AllOrCompensated)
        assert what is not None
        breach = replace(
            breach, name="duplicate compensation", clause=checker.describe_repetition(memory, what)
        )
    culprit = entries[-1] if what is not None else None
    tags = [
        Tag(
            e.step,
            e.find_lane(trace),
            e.label,
            CULPRIT if e is culprit else CITED if e in cited else "",
        )
        for e in entries
    ]
    lanes: dict[object, int] = {lane.name: n for n, lane in enumerate(trace.lanes)}
    missed = []
    if breach.absent is not None:
        lane = lanes.get(breach.absent[0])
        tags.append(Tag(None, lane, breach.absent[1], CULPRIT))
        sends = (e for e in entries if e.method == "send" and e.value in breach.awaited)
        missed = [m for send in sends for m in _find_carriers(trace, send, lane)]
    details = tuple(_explain(trace, missed))
    if is_at_rest and what is None and breach.absent is not None:  # say why nothing else happens
        assert trace.execution is not None
        system = trace.execution.system
        world = make_world(system, trace.states[-1])
        lines = explain_standstill(system, world, str(breach.absent[0]))
        blocked = [Phrase("  ", line) for line in lines]
        details += ("No further step has to run:", *blocked) if blocked else ()
    events = list_events(entries)
    if observer.history.object == "saga" and observer.history.delegated:
        events = tuple(_describe_effect(trace, e) for e in entries)
        details += _find_timeout(trace, culprit) if culprit and culprit.method == "step" else ()
    if what is None and not missed:
        missed = [m for m in trace.messages if m.fate == "lost"]
    causes = (e for e in cited if what is not None or e.method == "deliver")
    return replace(
        trace,
        reasons=(*events, Phrase(Prose(breach.sentence))),
        diagnosis=Diagnosis(breach.name, breach.sentence, details, breach.clause),
        tags=tuple(tags),
        chain=tuple(m.number for e in causes for m in _find_causes(trace, e, entries)),
        missed=tuple(m.number for m in missed),
    )


def _describe_effect(trace: TraceData, entry: Entry) -> str:
    """An event of a saga, with the service that records it."""
    lane = trace.steps[entry.step].lane
    actor = str(entry.node) if lane is None else trace.lanes[lane].name
    if actor == str(entry.node) and not entry.thread:
        return fill("{} {}", actor, entry.phrase)
    saga = Saga(entry.node, entry.thread).name
    if entry.method == "end":
        return fill("{} ends {}", actor, saga)
    return fill("{} {} in {}", actor, entry.phrase, saga)


def _find_timeout(trace: TraceData, late: Entry) -> tuple[str, ...]:
    """Return a sentence on the timeout by which the orchestrator gave up on a late step, if any.

    A timeout that sends the request for that step, or repeats it, does not give up.
    """
    requests = [trace.message(number) for number in trace.steps[late.step].received]
    texts = {request.text for request in requests}
    first_sent = min((request.sent for request in requests), default=late.step)
    for step in trace.steps[first_sent : late.step]:
        sends_request = any(trace.message(number).text in texts for number in step.sent)
        if step.lane == late.lane and step.sort == "timeout" and not sends_request:
            return (fill("{} had timed out in {}.", str(late.node), StepRef(step.number)),)
    return ()


def _is_cited(entry: Entry, breach: Breach) -> bool:
    return any((node, entry.method, entry.value) in breach.cited for node in (None, entry.node))


def _find_causes(trace: TraceData, entry: Entry, entries: Sequence[Entry]) -> list[Message]:
    """The path of a delivered message from its sender; for other events, the message received."""
    if entry.method != "deliver" or entry.lane is None:
        received = map(trace.message, trace.steps[entry.step].received)
        return [m for m in received if m.receiver == entry.lane and entry.method != "send"]
    sends = (e for e in entries if e.method == "send" and e.value == entry.value)
    starts = [(e.step, e.lane) for e in sends if e.lane is not None]
    return find_chain(trace, starts[0], (entry.step, entry.lane)) if starts else []


def find_inversion(trace: TraceData, entries: Sequence[Entry]) -> Iterator[Message]:
    """Yield the causal path to a delivery in the last step, from each broadcast that its sender had
    delivered and its receiver has not.
    """
    deliveries = [e for e in entries if e.method == "deliver"]
    for last in (e for e in deliveries if e.step == trace.length):
        known = {e.value for e in deliveries if e.node == last.node}
        for n, send in enumerate(entries):
            if (send.method, send.value) == ("send", last.value):
                earlier = (e for e in entries[:n] if e in deliveries and e.node == send.node)
                if skipped := [e for e in earlier if e.value not in known]:
                    yield from (
                        m for e in (*skipped, last) for m in _find_causes(trace, e, entries)
                    )


def _find_carriers(trace: TraceData, send: Entry, lane: int | None) -> list[Message]:
    """The messages to a node that a broadcast led to directly, if none of them has arrived.

    They are the sender's next messages, and those that a step sends on receiving one of these.
    If none is addressed to the node, the result is those that stopped on the way.
    """
    if send.lane is None:
        return []
    future = find_future(trace, (send.step, send.lane))
    steps, stopped = {m.sent for m in future[:1]}, list[Message]()
    while steps:
        sent = [m for m in future if m.sent in steps]
        if carriers := [m for m in sent if m.receiver == lane]:
            return [] if any(m.fate == "received" for m in carriers) else carriers
        stopped = stopped or [m for m in sent if m.fate != "received"]
        steps = {m.ended for m in sent if m.fate == "received" and m.ended} - steps
    return stopped


def _explain(trace: TraceData, missed: Sequence[Message]) -> Iterator[str]:
    for m in missed:
        fate = (
            "is still in flight"
            if m.ended is None
            else fill("was {} in {}", m.fate, StepRef(m.ended))
        )
        sender, receiver = trace.lanes[m.source].name, trace.lanes[m.receiver].name
        yield fill(
            "The {} that {} sent to {} in {} {}.", m.kind, sender, receiver, StepRef(m.sent), fate
        )
