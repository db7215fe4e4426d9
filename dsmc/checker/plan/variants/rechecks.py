"""Checks a variant, and again with a finer program while merged messages leave a property in doubt.

Under unlimited duplication, a message that is sent again merges with its copy in flight. Fewer messages
then arrive, and a step that only sends changes nothing. If the validator finds that a counterexample
depends on this, or if a fair run may have been missed, the property is open with a doubt. The finer
program distinguishes more identical messages, or counts merged sends as steps.
"""

from __future__ import annotations

from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import replace
from dsmc.checker.ledger import (
    Ledger,
    Open,
    VariantRelation,
)
from dsmc.checker.plan.variants.decisions import (
    CombinedEvidence,
    Plan,
    PlannedVariant,
)
from dsmc.engine.doubts import DoubtKind
from dsmc.engine.stop import Cause
from dsmc.ir.protocol import Program
from dsmc.ir.system import System, Temporal

#: Each finer program distinguishes twice as many identical messages, up to this number.
MOST_ALIKE = 16
_DOUBTED_PROOF = Open(
    "it may hold only because identical messages are merged", doubt=DoubtKind.MERGED_STEP
)


def plan_side_check(variant: PlannedVariant) -> Plan:
    """Check a variant, and again with a finer program where necessary."""
    combined = yield from check_variant(variant)
    return (yield from recheck_doubts(variant, combined))


def check_variant(variant: PlannedVariant) -> Plan:
    """Check one variant, and withdraw the liveness proofs that may be due to merged messages."""
    checked = yield variant
    entries = dict(checked.ledger.entries)
    system = checked.evidence.system
    if variant.relation is not VariantRelation.UNDER_APPROXIMATION:
        for number in checked.ledger.proved:
            prop = system.properties[number]
            if isinstance(prop, Temporal) and _may_miss_lasso(variant.program, system, prop):
                entries[number] = _DOUBTED_PROOF
    return CombinedEvidence(
        Ledger(entries),
        checked.evidence,
        checked,
        checked.notes,
        is_interrupted=checked.is_interrupted,
        real=checked.real,
        stops_at_first=checked.stops_at_first,
    )


def _may_miss_lasso(program: Program, system: System, prop: Temporal) -> bool:
    """Return whether merging identical messages may have removed a fair run that violates a property.

    It may in two ways. Several steps compete for the copies of a message, but only the one that takes the
    last counts as fair. Or a step that only sends changes nothing once its message merges, and so satisfies
    no fairness constraint.
    """
    from dsmc.frontend.lower.backlogs import may_miss_receipts
    from dsmc.frontend.lower.merged_sends import may_miss_runs

    # A cap keeps each receipt fair.
    if not program.most_copies and may_miss_receipts(program, system):
        return True
    return not program.counts_merges and may_miss_runs(system, prop)


def recheck_doubts(variant: PlannedVariant, combined: CombinedEvidence) -> Plan:
    """Check again, with a finer program, while merged identical messages leave a property in doubt.

    Each round counts merged sends as steps, or else doubles the copies that are distinguished.
    """
    program = variant.program
    system = combined.evidence.system
    note = ""
    rechecked: dict[str, None] = {}
    while doubts := _list_doubts(replace(variant, program=program), combined):
        misses_step = DoubtKind.MERGED_STEP in doubts.values()
        has_finer_program = misses_step or program.alike < MOST_ALIKE
        if combined.is_interrupted or not has_finer_program:
            return combined

        if misses_step:
            events = "merged sends" if system.enough else "throws"
            program = replace(program, counts_merges=True)
            label = f"{events} counted as steps"
        else:
            program = replace(program, alike=2 * program.alike)
            label = f"up to {program.alike} identical messages distinguished"

        # The note names the doubted counterexamples before the doubted proofs.
        numbers = sorted(doubts, key=lambda n: combined.ledger.entries[n] is _DOUBTED_PROOF)
        rechecked |= dict.fromkeys(system.properties[number].name for number in numbers)

        finer_variant = replace(variant, program=program, label=label, system=None)
        finer = yield from check_variant(combined.select_open(finer_variant))
        combined = combined.adopt(finer, VariantRelation.SAME_PROGRAM)
        combined = replace(combined, counts_merges=program.counts_merges)
        if _has_ended_at_run(combined):
            combined = combined.report_as(finer)
        states = finer.evidence.statistics.states
        note = MethodNote(f"{', '.join(rechecked)}: checked again with {label}, {states:,} states")
    return replace(combined, notes=(*combined.notes, note)) if note else combined


def _has_ended_at_run(combined: CombinedEvidence) -> bool:
    """Return whether the reported search ended early, because it had found the runs that it needed.

    If such a run was then doubted, that search's counts say little, and those of the finer one are reported.
    """
    statistics = combined.reported.evidence.statistics
    return not statistics.complete and statistics.cause in (None, Cause.FIRST_FOUND)


def _list_doubts(variant: PlannedVariant, combined: CombinedEvidence) -> dict[int, DoubtKind]:
    """Return the properties that are open because of merged messages, and that a finer program may decide."""
    system = combined.evidence.system
    doubts = {}
    for number, entry in combined.ledger.open.items():
        if entry.doubt is DoubtKind.MERGED_STEP and variant.program.counts_merges:
            continue  # no finer model of these steps exists
        is_lasso = isinstance(system.properties[number], Temporal) and entry is not _DOUBTED_PROOF
        if is_lasso and system.has_backlogs and variant.loses_more:
            continue  # the cycle would stay, and the variant with the declared losses comes next
        if entry.doubt:
            doubts[number] = entry.doubt
    return doubts
