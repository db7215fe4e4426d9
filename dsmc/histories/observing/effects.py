"""The observer of `serializable_effects` and `no_lost_effect`.

An isolation level ignores a transaction that never commits, unless another reads its write. But recovery
may apply such a transaction without validating its reads, and so overwrite a committed update.

Example: A and B both read x = 0. A writes x := 1 and commits, and B writes x := 2 and never ends. If the
store recovers x = 1, B need not count. If it recovers x = 2, B must count, and A's update is lost.

The observer tries every set of unfinished writers as committed. So it reports a violation only if each set
that explains the rows also breaks the isolation.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator
from itertools import combinations

from dsmc.base.frozen import replace
from dsmc.histories.declarations.transactions import NO_LOST_EFFECT, SERIALIZABLE_EFFECTS
from dsmc.histories.model import Status, Value
from dsmc.histories.observing.attribution import check_attributions
from dsmc.histories.observing.observers import UNDECIDED, VIOLATED, HistoryEvent, ObserverState
from dsmc.histories.observing.recovery import Rows
from dsmc.histories.observing.transacting import TransactionLog, TransactionRecorder
from dsmc.histories.verdict import Holds, Undecided

#: The level that each guarantee requires, or the anomaly that it forbids. Both ignore session order, since
#: a late request may take effect after its client's next transaction.
_ISOLATION = {SERIALIZABLE_EFFECTS: "pl_3", NO_LOST_EFFECT: "lost_update"}


class EffectObserver:
    """Checks each recovery, and the rows at rest. If the history `is_delegated`, a crash ends nothing."""

    def __init__(self, guarantee: str, initial_value: Value, *, is_delegated: bool) -> None:
        self.initial: ObserverState = TransactionLog()
        self.undecided_reason = ""
        self._initial_value = initial_value
        self._is_delegated = is_delegated
        self._recorder = TransactionRecorder(initial_value, timed=False)
        check = functools.partial(check_attributions, guarantee=_ISOLATION[guarantee])
        self._check = functools.cache(check)

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """Record an event. At a recovery, check the isolation of the transactions that the rows reflect.

        An unfinished transaction may or may not have taken effect. So the result is `VIOLATED` only if some
        choices of them give the recovered rows, and each of those violates the isolation level.
        """
        assert isinstance(state, TransactionLog)
        if event.kind == "crash" and self._is_delegated:
            return state
        if event.method != "recover":
            return self._recorder.step(state, event)

        assert isinstance(event.value, frozenset)
        logs = [log for log in _list_completions(state) if self._produces_rows(log, event.value)]
        if not logs:
            return state  # these rows violate atomicity or durability

        verdicts = [self._check(self._recorder.build_history(log)).verdict for log in logs]
        if any(isinstance(verdict, Holds) for verdict in verdicts):
            return state
        doubts = [verdict.why for verdict in verdicts if isinstance(verdict, Undecided)]
        if doubts:
            self.undecided_reason = min(doubts)
            return UNDECIDED
        return VIOLATED

    def _produces_rows(self, log: TransactionLog, rows: Rows) -> bool:
        """Return whether the committed transactions of a log leave these rows."""
        committed = [tx for tx in log.transactions if tx.status is Status.OK]
        value_of_version = {write.write: write.value for tx in committed for write in tx.writes}
        for key, value in rows:
            final_value = self._initial_value
            for version in log.get_versions(key):  # the oldest first
                final_value = value_of_version.get(version, final_value)
            if value != final_value:
                return False
        return True


def _list_completions(log: TransactionLog) -> Iterator[TransactionLog]:
    """Yield the log with each set of its unfinished writers committed."""
    without_outcome = (None, Status.INFO)  # still open, or ended without a known outcome
    unfinished = [tx for tx in log.transactions if tx.writes and tx.status in without_outcome]
    for size in range(len(unfinished) + 1):
        for chosen in combinations(unfinished, size):
            committed = {replace(tx, status=Status.OK) for tx in chosen}
            yield log._replace(transactions=log.transactions.difference(chosen) | committed)
