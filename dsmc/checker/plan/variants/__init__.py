"""Which variants of a program are checked, and how their ledgers add up to that of the program.

Like the search plan, this is pure: it yields variants and receives their ledgers. Doubts about merged
messages lead to a `refinement`, and unbounded channels to `approximations` or to the caps of `periodic`.
If a search on FIFO links turns out large, the unordered network is tried first (see `plan.unordered`).
After a range error, `cut_off` checks the open properties without the observers of the others.
The pauses of a long search are used to check further variants (`strategies.side_checks`).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from dsmc.backends.python.piles import has_delays
from dsmc.base.frozen import replace
from dsmc.checker.ledger import Relation
from dsmc.checker.options import Shortcut
from dsmc.checker.plan import unordered
from dsmc.checker.plan.requests import BRIEF_SEARCH
from dsmc.checker.plan.variants.approximations import approximate, with_copies, without_losses
from dsmc.checker.plan.variants.cut_off import blame_range_error, decide_cut_off
from dsmc.checker.plan.variants.decisions import (
    MERGED_REMARK,
    Checked,
    Decision,
    Plan,
    Variant,
    blame_limit,
)
from dsmc.checker.plan.variants.periodic import decide_periodic
from dsmc.checker.plan.variants.refinement import MOST_ALIKE, check_variant, plan_side_check, refine
from dsmc.engine.stop import FIRST_FOUND, GROWS, RESUMABLE, Cause, cause_of, states_limit
from dsmc.ir.protocol import Program
from dsmc.ir.system import NoError, Property, System, Temporal

__all__ = [
    "MOST_ALIKE",
    "Checked",
    "Decision",
    "Plan",
    "Variant",
    "plan_side_check",
    "plan_variants",
    "with_copies",
    "without_losses",
]

#: The limits of the first search on FIFO links, and of the one on the unordered network after it. The first
#: leaves room for a reduced search, which decides properties that the unordered network cannot.
STATES_IN_QUEUES = 150_000
STATES_UNORDERED = 500_000
_UNORDERED = "checked on the unordered network, which has every run of the FIFO links"
_LONGER = "a longer search for lassos"
#: Audits that a program has every run of a system.
Confirm: TypeAlias = Callable[[System, Program], bool]


def plan_variants(original: Variant, *, confirm: Confirm | None = None) -> Plan:
    """Check a program, and then as many variants as it takes to decide its properties.

    The unordered network is tried only if there is a way to `confirm` it.
    """
    if not original.shortcut:
        return (yield from _decide_fully(original, confirm))
    plain = replace(original, shortcut=None)
    skipped = yield from check_variant(original)
    first = yield from _take_shortcut(plain, original.shortcut, skipped, confirm)
    if not first.ledger.open or first.has_enough:
        return first
    # If the check must end, this only gives the open properties their true reason.
    last = yield from _decide_fully(plain, confirm)
    return last.adopt(first.select(first.ledger.decided), Relation.REFINEMENT)


def _decide_fully(original: Variant, confirm: Confirm | None) -> Plan:
    if confirm and unordered.collects_from_queues(original.program):
        decision = yield from _decide_on_queues(original, confirm)
    else:
        decision = yield from _decide(original)
    decision = yield from decide_cut_off(original, decision, _decide)
    return blame_range_error(decision)


def _take_shortcut(
    original: Variant, shortcut: Shortcut, skipped: Decision, confirm: Confirm | None
) -> Plan:
    """Check the approximations that decided a smaller instance, in place of the `skipped` search."""
    if shortcut.unbounded and not has_delays(skipped.evidence.system):
        reported = replace(skipped.reported, unbounded=shortcut.unbounded)
        return (yield from _abstract(original, replace(skipped, reported=reported)))
    if confirm and unordered.collects_from_queues(original.program):
        return (yield from _prove_unordered(original.program, skipped, confirm))
    return skipped


def _decide(variant: Variant, first: Decision | None = None) -> Plan:
    """Check a program unless that was done `first`, and refine and abstract it where necessary."""
    if first is None:
        first = yield from check_variant(variant)
    exact = yield from refine(variant, first)
    if exact.evidence.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
        return exact

    if has_delays(exact.evidence.system):
        decision = yield from decide_periodic(variant, exact)
    else:
        decision = yield from _abstract(variant, exact)
    if BRIEF_SEARCH in exact.notes:
        decision = yield from _seek_lassos(variant, decision)
    return decision


def _seek_lassos(variant: Variant, decision: Decision) -> Plan:
    """Repeat a brief liveness search in full, for the properties that no approximation has decided."""
    names = [prop.name for prop in _list_open(decision) if isinstance(prop, Temporal)]
    if not names or decision.is_interrupted or decision.has_enough:
        return decision
    longer = replace(variant.select(names), label=_LONGER, wanted=frozenset(names), is_patient=True)
    other = yield from plan_side_check(longer)
    notes = tuple(note for note in decision.notes if note != BRIEF_SEARCH)
    properties = other.evidence.system.properties
    found = other.select([n for n in other.ledger.decided if properties[n].name in names])
    return replace(decision.adopt(found, Relation.REFINEMENT), notes=notes)


def _abstract(original: Variant, decision: Decision) -> Plan:
    """Check approximations of a program with unbounded channels until its properties are decided.

    After one that is too large, only the under-approximation follows, and only to replace spurious runs.
    """
    own = decision.reported
    is_limited = False  # whether the last approximation met a limit
    is_large = False  # whether it did, or had an unbounded channel of its own
    has_spurious = False
    for variant in approximate(original, own.evidence.system, own.unbounded):
        is_over = variant.relation is Relation.OVER_APPROXIMATION
        if decision.is_interrupted or (own.stops_at_first and decision.has_counterexample):
            break
        if (is_large and is_over) or (is_limited and not has_spurious):
            continue

        other = yield from _decide(variant)
        spurious = other.list_spurious(variant)
        decision = decision.adopt(other, variant.relation, spurious)
        if not decision.ledger.open:
            shortcut = Shortcut(GROWS, own.unbounded)
            return replace(decision.report_as(other), remarks=(MERGED_REMARK,), shortcut=shortcut)

        statistics = other.reported.evidence.statistics
        stopped = statistics.stopped
        has_spurious = has_spurious or bool(spurious)
        is_limited = statistics.cause in RESUMABLE
        is_large = is_limited or statistics.cause is Cause.UNBOUNDED_CHANNEL
        has_enough = own.stops_at_first and decision.has_counterexample
        if is_limited:
            remark = f"with {variant.label}, stopped after {statistics.states:,} states: {stopped}"
            decision = decision.remark(remark)
        if has_enough or (is_limited and is_over):
            # Without this stop it might have decided the rest, so the channel is not to blame.
            ledger = blame_limit(decision.ledger, stopped if is_limited else FIRST_FOUND)
            notes = tuple(filter(None, (own.growth, *other.notes)))
            decision = replace(decision.report_as(other), ledger=ledger, notes=notes)
        remarks = [remark for remark in other.remarks if remark != MERGED_REMARK]
        decision = decision.remark(*remarks)
    return decision


def _decide_on_queues(original: Variant, confirm: Confirm) -> Plan:
    """Search FIFO links briefly. If that is not enough, prove what the unordered network can, and
    search the FIFO links fully for the rest.
    """
    first = yield from check_variant(replace(original, states=STATES_IN_QUEUES))
    stops = [entry.note for entry in first.ledger.open.values()]
    stops.append(first.evidence.statistics.stopped)
    if first.is_interrupted or Cause.STATE_LIMIT not in map(cause_of, stops):
        return (yield from _decide(original, first))

    decision = yield from _prove_unordered(original.program, first, confirm)
    if decision is first:  # the unordered network did not help
        last = yield from _decide(original)
        return last.adopt(first.select(first.ledger.decided), Relation.REFINEMENT)

    rest = _list_open(decision)
    if not rest:
        return decision
    last = yield from _decide(original.select([prop.name for prop in rest]))
    return decision.adopt(last, Relation.REFINEMENT).report_as(last).remark(*last.remarks)


def _prove_unordered(program: Program, first: Decision, confirm: Confirm) -> Plan:
    """Try to prove the open safety properties without message order, which only adds runs.

    Return `first` itself unless all of them are proved.
    """
    system = first.evidence.system
    claims = tuple(p.name for p in _list_open(first) if isinstance(p, unordered.PRESERVED))
    bags = unordered.without_order(program, system) if claims else None
    if bags is None:
        return first

    bags = bags.select_properties(claims)
    if not confirm(system, bags):
        return first

    relation = Relation.OVER_APPROXIMATION
    other = yield from check_variant(
        Variant(bags, unordered.LABEL, states=STATES_UNORDERED, relation=relation, only_proves=True)
    )
    if other.ledger.open or other.ledger.runs:
        return first  # a run may depend on an order of messages that FIFO links exclude

    properties = enumerate(other.evidence.system.properties)
    preserved = [number for number, prop in properties if isinstance(prop, unordered.PRESERVED)]
    decision = first.adopt(other.select(preserved), relation)
    if any(prop.name in claims for prop in _list_open(decision)):
        return first
    if not decision.ledger.open:
        decision = replace(decision, shortcut=Shortcut(states_limit(STATES_IN_QUEUES)))
    return decision.report_as(other).remark(f"{', '.join(claims)}: {_UNORDERED}")


def _list_open(decision: Decision) -> list[Property]:
    """Return the open properties except `no_range_error`, which every complete search decides."""
    properties = (decision.evidence.system.properties[number] for number in decision.ledger.open)
    return [prop for prop in properties if not isinstance(prop, NoError)]
