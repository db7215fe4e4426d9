"""Searches one system with both engines, and compares their states, verdicts and shortest lengths."""

from __future__ import annotations

import time
from contextlib import nullcontext
from unittest.mock import patch

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.operations import sort_bags
from dsmc.engine.judge import expand, is_within
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.sampling import list_nearest
from dsmc.engine.stop import Cause
from dsmc.ir.history import BROKEN
from dsmc.ir.system import APART
from dsmc.ir.width import is_wide_domain, list_choices
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.reduce.symmetry.permute import list_permutations, permuted
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.symbolic import loops
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.smt.linear.constraints import Linear
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate
from tests.support.skips import NotCompared
from tests.support.symbolic.points import list_points

MAX_STATES = 1_500
#: With hidden unknowns, the engine may miss that a region has nothing new, and search on for long.
_SPARE_LEVELS, _QUERIES_PER_STATE = 2, 8


class Mismatch(Exception):
    """The engines disagree. Shrinking preserves the `kind`."""

    def __init__(self, kind, detail):
        super().__init__(f"{kind}: {detail}")
        self.kind, self.detail = kind, detail


def has_integer_choice(system):
    """Return whether some step of a system chooses among several integers."""
    steps = [((), system.init), *((action.params, action.body) for action in system.actions)]
    return any(is_wide_domain(one.domain, 1) for step in steps for one in list_choices(*step))


def compare_engines(
    system, narrow=1, *, uses_symmetry=True, widens=False, eager=False, max_states=MAX_STATES
):
    """Return the symbolic space after its search. Raises `Mismatch` and `NotCompared`.

    Each choice among more than `narrow` integers becomes an unknown. `widens` applies to any loop.
    """
    machine, limits = PythonMachine(system), Limits(states=2 * max_states)
    states = _list_reachable(machine, max_states)
    wanted = (n for n, prop in enumerate(system.properties) if not isinstance(prop, APART))
    goal = Goal(frozenset(wanted), exhaustive=True)
    expected = search(machine, goal, SearchConfig(engine="python"), limits)
    if not expected.statistics.complete:
        raise NotCompared("too large")
    group = symmetry(system).group if uses_symmetry else ()
    space = SymbolicSpace(machine, goal, group, time.perf_counter(), narrow, eager=eager)

    def stop_if_endless(_):
        is_deep = space.counts().levels > expected.statistics.depth + _SPARE_LEVELS
        if is_deep or space.machine.explorer.solver.queries > _QUERIES_PER_STATE * max_states:
            raise NotCompared("too much symbolic work")

    at_once = patch.multiple(loops, WIDENING_EFFORT=-1, WIDENING_ROUNDS=2)
    with at_once if widens else nullcontext():
        found = explore(space, goal, limits, stop_if_endless)
    has_error = machine.error in expected.hit
    if found.statistics.cause is Cause.UNSUPPORTED or found.refused:
        raise NotCompared("unsupported")
    if found.statistics.cause is Cause.STATE_LIMIT:
        raise NotCompared("too many symbolic states")
    if has_error and found.pump:
        raise NotCompared("unbounded behind a range error")
    if not found.statistics.complete:
        raise Mismatch("stop", found.statistics.stopped)
    has_more = has_error or space.is_widened
    _compare_states(space, group, map(machine.decode, states), has_more=has_more)
    _compare_hits(machine, space, expected, found)
    return space


def _list_reachable(machine, most):
    """Return the states that satisfy the state constraint and are reached without leaving it."""

    def keep_within(states):
        return [state for state in states if is_within(machine, state)]

    initial = keep_within(machine.initial()[0])
    states = list_nearest(initial, lambda s: keep_within(expand(machine, s).successors), most + 1)
    if len(states) > most:
        raise NotCompared("too large")
    return states


def _list_denoted(space):
    """Yield the concrete states that the stored ones stand for."""
    variables = space.machine.system.variables
    for shape, regions in space.states.visited.items():
        for region in regions:
            points = list_points(tuple(region.slots), tuple(region.condition.constraints))
            blanks = tuple(Linear(((n, 1),)) for n in range(len(region.slots)))
            if not points or points != list_points(blanks, tuple(region.description)):
                raise Mismatch("region", f"{region.description} is empty or differs from its slots")
            for point in points:
                values = zip(variables, space.states.shapes.fill(shape, point), strict=False)
                yield {variable.name: value for variable, value in values}


def _compare_states(space, group, expected, *, has_more):
    """A range error hides later choices from the reference engine, and widening adds states.

    Observers receive tokens, so all that their states have in common is whether they are violated.
    """
    system = space.machine.system
    visible = [variable for variable in system.variables if variable.name not in space.hidden]
    permutations = list(list_permutations(group))

    def collect_orbits(states):
        return {
            (
                *(sort_bags(v.type, permuted(v.type, state[v.name], by)) for v in visible),
                *(state[observer.variable] == BROKEN for observer in system.observers),
            )
            for state in states
            for by in permutations
        }

    reachable, denoted = collect_orbits(expected), collect_orbits(_list_denoted(space))
    differences = {"lost state": reachable - denoted}
    if not has_more:
        differences["invented state"] = denoted - reachable
    for kind, states in differences.items():
        if states:
            names = (variable.name for variable in visible)
            raise Mismatch(kind, dict(zip(names, min(states, key=repr), strict=False)))


def _compare_hits(machine, space, expected, found):
    """Behind a range error, the symbolic engine may find more, or find it sooner."""
    has_error = machine.error in expected.hit
    for number, prop in enumerate(machine.system.properties):
        sort, is_exact = type(prop).__name__, not has_error or number == machine.error
        if number in expected.hit and number not in (found.hit if is_exact else space.list_hits()):
            raise Mismatch(f"lost hit of {sort}", prop.name)
        if number not in found.hit:
            continue
        if number not in expected.hit:
            raise Mismatch(f"invented hit of {sort}", prop.name)
        try:
            validate(machine, number, found.runs[number])
        except ReplayError as error:
            raise Mismatch(f"invalid run of {sort}", f"{prop.name}: {error}") from error
        lengths = expected.runs[number].length, found.runs[number].length
        if lengths[0] != lengths[1]:
            raise Mismatch(f"length of {sort}", f"{prop.name}: {lengths[0]}, not {lengths[1]}")
