"""Diagnoses violations of isolation levels."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.machine import numbered
from dsmc.base.frozen import replace
from dsmc.histories.naming.transactions import name_anomaly
from dsmc.histories.observing.transacting import TransactionObserver
from dsmc.histories.verdict import Violated
from dsmc.ir.system import Observer, Purpose
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.anomaly import find_anomaly, include_reader
from dsmc.traces.record.data import CITED, CULPRIT, AnyTrace, Dependency, Diagnosis, Tag, TraceData
from dsmc.traces.record.events import Entry, Story
from dsmc.traces.record.operations import Transaction, list_transactions
from dsmc.traces.record.phrases import list_terms
from dsmc.traces.wording.diagnosis.observed import list_events, observe

_READS, _WRITES = ("read", "read_where"), ("write",)
#: The accesses at the two ends of each kind of dependency.
_ENDS = {
    "ww": (_WRITES, _WRITES),
    "wr": (_WRITES, _READS),
    "rw": (_READS, _WRITES),
    "predicate rw": (("read_where",), _WRITES),
}


def diagnose_transactions(
    trace: AnyTrace, observer: Observer, story: Story, entries: Sequence[Entry]
) -> AnyTrace:
    """The trace with its transactions, their anomaly and its dependency cycle."""
    checker = numbered(observer).remembers
    assert isinstance(checker, TransactionObserver)
    memory, what, count = observe(observer, story)
    entries = entries[:count]
    history, verdict = (None, None) if what is None else checker.check(memory, what)
    if history is None or not isinstance(verdict, Violated):
        return replace(trace, reasons=list_events(entries))
    transactions = {tx.name: tx for tx in list_transactions(entries)}
    shown = include_reader(verdict)
    involved = [transactions[name] for name in map(str, shown.involved) if name in transactions]
    served: dict[Entry, Entry] = {}
    if cycle := find_anomaly(history, shown):
        ends = [_find_ends(edge, transactions) for edge in cycle.dependencies]
        marks = {entry: CITED for pair in ends for entry in pair}
        for edge, pair in zip(cycle.dependencies, ends, strict=True):
            if pair and edge.kind in ("rw", "predicate rw"):
                marks[pair[0]] = CULPRIT
                served[pair[0]] = _find_reply(trace, pair[0], transactions[edge.before])
        cycle = replace(
            cycle,
            transactions=tuple(
                (name, _list_labels(transactions[name]) if name in transactions else accesses)
                for name, accesses in cycle.transactions
            ),
            dependencies=tuple(
                replace(edge, steps=tuple(served.get(e, e).step for e in pair))
                for edge, pair in zip(cycle.dependencies, ends, strict=True)
            ),
        )
    else:
        marks = _mark_dirty_read(involved)
    breach = replace(name_anomaly(shown), name=name_anomaly(verdict).name)
    tags = [
        Tag(e.step, e.lane, tx.label_entry(e), marks.get(e, ""))
        for tx in transactions.values()
        for e in tx.entries
    ]
    tags += [
        Tag(reply.step, reply.lane, f"serves {read.node}'s read", CULPRIT)
        for read, reply in served.items()
        if reply != read
    ]
    return replace(
        trace,
        reasons=(*list_events(entries), *verdict.sentences),
        diagnosis=Diagnosis(breach.name, breach.sentence),
        anomaly=cycle,
        operations=tuple(
            replace(tx.bar, emphasis=CITED * (tx in involved)) for tx in transactions.values()
        ),
        tags=tuple(tags),
    )


def _find_reply(trace: TraceData, read: Entry, transaction: Transaction) -> Entry:
    """Move a read to the step that sent its value, if exactly one message since the transaction's
    previous event has carried that value, and the read uses what its receipt has stored.
    """
    since = max((e.step for e in transaction.entries if e.step < read.step), default=read.step)
    steps = (step for step in trace.steps[since + 1 : read.step + 1] if step.received)
    received = (
        trace.message(n) for s in steps if _feeds(trace, s.number, read.step) for n in s.received
    )
    replies = [
        m
        for m in received
        if m.receiver == read.lane and read.texts[1] in map(str, list_terms(m.text))
    ]
    return (
        replace(read, step=replies[0].sent, lane=replies[0].source) if len(replies) == 1 else read
    )


def _feeds(trace: TraceData, earlier: int, later: int) -> bool:
    """Return whether a step is the later one, or writes data that it reads."""
    assert trace.execution is not None
    tracer, steps = Tracer(trace.execution.system), trace.execution.steps
    states = (*trace.states, None)  # a step that fails has no state after it
    first, second = (
        tracer.list_accesses(steps[n - 1], trace.states[n - 1], states[n]) for n in (earlier, later)
    )
    no_data = {"", *Purpose.COUNTER.select(trace.execution.system.variables)}
    targets = [one.target for one in first if one.target and one.target.variable not in no_data]
    sources = (source for access in second for source in access.sources)
    return earlier == later or any(one.overlaps(other) for one in sources for other in targets)


def _list_labels(transaction: Transaction) -> tuple[str, ...]:
    outcome = () if transaction.bar.ended is not None else ("(not yet ended)",)
    return (*(entry.label for entry in transaction.entries[1:]), *outcome)


def _find_ends(edge: Dependency, transactions: dict[str, Transaction]) -> tuple[Entry, ...]:
    """The two conflicting accesses of a dependency; nothing if it has none."""

    def select(name: str, methods: tuple[str, ...]) -> list[Entry]:
        entries = transactions[name].entries if name in transactions else ()
        return [e for e in entries if e.method in methods and str(e.args[0]) == edge.key]

    first, second = _ENDS.get(edge.kind, ((), ()))
    sources, targets = select(edge.before, first), select(edge.after, second)
    if not sources or not targets:
        return ()
    if edge.kind == "wr":
        seen = (read for read in targets if read.args[1] == sources[-1].args[1])
        return sources[-1], next(seen, targets[-1])
    if edge.kind == "rw":
        sources = [read for read in sources if read.args[1] != targets[-1].args[1]] or sources
    return sources[-1 if edge.kind == "ww" else 0], targets[-1]


def _mark_dirty_read(involved: Sequence[Transaction]) -> dict[Entry, str]:
    """The reads of the first transaction, and what the others wrote or did to invalidate them."""
    reads = [e for tx in involved[:1] for e in tx.entries if e.method in _READS]
    others = [e for tx in involved[1:] for e in tx.entries]
    if others:
        written = {e.args for e in others if e.method == "write"}
        reads = [e for e in reads if e.args[:2] in written]
    keys = {e.args[0] for e in reads}
    cited = (
        e for e in others if e.method == "abort" or (e.method == "write" and e.args[0] in keys)
    )
    return dict.fromkeys(cited, CITED) | dict.fromkeys(reads, CULPRIT)
