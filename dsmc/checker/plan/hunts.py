"""The tasks that hunt for runs beyond the reach of a search. They are incomplete, and so prove nothing."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator

from dsmc.checker.findings import Outcome
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Cut, Hunt, Reason, Steps
from dsmc.checker.plan.schedule import Kind
from dsmc.checker.plan.side_work import Gain, Pause, Task, Turn
from dsmc.engine.doubts import DoubtKind
from dsmc.engine.stop import Cause

#: If one violation ends the check, so many hunts follow a search that an unbounded channel ended.
LAST_HUNTS = 3


class BugHunter:
    """Accompanies an explicit search. After an alarm or a defect, it leaves the rest to the retry loop."""

    kind = Kind.HUNTS

    def __init__(self, query: Query) -> None:
        self._query, self._round = query, 0
        self.begin_round()

    def begin_round(self) -> None:
        """Start again with the first method and the smallest turn, for another reduced system."""
        faults = (Reason.NO_FAULTS, Reason.FEWER_FAULTS)[: self._query.facts.most_faults]
        self._methods = itertools.cycle((Reason.RANDOM, Reason.DEPTH_FIRST, Reason.RANDOM, *faults))
        self._exhausted: set[Reason] = set()
        self._round += 1

    def list_options(self, pause: Pause) -> Iterator[int]:
        """See `Task`. All methods of a round are one option, so that each turn has a new seed."""
        config = self._query.config
        may_hunt = self._query.policy.hunts and config.engine != "python" and not config.depth_first
        if may_hunt and self._list_targets(pause):
            yield self._round

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """See `Task`. Only random runs are not trapped by a channel that grows without bound."""
        targets, part = self._list_targets(pause), pause.attempt.part
        methods = (m for m in self._methods if m is Reason.RANDOM or m not in self._exhausted)
        is_endless = pause.attempt.reason is Reason.UNBOUNDED_CHANNEL
        method = Reason.RANDOM if is_endless else next(methods)
        result: Outcome = yield Hunt(method, targets, turn.work, turn.number, part)
        runs = result.ledger.select(result.ledger.runs.keys() & targets)
        if any(d.kind is DoubtKind.ALARM or d.kind.is_defect for d in result.doubts):
            return Gain(runs, doubts=result.doubts, restarts=True)
        if result.statistics.cause is not Cause.ABANDONED and not result.ledger.runs:
            self._exhausted.add(method)
        return Gain(runs)

    def _list_targets(self, pause: Pause) -> frozenset[int]:
        return (
            pause.attempt.properties
            - pause.decided
            - self._query.question.probes
            - self._query.question.shortest
        )


class FirstHunter(BugHunter):
    """Takes one turn, of random runs, just before that of the `proof`."""

    kind = Kind.FIRST_HUNT

    def __init__(self, query: Query, proof: Task) -> None:
        super().__init__(query)
        self._proof = proof

    def list_options(self, pause: Pause) -> Iterator[int]:
        """See `Task`."""
        if any(self._proof.list_options(pause)):
            yield from super().list_options(pause)


class WideHunter:
    """Accompanies a symbolic search: it hunts for stalls, or among the boundary values of wide choices."""

    def __init__(self, kind: Kind, query: Query, sought: frozenset[int]) -> None:
        self.kind, self._query, self._sought = kind, query, sought - query.question.shortest
        cuts = [(method, cut) for cut in Cut for method in (Reason.BREADTH_FIRST, Reason.RANDOM)]
        self.options = [(Reason.STALLS, None)] if kind is Kind.STALLS else cuts
        #: For each cut, the properties that no further hunt would decide.
        self._given_up = defaultdict[Cut | None, frozenset[int]](frozenset)

    def list_options(self, pause: Pause) -> list[tuple[Reason, Cut | None]]:
        """See `Task`."""
        return [(method, cut) for method, cut in self.options if self._list_targets(pause, cut)]

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """See `Task`."""
        method, cut = turn.option
        targets = self._list_targets(pause, cut)
        result: Outcome = yield Hunt(method, targets, turn.work, turn.number, cut=cut)
        self._given_up[cut] |= result.ledger.open.keys()
        return Gain(result.ledger.select(result.ledger.runs))

    def _list_targets(self, pause: Pause, cut: Cut | None) -> frozenset[int]:
        searched = pause.attempt.properties | self._query.question.temporal
        return (self._sought & searched) - pause.decided - self._given_up[cut]
