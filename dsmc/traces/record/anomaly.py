"""The dependency cycle of an isolation anomaly, from a model's run or a recorded history."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.model import Access, Transactions, Value
from dsmc.histories.verdict import Verdict, Violated
from dsmc.traces.record.data import Anomaly, Dependency


def include_reader(verdict: Violated) -> Violated:
    """If a cycle rests on one order of writes that a read forces, return the cycle through that read."""
    detours = [reason.through_reader for reason in verdict.reasons if reason.through_reader]
    if len(detours) != 1:
        return verdict
    return replace(verdict, reasons=detours[0], involved=tuple(r.before for r in detours[0]))


def find_anomaly(history: Transactions, verdict: Verdict) -> Anomaly | None:
    """The cycle behind a verdict; None if it has none, as for an aborted read."""
    if not isinstance(verdict, Violated) or not verdict.reasons:
        return None

    def describe(access: Access) -> str:
        return words.access(access, history.first)

    accesses = {one.id: one.accesses for one in history.transactions}
    return build_anomaly(
        include_reader(verdict), lambda name: tuple(map(describe, accesses.get(name, ())))
    )


def build_anomaly(verdict: Violated, list_accesses: Callable[[Value], tuple[str, ...]]) -> Anomaly:
    """The cycle that the reasons of a verdict form."""
    edges = tuple(
        Dependency(str(r.before), str(r.after), r.kind, r.key, r.because) for r in verdict.reasons
    )
    names = dict.fromkeys(name for r in verdict.reasons for name in (r.before, r.after))
    return Anomaly(verdict.anomaly, tuple((str(n), list_accesses(n)) for n in names), edges)
