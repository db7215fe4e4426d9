"""Tests a complete exploration by decision diagrams against the reference engine, before it proves anything.

1. Random runs must stay within the set of states, and must not decide a property that is to be proved.
2. States that are drawn from the set must have the reference engine's successors, in each class of step.
3. If work is claimed to lead out of every state, the reference engine must not find one that is stuck.

Each function returns how the exploration is wrong, or "" if it passes.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Iterator

from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.base.work import add_work
from dsmc.engine.judge import Expansion, expand, judge_states
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.machine import State
from dsmc.frontend.lower.work_steps import StepClass, label_steps
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.search.diagrams.exploration import Exploration
from dsmc.search.diagrams.questions import Questions
from dsmc.search.diagrams.steps import FAULTLESS, UNFINISHED, Tag
from dsmc.search.native.binding.diagrams import StateSet
from dsmc.traces.runs.stuck import WorkExplorer

#: For an audit of length 1: the random runs, their most steps, and the states whose successors are compared.
_RUNS = 12
_STEPS = 80
_COMPARED_STATES = 24
#: The most steps of work towards a goal, the steps after it, and the states that may show that one is stuck.
_STEPS_TO_GOAL = 150
_STEPS_AFTER_GOAL = 20
_STUCK_STATES = 300
#: The work (see `base.work`) of examining one state.
_STATE_WORK = 3e-4


class DiagramAudit:
    """The tests of one exploration. `length` is a factor for their effort."""

    def __init__(self, exploration: Exploration, questions: Questions, length: int) -> None:
        self._exploration = exploration
        self._questions = questions
        self._machine = exploration.machine
        self._length = length
        self._random = random.Random(0)  # noqa: S311 - an audit must be repeatable

    def _find_values(self, state: State) -> list[int] | None:
        poll()
        add_work(_STATE_WORK)
        return self._exploration.find_values(state)

    def _is_in(self, states: StateSet, state: State) -> bool:
        values = self._find_values(state)
        return values is not None and values in states

    def _draw_states(self, count: int) -> Iterator[State]:
        exploration = self._exploration
        for _ in range(count * self._length):
            yield exploration.decode_state(exploration.states.choose_state(self._random.choice))

    # ------------------------------------------------------------ the set of states

    def audit_states(self, proved: Collection[str]) -> str:
        """Test the set and its transitions, given the names of the properties that have no run in it."""
        properties = enumerate(self._machine.system.properties)
        claims = {number for number, prop in properties if prop.name in proved} | {
            self._machine.error
        }
        initial, _ = self._machine.initial()
        # Runs from the initial states seldom get far, so half of them begin anywhere in the set.
        starts = [
            *self._random.choices(initial, k=_RUNS // 2 * self._length),
            *self._draw_states(_RUNS // 2),
        ]
        failures = (
            *(self._follow_run(start, claims) for start in starts),
            *map(self._compare_successors, self._draw_states(_COMPARED_STATES)),
        )
        return next(filter(None, failures), "")

    def _follow_run(self, state: State, claims: Collection[int]) -> str:
        for _ in range(_STEPS):
            if not self._is_in(self._exploration.states, state):
                return "a random run leaves the set of states"
            steps = expand(self._machine, state)
            if failure := self._test_claims(steps, claims):
                return failure

            # Faults are most of the steps, but only work leads to the states at rest.
            others = [target for target in steps.successors if target != state]
            work = [target for target in steps.successors[: steps.work] if target != state]
            if not others:
                break
            state = self._random.choice(work if work and self._random.randrange(3) else others)
        return ""

    def _test_claims(self, steps: Expansion, claims: Collection[int]) -> str:
        in_state = judge_states(self._machine, [steps.state], claims.__contains__)
        hit = [
            *steps.violated,
            *steps.judge_end(claims.__contains__),
            *(number for number, _ in in_state),
        ]
        for number in hit:
            if number in claims:
                return f"a random run decides `{self._machine.system.properties[number].name}`"

        judges_rest = any(isinstance(prop, y.AT_REST) for prop in self._machine.system.properties)
        if judges_rest:
            resting = self._questions.find_resting(UNFINISHED)
            if steps.is_quiescent != self._is_in(resting, steps.state):
                return "the set of the states at rest is wrong"
        return ""

    def _compare_successors(self, state: State) -> str:
        diagrams = self._exploration.diagrams
        steps = expand(self._machine, state)
        values = [self._find_values(one) for one in (state, *steps.successors)]
        if None in values:
            return "a successor is missing from the set of states"
        own, *successors = filter(None, values)
        source = diagrams.make_set([own])

        images = {tag: diagrams.apply(source, tag) for tag in Tag}
        counts = {UNFINISHED: steps.work, FAULTLESS: steps.faultless, ~Tag(0): len(successors)}
        for tags, count in counts.items():
            found = source
            for tag in tags:
                found |= images[tag]
            if found != source | diagrams.make_set(successors[:count]):
                return "a state has other successors than in the reference engine"
        return ""

    # ------------------------------------------------------------ ways out

    def audit_ways_out(self, goal: x.Expr, ends: StateSet, *, must_settle: bool) -> str:
        """Test that work leads to the `ends`, where a goal is true. If it `must_settle`, it stays true."""
        prop = y.Quiescent("goal", goal)
        labelled, classes = label_steps(self._machine.system, ())
        actions = tuple(a for a in labelled.actions if classes[a.name] is StepClass.WORK)
        worker = self._machine.for_system(replace(labelled, actions=actions))
        evaluate = self._machine.facts([goal])
        explorer = WorkExplorer(self._machine, prop)

        def take_work(state: State) -> State:
            targets = [target for target in expand(worker, state).successors if target != state]
            return self._random.choice(targets or [state])

        for state in self._draw_states(_RUNS):
            for _ in range(_STEPS_TO_GOAL):
                if self._is_in(ends, state):
                    break
                state = take_work(state)
            else:
                if explorer.is_stuck(state, _STUCK_STATES):
                    return "a state has no way out"
                continue

            for _ in range(_STEPS_AFTER_GOAL if must_settle else 1):
                if evaluate(state) & may_be(0, False):
                    return "a way out ends in a state in which its goal is or turns false"
                state = take_work(state)
        return ""
