"""Diagnoses violations of atomicity and durability: a torn transaction, a lost commit and the like."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.machine import numbered
from dsmc.base.frozen import replace
from dsmc.histories.model import Name, Status
from dsmc.histories.naming.recovery import (
    RecordedWrite,
    Recovery,
    name_atomicity_breach,
    name_durability_breach,
)
from dsmc.histories.observing.recovery import Atomicity, RecoveryObserver
from dsmc.ir.system import Observer
from dsmc.traces.record.data import CITED, CULPRIT, AnyTrace, Diagnosis, Tag
from dsmc.traces.record.events import Entry, Story
from dsmc.traces.record.operations import Transaction, list_transactions
from dsmc.traces.record.phrases import Phrase, Prose
from dsmc.traces.wording.diagnosis.observed import list_events, observe

_OUTCOMES = {"commit": Status.OK, "abort": Status.FAIL}


def diagnose_recovery(
    trace: AnyTrace, observer: Observer, story: Story, entries: Sequence[Entry]
) -> AnyTrace:
    """Return the trace with its transactions, and with the writes that contradict the last recovery."""
    checker = numbered(observer).remembers
    assert isinstance(checker, RecoveryObserver)
    _, violating, count = observe(observer, story)
    entries = entries[:count]
    if violating is None:
        return replace(trace, reasons=list_events(entries))

    assert isinstance(violating.value, frozenset)
    culprit = entries[-1]
    transactions = list_transactions(entries)
    owners = _find_owners(entries, transactions)
    recovery = Recovery(
        node="the system" if culprit.lane is None else str(culprit.node),
        rows=dict(sorted(violating.value, key=repr)),
        writes=_list_writes(entries, owners),
        initial_value=checker.initial_value,
    )
    if isinstance(checker, Atomicity):
        breach = name_atomicity_breach(recovery)
    else:
        breach = name_durability_breach(recovery)

    involved = [owner for position, owner in owners.items() if position in breach.cited]
    tags = []
    for position, entry in enumerate(entries[:-1]):
        owner = owners.get(position)
        is_cited = position in breach.cited or (owner in involved and entry.method in _OUTCOMES)
        label = owner.label_entry(entry) if owner else entry.label
        tags.append(Tag(entry.step, entry.lane, label, CITED if is_cited else ""))
    tags.append(Tag(culprit.step, culprit.lane, culprit.label, CULPRIT))
    bars = [replace(tx.bar, emphasis=CITED if tx in involved else "") for tx in transactions]
    return replace(
        trace,
        reasons=(*list_events(entries), Phrase(Prose(breach.sentence))),
        diagnosis=Diagnosis(breach.name, breach.sentence),
        operations=tuple(bars),
        tags=tuple(tags),
    )


def _find_owners(
    entries: Sequence[Entry], transactions: Sequence[Transaction]
) -> dict[int, Transaction]:
    """Map the position of each event, except recoveries, to its transaction."""
    # One step can record equal events, so they are told apart by identity.
    positions = {id(entry): position for position, entry in enumerate(entries)}
    return {positions[id(entry)]: tx for tx in transactions for entry in tx.entries}


def _list_writes(entries: Sequence[Entry], owners: dict[int, Transaction]) -> list[RecordedWrite]:
    writes = []
    for position, entry in enumerate(entries):
        if entry.method == "write":
            owner = owners[position]
            status = _OUTCOMES.get(owner.entries[-1].method, Status.INFO)
            key, value = entry.args
            if value is None:
                value = Name("none")  # as observers see a `none` that was written
            writes.append(RecordedWrite(position, owner.name, status, key, value))
    return writes
