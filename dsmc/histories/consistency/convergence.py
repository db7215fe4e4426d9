"""Do the final reads of a record agree? A record that ends before they do shows nothing."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.histories import words
from dsmc.histories.budget import Budget
from dsmc.histories.linearization.linearizable import by_object
from dsmc.histories.model import Operation, Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Undecided, Verdict


def convergent(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Once all updates are over, does each session read the same?"""
    seen: list[int] = []
    for object, operations in by_object(history.operations).items():
        final = _final_reads(spec, operations)
        why = _undecided(spec, object, final)
        if why:
            return Undecided(why)
        seen += [one.id for one in final.values()]
    return Holds(tuple(seen))


def _final_reads(spec: Specification, operations: Iterable[Operation]) -> dict[Value, Operation]:
    """The last read of each session that began after every update had ended, or at least begun where
    no end is known.
    """
    happened = [o for o in operations if o.status is not Status.FAIL]
    updates = [o for o in happened if not spec.observes(o)]
    quiet = max((o.invoked if o.returned is None else o.returned for o in updates), default=-1)
    reads = [o for o in happened if o.status is Status.OK and o.f in ("read", "get")]
    return {o.session: o for o in reads if o.invoked > quiet}


def _undecided(spec: Specification, object: Value, final: dict[Value, Operation]) -> str:
    if len(final) < 2:
        of = "" if object is None else f" of {words.value(object)}"
        return f"fewer than two sessions read after the last update{of}"
    first, *others = final.values()
    other = next((o for o in others if _seen(spec, o) != _seen(spec, first)), None)
    if other is None:
        return ""
    return f"the history ends while {words.named(first)} and {words.named(other)} still disagree"


def _seen(spec: Specification, read: Operation) -> Value:
    found: Value = spec.functions[read.f].means(read.result)
    return found
