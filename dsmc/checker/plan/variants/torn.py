"""Hunts among the crashes that keep only one unsynced entry of each variable.

With 20 unsynced entries, a crash has a million outcomes, and even the replay of a short run lists them
all. Most bugs need only one entry that survives while another is lost. The variant lacks only outcomes of
faults, so each of its runs is one of the original program, and it proves nothing.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import replace
from dsmc.checker.ledger import Ledger, Skipped, VariantRelation
from dsmc.checker.options import Shortcut
from dsmc.checker.plan.variants.decisions import Plan, PlannedVariant
from dsmc.checker.plan.variants.rechecks import check_variant
from dsmc.engine.stop import Cause, Stop
from dsmc.frontend.lower.faults.torn import count_most_pages

_LABEL = "one surviving entry"
_REMARK = MethodNote("runs were first sought among the crashes that keep one unsynced entry")
#: With no more pages in a variable, the outcomes of a crash are listed quickly.
_FEW_PAGES = 12
_MOST_STATES = 2_000


def has_large_tears(original: PlannedVariant) -> bool:
    """Return whether a crash that tears has so many outcomes that a hunt should try a few first."""
    return original.may_hunt and count_most_pages(original.program) > _FEW_PAGES


def hunt_small_tears(original: PlannedVariant, decide: Callable[[PlannedVariant], Plan]) -> Plan:
    """Look for a counterexample in which one unsynced entry survives a crash, then `decide` the rest.

    Such crashes are a subset of the real ones, so their runs are real. If none is found, the original is
    checked as usual.
    """
    relation = VariantRelation.UNDER_APPROXIMATION
    variant = PlannedVariant(
        replace(original.program, keeps_one_page=True),
        _LABEL,
        states=_MOST_STATES,
        analyses_faults=original.analyses_faults,
        parent=original,
        relation=relation,
    )
    hunted = yield from check_variant(variant)
    spurious = hunted.list_spurious(variant)
    if not hunted.has_counterexample or hunted.has_range_error or spurious:
        return (yield from decide(original))

    # A shortcut skips the search, which gives evidence on the original with every property open.
    unsearched = replace(original, shortcut=Shortcut(Stop(Cause.ABANDONED)))
    skipped = yield from check_variant(unsearched)
    combined = skipped.adopt(hunted, relation).remark(_REMARK)
    if combined.list_open() or not combined.evidence.may_skip_errors:
        last = yield from decide(combined.select_open(original))
        return (
            combined.adopt(last, VariantRelation.SAME_PROGRAM).report_as(last).remark(*last.remarks)
        )

    # Like any search, it does not go on for the sake of range errors.
    unsought = Ledger(dict.fromkeys(combined.ledger.open, Skipped()))
    return replace(combined, ledger=combined.ledger.fill(unsought)).report_as(hunted)
