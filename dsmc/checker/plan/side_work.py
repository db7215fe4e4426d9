"""Gives tasks their turns in the pauses of a search, and decides whether the search is still needed.

`schedule` has the table that says when each is due. Like the rest of the plan, the scheduler is pure.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from math import inf
from typing import Any, NamedTuple, Protocol

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.ledger import Ledger
from dsmc.checker.plan import schedule, totals
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Advice, Attempt, Snapshot, Steps
from dsmc.checker.plan.schedule import Funding, Kind, Share
from dsmc.checker.plan.supervisors import Deadline
from dsmc.engine.doubts import Doubt
from dsmc.engine.stop import FIRST_FOUND, Cause

#: A first violation is reported in place of these stops.
_GIVEN_UP = (Cause.ABANDONED, Cause.UNBOUNDED_CHANNEL, Cause.UNSUPPORTED)


class Pause(NamedTuple):
    """A search, the properties that it has hit, and those that it or a task has decided."""

    attempt: Attempt
    hit: frozenset[int]
    decided: frozenset[int]
    #: Tells the search apart from the others of its query.
    search: int = 0


class Turn(NamedTuple):
    """One of a task's options, the work for it, and the number of earlier turns that tried it."""

    option: Any
    work: float
    number: int


class Gain(NamedTuple):
    """What a turn has found."""

    ledger: Ledger = Ledger()
    #: The evidence from checks of other variants. Its task adds it to the report after the plan has ended.
    transferred: Ledger = Ledger()
    doubts: tuple[Doubt, ...] = ()
    #: Whether the search must begin again: for a better system, or because of a doubt.
    restarts: bool = False
    #: The work to charge, if it is known to differ from that of the turn.
    work: float | None = None
    #: A search of the paused search's own system. Its proofs share that search's audit, doubts and end.
    proof: Outcome | None = None


class Task(Protocol):
    """Work that may decide a property sooner than the search, or make the search smaller."""

    @property
    def kind(self) -> Kind:
        """Its row in the table."""

    def list_options(self, pause: Pause, /) -> Iterable[object]:
        """Return what it could try now. The option with the fewest turns gets the next."""

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """Take a turn."""


class DirectTask(NamedTuple):
    """A task from outside the plan, which makes no requests but performs its turns itself."""

    kind: Kind
    list_options: Callable[[Pause], Iterable[object]]
    perform: Callable[[Pause, Turn], Gain]

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """See `Task`."""
        yield from ()
        return self.perform(pause, turn)


def find_stop(query: Query, waiting: frozenset[int], gained: Ledger) -> str | None:
    """Return None if a search for the `waiting` properties is still needed after what tasks have `gained`.

    Otherwise return the stop to report, which is empty if all are decided.
    """
    waiting -= query.question.probes | query.question.temporal_probes | gained.decided
    temporal = query.question.required_temporal
    if temporal and temporal <= gained.with_run:  # range errors were sought only for their proofs
        waiting -= {query.question.error} - query.question.wanted
    if gained.decided and not (waiting or query.question.exhaustive):
        return ""
    return None if query.question.stop_at_any.isdisjoint(gained.with_run) else FIRST_FOUND


