"""Decides the properties whose runs were cut off by a range error in another property's observer.

An ill-formed history or an undefined mapping ends a run only for the observer that fails. `--property`
leaves that observer out, so a check of all properties tries the same. The range error already fails the
check, and the system may be far larger beyond it, so each of these checks has a small budget. The first
one that exhausts it is the last.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import replace
from dsmc.checker.ledger import VariantRelation, record_stop
from dsmc.checker.plan import schedule
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.plan.variants.decisions import CombinedEvidence, Plan, PlannedVariant
from dsmc.engine.stop import CUT_OFF, Cause, cause_of
from dsmc.frontend.lower import lower

_NOTE = "checked without the observers of the other properties"


def decide_cut_off(
    original: PlannedVariant, combined: CombinedEvidence, decide: Callable[[PlannedVariant], Plan]
) -> Plan:
    """After a range error, check the undecided properties again, each without the others' observers.

    A range error ends a run, so nothing can be proved in its presence. But if it occurs in the history
    observer of one guarantee, a check without that observer is free of it. `decide` makes the plan for such a
    check.
    """
    observers = combined.evidence.system.observers
    if not (observers and combined.has_range_error) or combined.stops_at_first:
        return combined

    # There is one group for each observer, and before them one for the remaining properties.
    observed = [observer.properties for observer in observers]
    observed_names = {name for names in observed for name in names}
    unobserved = tuple(name for name in _list_cut_off(combined) if name not in observed_names)
    groups = deque(dict.fromkeys((unobserved, *observed)))

    deadline = Deadline(schedule.CUT_OFF_WORK)
    while groups and not combined.is_interrupted:
        group = groups.popleft()
        names = [name for name in _list_cut_off(combined) if name in group]
        if not names:
            continue
        variant = replace(original.select(names), label=f"{', '.join(names)} alone")
        system = lower(variant.program)
        if system.observers and group == unobserved and len(names) > 1:
            groups.extendleft((name,) for name in reversed(names))  # not all may need an observer
        if len(system.observers) == len(observers):
            continue  # the same range error would occur

        rechecked = yield from _limit_work(decide(replace(variant, system=system)), deadline)
        before = combined.ledger.decided
        combined = combined.adopt(
            rechecked.select(rechecked.ledger.decided), VariantRelation.SAME_PROGRAM
        )
        properties = combined.evidence.system.properties
        newly_decided = [
            properties[number].name for number in sorted(combined.ledger.decided - before)
        ]
        if newly_decided:
            combined = combined.remark(MethodNote(f"{', '.join(newly_decided)}: {_NOTE}"))
        if rechecked.reported.evidence.statistics.cause is Cause.ABANDONED:
            return combined.remark(
                "checking one property at a time, with --property, may decide more"
            )
    return combined


def blame_range_error(combined: CombinedEvidence) -> CombinedEvidence:
    """Give a range error as the reason for an unknown result, where that helps more than "unbounded channel".

    It does if the program has a real range error, and only that kept an over-approximation from a proof.
    """
    properties = combined.evidence.system.properties
    unbounded = [
        number
        for number, entry in combined.ledger.open.items()
        if cause_of(entry.note) is Cause.UNBOUNDED_CHANNEL
    ]
    cut_off = [number for number in unbounded if properties[number].name in combined.cut_off]
    if not (cut_off and combined.has_range_error):
        return combined
    if cut_off == unbounded:  # bounding the channel would decide nothing
        notes = tuple(note for note in combined.notes if note != combined.reported.growth)
        combined = replace(combined, notes=notes)
    return replace(combined, ledger=combined.ledger.fill(record_stop(cut_off, CUT_OFF)))


def _list_cut_off(combined: CombinedEvidence) -> list[str]:
    """Return the names of the properties that are open although no limit or other stop is to blame.

    After a range error, these are the ones whose runs it may have cut off.
    """
    properties = combined.evidence.system.properties
    entries = sorted(combined.ledger.open.items())
    return [properties[number].name for number, entry in entries if not cause_of(entry.note)]


def _limit_work(plan: Plan, deadline: Deadline) -> Plan:
    """Follow a plan, with a deadline for every variant that it asks for."""
    try:
        variant = next(plan)
        while True:
            checked = yield replace(variant, deadline=deadline)
            variant = plan.send(checked)
    except StopIteration as end:
        combined: CombinedEvidence = end.value
        return combined
