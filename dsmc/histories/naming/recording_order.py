"""Recognises a violation that may come only from the order in which the writes were recorded.

Example: two clients each record a write of x and then send it, and the second message overtakes the first.
The store is correct, but the later of the recorded writes seems to be lost.
"""

from __future__ import annotations

from collections.abc import Mapping

from dsmc.base.frozen import replace
from dsmc.histories.model import Status, Transactions, Value
from dsmc.histories.naming.recovery import Recovery
from dsmc.histories.observing.attribution import AmbiguousHistory, check_attributions
from dsmc.histories.verdict import Holds


def advise_on_order(history: str) -> str:
    """Return the sentence that says what to write."""
    return (
        "Another order of the concurrent writes would explain this run. If the store applies them in"
        f" that order, record each where it takes effect, as in `{history}[client].write(k, v)`."
    )


def is_isolated_in_another_order(history: Transactions, guarantee: str) -> bool:
    """Return whether a history is serializable, and satisfies a guarantee, without its version order."""
    unordered = AmbiguousHistory(replace(history, versions=None), ())
    verdicts = (check_attributions(unordered, name).verdict for name in ("serializable", guarantee))
    return all(isinstance(verdict, Holds) for verdict in verdicts)


def is_recovered_in_another_order(recovery: Recovery, commits: Mapping[str, int]) -> bool:
    """Return whether some serial order of whole transactions, with all committed ones, leaves the rows.

    `commits` has the position of each commit, which a transaction that writes after it must follow. The
    order is built from its end: a transaction fits there if the rows have all its writes that stay visible.
    """
    remaining: dict[str, dict[Value, Value]] = {}
    last_write: dict[str, int] = {}
    for write in recovery.writes:
        if write.status is not Status.FAIL:
            remaining.setdefault(write.transaction, {})[write.key] = write.value
            last_write[write.transaction] = write.position
    unexplained = dict(recovery.rows)

    def can_be_last(name: str) -> bool:
        end = commits.get(name, recovery.position)
        if any(last_write[other] > end for other in remaining if other in commits):
            return False
        return all(unexplained.get(key, value) == value for key, value in remaining[name].items())

    while last := next(filter(can_be_last, remaining), None):
        for key in remaining.pop(last):
            unexplained.pop(key, None)
    is_initial = all(value == recovery.initial_value for value in unexplained.values())
    return is_initial and remaining.keys().isdisjoint(commits)
