"""Combines the outcomes of several searches of one system.

Their ledgers simply add up. But a report shows only one set of counts and notes, which this module
chooses. No verdict depends on that choice.
"""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.ledger import Ledger
from dsmc.engine.stop import RESUMABLE
from dsmc.reduce.interface import Reduced, describe, list_switches

_BREADTH_FIRST = "depth-first search does not end on an unbounded channel: searched breadth-first"
_COARSE = "the counts are those of a coarse search, and include states that may be unreachable"


def join_attempts(earlier: Sequence[Outcome], last: Outcome, notes: Sequence[str] = ()) -> Outcome:
    """Report the counts of the last search if it is complete, of the largest if a limit stopped it, and
    otherwise of the deepest.
    """
    statistics = last.statistics
    if not statistics.complete:
        size = attrgetter("states" if statistics.cause in RESUMABLE else "complete_depth")
        latest_first = [outcome.statistics for outcome in (last, *reversed(earlier))]
        chosen = max(latest_first, key=size)
        statistics = replace(chosen, stopped=statistics.stopped)
    return replace(
        last,
        ledger=_add_ledgers([*earlier, last]),
        statistics=statistics,
        notes=tuple(dict.fromkeys((*last.notes, *notes))),
    )


def join_slices(slices: Sequence[Outcome], stopped: str = "") -> Outcome:
    """Add up the counts of separate slices, and report the first stop and the largest one's reductions.

    `stopped` says why further slices were not searched.
    """
    if len(slices) == 1 and not stopped:
        return slices[0]
    searches = [outcome.statistics for outcome in slices]
    unfinished = [search for search in searches if search.stopped]
    largest = max(searches, key=attrgetter("states"))
    label = f"{len(searches)} slices, the largest" if len(searches) > 1 else ""
    switches = [switch for search in searches for switch in search.applied]
    statistics = replace(
        largest,
        states=sum(search.states for search in searches),
        transitions=sum(search.transitions for search in searches),
        depth=max(search.depth for search in searches),
        complete_depth=min(search.complete_depth for search in unfinished or [largest]),
        seconds=sum(search.seconds for search in searches),
        complete=not stopped and all(search.complete for search in searches),
        stopped=unfinished[0].stopped if unfinished else stopped,
        unreduced=0,
        earlier=sum(search.earlier for search in searches),
        reductions=largest.reductions.attribute_to(label),
        applied=tuple(dict.fromkeys(switches)),
    )

    notes = [note for outcome in slices for note in outcome.notes]
    pump = next((outcome.pump for outcome in slices if outcome.pump), None)
    return Outcome(_add_ledgers(slices), statistics, pump, tuple(dict.fromkeys(notes)))


def _add_ledgers(outcomes: Sequence[Outcome]) -> Ledger:
    return sum((outcome.ledger for outcome in outcomes), Ledger())


def prefer_proof(found: Outcome, proof: Outcome | None) -> Outcome:
    """Report the complete search that proved some properties, if later ones only found runs for the rest."""
    statistics = found.statistics
    if proof is None or statistics.complete or statistics.stopped:
        return found
    return replace(found, statistics=proof.statistics, pump=None)


def join_liveness(safety: Outcome, last: Outcome) -> Outcome:
    """Report the counts of the liveness search, and the reductions of both."""
    before = safety.statistics
    after = last.statistics
    used = before.reductions.attribute_to(f"safety checked on {before.states:,} states")
    statistics = replace(
        after,
        reductions=used.chain(after.reductions),
        applied=tuple(dict.fromkeys((*before.applied, *after.applied))),
    )
    notes = (*safety.notes, *last.notes)
    return replace(last, ledger=safety.ledger + last.ledger, statistics=statistics, notes=notes)


def join_unbounded(dive: Outcome, levels: Outcome) -> Outcome:
    """Report the breadth-first search that followed a depth-first one into an unbounded channel."""
    statistics = levels.statistics
    engine = replace(
        statistics.engine, note="; ".join(filter(None, (statistics.engine.note, _BREADTH_FIRST)))
    )
    return replace(
        levels,
        ledger=dive.ledger + levels.ledger,
        statistics=replace(statistics, engine=engine),
        pump=levels.pump or dive.pump,
    )


def add_reductions(found: Outcome, part: Reduced) -> Outcome:
    """Report the reductions that led to the system that was searched."""
    counts = found.statistics
    used = describe([part], counts.unreduced / max(counts.states, 1))
    statistics = replace(counts, reductions=used, applied=list_switches(part.applied))
    return replace(found, statistics=statistics)


def add_coarse_proof(found: Outcome, coarse: Outcome) -> Outcome:
    """Add the proofs that only a coarse search has. If they have ended the exact one, report its counts."""
    proofs = coarse.ledger.select(coarse.ledger.proved - found.ledger.decided)
    if not proofs.entries:
        return found

    found = found.add(proofs)
    if found.statistics.stopped:
        return found

    counts = coarse.statistics
    statistics = replace(
        found.statistics,
        states=counts.states,
        transitions=counts.transitions,
        depth=counts.depth,
        seconds=found.statistics.seconds + counts.seconds,
        engine=counts.engine,
        complete=True,
    )
    return replace(found, statistics=statistics, notes=(*found.notes, _COARSE))
