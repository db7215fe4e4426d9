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
from dsmc.checker.run.hunts import UNREDUCED_SEED
from dsmc.checker.run.searching import Searcher
from dsmc.checker.subject import Subject
from dsmc.engine.outcome import Run
from dsmc.ir import system as y
from dsmc.ir.width import list_wide_choices
from dsmc.reduce.delays.leaping import has_long_waits

#: A burst gets this share of the whole check's work so far, and at least this work.
_SHARE = 1 / 32
_LEAST_WORK = 0.4
#: Only a burst that may end the check comes before it has done this much work.
_START = 8.0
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
        self._seeds = itertools.count(UNREDUCED_SEED)

    @property
    def is_due(self) -> bool:
        """Whether the check has done enough work for the next burst, and has not failed yet."""
        countdown = self._runner.countdown
        return countdown.work >= self._due_at and not countdown.has_begun

    @phase("hunting for bugs")
    def take(self, target: Subject, decided: Container[str]) -> dict[int, Run]:
        """Take a burst, and return the shortest run that it has found against each undecided property."""
        work_so_far = self._runner.countdown.work
        self._due_at = max(2 * work_so_far, _START)
        wanted = frozenset(
            number
            for number, prop in enumerate(target.system.properties)
            if not (is_witness(prop) or isinstance(prop, _UNSOUGHT) or prop.name in decided)
        )
        wanted -= target.expected_lengths
        if not (wanted and self._can_walk(target.system)):
            return {}

        config = replace(self._options.config, engine="c", depth_first=True, checkpoint="")
        query = Query(Question(wanted, target.machine.error), config, limits=self._options.limits)
        deadline = Deadline(max(_LEAST_WORK, _SHARE * work_so_far))
        seed = next(self._seeds)
        attempt = Attempt(Reason.RANDOM, wanted, config, supervisors=(deadline,), seed=seed)
        found = Searcher(QueryContext(self._runner, target.machine, query)).explore(attempt)
        return found.ledger.select(wanted).runs

    def _can_walk(self, system: y.System) -> bool:
        """Return whether the options allow C, and it can list the steps of each state quickly."""
        from dsmc.backends.c.codegen.support import find_obstacle

        if self._options.engine not in ("auto", "c") or self._options.order != "breadth":
            return False
        return not (list_wide_choices(system) or has_long_waits(system) or find_obstacle(system))
