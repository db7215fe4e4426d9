"""The law that a system with a delay step has the states and verdicts of the system with ticks."""

from __future__ import annotations

from functools import partial
from unittest import mock

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.engine.judge import is_within
from dsmc.engine.liveness.properties import list_predicates
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.sampling import list_nearest, sample_successors
from dsmc.ir.ops import RangeError
from dsmc.ir.system import APART
from dsmc.reduce.delays import leaping, step
from dsmc.search.api import search
from dsmc.search.goal import Goal
from tests.support.laws.law import AGREES, Law, differ, skip

MOST_STATES = 1_500


def search_all(machine):
    properties = enumerate(machine.system.properties)
    wanted = frozenset(n for n, prop in properties if not isinstance(prop, APART))
    goal = Goal(wanted, exhaustive=True, untraced=wanted)
    return search(machine, goal, SearchConfig(engine="python"), Limits(MOST_STATES))


def _list_ticks(machine, tick, state, most):
    """Return the states after 1, 2, … ticks, as long as time can pass."""
    states = []
    while len(states) < most and is_within(machine, state):
        steps = machine.steps_from(state, [tick])
        if not steps:
            break
        state = steps[0].target
        states.append(state)
        if state is None:
            break
    return states


def _evaluate(facts, state):
    try:
        return facts(state)
    except RangeError:
        return None


def _list_states(machine):
    def expand(state):
        return sample_successors(machine, state) if is_within(machine, state) else []

    states = list_nearest(machine.initial()[0], expand, MOST_STATES)
    return [state for state in states if is_within(machine, state)]


def compare_steps(system, delayed):
    """Compare the two steps in the states nearest to the initial ones. Return a difference, or None."""
    ticking, delaying = PythonMachine(system), PythonMachine(delayed)
    tick, delay = step.find_tick(system), step.find_delay(delayed)
    facts = partial(_evaluate, ticking.facts(list_predicates(system)))
    for state in _list_states(ticking):
        delays = [one.target for one in delaying.steps_from(state, [delay])]
        if delays != _list_ticks(ticking, tick, state, max(len(delays), 1)):
            return differ("a delay step is no series of ticks", str(ticking.decode(state)))
        if any(facts(skipped) != facts(state) for skipped in delays[:-1]):
            return differ("a delay step skips a change of a formula", str(ticking.decode(state)))
    return None


def compare_leaps(system):
    """Each leap of a random run is a series of ticks, and one is the tick. Return a difference, or None."""
    with mock.patch.object(leaping, "NARROW", 0):
        ticking, leaper = PythonMachine(system), PythonMachine(leaping.add_leaps(system))
    tick = step.find_tick(system)
    leap = leaper.system.actions[system.actions.index(tick)]
    for state in _list_states(ticking):
        ticks = _list_ticks(ticking, tick, state, step.measure_longest_wait(system))
        targets = {taken.target for taken in leaper.steps_from(state, [leap])}
        if not set(ticks[:1]) <= targets <= set(ticks):
            return differ("a leap is no series of ticks", str(ticking.decode(state)))
    return None


def compare_with_ticks(system):
    """Yield the outcome for a system, unless it has no common tick."""
    if not step.measure_longest_wait(system):
        return
    if (delayed := step.add_delays(system)) is None:
        yield skip("it keeps its ticks")
    elif difference := compare_steps(system, delayed) or compare_leaps(system):
        yield difference
    else:
        ticked, other = (search_all(PythonMachine(one)) for one in (system, delayed))
        is_complete = ticked.statistics.complete
        same = (ticked.hit, ticked.statistics.states) == (other.hit, other.statistics.states)
        detail = f"{sorted(other.hit)} in {other.statistics.states} states"
        yield AGREES if same or not is_complete else differ("other states or verdicts", detail)


def check_delay_step(subject, _rng):
    """Any duration counts as long, so that the reference engine can take every delay step."""
    yield from compare_with_ticks(compile_job(subject.job))


LAWS = (
    Law(
        "delay-step",
        "The delay step, and the leaps of random runs, agree with single ticks.",
        check_delay_step,
        max_skipped=0.4,
        rate=4.0,
    ),
)
