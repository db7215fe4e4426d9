"""Runs the hunts of a plan. `hunts`, `boundaries` and `stalls` have their ingredients."""

from __future__ import annotations

import functools
from collections.abc import Callable

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import record_runs, record_stop
from dsmc.checker.plan.policy import QueryPurpose
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Hunt, Reason
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.run.context import QueryContext
from dsmc.checker.run.hunts import choose_hunted, minimise_runs
from dsmc.checker.run.searching import Searcher
from dsmc.engine.stop import catch_stop


class Hunter:
    """Runs the hunts for one query. `decide` follows the plan for a nested one, as `Runner.decide` does."""

    def __init__(self, context: QueryContext, decide: Callable[..., SearchOutcome]) -> None:
        self._context = context
        self._decide = functools.partial(decide, note=context.note)
        self._runner = context.runner
        self._machine = context.machine
        self._query = context.query

    def hunt(self, hunt: Hunt) -> SearchOutcome:
        """Run a hunt, unless a checkpoint has its result."""
        if folder := self._context.folder:
            return folder.hunt(self._machine, self._query, hunt, self._run_hunt)
        return self._run_hunt(hunt)

    def _run_hunt(self, hunt: Hunt) -> SearchOutcome:
        """Run a hunt. Its traces are minimised at once: the paused search may use all remaining time."""
        found = self._find_runs(hunt)
        if self._query.policy.minimises:
            return minimise_runs(self._machine, found, self._runner.notice)
        return found

    def _find_runs(self, hunt: Hunt) -> SearchOutcome:
        purpose = QueryPurpose.STALL if hunt.reason is Reason.STALLS else QueryPurpose.HUNT
        query = self._query.derive(purpose, Deadline(hunt.work))
        query = query.ask(wanted=hunt.properties, temporal=frozenset())
        query = replace(query, facts=replace(query.facts, width=0))  # a hunt is not part of a race
        if hunt.cut or hunt.reason is Reason.STALLS:
            return self._hunt_widely(query, hunt)
        attempt = Attempt(
            hunt.reason,
            query.question.wanted,
            replace(query.config, engine="c", depth_first=True),
            part=hunt.part and choose_hunted(hunt.part),
            supervisors=query.supervisors,
            seed=hunt.seed,
        )
        found = Searcher(self._context._replace(query=query)).explore(attempt)

        # A hunt proves nothing, and its runs need not be the shortest.
        runs = found.ledger.select(hunt.properties).runs
        return replace(found, ledger=record_runs(runs))

    def _hunt_widely(self, query: Query, hunt: Hunt) -> SearchOutcome:
        """Hunt for stalls, or among boundary values. A stop makes further hunts pointless."""
        from dsmc.checker.run.boundaries import hunt_boundaries
        from dsmc.checker.run.stalls import find_stalls

        runner = self._runner
        label = self._context.extend_label((hunt.cut or hunt.reason).value)

        def explore(machine: PythonMachine, query: Query, attempt: Attempt) -> SearchOutcome:
            context = self._context._replace(machine=machine, query=query, variant=label)
            found = Searcher(context).explore(attempt)
            runner.log[-1] = replace(runner.log[-1], too_large=None)  # its size explains nothing
            return found

        with catch_stop(runner.notice) as caught, no_overtime():
            runner.raise_if_stopped()
            if hunt.cut:
                found = hunt_boundaries(self._machine, query, hunt, explore)
            else:
                decide = functools.partial(self._decide, variant=label)
                found = find_stalls(self._machine, query, decide)
        if caught.reason:
            return skip_search(caught.reason).add(record_stop(hunt.properties, caught.reason))
        return found
