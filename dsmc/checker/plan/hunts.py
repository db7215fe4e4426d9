"""The tasks that hunt for runs beyond the reach of a search.

A bug that takes 40 steps may lie behind billions of states for a breadth-first search, although a random
run, or a search without faults, meets it within a second. A hunt is incomplete, and so proves nothing.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator

from dsmc.checker.findings import SearchOutcome
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Cut, Hunt, Reason, Steps
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, SideTask, Turn, TurnFindings
from dsmc.engine.doubts import DoubtKind
from dsmc.engine.stop import Cause


class BugHunter:
    """Accompanies an explicit search. After an alarm or a defect, it leaves the rest to the retry loop."""

    kind = SideWorkKind.HUNTS

    def __init__(self, query: Query) -> None:
        self._query = query
        self._round = 0
        self.begin_round()

    def begin_round(self) -> None:
        """Start again with the first method and the smallest turn, for another reduced system."""
        methods = [Reason.RANDOM, Reason.DEPTH_FIRST, Reason.RANDOM]
        if self._query.facts.most_faults > 0:
            methods.append(Reason.NO_FAULTS)
        if self._query.facts.most_faults > 1:
            methods.append(Reason.FEWER_FAULTS)
        self._methods = itertools.cycle(methods)
        #: The methods that have come to their end without a run.
        self._exhausted: set[Reason] = set()
        self._round += 1

    def list_options(self, paused: PausedSearch) -> Iterator[int]:
        """Offer a turn while a property is open. The option is the round.

        All methods thus share one count of turns, which gives each turn a new seed.
        """
        config = self._query.config
        may_hunt = self._query.policy.hunts and config.engine != "python" and not config.depth_first
        if may_hunt and self._list_targets(paused):
            yield self._round

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Hunt with the next method."""
        targets = self._list_targets(paused)
        method = self._choose_method(paused)
        result: SearchOutcome = yield Hunt(
            method, targets, turn.work, seed=turn.number, part=paused.attempt.part
        )

        runs = result.ledger.select(result.ledger.runs.keys() & targets)
        if any(doubt.kind is DoubtKind.ALARM or doubt.kind.is_defect for doubt in result.doubts):
            # The paused search uses the same reductions, and would meet the same doubt later.
            return TurnFindings(runs, doubts=result.doubts, restarts=True)
        if result.statistics.cause is not Cause.ABANDONED and not result.ledger.runs:
            self._exhausted.add(method)
        return TurnFindings(runs)

    def _choose_method(self, paused: PausedSearch) -> Reason:
        if paused.attempt.reason is Reason.UNBOUNDED_CHANNEL:
            return Reason.RANDOM  # the growing channel would trap every other method
        useless = self._exhausted - {Reason.RANDOM}  # another seed may always find more
        if paused.is_faultless:
            useless |= {Reason.NO_FAULTS, Reason.FEWER_FAULTS}
        return next(method for method in self._methods if method not in useless)

    def _list_targets(self, paused: PausedSearch) -> frozenset[int]:
        question = self._query.question
        undecided = paused.attempt.properties - paused.decided
        return undecided - question.probes - question.shortest


class FirstHunter(BugHunter):
    """Takes one turn, of random runs, just before that of the `proof`."""

    kind = SideWorkKind.FIRST_HUNT

    def __init__(self, query: Query, proof: SideTask) -> None:
        super().__init__(query)
        self._proof = proof

    def list_options(self, paused: PausedSearch) -> Iterator[int]:
        """Offer a turn only if the proof is about to take one."""
        if any(self._proof.list_options(paused)):
            yield from super().list_options(paused)


class WideHunter:
    """Accompanies a symbolic search: it hunts for stalls, or among the boundary values of wide choices."""

    def __init__(self, kind: SideWorkKind, query: Query, sought: frozenset[int]) -> None:
        self.kind = kind
        self._query = query
        self._sought = sought - query.question.shortest
        self._options: list[tuple[Reason, Cut | None]] = []
        if kind is SideWorkKind.STALLS:
            self._options.append((Reason.STALLS, None))
        else:
            for cut in Cut:
                self._options += [(Reason.BREADTH_FIRST, cut), (Reason.RANDOM, cut)]
        #: For each cut, the properties that no further hunt would decide.
        self._given_up = defaultdict[Cut | None, frozenset[int]](frozenset)

    def list_options(self, paused: PausedSearch) -> list[tuple[Reason, Cut | None]]:
        """Offer each method and cut that may still decide a property."""
        return [(method, cut) for method, cut in self._options if self._list_targets(paused, cut)]

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Hunt, and note the properties for which this cut is of no further use."""
        method, cut = turn.option
        targets = self._list_targets(paused, cut)
        result: SearchOutcome = yield Hunt(method, targets, turn.work, seed=turn.number, cut=cut)
        self._given_up[cut] |= result.ledger.open.keys()
        return TurnFindings(result.ledger.select(result.ledger.runs))

    def _list_targets(self, paused: PausedSearch, cut: Cut | None) -> frozenset[int]:
        searched = paused.attempt.properties | self._query.question.temporal
        return (self._sought & searched) - paused.decided - self._given_up[cut]
