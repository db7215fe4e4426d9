"""Compares the decision diagrams with the reference engine, state by state."""

from __future__ import annotations

import math
from contextlib import ExitStack, contextmanager
from unittest import mock

from dsmc.backends.c.toolchain import build
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.judge import expand, judge_states
from dsmc.ir import system as y
from dsmc.ir.total import total
from dsmc.search.diagrams.exploration import Exploration, FailingStepError, GrowthError
from dsmc.search.diagrams.questions import Questions
from dsmc.search.diagrams.steps import FAULTLESS, UNFINISHED
from dsmc.search.diagrams.support import can_decide, find_obstacle
from tests.support import instruments
from tests.support.skips import NotCompared

#: With these, a small spec has slots that wrongly seem constant, many attempts, and garbage collections.
_MINIATURE = {
    "dsmc.search.diagrams.exploration.FIRST_SAMPLE_TRIES": 30,
    "dsmc.search.diagrams.exploration.SAMPLE_TRIES": 5,
    "dsmc.search.diagrams.exploration.FIRST_ATTEMPT_WORK": 1e-4,
    "dsmc.search.native.binding.diagrams.FIRST_NODE_LIMIT": 64,
    "dsmc.checker.run.monitored_diagrams.FIRST_RIVAL_WORK": 0.05,
}


@contextmanager
def use_miniature():
    """Lower the thresholds of the diagrams. Under a sanitizer, also compile their runtime with it."""
    with ExitStack() as patches:
        for name, value in _MINIATURE.items():
            patches.enter_context(mock.patch(name, value))
        if instruments.is_sanitized():
            sanitized = mock.Mock(wraps=build, SEARCH_FLAGS=build.SEARCH_FLAGS)
            sanitized.ready = lambda text, flags: (
                instruments.compile_runtime(text)
                if text == build.diagrams_text()
                else build.ready(text, flags)
            )
            patches.enter_context(mock.patch("dsmc.backends.c.toolchain.tier.build", sanitized))
        yield


def complete(exploration):
    while not exploration.is_complete:
        exploration.diagrams.work_limit = math.inf
        exploration.advance()
    exploration.diagrams.work_limit = math.inf
    return exploration


def _search_by_reference(machine, most_states):
    """Return the steps of every state, and the numbers of the properties that are hit."""
    initial, violated = machine.initial()
    pending = list(dict.fromkeys(initial))
    steps = dict.fromkeys(pending)
    hit = set(violated)
    for state in pending:
        if len(steps) > most_states:
            raise NotCompared("too large")
        steps[state] = expansion = expand(machine, state)
        hit.update(expansion.violated, expansion.judge_end(lambda _: True))
        hit.update(number for number, _ in judge_states(machine, [state], lambda _: True))
        for successor in expansion.successors:
            if successor not in steps:
                steps[successor] = None
                pending.append(successor)
    return steps, hit


def compare_states(system, most_states=3_000, compiler=""):
    """Assert that both engines have the same states, states at rest and hits. Raises `NotCompared`."""
    if find_obstacle(system):
        raise NotCompared("declined")
    machine = PythonMachine(system)
    steps, hit = _search_by_reference(machine, most_states)
    if not steps and not hit:
        raise NotCompared("no initial state")

    with Exploration(system, compiler) as exploration:
        try:
            complete(exploration)
        except FailingStepError:
            assert machine.error in hit, "the diagrams have invented a range error"
            return
        except GrowthError as error:
            raise NotCompared("many copies of a message") from error

        questions = Questions(exploration)
        decidable = {n: prop for n, prop in enumerate(system.properties) if can_decide(prop)}
        found = questions.list_hits({prop.name for prop in decidable.values()})
        expected = {prop.name for n, prop in decidable.items() if n in hit}
        # They may take an undefined goal for a witness, which only costs its proof.
        goals = (prop for prop in decidable.values() if isinstance(prop, y.Reachable))
        found -= {prop.name for prop in goals if not total(prop.expr, {})} - expected
        if machine.error in hit:  # no step has failed, so a condition has
            assert found - {system.properties[machine.error].name}, "a range error is missing"
        else:
            assert found == expected, (
                f"the diagrams hit {sorted(found)}, and not {sorted(expected)}"
            )

        assert exploration.size.states == len(steps), "the numbers of states differ"
        resting, deadlocked = map(questions.find_resting, (UNFINISHED, FAULTLESS))
        judges_rest = any(isinstance(prop, y.AT_REST) for prop in system.properties)
        for state, expansion in steps.items():
            values = exploration.find_values(state)
            assert values is not None, "a value is missing"
            assert values in exploration.states, "a state is missing"
            if judges_rest:
                assert (values in resting) == expansion.is_quiescent, "the states at rest differ"
                is_deadlock = set(expansion.successors[: expansion.faultless]) <= {state}
                assert (values in deadlocked) == is_deadlock, "the deadlocks differ"
