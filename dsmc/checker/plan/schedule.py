"""What runs when: the table of all side work, and the budget that pays for it.

A check is a sequence of searches (see `searches`). Each pauses at fixed numbers of transitions. In a
pause, the scheduler (see `side_work`) goes down the table in `list_shares`, and gives a task a turn if

1. its row applies to this kind of search, and one of the row's `starts` has been reached;
2. the task has something to try for a property that is still undecided; and
3. the turn can be paid for (see `Funding`).

For example, the first turn of `HUNTS` costs 1.5, and one task may spend 12% of the forecast. So it comes once
the search is expected to take 12.5: after about 6 if its levels grow, and after 12.5 if they shrink.

All amounts are counted work, of which a unit takes about a second (see `base.work`). So the schedule is the
same under any load, unless there is a time limit. `python -m bench.baseline` shows what a change costs.

After each turn, `side_work.find_stop` says whether the search is still needed. If a search gives up, hunts
(see `safety` and `symbolic`) and smaller instances (`smaller.schedule`) get some last turns.

Two races are no side work, because either party can decide everything: that of the explicit engines with
the symbolic one (`race`), and that of Python with C within the latter (`search.handles.turns`).
"""

from __future__ import annotations

import enum
from typing import NamedTuple

from dsmc.checker.plan.requests import Attempt, Reason, Snapshot
from dsmc.reduce.plan import Reductions

#: The budget is this share of the work that a search is expected to take. One task may use a part of it.
BUDGET, MOST_FOR_ONE = 0.2, 0.6
#: The budget ends once pauses have taken this share of a time limit, except for each task's first units.
TIME_SHARE, FIRST_WORK = 1 / 3, 4.0
#: Under a shorter time limit, the turns outside the budget shrink in proportion.
FULL_SECONDS = 48.0
#: A failing proof is slow for its counted work, so it also ends after this share of the remaining time.
PROOF_TIME_SHARE = 0.85
#: If each level is this much larger than the last, a search is expected to take this many times its work.
_FORECASTS = ((1.5, 8), (1.2, 4), (1.0, 2))
#: Levels can grow fast until shortly before the end, so that factor rises only by one for this much work.
_TRUST_WORK = 3.0
#: The work of the static reductions before the search, and of the first try to find stubborn sets.
ANALYSIS_WORK, SOLVER_WORK = 4.0, 3.0
#: No further analysis pays for a search with fewer states.
REANALYSIS_STATES = 50_000
#: The work for finding a shorter counterexample, and for a shorter witness of `reachable`.
SHORTEN_WORK, WITNESS_WORK = 3.0, 0.5


class Kind(enum.Enum):
    """A kind of side work."""

    THREE_NODES = "check the same spec with three nodes"
    SMALLER = "check ever larger instances, to explain an unknown result"
    REPLAY = "take over the runs that were carried over from those instances"
    FIRST_HUNT = "take a few random runs, since the proof of a false property fails only late"
    PROOF = "learn an inductive invariant"
    HUNTS = "take random runs, search depth-first, or search with fewer faults"
    VARIANT_HUNTS = "hunt in the original while an abstraction is searched"
    FEWER_PROPERTIES = "check the easy properties without the hard ones"
    STALLS = "look for a run that comes to rest and violates liveness"
    FEW_ZONES = "search with only a few zones of each shape"
    COARSE = "over-approximate sums and unions by zones"
    BOUNDARIES = "search with only the boundary values of wide ranges"
    REANALYSIS = "continue the static reductions, and sort the steps by round"
    STUBBORN_SETS = "prepare a partial-order reduction"
    SATURATION = "over-approximate retransmissions"


class Search(enum.Flag):
    """A kind of search: the brief unreduced one, one for safety by either engine, or one for liveness."""

    FIRST = enum.auto()
    EXPLICIT = enum.auto()
    SYMBOLIC = enum.auto()
    LIVENESS = enum.auto()
    ANY = FIRST | EXPLICIT | SYMBOLIC | LIVENESS


def classify_search(attempt: Attempt) -> Search:
    """Return the kind of a search."""
    if attempt.config.engine == "symbolic":
        return Search.SYMBOLIC
    if attempt.budget.states and attempt.reason in (Reason.INITIAL, Reason.COMPILED):
        return Search.FIRST
    return Search.LIVENESS if attempt.liveness else Search.EXPLICIT


class Funding(enum.Enum):
    """How a turn is paid for."""

    SAVED = "it waits until the budget has enough left"
    CREDIT = "it may overdraw the budget, and the first never waits; each doubles the task's total"
    EXTRA = "it is not charged, so the task must not ask for many"


class Start(NamedTuple):
    """A point in a search, given by lower bounds."""

    #: The size of the current level, relative to the one before.
    growth: float = 0
    #: The work of this search, and of all searches for the same query.
    own_work: float = 0
    work: float = 0
    states: int = 0
    #: The share of the time limit that has passed.
    time_used: float = 0
    #: Whether a symbolic search must have many regions in a shape, or mostly wait for Python.
    is_fragmented: bool = False
    #: The work that the search is expected to take in all.
    forecast: float = 0
    work_per_state: float = 0

    def is_reached(self, now: Snapshot) -> bool:
        """Return whether a search meets all the bounds."""
        counted = (now.growth, now.own_work, now.work, now.states, now.time_used, now.is_fragmented)
        derived = (forecast(now), now.own_work / max(1, now.states))
        return all(value >= least for value, least in zip(counted + derived, self, strict=True))


