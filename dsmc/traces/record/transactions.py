"""Finds the transactions of a database with which no other step of the run interleaves.

Such a transaction can be shown as one step, since nothing sees the states inside it. It has no fault and no
receipt, whose place in the order would be lost, and it calls no other component except to publish.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.frozen import cache_on_node
from dsmc.ir.descriptions import Sense
from dsmc.traces.record.components import find_outcome
from dsmc.traces.record.data import Operation, Step, TraceData

_ENDINGS = (Sense.COMMIT, Sense.ROLLBACK, Sense.ERROR)
_FOREIGN = (Sense.DEFERRAL, Sense.PUBLISH, Sense.APPEND)


class Uninterrupted(NamedTuple):
    """The steps of a transaction, and the text of the operation that ends it."""

    steps: range
    outcome: str
    #: Whether it commits, and the changes of its last step are thus its writes.
    shows_writes: bool

    def implies(self, step: Step) -> bool:
        """Do its outcome and its changes say all that the operations of one of its steps do?"""
        return all(map(self._implies, step.operations))

    def _implies(self, operation: Operation) -> bool:
        if operation.sense is Sense.WRITE:
            return self.shows_writes and find_outcome(operation) is not False
        return operation.sense in (Sense.BEGIN, Sense.DEFERRAL) or operation.text == self.outcome


@cache_on_node
def find_uninterrupted(trace: TraceData) -> list[Uninterrupted]:
    """Return such transactions in the order of the run."""
    found: list[Uninterrupted] = []
    for step in trace.explained:
        if step.thread and [operation.sense for operation in step.operations] == [Sense.BEGIN]:
            found += _follow(trace, step)
    return found


def _follow(trace: TraceData, begin: Step) -> Iterator[Uninterrupted]:
    """Yield the transaction that begins in a step, unless something interrupts it."""
    database = begin.operations[0].description.group
    for number in range(begin.number, trace.length + 1):
        step = trace.steps[number]
        is_own = (step.lane, step.thread) == (begin.lane, begin.thread)
        if not is_own or not _is_plain(step, database):
            return
        if endings := [operation for operation in step.operations if operation.sense in _ENDINGS]:
            ending = endings[-1]
            writes = any(
                c.owner is not None and not trace.lanes[c.owner].role for c in step.changes
            )
            shows_writes = ending.sense is Sense.COMMIT and writes
            yield Uninterrupted(range(begin.number, number + 1), ending.text, shows_writes)
            return
        if number == trace.loop:
            return


def _is_plain(step: Step, database: str) -> bool:
    if step.fault or step.error or step.is_routine or step.received or step.lost or step.dropped:
        return False
    for operation in step.operations:
        is_allowed = operation.description.group == database or operation.sense in _FOREIGN
        if operation.is_failure or not is_allowed:
            return False
    return True
