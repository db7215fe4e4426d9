"""The tasks that hunt for runs beyond the reach of a search.

A bug that takes 40 steps may lie behind billions of states for a breadth-first search, although a random
run meets it within a second. A hunt is incomplete, and so proves nothing.
"""

from __future__ import annotations

import itertools
from collections import defaultdict

from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Cut, Hunt, Reason, Steps
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, TurnFindings
from dsmc.engine.doubts import DoubtKind

#: A hunt compiles its system anew, which pays only beside a search that promises this much work.
_LONG_WORK = 16.0
#: A symbolic search is slow after this much work, or if it takes the solver this much for each state.
_SLOW_WORK = 4.0
_SLOW_STATE = 0.02
#: The first states may be slow only because the solver is starting.
_STARTING_WORK = 0.25


class BugHunter:
    """Takes random runs of the system that an explicit search explores, with a new seed in each turn."""

    kind = SideWorkKind.HUNTS

    def __init__(self, query: Query) -> None:
        self._query = query
        self._seeds = itertools.count()

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether hunts are allowed, and a property is open that the search will not decide soon."""
        config = self._query.config
        may_hunt = self._query.policy.hunts and config.engine != "python" and not config.depth_first
        targets = self._list_targets(paused)
        is_long = paused.is_hopeless or paused.progress.forecast(paused.work) >= _LONG_WORK
        return may_hunt and bool(targets) and (is_long or self._query.question.is_ended_by(targets))

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Hunt. After an alarm or a defect, leave the rest to the retry loop."""
        targets = self._list_targets(paused)
        result: SearchOutcome = yield Hunt(
            Reason.RANDOM, targets, work, seed=next(self._seeds), part=paused.attempt.part
        )

        runs = result.ledger.select(result.ledger.runs.keys() & targets)
        if any(doubt.kind is DoubtKind.ALARM or doubt.kind.is_defect for doubt in result.doubts):
            # The paused search uses the same reductions, and would meet the same doubt later.
            return TurnFindings(runs, doubts=result.doubts, restarts=True, is_hunted=True)
        return TurnFindings(runs, is_hunted=True)

    def _list_targets(self, paused: PausedSearch) -> frozenset[int]:
        question = self._query.question
        undecided = paused.attempt.properties - paused.decided
        return undecided - question.probes - question.shortest


class StallHunter:
    """Accompanies a symbolic search, and looks for runs that come to rest and violate liveness."""

    kind = SideWorkKind.WIDE_HUNTS

    def __init__(self, query: Query) -> None:
        #: The temporal properties that a further hunt may decide.
        self._sought = query.question.required_temporal - query.question.shortest

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether such a property is open."""
        return bool(self._sought - paused.decided)

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Hunt, and give up on the properties that more work would not decide."""
        result: SearchOutcome = yield Hunt(Reason.STALLS, self._sought - paused.decided, work)
        self._sought = self._sought.difference(result.ledger.open)
        return TurnFindings(result.ledger.select(result.ledger.runs), is_hunted=True)


class BoundaryHunter:
    """Accompanies a slow symbolic search, and tries only the boundary values of its wide choices."""

    kind = SideWorkKind.WIDE_HUNTS

    def __init__(self, query: Query, sought: frozenset[int]) -> None:
        self._question = query.question
        self._sought = sought - query.question.shortest
        self._seeds = itertools.count()
        #: For each cut, the properties that no further hunt would decide.
        self._given_up = defaultdict[Cut, frozenset[int]](frozenset)

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether the search is slow, and some cut may still decide a property."""
        work_per_state = paused.progress.own_work / max(1, paused.progress.states)
        has_slow_states = paused.work >= _STARTING_WORK and work_per_state >= _SLOW_STATE
        is_slow = has_slow_states or paused.work >= _SLOW_WORK
        return is_slow and any(self._list_targets(paused, cut) for cut in Cut)

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Search and take random runs with each cut. All share a turn, since a slow state may be the last."""
        seed = next(self._seeds)
        runs = Ledger()
        for cut, method in itertools.product(Cut, (Reason.BREADTH_FIRST, Reason.RANDOM)):
            targets = self._list_targets(paused, cut) - runs.decided
            if targets and not self._question.is_ended_by(runs.decided):
                result: SearchOutcome = yield Hunt(method, targets, work, seed=seed, cut=cut)
                self._given_up[cut] |= result.ledger.open.keys()
                runs += result.ledger.select(result.ledger.runs)
        return TurnFindings(runs, is_hunted=True)

    def _list_targets(self, paused: PausedSearch, cut: Cut) -> frozenset[int]:
        return (self._sought & paused.attempt.properties) - paused.decided - self._given_up[cut]
