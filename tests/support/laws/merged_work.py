"""The law that merging local steps preserves stuck states.

A check often decides `never stuck` at rest or by termination, and then builds no graph. So this law compares
the graphs themselves, for any spec with a process. It tests the steps of the argument in
docs/design/stuck-states.md, and then its conclusion together with the other reductions.
"""

from __future__ import annotations

from collections import defaultdict

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.strategies.stuck.proofs import reduce_labelled
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.liveness.properties import list_predicates
from dsmc.frontend.lower.work_steps import label_steps
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.reduce.interface import list_switches
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support.common import TooLarge
from tests.support.laws.law import AGREES, Law, differ, skip

_MOST_STATES = 1_500
_MERGING = replace(NO_REDUCTIONS, local_steps=True)


class WorkGraph:
    """All states of a labelled system, with its steps of work. Raises `TooLarge`, also for a range error."""

    def __init__(self, system):
        machine = PythonMachine(system)
        self._predicates = list_predicates(system)
        self._evaluate = machine.facts(self._predicates)
        self._sources = defaultdict(set)
        self.work = set()

        pending = list(machine.initial()[0])
        self.states = set(pending)
        while pending:
            state = pending.pop()
            for step in machine.steps_from(state):
                if step.target is None or len(self.states) > _MOST_STATES:
                    raise TooLarge
                if step.action.origin.kind.is_work:
                    self.work.add((state, step.target))
                    self._sources[step.target].add(state)
                if step.target not in self.states:
                    self.states.add(step.target)
                    pending.append(step.target)

    def find_ancestors(self, targets):
        """Return the states from which work leads to one of the targets."""
        found = set(targets)
        pending = list(found)
        while pending:
            new = self._sources[pending.pop()] - found
            found |= new
            pending += new
        return found

    def judge(self):
        """Return whether work can always make each condition true, and whether it can do so for good."""
        can_escape = can_settle = True
        for predicate in range(len(self._predicates)):
            is_false = may_be(predicate, False)
            false = {state for state in self.states if self._evaluate(state) & is_false}
            settled = self.states - self.find_ancestors(false)
            can_escape &= self.find_ancestors(self.states - false) == self.states
            can_settle &= self.find_ancestors(settled) == self.states
        return {"never stuck": can_escape, "settles": can_settle}


def list_candidate_goals(system):
    """Return the conditions of a system's properties and their negations, as `quiescent` properties."""
    goals = [y.Quiescent("goal", x.TRUE)]
    for prop in system.properties:
        if isinstance(prop, y.Quiescent):
            goals.append(prop)
        if isinstance(prop, y.Quiescent | y.Invariant | y.Reachable):
            goals += [y.Quiescent("goal", prop.expr), y.Quiescent("goal", x.negation(prop.expr))]
    return goals


def compare_graphs(system, goal):
    """Yield the outcomes for one goal, or none if no steps are merged. Raises `TooLarge`."""
    labelled = label_steps(system, [goal]).system
    part = reduce_labelled(labelled, _MERGING)
    if not part.applied:
        return
    plain = WorkGraph(labelled)
    merged = WorkGraph(part.system)

    if not merged.states <= plain.states:
        yield differ("merging adds a state", goal.name)
    elif any(
        source not in plain.find_ancestors([target]) for source, target in merged.work - plain.work
    ):
        yield differ("a merged step of work needs a step that is no work", goal.name)
    elif plain.find_ancestors(merged.states) != plain.states:
        yield differ("work does not lead from every state to a stored one", goal.name)
    elif merged.judge() != plain.judge():
        yield differ("merging changes the ways out", f"{merged.judge()} instead of {plain.judge()}")
    else:
        yield AGREES

    reduced = reduce_labelled(labelled, Reductions())
    if "local_steps" in list_switches(reduced.applied):
        found = WorkGraph(reduced.system).judge()
        if found == plain.judge():
            yield AGREES
        else:
            yield differ(
                "the reductions change the ways out", f"{found} instead of {plain.judge()}"
            )


def check_merged_work(subject, rng):
    system = subject.report.system
    if not y.Purpose.COUNTER.select(system.variables):
        return
    goals = list_candidate_goals(system)
    try:
        for goal in rng.sample(goals, min(2, len(goals))):
            yield from compare_graphs(system, goal)
    except TooLarge:
        yield skip("too large for brute force, or a range error")


LAWS = (
    Law(
        "merged-work",
        "Merging local steps preserves the stuck states.",
        check_merged_work,
        max_skipped=0.5,
        reads_traces=False,
    ),
)
