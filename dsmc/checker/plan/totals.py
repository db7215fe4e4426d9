"""The outcome of several searches of one system: their ledgers add up, and this module chooses the
counts and notes to report. No verdict depends on that choice.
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
        chosen = max((one.statistics for one in (last, *reversed(earlier))), key=size)
        statistics = replace(chosen, stopped=statistics.stopped)
    return replace(
        last,
        ledger=sum((one.ledger for one in (*earlier, last)), Ledger()),
        statistics=statistics,
        notes=tuple(dict.fromkeys((*last.notes, *notes))),
    )


def join_slices(slices: Sequence[Outcome], stopped: str = "") -> Outcome:
    """Add up the counts of separate slices, and report the first stop and the largest one's reductions.

    `stopped` says why further slices were not searched.
    """
    if len(slices) == 1 and not stopped:
        return slices[0]
    each = [one.statistics for one in slices]
    largest = max(each, key=attrgetter("states"))
    statistics = replace(
        largest,
        states=sum(s.states for s in each),
        transitions=sum(s.transitions for s in each),
        depth=max(s.depth for s in each),
        complete_depth=min(
            (s.complete_depth for s in each if s.stopped), default=largest.complete_depth
        ),
        seconds=sum(s.seconds for s in each),
        complete=not stopped and all(s.complete for s in each),
        stopped=next((s.stopped for s in each if s.stopped), stopped),
        unreduced=0,
        earlier=sum(s.earlier for s in each),
        reductions=largest.reductions.attribute_to(
            f"{len(each)} slices, the largest" if each[1:] else ""
        ),
        applied=tuple(dict.fromkeys(switch for s in each for switch in s.applied)),
    )
    notes = tuple(dict.fromkeys(note for one in slices for note in one.notes))
    pump = next((one.pump for one in slices if one.pump), None)
    return Outcome(sum((one.ledger for one in slices), Ledger()), statistics, pump, notes)


def prefer_proof(found: Outcome, proof: Outcome | None) -> Outcome:
    """Report the complete search that proved some properties, if later ones only found runs for the rest."""
    s = found.statistics
    if proof is None or s.complete or s.stopped:
        return found
    return replace(found, statistics=proof.statistics, pump=None)


def join_liveness(safety: Outcome, last: Outcome) -> Outcome:
    """Report the counts of the liveness search, and the reductions of both."""
    before, after = safety.statistics, last.statistics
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
    s = levels.statistics
    engine = replace(s.engine, note="; ".join(filter(None, (s.engine.note, _BREADTH_FIRST))))
    return replace(
        levels,
        ledger=dive.ledger + levels.ledger,
        statistics=replace(s, engine=engine),
        pump=levels.pump or dive.pump,
    )


def add_reductions(found: Outcome, part: Reduced) -> Outcome:
    """Report the reductions that led to the system that was searched."""
    s = found.statistics
    used = describe([part], s.unreduced / max(s.states, 1))
    statistics = replace(s, reductions=used, applied=list_switches(part.applied))
    return replace(found, statistics=statistics)


def add_coarse_proof(found: Outcome, coarse: Outcome) -> Outcome:
    """Add the proofs that only a coarse search has. If they have ended the exact one, report its counts."""
    proofs = coarse.ledger.select(coarse.ledger.proved - found.ledger.decided)
    if not proofs.entries:
        return found
    found = found.add(proofs)
    if found.statistics.stopped:
        return found
    s = coarse.statistics
    statistics = replace(
        found.statistics,
        states=s.states,
        transitions=s.transitions,
        depth=s.depth,
        seconds=found.statistics.seconds + s.seconds,
        engine=s.engine,
        complete=True,
    )
    return replace(found, statistics=statistics, notes=(*found.notes, _COARSE))
