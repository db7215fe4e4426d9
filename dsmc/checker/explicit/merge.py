"""How the results of several searches of one system combine."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.explicit.attempt import Query
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.outcome import Explored, Lived, Lives, Run, Statistics, Verdict
from dsmc.engine.search import FIRST_FOUND
from dsmc.engine.stop import NO_TRACE, Cause
from dsmc.reduce.interface import Reduced, describe, list_switches

_BREADTH_FIRST = "depth-first search does not end on an unbounded channel: searched breadth-first"


def nothing_explored(stopped: str) -> Explored:
    """Return the result of a search that was stopped before it began."""
    return Explored({}, Statistics(0, 0, 0, 0, 0, 0.0, complete=False, stopped=stopped))


def merge_stages(stages: Sequence[Explored], last: Explored, notes: Sequence[str]) -> Explored:
    """Keep the first run found for each property. Unless the last search is complete, report the
    counts of the one that got deepest.
    """
    decided = {n: run for found in (last, *reversed(stages)) for n, run in found.decided.items()}
    statistics = last.statistics
    if not statistics.complete:
        deepest = max((last, *reversed(stages)), key=lambda found: found.statistics.complete_depth)
        statistics = replace(deepest.statistics, stopped=statistics.stopped)
    notes = tuple(dict.fromkeys((*last.notes, *notes)))
    long = _not_shortest(stages)
    return replace(last, decided=decided, statistics=statistics, notes=notes, not_shortest=long)


def merge_rounds(before: Explored, last: Explored, notes: Sequence[str]) -> Explored:
    """Add a round of the retry loop, which searched for the properties that were still open."""
    found = merge_stages([before, last], last, notes)
    lives = last.lives or Lives({})
    if verdicts := find_verdicts(before):
        found = replace(found, lives=replace(lives, found=lives.found | verdicts))
    return replace(found, proven=before.proven | last.proven)


def _not_shortest(found: Sequence[Explored]) -> frozenset[int]:
    return frozenset(number for one in found for number in one.not_shortest)


def merge_hunted(query: Query, found: Explored, hunted: dict[int, Run]) -> Explored:
    """Add the runs of bug hunts where the search has none, or a longer one."""
    better = {
        n: run
        for n, run in hunted.items()
        if n not in found.decided or run.length < found.decided[n].length
    }
    decided, s = found.decided | better, found.statistics
    if (
        hunted
        and s.cause is not Cause.INTERRUPTED
        and query.wanted - query.limits.aside - found.proven <= decided.keys()
    ):
        s = replace(s, stopped="")
    elif s.cause is Cause.ABANDONED and not query.limits.enough.isdisjoint(hunted):
        s = replace(s, stopped=FIRST_FOUND)
    return replace(
        found, decided=decided, statistics=s, not_shortest=found.not_shortest.union(better)
    )


def merge_shortened(found: Explored, exact: Explored) -> Explored:
    """Take the shortest runs from a search for them. It looked for nothing else, so it proves nothing."""
    runs = {
        n: run for n, run in exact.decided.items() if n in found.not_shortest - exact.not_shortest
    }
    return replace(
        found, decided=found.decided | runs, not_shortest=found.not_shortest.difference(runs)
    )


def find_lassos(found: Explored) -> dict[int, Lived]:
    """Return the violated temporal properties. A lasso in a part of the state graph is a real one."""
    results = found.lives.found if found.lives else {}
    return {n: lived for n, lived in results.items() if lived.verdict is Verdict.VIOLATED}


def find_verdicts(found: Explored) -> dict[int, Lived]:
    """Return the temporal properties that are decided."""
    results = found.lives.found if found.lives else {}
    return {n: lived for n, lived in results.items() if lived.verdict is not Verdict.UNKNOWN}


def merge_safety(query: Query, first: Explored, safety: Explored) -> Explored:
    """Merge the first search for all properties with the reduced search for the safety properties."""
    found, s = merge_stages([first, safety], safety, ()), safety.statistics
    proven = query.wanted | {query.error} if s.complete else found.proven
    results = dict.fromkeys(query.temporal, Lived(Verdict.UNKNOWN, s.stopped)) | find_lassos(first)
    return replace(found, proven=proven.difference(found.decided), lives=Lives(results))


def merge_liveness(safety: Explored, last: Explored) -> Explored:
    """Add the liveness search, whose counts are reported, to the results before it."""
    s, lives = safety.statistics, last.lives or Lives({})
    used = [f"safety checked on {s.states:,} states: {s.reductions}"] if s.reductions else []
    return replace(
        last,
        decided=last.decided | safety.decided,
        proven=last.proven | safety.proven,
        statistics=replace(
            last.statistics,
            reductions="; ".join(filter(None, [*used, last.statistics.reductions])),
            applied=tuple(dict.fromkeys((*s.applied, *last.statistics.applied))),
        ),
        notes=(*safety.notes, *last.notes),
        not_shortest=_not_shortest([safety, last]),
        lives=replace(lives, found=lives.found | find_verdicts(safety) | find_verdicts(last)),
    )


def merge_unbounded(dive: Explored, levels: Explored, *, gave_up: bool) -> Explored:
    """Merge a depth-first search that met an unbounded channel with the breadth-first one after it."""
    s = levels.statistics
    engine = replace(s.engine, note="; ".join(filter(None, (s.engine.note, _BREADTH_FIRST))))
    s = replace(s, stopped=dive.statistics.stopped if gave_up else s.stopped, engine=engine)
    decided = dive.decided | levels.decided
    return replace(
        levels,
        decided=decided,
        pump=levels.pump or dive.pump,
        statistics=s,
        not_shortest=levels.not_shortest | dive.not_shortest.difference(levels.decided),
    )


def merge_traces(first: Explored, traced: Explored | None, missing: frozenset[int]) -> Explored:
    """Merge a search without traces with the search for the `missing` ones. A property that still
    has no trace is undecided. Only the first search looked for all properties, so only it proves any.
    """
    decided = {n: run for n, run in first.decided.items() if n not in missing}
    decided |= traced.decided if traced else {}
    doubts = first.doubts + (traced.doubts if traced else ())
    is_lost = not missing <= decided.keys() and not (traced and traced.doubts)
    if is_lost and traced and traced.statistics.complete:
        detail = "no run leads to a violation that the reduced search reported"
        doubts, is_lost = (Doubt(DoubtKind.FAILED_REPLAY, ("partial_order",), detail),), False
    notes = first.notes + (NO_TRACE,) * is_lost
    first = replace(first, decided=decided, notes=notes, doubts=doubts)
    if traced is None:
        return first
    before, last = first.statistics, traced.statistics
    ended = before if before.stopped and before.cause is not Cause.FIRST_FOUND else last
    counted = replace(
        ended, stopped=ended.stopped or before.stopped, complete=ended.complete and before.complete,
        states=before.states + last.states, transitions=before.transitions + last.transitions,
        seconds=before.seconds + last.seconds, preparation=before.preparation + last.preparation,
        unreduced=before.unreduced + last.unreduced, earlier=before.earlier + last.earlier,
    )  # fmt: skip
    return replace(
        first, statistics=counted, pump=first.pump or traced.pump, not_shortest=traced.not_shortest
    )


def merge_parts(found: Sequence[Explored], parts: Sequence[Reduced]) -> Explored:
    """Merge the searches of the slices of one system, keeping the shortest run for each property."""
    decided: dict[int, Run] = {}
    for explored in found:
        for number, run in explored.decided.items():
            if number not in decided or run.length < decided[number].length:
                decided[number] = run
    proven = frozenset[int]().union(*(explored.proven for explored in found))
    pump = next((explored.pump for explored in found if explored.pump), None)
    each = [explored.statistics for explored in found]
    return Explored(
        decided,
        _sum(each, parts),
        pump,
        proven,
        tuple(n for one in found for n in one.notes),
        found[-1].lives,
        tuple(doubt for one in found for doubt in one.doubts),
        _not_shortest(found),
    )


def _sum(each: Sequence[Statistics], parts: Sequence[Reduced]) -> Statistics:
    complete = len(each) == len(parts) and all(s.complete for s in each)
    unreduced = each[0].unreduced if len(parts) == 1 else 0
    return Statistics(
        states=sum(s.states for s in each), transitions=sum(s.transitions for s in each),
        initial=sum(s.initial for s in each), depth=max(s.depth for s in each),
        complete_depth=min(s.complete_depth for s in each),
        seconds=sum(s.seconds for s in each), complete=complete,
        stopped=each[-1].stopped, engine=max(each, key=lambda s: s.states).engine,
        preparation=sum(s.preparation for s in each), unreduced=unreduced,
        earlier=sum(s.earlier for s in each),
        reductions=describe(parts, unreduced / max(each[0].states, 1)),
        applied=list_switches(record for part in parts for record in part.in_effect),
    )  # fmt: skip
