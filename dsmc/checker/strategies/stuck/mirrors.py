"""Completes the verdicts on `atomicity` and `durability` for a history with mirrors.

Example: a mirror recovers without a transaction that the primary has shown. The search plan accepts that,
because a copy may be on its way. But if the copy was lost and nobody resends it, the outcome stays split.

The two runs differ only in their future. So a guarantee that holds only thanks to a lag is checked again
under the same name, as `never stuck` with the condition that every such mirror has caught up.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from dsmc.checker.ledger import Ledger, Open, VariantRelation
from dsmc.checker.nested import CheckContext
from dsmc.checker.plan import schedule
from dsmc.checker.plan.variants import CombinedEvidence, PlannedVariant
from dsmc.checker.strategies.stuck.search import LABEL, Prover
from dsmc.engine.stop import FIRST_FOUND, catch_stop
from dsmc.frontend.lower import lower
from dsmc.frontend.mirrors import forbid_lag, require_catching_up
from dsmc.ir.system import System, awaits_mirrors


def judge_mirrors(
    check: CheckContext,
    original: PlannedVariant,
    combined: CombinedEvidence,
    prove: Prover,
    decide: Callable[[PlannedVariant], CombinedEvidence],
) -> Ledger:
    """Return the ledger of a plan, in which a proof remains only if each lagging mirror catches up."""
    ledger = combined.ledger
    system = combined.evidence.system
    numbers = {
        number
        for number, prop in enumerate(system.properties)
        if awaits_mirrors(system, prop) and number not in ledger.with_run
    }
    if not numbers:
        return ledger
    if combined.has_enough:
        return _retract(ledger, numbers, FIRST_FOUND)

    names = tuple(system.properties[number].name for number in sorted(numbers))
    program = original.select(names).program
    with catch_stop(check.runner.notice) as caught:
        check.runner.raise_if_stopped()
        # Often no mirror lags. That is an invariant, which allows more reductions.
        strict = forbid_lag(program)
        work = schedule.NESTED_STUCK_WORK if original.deadline else math.inf
        proved = prove(check, strict, lower(strict), names, work)
        names = _list_with_other_parts(system, set(names).difference(proved))
        numbers = {number for number in numbers if system.properties[number].name in names}
        if not numbers:
            return ledger

        program = original.select(names).program
        variant = PlannedVariant(require_catching_up(program), LABEL, deadline=original.deadline)
        stricter = decide(variant)
        unproved = stricter.ledger.select({*stricter.ledger.with_run, *stricter.ledger.open})
        found = unproved.transfer(VariantRelation.SAME_PROGRAM, stricter.evidence, system).select(
            numbers
        )
        return Ledger({**ledger.entries, **found.entries})
    return _retract(ledger, numbers, caught.reason)


def _list_with_other_parts(system: System, names: set[str]) -> tuple[str, ...]:
    """Return all properties of the guarantees to which some properties belong."""
    guarantees = [observer.properties for observer in system.observers]
    return tuple(part for parts in guarantees if names.intersection(parts) for part in parts)


def _retract(ledger: Ledger, numbers: set[int], reason: str) -> Ledger:
    """Make some properties undecided. One that already is keeps its reason, but not its scopes."""
    reasons = {number: entry.note for number, entry in ledger.open.items()}
    retracted = {number: Open(reasons.get(number, reason)) for number in numbers}
    return Ledger({**ledger.entries, **retracted})
