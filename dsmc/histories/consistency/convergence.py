"""Checks that the final reads of a recorded history agree. If they do not, they may still agree later."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.histories import words
from dsmc.histories.budget import Budget
from dsmc.histories.linearization.linearizable import by_object
from dsmc.histories.model import Operation, Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Undecided, Verdict

#: An object without one of these functions has nothing that could converge.
READS = frozenset({"read", "get", "contains"})


def convergent(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Once all updates are over, does each session read the same?"""
    seen: list[int] = []
    for object, operations in by_object(history.operations).items():
        final = _list_final_reads(spec, operations)
        if why := _explain_undecided(spec, object, final):
            return Undecided(why)
        seen += [one.id for one in final]
    return Holds(tuple(seen))


def _list_final_reads(spec: Specification, operations: Iterable[Operation]) -> list[Operation]:
    """Return each session's last read, and its last `contains` of each element after that.

    Only those count that began after every update had ended or, if its end is unknown, begun.
    """
    happened = [o for o in operations if o.status is not Status.FAIL]
    updates = [o for o in happened if not spec.observes(o)]
    quiet = max((o.invoked if o.returned is None else o.returned for o in updates), default=-1)
    whole: dict[Value, Operation] = {}
    partial: dict[Value, dict[Value, Operation]] = {}
    for one in happened:
        if one.status is not Status.OK or one.invoked <= quiet:
            continue
        if one.f in ("read", "get"):
            whole[one.session], partial[one.session] = one, {}
        elif one.f == "contains":
            partial.setdefault(one.session, {})[one.arg] = one
    return [*whole.values(), *(one for latest in partial.values() for one in latest.values())]


def _explain_undecided(spec: Specification, object: Value, final: list[Operation]) -> str:
    """Compare each read with the first that covers it. Reads of the whole object come first."""
    firsts: dict[Value, Operation] = {}
    is_compared = False
    for one in final:
        first = firsts.setdefault(one.arg, one) if final[0].f == "contains" else final[0]
        expected, actual = (spec.functions[read.f].means(read.result) for read in (first, one))
        if one.f == "contains" and first.f != "contains":
            expected = one.arg in expected
        if actual != expected:
            return (
                f"the history ends while {words.named(first)} and {words.named(one)} still disagree"
            )
        is_compared |= one.session != first.session
    of = "" if object is None else f" of {words.value(object)}"
    return "" if is_compared else f"fewer than two sessions read after the last update{of}"
