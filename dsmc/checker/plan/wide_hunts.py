"""The incomplete searches that accompany the symbolic engine, when it is slow and after it gives up.

Hunts among boundary values run the explicit engines with a few values for each wide choice. The test for
stalls looks for a run that comes to rest and violates a temporal property. Both give only runs, and so
prove nothing. Like the rest of the plan, this is pure.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Generator
from typing import Any, TypeAlias

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan.requests import Advice, Attempt, Cut, Hunt, Query, Reason, Snapshot, Steps
from dsmc.checker.plan.side_work import FIRST_WORK, may_hunt
from dsmc.checker.plan.supervisors import SHORTEN_WORK, Deadline
from dsmc.engine.stop import FIRST_FOUND, Cause, cause_of

#: The work of the symbolic searches before the first hunt. Up to `FIRST_WORK`, hunts get half as much
#: as they do, whatever the budget for side work says.
START_WORK = 2.0
#: The work of the first hunt of each kind, and the factor from each to the next.
_HUNT_WORK, _GROWTH = 0.5, 2.5
#: After the search, stalls are sought with up to this much work, or this multiple of the search's.
STALL_WORK, _STALL_FACTOR = 10.0, 4
#: A kind of hunt. They take their turns in the order below.
_Kind: TypeAlias = tuple[Reason, Cut | None]
_STALLS = (Reason.STALLS, None)
_BOUNDARIES = tuple(
    (reason, cut) for cut in Cut for reason in (Reason.BREADTH_FIRST, Reason.RANDOM)
)
#: After any other stop, no further search is wanted or possible.
_MAY_GO_ON = (None, Cause.UNSUPPORTED, Cause.STATE_LIMIT)


class WideHunter:
    """Hunts for the properties of a query that the symbolic searches have not decided."""

    def __init__(self, query: Query) -> None:
        self._query = query
        self._temporal = query.temporal - query.temporal_probes
        self._needed = (query.wanted - query.probes) | self._temporal or frozenset({query.error})
        may_cut = query.hunt and query.reductions.any and not query.is_counted
        #: How often each kind of hunt has run.
        self._counts = dict.fromkeys((_STALLS, *(_BOUNDARIES if may_cut else ())), 0)
        #: For each cut, and with None for stalls, the properties that no further hunt would decide.
        self._given_up = defaultdict[Cut | None, frozenset[int]](frozenset)
        self._searched = 0.0
        self._shortening = Deadline(SHORTEN_WORK)
        self._runs = Ledger()

    def accompany(self, plan: Steps[Outcome]) -> Steps[Outcome]:
        """Follow a plan for safety properties, with hunts in the pauses of its searches."""
        result = None
        while True:
            try:
                request = plan.send(result)
            except StopIteration as end:
                found: Outcome = end.value
                return found.add(self._runs)
            if isinstance(request, Attempt) and request.reason is not Reason.SHORTEST_TRACE:
                searched = yield replace(request, supervisors=(*request.supervisors, self))
                result = self._add_runs(request, searched)
            else:
                result = yield request

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`. Before it is abandoned, the search gets some time to find shorter runs."""
        self._searched = now.work
        undecided = (attempt.properties - now.decided) | self._temporal
        kinds = (kind for kind in self._counts if self._list_targets(kind[1], undecided))
        kind = min(kinds, key=self._counts.__getitem__, default=None)
        if kind and self._is_due(kind, now, undecided):
            yield from self._hunt(kind, undecided)
        if self._find_stop(attempt, now.decided) is None:
            return False
        can_shorten = not (attempt.properties - now.decided).isdisjoint(self._runs.runs)
        return not can_shorten or (yield from self._shortening.advise(attempt, now))

    def _is_due(self, kind: _Kind, now: Snapshot, undecided: frozenset[int]) -> bool:
        work = self._get_work(kind)
        if now.work < START_WORK:  # most stalls are near the start, and need no compiler
            return kind == _STALLS and not now.hunted and now.work >= work
        is_early = now.hunted + work <= min(now.work / 2, FIRST_WORK)
        is_urgent = not self._query.stop_at_any.isdisjoint(undecided)
        return is_early or may_hunt(now, work, now.hunted, is_urgent=is_urgent)

    def _find_stop(self, attempt: Attempt, decided: frozenset[int]) -> str | None:
        """Return why the hunts' runs end a search, which is empty if all is decided; None if they do not.

        A search for range errors that the query does not ask for only serves the temporal properties.
        """
        query, found = self._query, self._runs.runs.keys()
        waiting = attempt.properties - query.probes - decided - found
        if query.error not in query.wanted and self._temporal <= found:
            waiting -= {query.error}
        if found and not (waiting or query.exhaustive):
            return ""
        return None if query.stop_at_any.isdisjoint(found) else FIRST_FOUND

    def _add_runs(self, attempt: Attempt, found: Outcome) -> Outcome:
        """Add the hunts' runs to the outcome of a search, as if that had found them."""
        stop = self._find_stop(attempt, frozenset(found.ledger.runs))
        if stop is not None and found.statistics.cause in (Cause.ABANDONED, Cause.UNSUPPORTED):
            found = found.with_stop(stop)
        return found.add(self._runs.select(attempt.properties))

    def finish(self, found: Outcome) -> Steps[Outcome]:
        """Hunt for what the searches have left open, if the engine has given up on it."""
        if found.statistics.cause not in _MAY_GO_ON:
            return found
        undecided = self._needed - found.ledger.decided
        if Cause.UNSUPPORTED in map(cause_of, found.list_stops()):
            for kind in [kind for kind in self._counts if kind != _STALLS]:
                if self._query.stop_at_any.isdisjoint(self._runs.runs):
                    yield from self._hunt(kind, undecided)
        has_deadline = bool(self._query.supervisors)
        most = START_WORK if has_deadline else max(STALL_WORK, _STALL_FACTOR * self._searched)
        while self._list_targets(None, undecided) and self._get_work(_STALLS) <= most:
            yield from self._hunt(_STALLS, undecided)
        found = found.add(self._runs)
        is_decided = undecided and self._needed <= found.ledger.decided
        return found.with_stop("") if is_decided and not self._query.exhaustive else found

    def _list_targets(self, cut: Cut | None, undecided: frozenset[int]) -> frozenset[int]:
        """No hunt serves a property whose run is expected to have some length."""
        kind = self._needed - self._temporal if cut else self._temporal
        return (kind & undecided).difference(
            self._runs.runs, self._given_up[cut], self._query.shortest
        )

    def _get_work(self, kind: _Kind) -> float:
        return _HUNT_WORK * _GROWTH ** self._counts[kind]

    def _hunt(self, kind: _Kind, undecided: frozenset[int]) -> Generator[Hunt, Any, None]:
        reason, cut = kind
        if targets := self._list_targets(cut, undecided):
            result: Outcome = yield Hunt(
                reason, targets, self._get_work(kind), self._counts[kind], cut=cut
            )
            self._counts[kind] += 1
            self._runs += result.ledger.select(result.ledger.runs)
            self._given_up[cut] |= result.ledger.open.keys()
