"""Short bursts of random runs in the system as first lowered, whichever variant or slice is searched.

Example: a saga over a quorum store needs many seconds of analyses and abstractions before its search reaches
a bug of 20 steps, which a few thousand random steps meet. Such a run rests on no reduction and no
abstraction, so it is never spurious. A burst proves nothing.
"""

from __future__ import annotations

import itertools
from collections.abc import Container

from dsmc.base.frozen import replace
from dsmc.base.phases import phase
from dsmc.checker.ledger import is_witness
from dsmc.checker.options import Options
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.run.context import QueryContext, RunState
from dsmc.checker.run.costs import estimate_reducing
from dsmc.checker.run.searching import Searcher
from dsmc.checker.subject import Subject
from dsmc.engine.outcome import DIAGRAMS, Run
from dsmc.ir import system as y
from dsmc.ir.width import list_wide_choices
from dsmc.reduce.delays.leaping import has_long_waits

#: A burst gets this share of the whole check's work so far, and at least this work.
_SHARE = 1 / 32
_LEAST_WORK = 0.4
#: Only a burst that may end the check comes before it has done this much work.
_START = 8.0
#: That early burst can save little more than an analysis. So it seeks a bug for at most this work,
#: plus this share of what the analysis costs beyond that of a small system.
_EARLY_WORK = 0.05
_ANALYSIS_SHARE = 1 / 2
#: The steps of a run. An unreduced system needs many, and few runs that are too short reach a bug.
_RUN_LENGTH = 300
#: Random runs decide none of these. Range errors are left to the searches, since they qualify their proofs.
_UNSOUGHT = (y.Temporal, y.NoError, *y.APART)


class Bursts:
    """The bursts of one check: one each time that its work has doubled.

    If `any_violation_fails`, the first comes before the first analysis. Otherwise a run would not end the
    check, and a short search finds a shorter one anyway.
    """

    def __init__(self, runner: RunState, options: Options, *, any_violation_fails: bool) -> None:
        self._runner = runner
        self._options = options
        self._due_at = 0.0 if any_violation_fails else _START
        self._seeds = itertools.count()

    @property
    def is_due(self) -> bool:
        """Whether the check has done enough work for the next burst, and has not failed yet."""
        countdown = self._runner.countdown
        return countdown.work >= self._due_at and not countdown.has_begun

    @phase("hunting for bugs")
    def take(self, target: Subject, decided: Container[str]) -> tuple[int, Run] | None:
        """Take a burst. Return the undecided property that it violates soonest, and the run, if any."""
        work_so_far = self._runner.countdown.work
        self._due_at = max(2 * work_so_far, _START)
        wanted = frozenset(
            number
            for number, prop in enumerate(target.system.properties)
            if not (is_witness(prop) or isinstance(prop, _UNSOUGHT) or prop.name in decided)
        )
        wanted -= target.expected_lengths
        if not (wanted and self._can_walk(target.system)):
            return None

        work = max(_LEAST_WORK, _SHARE * work_so_far)
        seeking_work = work
        if work_so_far < _START:
            worthwhile = _EARLY_WORK + _ANALYSIS_SHARE * estimate_reducing(target.system)
            seeking_work = min(work, worthwhile)
        runs = self._walk(target, wanted, _RUN_LENGTH, seeking_work)
        if not runs:
            return None
        number = min(sorted(runs), key=lambda number: runs[number].length)
        run = runs[number]
        # Minimising removes steps, but cannot find another way to the bug. Shorter runs often can.
        shorter = self._walk(target, frozenset({number}), run.length - 1, work)
        return number, shorter.get(number, run)

    def _walk(
        self, target: Subject, wanted: frozenset[int], length: int, work: float
    ) -> dict[int, Run]:
        """Take random runs of some `length` for some work, and return the shortest against each property."""
        if length < 1:
            return {}
        error = target.machine.error
        sought = wanted | {error}  # so that the runs go on after the first violation
        config = replace(self._options.config, engine="c", depth_first=True, checkpoint="")
        query = Query(Question(sought, error), config, limits=self._options.limits)
        attempt = Attempt(
            Reason.RANDOM,
            sought,
            config,
            supervisors=(Deadline(work),),
            seed=next(self._seeds),
            run_length=length,
        )
        found = Searcher(QueryContext(self._runner, target.machine, query)).explore(attempt)
        return found.ledger.select(wanted).runs

    def _can_walk(self, system: y.System) -> bool:
        """Return whether the options allow C, and it can list the steps of each state quickly."""
        from dsmc.backends.c.codegen.support import find_obstacle

        if self._options.engine not in ("auto", "c", DIAGRAMS) or self._options.order != "breadth":
            return False
        return not (list_wide_choices(system) or has_long_waits(system) or find_obstacle(system))
