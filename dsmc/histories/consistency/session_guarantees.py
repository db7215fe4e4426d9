"""The session guarantees of Terry et al. (1994), checked on what the reads of a history return.

A history does not show which writes a replica held, so each session's reads must be explained by some
order of the writes. As under PRAM, sessions need not agree on that order. docs/reference/semantics.md states
the differences from the paper.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import pairwise, permutations
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.budget import Budget
from dsmc.histories.consistency.causal import check_views
from dsmc.histories.consistency.reads_from import Seen
from dsmc.histories.consistency.relation import Relation
from dsmc.histories.consistency.sources import for_some_source
from dsmc.histories.model import Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Reason, Verdict, Violated

_STALE_REPLICA = (
    "A history cannot tell this from writes that are applied in order and a session that moves to a"
    " lagging replica."
)
_NO_ORDER = "No order of the writes explains the reads."
_Lane = tuple[int, ...]


class _Edge(NamedTuple):
    """Two operations that must be ordered: two writes, or a write and a read of the initial value."""

    before: int
    after: int
    kind: str
    because: str
    #: The read that shows this order, if the order does not follow from the writes alone.
    read: int | None = None


def read_your_writes(
    history: Operations, spec: Specification, budget: Budget, *, is_timed: bool = False
) -> Verdict:
    """Check that each read returns its session's last write of the key, or a newer one."""
    check = partial(
        _check_sessions, _list_own_writes, "stale read of own writes", budget, is_timed=is_timed
    )
    return for_some_source(history, spec, budget, check)


def monotonic_reads(
    history: Operations, spec: Specification, budget: Budget, *, is_timed: bool = False
) -> Verdict:
    """Check that each read returns the write that its session last read of the key, or a newer one."""
    check = partial(
        _check_sessions, _list_earlier_reads, "non-monotonic reads", budget, is_timed=is_timed
    )
    return for_some_source(history, spec, budget, check)