class Advance(NamedTuple):
    """Work that a task gets even if the budget is too small: a share of the search's, up to a limit."""

    share: float = 0
    most: float = 0


class Share(NamedTuple):
    """A row of the table."""

    during: Search
    starts: tuple[Start, ...]
    funding: Funding
    #: The work of the first turn, and its factor for each earlier turn that tried the same.
    first: float
    factor: float = 1
    advance: Advance = Advance()

    def size_turn(self, turns: int, had: float) -> float:
        """Return the work of the next turn of a task that has `had` some."""
        is_instalment = self.funding is Funding.CREDIT
        return max(self.first, had) if is_instalment else self.first * self.factor**turns

    def is_due(self, now: Snapshot, work: float, had: float, charged: float) -> bool:
        """Return whether a task may do some `work`, after all tasks together were `charged` some."""
        if not any(start.is_reached(now) for start in self.starts):
            return False
        budget = BUDGET * min(forecast(now), now.work * max(1, now.work / _TRUST_WORK))
        in_time = max(TIME_SHARE * now.seconds_allowed - now.seconds_paused, FIRST_WORK - had)
        spare = min(budget - charged, MOST_FOR_ONE * budget - had, in_time)
        if self.funding is Funding.SAVED:
            return work <= max(spare, min(self.advance.share * now.work, self.advance.most) - had)
        return self.funding is Funding.EXTRA or not had or spare >= 0


#: Growth falls as a search proceeds, and few of those that end within a minute reach one of these points.
HOPELESS = (
    Start(growth=1.9, own_work=1.8),
    Start(growth=1.5, own_work=5),
    Start(growth=1.3, own_work=15),
    Start(growth=1, own_work=50),
)


def list_shares(allowed: Reductions, *, is_urgent: bool) -> dict[Kind, Share]:
    """Return the table. If one violation would end the check, it `is_urgent`, and hunts come first."""
    at_once, soon = (Start(),), (Start(work=3),)
    # Urgent hunts get as much work as the search, and other ways to a verdict wait for them.
    hunting = Advance(share=1, most=16) if is_urgent else Advance()
    cutting = hunting if is_urgent else Advance(share=2, most=2)
    after_hunts = (Start(work=hunting.most),)
    proving = tuple(start._replace(work=50) for start in HOPELESS) if is_urgent else HOPELESS
    # An unknown result is likely: the search still grows after long, or after half of its time.
    late = (Start(growth=1, work=20), Start(growth=1, work=2, time_used=0.5))
    # A symbolic search is not about to end, or the solver needs long for each state.
    slow = (Start(work=3, growth=1), Start(work=6), Start(work=0.5, work_per_state=0.01))
    fragmented = (Start(work=1, is_fragmented=True),)
    # The search will take longer than an analysis. A user can set the thresholds in `allowed`.
    long = (Start(states=REANALYSIS_STATES, forecast=allowed.sorting),)
    repeating = (Start(states=allowed.saturating, forecast=allowed.sorting),)
    large = (
        Start(states=REANALYSIS_STATES, forecast=12),
        Start(states=allowed.patience // 2, growth=1.5),
        Start(states=allowed.patience, growth=1),
    )
    return {
        #                            during           starts       funding         first, factor, advance
        Kind.THREE_NODES:      Share(~Search.FIRST,   HOPELESS,    Funding.EXTRA,  8),
        Kind.SMALLER:          Share(Search.ANY,      late,        Funding.SAVED,  2.5, 1.2, Advance(2, 2.5)),
        Kind.REPLAY:           Share(Search.ANY,      at_once,     Funding.EXTRA,  0),
        Kind.FIRST_HUNT:       Share(Search.EXPLICIT, proving,     Funding.EXTRA,  0.5),
        Kind.PROOF:            Share(Search.EXPLICIT, proving,     Funding.EXTRA,  16),
        Kind.HUNTS:            Share(Search.EXPLICIT, soon,        Funding.SAVED,  1.5, 1.2, hunting),
        Kind.VARIANT_HUNTS:    Share(Search.EXPLICIT, soon,        Funding.SAVED,  1.5, 1.5, hunting),
        Kind.FEWER_PROPERTIES: Share(Search.EXPLICIT, after_hunts, Funding.SAVED,  4, 3),
        Kind.STALLS:           Share(Search.SYMBOLIC, at_once,     Funding.SAVED,  0.5, 2.5, Advance(1, 0.5)),
        Kind.FEW_ZONES:        Share(Search.SYMBOLIC, fragmented,  Funding.SAVED,  0.5, 1.2, Advance(1, 8)),
        Kind.COARSE:           Share(Search.SYMBOLIC, fragmented,  Funding.SAVED,  1, 1.2, Advance(3, 40)),
        Kind.BOUNDARIES:       Share(Search.SYMBOLIC, slow,        Funding.SAVED,  0.5, 2.5, cutting),
        Kind.REANALYSIS:       Share(Search.ANY,      long,        Funding.CREDIT, ANALYSIS_WORK),
        Kind.STUBBORN_SETS:    Share(Search.EXPLICIT, large,       Funding.CREDIT, SOLVER_WORK),
        Kind.SATURATION:       Share(Search.EXPLICIT, repeating,   Funding.CREDIT, 20),
    }  # fmt: skip


def forecast(now: Snapshot) -> float:
    """Return the work that a search is expected to take in all. Level sizes usually follow a bell curve."""
    return now.work * next((times for growth, times in _FORECASTS if now.growth > growth), 1)