class Scheduler:
    """The `Supervisor` that owns the side work of one query. Its `tasks` accompany every search."""

    def __init__(self, query: Query, tasks: Iterable[Task] = ()) -> None:
        self._query = query
        self._tasks = self._active = tuple(tasks)
        #: The work that each task was given, and the turns that each of its options had.
        self.given = defaultdict[Task, float](float)
        self._turns = Counter[tuple[Task, object]]()
        #: The work of the searches, and that which was charged to the budget.
        self.searched = self._charged = 0.0
        self.ledger = self._transferred = Ledger()
        #: The properties whose runs were hunted, and may be much longer than necessary.
        self._hunted: frozenset[int] = frozenset()
        #: Those whose runs took more work than a search for shorter ones would get.
        self.slow: frozenset[int] = frozenset()
        self._doubts: list[Doubt] = []
        self._searches, self._proof = 0, skip_search()
        self._shortening = Deadline(schedule.SHORTEN_WORK, query.facts.witnesses)

    def attach(self, attempt: Attempt, *own: Task) -> Attempt:
        """Return the next search, with pauses for the scheduler's tasks and for its `own`."""
        self._active = (*self._tasks, *own)
        self._searches, self._proof = self._searches + 1, skip_search()
        self._shortening = Deadline(schedule.SHORTEN_WORK, self._query.facts.witnesses)
        supervisors = (*attempt.supervisors, self) if self._active else attempt.supervisors
        return replace(attempt, supervisors=supervisors)

    def require(self, properties: frozenset[int]) -> None:
        """Keep searches going for further properties, on which the proofs of others rest."""
        self._query = self._query.ask(wanted=self._query.question.wanted | properties)

    def advise(self, attempt: Attempt, now: Snapshot) -> Advice:
        """See `Supervisor`. A search that is no longer needed gets a little work to find shorter runs."""
        query, self.searched = self._query, now.work
        if now.work > schedule.SHORTEN_WORK:
            self.slow |= attempt.properties - now.decided
        hit = now.decided if attempt.traces else frozenset()  # otherwise its hits give no runs
        waiting = attempt.properties.union(query.question.temporal if attempt.liveness else ())
        waiting -= hit | query.question.probes
        self._discard_refuted_proof(now.decided)
        if not waiting:
            return False
        is_urgent = query.question.is_ended_by(waiting)
        for kind, share in schedule.list_shares(query.reductions, is_urgent=is_urgent).items():
            task = next((task for task in self._active if task.kind is kind), None)
            if task and self._is_needed(waiting):
                pause = Pause(attempt, now.decided, hit | self._gained.decided, self._searches)
                if (yield from self._offer_turn(task, share, pause, now)):
                    return True
        if self._is_needed(waiting):
            return False
        long = (self._hunted | self._list_unsure_probes()) & (attempt.properties - hit)
        is_enough = query.question.stop_at_any & (self.ledger.with_run | self._transferred.with_run)
        if is_enough or not (long and attempt.traces and query.policy.shortens):
            return True
        return (yield from self._shortening.advise(replace(attempt, properties=long), now))

    @property
    def _gained(self) -> Ledger:
        return self.ledger + self._proof.ledger

    def _discard_refuted_proof(self, hit: frozenset[int]) -> None:
        """A coarse search that has missed a hit is faulty, so the exact one must decide the rest."""
        if self._proof.ledger.proved & (hit | self.ledger.with_run):
            self._proof = skip_search()

    def _list_unsure_probes(self) -> frozenset[int]:
        """Return the tests of vacuity that a coarse proof has left to the exact search."""
        return (
            self._query.question.probes - self._gained.decided
            if self._proof.ledger.proved
            else frozenset()
        )

    def _is_needed(self, waiting: frozenset[int]) -> bool:
        """The plan cannot go on from transferred evidence, so that must also decide liveness."""
        query, both = self._query, Ledger({**self._transferred.entries, **self._gained.entries})
        is_open = find_stop(query, waiting, self._gained) is None
        return is_open and find_stop(query, waiting | query.question.temporal, both) is None

    def _offer_turn(self, task: Task, share: Share, pause: Pause, now: Snapshot) -> Advice:
        """Run a task if it is due. Return whether the search must begin again."""
        applies = schedule.classify_search(pause.attempt) in share.during
        turn = self._plan_turn(task, share, pause) if applies else None
        if turn is None or not share.is_due(now, turn.work, self.given[task], self._charged):
            return False
        if share.funding is Funding.EXTRA:
            work = turn.work * min(1, now.seconds_allowed / schedule.FULL_SECONDS)
            return (yield from self._run_turn(task, pause, turn._replace(work=work))).restarts
        gain = yield from self._run_turn(task, pause, turn)
        self._charged += turn.work if gain.work is None else gain.work
        return gain.restarts

    def run_after(
        self, task: Task, attempt: Attempt, found: Outcome, turns: float = inf, most: float = inf
    ) -> Steps[None]:
        """Give a task some turns, each of at `most` some work, after a search has given up."""
        share = schedule.list_shares(self._query.reductions, is_urgent=False)[task.kind]
        while turns and self._query.question.stop_at_any.isdisjoint(self.ledger.runs):
            pause = Pause(attempt, frozenset(), found.ledger.decided | self.ledger.decided)
            if not (turn := self._plan_turn(task, share, pause)) or turn.work > most:
                return
            gain = yield from self._run_turn(task, pause, turn)
            turns = 0 if gain.restarts else turns - 1

    def _plan_turn(self, task: Task, share: Share, pause: Pause) -> Turn | None:
        """Return the next turn of a task, or None if it has nothing to try."""
        option = min(task.list_options(pause), key=lambda o: self._turns[task, o], default=None)
        number = self._turns[task, option]
        work = share.size_turn(number, self.given[task])
        return None if option is None else Turn(option, work, number)

    def _run_turn(self, task: Task, pause: Pause, turn: Turn) -> Steps[Gain]:
        gain = yield from task.run(pause, turn)
        self._turns[task, turn.option] += 1
        self.given[task] += turn.work
        self.ledger += gain.ledger
        self._proof = gain.proof or self._proof
        self._discard_refuted_proof(pause.hit)
        if task.kind not in (Kind.REPLAY, Kind.FEW_ZONES):
            self._hunted |= gain.ledger.with_run
        self._transferred = Ledger({**self._transferred.entries, **gain.transferred.entries})
        self._doubts += gain.doubts
        return gain

    def conclude(self, needed: frozenset[int], found: Outcome) -> Outcome:
        """Add the tasks' runs and doubts to the outcome of a search, as if that had found them."""
        cause = found.statistics.cause
        stop = find_stop(self._query, needed - found.ledger.decided, self._gained)
        if stop is not None and (cause in _GIVEN_UP if stop else cause is not Cause.INTERRUPTED):
            found = found.with_stop(stop)
        found = totals.add_coarse_proof(found, self._proof)
        self._proof = skip_search()
        doubts, self._doubts = self._doubts, []
        return found.add(self.ledger.select(self.ledger.runs)).doubt(*doubts)
