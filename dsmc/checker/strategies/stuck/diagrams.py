"""Proves that nothing is stuck from a decision diagram of all states, by saturating backwards along work.

A way out uses no copy of a merged message and no path with a fault, as in the state graph. The diagrams give
no counterexample, so the other methods follow if they prove nothing.

A monitor may stand for the observer of a guarantee if it makes no choices (see `monitored`).
"""

from __future__ import annotations

import math
from functools import partial

from dsmc.base.work import measure_work
from dsmc.checker.audit.diagrams import DiagramAudit
from dsmc.checker.run.monitored_diagrams import MonitoredExploration, list_all_alarms
from dsmc.checker.run.proved import PendingClaims
from dsmc.checker.strategies.stuck.abstraction import Abstraction
from dsmc.checker.strategies.stuck.counterexamples import select_goals
from dsmc.checker.strategies.stuck.methods import (
    Audit,
    Findings,
    Loops,
    Method,
    Outcome,
    Refinement,
    Task,
)
from dsmc.checker.strategies.stuck.monitored import DETERMINISTIC
from dsmc.checker.strategies.stuck.state_graph import add_guessed_kinds
from dsmc.engine.doubts import blame
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.goals import list_goals
from dsmc.reduce.interface import list_switches
from dsmc.search.diagrams.exploration import GrowthError, HopelessError
from dsmc.search.diagrams.support import find_obstacle
from dsmc.search.native.binding.diagrams import OutOfWorkError, StateSet


class DiagramWays(Method):
    """The set of all states of an abstraction. It keeps an unfinished one between turns, until `close`."""

    name = "decision diagrams"
    is_aside = True
    takes_passengers = True

    def __init__(self) -> None:
        self._abstraction: Abstraction | None = None
        self._search: MonitoredExploration | None = None
        #: For each property that has been judged, the states in which the ways to its goals end, or None.
        self._ends: dict[str, list[tuple[x.Expr, StateSet]] | None] = {}
        #: The abstractions about which it can say no more, each with the kinds of message that pile up in it.
        self._given_up: list[tuple[Abstraction, frozenset[str]]] = []

    def close(self) -> None:
        """Free the states."""
        if self._search:
            self._search.close()
        self._search = None
        self._ends = {}

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        abstraction = task.setting.abstraction
        for known, growing in self._given_up:
            if known == abstraction:
                return _ask_to_merge(task, growing)
        if find_obstacle(abstraction.system):
            return None

        findings: Findings | None
        is_paused = False
        growing = frozenset[str]()
        with blame():
            try:
                findings = self._proceed(task)
                is_paused = findings.needs_more_work
            except HopelessError as error:
                growing = error.kinds if isinstance(error, GrowthError) else growing
                findings = _ask_to_merge(task, growing)
            finally:
                if not is_paused:
                    self._given_up.append((abstraction, growing))
                    self.close()
        return findings

    def _proceed(self, task: Task) -> Findings:
        end = measure_work() + task.work
        abstraction = task.setting.abstraction
        if self._search is None or abstraction != self._abstraction:
            self.close()
            self._abstraction = abstraction
            self._search = _begin(task)
        search = self._search

        while not search.exploration.is_complete and measure_work() < end:
            search.advance(end - measure_work())
        if not (search.exploration.is_complete and self._judge(search, task, end - measure_work())):
            undecided = dict.fromkeys(task.names, Outcome())
            return Findings(undecided, graph=search.measure(), is_analysis_cut_short=True)

        outcomes = {name: self._conclude(search, task, name) for name in task.names}
        part = search.part
        audit = Audit(_select_system(task), list_switches(part.applied), PendingClaims(), (part,))
        return Findings(outcomes, graph=search.measure(), audits=(audit,))

    def _judge(self, search: MonitoredExploration, task: Task, work: float) -> bool:
        """Look for the ways to the goals of each property. Return whether the work has sufficed."""
        properties = {prop.name: prop for prop in search.part.system.properties}
        try:
            with search.spend(work):
                for name in task.names:
                    prop = properties[name]
                    assert isinstance(prop, y.Quiescent)
                    if name not in self._ends:
                        self._ends[name] = _find_ends(search, prop, task.question.must_settle(name))
        except OutOfWorkError:
            return False
        return True

    def _conclude(self, search: MonitoredExploration, task: Task, name: str) -> Outcome:
        """Return a property's outcome. Its audit runs now, since the states are freed after this turn."""
        ends = self._ends[name]
        if ends is None:
            return Outcome()

        failures = []
        if length := task.check.options.audit_length:
            audit = DiagramAudit(search.exploration, search.questions, length)
            test = partial(audit.audit_ways_out, must_settle=task.question.must_settle(name))
            with search.spend(math.inf):
                failures = [audit.audit_states(()), *(test(goal, states) for goal, states in ends)]
        loops = Loops(can_fail_forever=bool(task.setting.abstraction.merged))
        return Outcome(is_proved=True, loops=loops, tests=[partial(str, one) for one in failures])


def _find_ends(
    search: MonitoredExploration, prop: y.Quiescent, must_settle: bool
) -> list[tuple[x.Expr, StateSet]] | None:
    ends = []
    for goal in list_goals(prop):
        states = search.questions.find_ways_out(goal.condition, must_settle=must_settle)
        if states is None:
            return None
        ends.append((goal.condition, states))
    return ends


def _ask_to_merge(task: Task, growing: frozenset[str]) -> Findings | None:
    outcome = Outcome(refinement=Refinement(growing=add_guessed_kinds(task, growing)))
    return Findings(dict.fromkeys(task.names, outcome), is_growing=True) if growing else None


def _select_system(task: Task) -> y.System:
    return select_goals(task.setting.abstraction.system, task.names)


def _begin(task: Task) -> MonitoredExploration:
    system = _select_system(task)
    kept = (one for one in system.observers if one.history.object not in DETERMINISTIC)
    options = task.check.options
    return MonitoredExploration(
        task.check.runner,
        system,
        task.names,
        task.setting.reductions,
        options.compiler,
        list_all_alarms(kept),
    )
