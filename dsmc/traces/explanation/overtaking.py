"""Tests whether a violation needs one item of a queue to overtake another.

Example: a service publishes a charge and then its refund, and the consumer takes the refund first. A replay
lets that step take the charge instead. As for messages, only the items of one sender are expected in order.
"""

from __future__ import annotations

from contextlib import suppress

from dsmc.backends.python.machine import TracedStep
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal import Spent
from dsmc.traces.record.components import list_operations
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Overtaking
from dsmc.traces.record.items import RECEIPTS, Item, list_items, list_overtakings


def find_overtaking(trace: TraceData, replays: Replays) -> Overtaking | None:
    """Return the first overtaking without which a replay avoids the violation."""
    pairs = [
        (older, newer)
        for older, newer in list_overtakings(list_items(trace))
        if older.publisher == newer.publisher and older.value != newer.value
    ]
    if not pairs:
        return None

    replays = replays.renew()  # the search for a race may have used up the budget
    with suppress(Spent):
        for older, newer in pairs:
            step = newer.deliveries[0].step
            receipt = _find_receipt(trace, replays, step, older)
            if receipt is None or not replays.may_change(step):
                continue
            if confirmed := replays.replace_step(step, [receipt]):
                values = older.value, newer.value
                return Overtaking(
                    step, older.queue, older.published, *values, confirmed.alternative
                )
    return None


def _find_receipt(trace: TraceData, replays: Replays, number: int, item: Item) -> TracedStep | None:
    """Return the step in which the consumer of a step takes another item instead, if it can."""
    assert trace.execution is not None
    system = trace.execution.system
    original = trace.execution.steps[number - 1]
    for step in replays.list_steps(replays.states[number - 1], [original.action]):
        for operation in list_operations(system, step, trace.states[number - 1], None):
            is_receipt = operation.instance == item.queue and operation.sense in RECEIPTS
            is_wanted = is_receipt and str(operation.values[0]) == str(item.value)
            if is_wanted and step.key == original.key:
                return step
    return None
