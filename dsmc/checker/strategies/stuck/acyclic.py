"""Concludes that nothing is stuck if the search at rest has found no cycle among its steps of work.

Example: each of three workers counts to ten. The search that checks `quiescent` visits every state, and
notes where its steps of work lead. No such path returns to a state, so each ends at rest, where the
condition holds. A second search, for the graph of stuck states, would show nothing more.

Like the proof of termination, this says that every run of work in the *original* system ends. It needs:

1. a search of the program itself, with all its properties, in which no messages are merged
   (`queries.make_query`, `CombinedEvidence.statistics`);
2. only reductions that keep endless work endless (`Applied.keeps_endless_work`);
3. every step of work from every state, and no range error (`runtime/search/work_edges.c`, `NativeSpace`);
4. a search that still counts as complete, after its alarms and its audit (`_shows_work_ends`);
5. the conditions of `methods`, such as no `explore while`, and a proof at rest.

The argument is in docs/design/stuck-states.md.
"""

from __future__ import annotations

import functools

from dsmc.checker.plan.attempts import is_large_search
from dsmc.checker.strategies.stuck.methods import Condition, Findings, Method, Outcome, Task
from dsmc.engine.outcome import Statistics, WorkEdges


class AcyclicWork(Method):
    """If the steps of work have no cycle, a condition that holds at rest is never stuck."""

    name = "acyclic work"
    exemptions = {  # noqa: RUF012
        Condition.COMPLETE_GRAPH: "its graph is that of the search at rest, which must be complete"
    }
    is_aside = True
    is_logged = False

    def __init__(self, at_rest: Statistics | None) -> None:
        """The question of a task may be from a pause of the search `at_rest`, and so lack its result."""
        self._at_rest = at_rest

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        at_rest = self._at_rest
        if at_rest is None or not _shows_work_ends(at_rest):
            return None
        if not is_large_search(at_rest):
            return None  # a small graph is cheap, and also shows whether faults can go on forever

        outcome = Outcome(is_proved=True)
        if at_rest.applied:
            from dsmc.checker.audit.endless_work import find_endless_work

            length = task.check.options.audit_length
            test = functools.partial(find_endless_work, task.question.system, length)
            outcome = outcome._replace(tests=[functools.cache(test)])  # once for all properties
        return Findings(dict.fromkeys(task.names, outcome))


def _shows_work_ends(at_rest: Statistics) -> bool:
    return at_rest.complete and at_rest.work_edges is WorkEdges.ACYCLIC
