"""Diagnoses violations of isolation levels."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import permutations
from typing import NamedTuple

from dsmc.backends.python.machine import numbered
from dsmc.base.frozen import replace
from dsmc.histories.model import Value
from dsmc.histories.naming.recording_order import advise_on_order, is_isolated_in_another_order
from dsmc.histories.naming.transactions import name_anomaly
from dsmc.histories.observing.endings import unwrap_endings
from dsmc.histories.observing.transacting import TransactionObserver
from dsmc.histories.verdict import Violated
from dsmc.ir.system import Observer, Purpose
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.anomaly import find_anomaly, include_reader
from dsmc.traces.record.data import (
    CITED,
    CULPRIT,
    Anomaly,
    AnyTrace,
    Dependency,
    Diagnosis,
    Tag,
    TraceData,
)
from dsmc.traces.record.events import Entry, Story
from dsmc.traces.record.operations import Transaction, list_transactions
from dsmc.traces.record.phrases import list_terms
from dsmc.traces.wording.diagnosis.observed import list_events, observe

_READS = ("read", "read_where")
_WRITES = ("write",)
#: The accesses at the two ends of each kind of dependency.
_ENDS = {
    "ww": (_WRITES, _WRITES),
    "wr": (_WRITES, _READS),
    "rw": (_READS, _WRITES),
    "predicate rw": (("read_where",), _WRITES),
}


class _Evidence(NamedTuple):
    """What a diagram highlights of an anomaly."""

    #: The emphasis of the accesses that take part in it.
    marks: dict[Entry, str]
    #: Each stale read, with the same event at the step that has served its value.
    served: dict[Entry, Entry]
    cycle: Anomaly | None = None


def diagnose_transactions(
    trace: AnyTrace, observer: Observer, story: Story, entries: Sequence[Entry]
) -> AnyTrace:
    """Return the trace with its transactions, their anomaly and its dependency cycle."""
    memory, violating, events_seen = observe(observer, story)
    checker, memory = unwrap_endings(numbered(observer).remembers, memory)
    assert isinstance(checker, TransactionObserver)
    entries = entries[:events_seen]
    history, verdict = (None, None) if violating is None else checker.check(memory, violating)
    if history is None or not isinstance(verdict, Violated):
        return replace(trace, reasons=list_events(entries))

    listed = list_transactions(entries, has_late_events=observer.history.has_late_events)
    transactions = {tx.name: tx for tx in listed}
    shown = include_reader(verdict)
    involved = [transactions[name] for name in map(str, shown.involved) if name in transactions]
    if cycle := find_anomaly(history, shown):
        evidence = _locate_cycle(trace, cycle, transactions)
    else:
        evidence = _Evidence(_mark_dirty_read(involved), served={})

    bars = []
    tags = []
    for tx in transactions.values():
        bars.append(replace(tx.bar, emphasis=CITED if tx in involved else ""))
        for entry in tx.entries:
            emphasis = evidence.marks.get(entry, "")
            tags.append(Tag(entry.step, entry.lane, tx.label_entry(entry), emphasis))
    for read, reply in evidence.served.items():
        if reply != read:
            tags.append(Tag(reply.step, reply.lane, f"serves {read.node}'s read", CULPRIT))

    breach = replace(name_anomaly(shown), name=name_anomaly(verdict).name)
    details: tuple[str, ...] = ()
    guarantee = observer.promise.guarantee
    if _have_concurrent_writes(involved) and is_isolated_in_another_order(history, guarantee):
        details = (advise_on_order(observer.history.name),)
    return replace(
        trace,
        reasons=(*list_events(entries), *verdict.sentences),
        diagnosis=Diagnosis(breach.name, breach.sentence, details),
        anomaly=evidence.cycle,
        operations=tuple(bars),
        tags=tuple(tags),
    )


def _have_concurrent_writes(transactions: Sequence[Transaction]) -> bool:
    """Return whether one transaction writes a key between another's write of it and that one's outcome."""
    writes = [(tx, entry) for tx in transactions for entry in tx.entries if entry.method == "write"]
    for (tx, first), (other, second) in permutations(writes, 2):
        if tx is not other and _get_key(first) == _get_key(second) and first.step < second.step:
            ended = tx.bar.ended
            if ended is None or second.step < ended:
                return True
    return False


def _locate_cycle(
    trace: TraceData, cycle: Anomaly, transactions: dict[str, Transaction]
) -> _Evidence:
    """Find the accesses at the ends of each dependency, and give the cycle their steps and labels."""
    edges = [(edge, _find_ends(edge, transactions)) for edge in cycle.dependencies]
    marks = {entry: CITED for _, ends in edges for entry in ends}
    served = {}
    for edge, ends in edges:
        if ends and edge.kind in ("rw", "predicate rw"):
            stale_read, _ = ends
            marks[stale_read] = CULPRIT
            served[stale_read] = _find_reply(trace, stale_read, transactions[edge.before])

    dependencies = []
    for edge, ends in edges:
        steps = tuple(served.get(entry, entry).step for entry in ends)
        dependencies.append(replace(edge, steps=steps))
    boxes = []
    for name, accesses in cycle.transactions:
        labels = _list_labels(transactions[name]) if name in transactions else accesses
        boxes.append((name, labels))
    return _Evidence(marks, served, Anomaly(cycle.name, tuple(boxes), tuple(dependencies)))


def _find_reply(trace: TraceData, read: Entry, transaction: Transaction) -> Entry:
    """Return a read as an event of the step that sent its value, or unchanged if that step is unclear.

    Exactly one message since the transaction's previous event must have carried the value, and the
    read must use what its receipt has stored.
    """
    _, value, *_ = read.texts
    since = max((e.step for e in transaction.entries if e.step < read.step), default=read.step)
    replies = []
    for step in trace.steps[since + 1 : read.step + 1]:
        if step.received and _feeds(trace, step.number, read.step):
            for message in map(trace.message, step.received):
                if message.receiver == read.lane and value in map(str, list_terms(message.text)):
                    replies.append(message)
    if len(replies) != 1:
        return read
    return replace(read, step=replies[0].sent, lane=replies[0].source)


def _feeds(trace: TraceData, earlier: int, later: int) -> bool:
    """Return whether a step is the later one, or writes data that it reads."""
    if earlier == later:
        return True
    run = trace.execution
    assert run is not None
    tracer = Tracer(run.system)
    after = (*trace.states, None)  # a step that fails has no state after it
    writer = tracer.list_accesses(run.steps[earlier - 1], trace.states[earlier - 1], after[earlier])
    reader = tracer.list_accesses(run.steps[later - 1], trace.states[later - 1], after[later])

    counters = Purpose.COUNTER.select(run.system.variables)
    targets = [access.target for access in writer if access.target]
    data = [target for target in targets if target.variable and target.variable not in counters]
    sources = (source for access in reader for source in access.sources)
    return any(source.overlaps(target) for source in sources for target in data)


def _list_labels(transaction: Transaction) -> tuple[str, ...]:
    outcome = () if transaction.bar.ended is not None else ("(not yet ended)",)
    return (*(entry.label for entry in transaction.entries[1:]), *outcome)


def _get_key(access: Entry) -> Value:
    return access.args[0]


def _get_value(access: Entry) -> Value:
    return access.args[1]


def _find_ends(edge: Dependency, transactions: dict[str, Transaction]) -> tuple[Entry, ...]:
    """Return the two conflicting accesses of a dependency, or nothing if it has none."""

    def select(name: str, methods: tuple[str, ...]) -> list[Entry]:
        entries = transactions[name].entries if name in transactions else ()
        return [e for e in entries if e.method in methods and str(_get_key(e)) == edge.key]

    source_methods, target_methods = _ENDS.get(edge.kind, ((), ()))
    sources = select(edge.before, source_methods)
    targets = select(edge.after, target_methods)
    if not sources or not targets:
        return ()
    match edge.kind:
        case "ww":
            return sources[-1], targets[-1]
        case "wr":
            write = sources[-1]
            seeing = (read for read in targets if _get_value(read) == _get_value(write))
            return write, next(seeing, targets[-1])
        case "rw":
            write = targets[-1]
            stale = (read for read in sources if _get_value(read) != _get_value(write))
            return next(stale, sources[0]), write
    return sources[0], targets[-1]


def _mark_dirty_read(involved: Sequence[Transaction]) -> dict[Entry, str]:
    """Mark the reads of the first transaction, and the writes and aborts that invalidate them."""
    if not involved:
        return {}
    reader, *writers = involved
    reads = [entry for entry in reader.entries if entry.method in _READS]
    others = [entry for writer in writers for entry in writer.entries]
    writes = [entry for entry in others if entry.method == "write"]
    if others:
        written = {write.args for write in writes}
        reads = [read for read in reads if (_get_key(read), _get_value(read)) in written]

    keys = set(map(_get_key, reads))
    cited = [write for write in writes if _get_key(write) in keys]
    cited += [entry for entry in others if entry.method == "abort"]
    return dict.fromkeys(cited, CITED) | dict.fromkeys(reads, CULPRIT)