def monotonic_writes(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Check that the writes of a session become visible in the order in which it issued them."""
    check = partial(_check_dependencies, _list_write_order, "non-monotonic writes", budget)
    return for_some_source(history, spec, budget, check)


def writes_follow_reads(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Check that a write becomes visible only after the writes that its session had read."""
    check = partial(
        _check_dependencies, _list_read_dependencies, "write before what it read", budget
    )
    return for_some_source(history, spec, budget, check)


#: The checkers of the guarantees to which a spec can add the word `real_time`.
IN_REAL_TIME = {
    "read_your_writes": partial(read_your_writes, is_timed=True),
    "monotonic_reads": partial(monotonic_reads, is_timed=True),
}


# ---------------------------------------------------------------- what a session must see


def _check_sessions(
    list_edges: Callable[[Seen, _Lane], Iterator[_Edge]],
    anomaly: str,
    budget: Budget,
    seen: Seen,
    *,
    is_timed: bool,
) -> Verdict:
    """Check each session's edges. Of two writes of a key by one session, the later one is newer.

    If `is_timed`, a write is also newer than those of its key that had ended or been read when it began.
    """
    write_order = Relation(len(seen.operations))
    _add_edges(seen, write_order, _list_overwrites(seen))
    timed_edges = list(_list_real_time_order(seen)) if is_timed else []
    if cycle := _add_edges(seen, write_order, timed_edges):
        return _report(seen, anomaly, _NO_ORDER, cycle, timed_edges)

    for lane in seen.lanes:
        budget.spend()
        edges = list(list_edges(seen, lane))
        if edges and (cycle := _add_edges(seen, write_order.copy(), edges)):
            session = words.value(seen.operations[lane[0]].session)
            summary = f"No order of the writes explains the reads of session {session}."
            return _report(seen, anomaly, summary, cycle, [*timed_edges, *edges])
    return Holds()


def _list_overwrites(seen: Seen) -> Iterator[_Edge]:
    for lane in _list_lanes(seen):
        written: dict[Value, int] = {}
        for write in filter(seen.is_write, lane):
            key = seen.operations[write].object
            if key in written:
                yield _Edge(written[key], write, "session order", "its session wrote in this order")
            written[key] = write


def _list_real_time_order(seen: Seen) -> Iterator[_Edge]:
    for (first, earlier), (second, later) in permutations(enumerate(seen.operations), 2):
        if not seen.is_write(second) or earlier.object != later.object:
            continue
        has_ended = earlier.returned is not None and earlier.returned < later.invoked
        if earlier.status is not Status.OK or not has_ended:
            continue

        if seen.is_write(first):
            yield _Edge(first, second, "real time", "it ended before the other began")
        elif (source := seen.source.get(first)) is not None:
            because = f"{_name(seen, first)} saw it before the other began"
            yield _Edge(source, second, "real time", because, first)


def _list_own_writes(seen: Seen, lane: _Lane) -> Iterator[_Edge]:
    written: dict[Value, int] = {}
    for number in lane:
        key = seen.operations[number].object
        if seen.is_write(number):
            written[key] = number
        elif key in written and number in seen.source:
            yield from _require_visible(seen, written[key], number, "ryw", "wrote")


def _list_earlier_reads(seen: Seen, lane: _Lane) -> Iterator[_Edge]:
    observed: dict[Value, int] = {}
    for read in lane:
        key = seen.operations[read].object
        if key in observed and read in seen.source:
            yield from _require_visible(seen, observed[key], read, "mr", "saw")
        if (source := seen.source.get(read)) is not None:
            observed[key] = source


def _require_visible(seen: Seen, write: int, read: int, kind: str, verb: str) -> Iterator[_Edge]:
    """Yield the edge that makes a read return this write or a newer one."""
    source = seen.source[read]
    if source != write:
        because = f"the session {verb} {_name(seen, write)} before it invoked {_name(seen, read)}"
        yield _Edge(write, read if source is None else source, kind, because, read)


# ---------------------------------------------------------------- how writes propagate


def _check_dependencies(
    list_edges: Callable[[Seen], Iterator[_Edge]], anomaly: str, budget: Budget, seen: Seen
) -> Verdict:
    """Check that replicas which apply each write after its dependencies explain all reads."""
    dependencies = Relation(len(seen.operations))
    if cycle := _add_edges(seen, dependencies, list_edges(seen)):
        return _report(seen, anomaly, _NO_ORDER, cycle, list_edges(seen))
    views = [view for lane in seen.lanes for view in _split_views(seen, lane) if len(view) > 1]
    verdict = check_views(seen, dependencies, views, budget, anomaly)
    if isinstance(verdict, Violated):
        return replace(verdict, sentences=(*verdict.sentences, _STALE_REPLICA))
    return verdict


def _split_views(seen: Seen, lane: _Lane) -> Iterator[_Lane]:
    """Split a session's reads into sequences that one replica can have served.

    A replica never returns to a value that it has replaced, in whatever order it applies the writes. Such
    a read violates only monotonic reads, and starts a new view. So may a read whose source is still open.
    """
    view: list[int] = []
    sources: dict[Value, list[int | None]] = {}
    for read in lane:
        if seen.is_write(read):
            continue
        if read not in seen.source:
            break
        key, source = seen.operations[read].object, seen.source[read]
        earlier = sources.get(key, [None])
        if source != earlier[-1] and source in earlier:
            yield tuple(view)
            view, sources = [], {}
        view.append(read)
        sources.setdefault(key, [None]).append(source)
    yield tuple(view)


def _list_write_order(seen: Seen) -> Iterator[_Edge]:
    for lane in _list_lanes(seen):
        for before, after in pairwise(filter(seen.is_write, lane)):
            yield _Edge(before, after, "mw", "its session wrote in this order")


def _list_read_dependencies(seen: Seen) -> Iterator[_Edge]:
    for lane in _list_lanes(seen):
        first_reads: dict[int, int] = {}
        for number in lane:
            if seen.is_write(number):
                for source, read in first_reads.items():
                    because = f"{_name(seen, read)} saw it before its session wrote"
                    yield _Edge(source, number, "wfr", f"{because} {_name(seen, number)}", read)
            elif (observed := seen.source.get(number)) is not None:
                first_reads.setdefault(observed, number)


# ---------------------------------------------------------------- orders and their cycles


def _list_lanes(seen: Seen) -> Iterator[_Lane]:
    """Yield the sessions, and each write of unknown outcome with the operations that precede it."""
    yield from seen.lanes
    for before, write in seen.aside:
        lane = next(lane for lane in seen.lanes if before in lane)
        yield (*lane[: lane.index(before) + 1], write)


def _add_edges(seen: Seen, order: Relation, edges: Iterable[_Edge]) -> tuple[Reason, ...]:
    """Extend an order of the writes, and return the first contradiction, if there is one."""
    for edge in edges:
        ids = seen.operations[edge.before].id, seen.operations[edge.after].id
        if not seen.is_write(edge.after):
            return (Reason(edge.kind, *ids, edge.because),)
        if cycle := order.add(edge.before, edge.after, edge.kind, ids, edge.because):
            return cycle
    return ()


def _name(seen: Seen, number: int) -> str:
    return words.named(seen.operations[number])


def _report(
    seen: Seen, anomaly: str, summary: str, cycle: tuple[Reason, ...], edges: Iterable[_Edge]
) -> Violated:
    """Explain a cycle. It cites the reads behind its `edges` too, since one of them is at fault."""
    names: dict[object, str] = {one.id: words.named(one) for one in seen.operations}
    steps = [
        f"{names[r.before]} comes before {names[r.after]}, because {r.because}." for r in cycle
    ]
    end = "These constraints form a cycle."
    if cycle[0].before != cycle[-1].after:
        end = f"But {names[cycle[-1].after]} returned the initial value."
    involved = dict.fromkeys(number for r in cycle for number in (r.before, r.after))
    involved |= dict.fromkeys(_list_reads_behind(seen, cycle, edges))
    return Violated(anomaly, (summary, *steps, end), cycle, tuple(involved))


def _list_reads_behind(
    seen: Seen, cycle: tuple[Reason, ...], edges: Iterable[_Edge]
) -> Iterator[int]:
    explanations = {reason.because for reason in cycle}
    for edge in edges:
        if edge.read is not None and edge.because in explanations:
            yield seen.operations[edge.read].id
