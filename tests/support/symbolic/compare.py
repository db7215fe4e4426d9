"""Searches one system with both engines, and compares their states, verdicts and shortest lengths."""

from __future__ import annotations

import time
from contextlib import closing, nullcontext, suppress
from unittest.mock import patch

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.operations import sort_bags
from dsmc.backends.symbolic.paths import UnsupportedError, list_terms, map_terms
from dsmc.base.frozen import replace
from dsmc.checker.ledger import record_search
from dsmc.engine.judge import expand, is_within
from dsmc.engine.outcome import Limits, Precision, SearchConfig
from dsmc.engine.sampling import list_nearest
from dsmc.engine.stop import Cause
from dsmc.ir.history import BROKEN
from dsmc.ir.system import APART
from dsmc.ir.width import is_wide_domain, list_choices
from dsmc.reduce.delays.step import find_delay
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.reduce.symmetry.permute import list_permutations, permuted
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.handles.approximate import ApproximateSpace
from dsmc.search.handles.space import HandleSpace
from dsmc.search.loop import explore
from dsmc.search.symbolic import widening
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.smt.linear.constraints import Linear, constrain
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate
from tests.support.skips import NotCompared
from tests.support.symbolic.points import list_points

MAX_STATES = 1_500
#: With hidden unknowns, the engine may miss that a region has nothing new, and search on for long.
_SPARE_LEVELS, _QUERIES_PER_STATE = 2, 8
_FAR = 500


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
    reference = _Reference(system, max_states, uses_symmetry=uses_symmetry)
    machine, goal, group = reference.machine, reference.goal, reference.group
    space = SymbolicSpace(machine, goal, group, time.perf_counter(), narrow, eager=eager)
    at_once = patch.multiple(widening, WIDENING_EFFORT=-1, WIDENING_ROUNDS=2)
    with at_once if widens else nullcontext():
        found = reference.explore(space)
    has_more = reference.has_error or space.is_widened
    _compare_states(space, reference, _list_denoted(space), has_more=has_more)
    _compare_hits(machine, space, reference.expected, found)
    return space


def compare_handles(
    system,
    narrow=1,
    *,
    uses_symmetry=True,
    uses_zones=True,
    max_states=MAX_STATES,
    precisions=tuple(Precision),
    config=SearchConfig(threads=1, compiler="tcc"),  # noqa: B008 - immutable
):
    """Like `compare_engines`, for the symbolic searches in C. Return the result of the first.

    A coarse search must have every state and hit, and one with few zones only real ones.
    """
    reference = _Reference(system, max_states, uses_symmetry=uses_symmetry)
    if reference.has_error:
        reference.group = ()  # which steps a range error hides depends on the order of the nodes
    first, *others = precisions
    found = _compare_in_c(reference, config, first, narrow, uses_zones)
    for precision in others:
        with suppress(NotCompared):
            _compare_in_c(reference, config, precision, narrow, uses_zones)
    return found


def compare_exactly(system, max_states):
    """Compare both symbolic engines with the reference, on a system whose steps make no choice.

    A range error then hides no state, so the engines must have exactly the same ones.
    """
    reference = _Reference(system, max_states, uses_symmetry=False)
    reference.has_error = False
    space = SymbolicSpace(reference.machine, reference.goal, (), time.perf_counter(), 1)
    reference.explore(space)
    _compare_states(space, reference, _list_denoted(space), has_more=False)
    config = SearchConfig(threads=1, compiler="tcc")
    _compare_in_c(reference, config, Precision.EXACT, narrow=1, uses_zones=True)


def _compare_in_c(reference, config, precision, narrow, uses_zones):
    machine, expected = reference.machine, reference.expected
    config = replace(config, precision=precision)
    arguments = machine, reference.goal, config, reference.limits, reference.group
    kind = HandleSpace if precision is Precision.EXACT else ApproximateSpace
    try:
        with closing(kind(*arguments, time.perf_counter(), narrow, uses_zones=uses_zones)) as space:
            found = reference.explore(space)
            if precision is Precision.COARSE:
                _compare_coarse(space, reference, found)
                return found
            has_more, has_fewer = reference.has_error, precision is Precision.FEW_ZONES
            denoted = _list_decoded(space)
            _compare_states(space.guide, reference, denoted, has_more=has_more, has_fewer=has_fewer)
            if has_fewer:
                expected = replace(expected, hit=expected.hit & found.hit)
            # A state in C may include a further delay.
            is_shortest = not (has_fewer or find_delay(machine.system))
            _compare_hits(machine, space, expected, found, is_shortest=is_shortest)
    except UnsupportedError as error:
        raise NotCompared(f"declined: {error.operation.partition(' of the type')[0]}") from error
    return found


def _compare_coarse(space, reference, found):
    ledger = record_search(found)
    if ledger.runs or ledger.proved & reference.expected.hit:
        raise Mismatch("coarse verdict", ledger)
    if found.statistics.complete:
        _compare_states(space.guide, reference, _list_decoded(space), has_more=True)


class _Reference:
    """The states and the result of the reference engine."""

    def __init__(self, system, max_states, *, uses_symmetry):
        self.machine, self.limits = PythonMachine(system), Limits(states=2 * max_states)
        self.states = _list_reachable(self.machine, max_states)
        wanted = (n for n, prop in enumerate(system.properties) if not isinstance(prop, APART))
        self.goal = Goal(frozenset(wanted), exhaustive=True)
        self.expected = search(self.machine, self.goal, SearchConfig(engine="python"), self.limits)
        if not self.expected.statistics.complete:
            raise NotCompared("too large")
        self.group = symmetry(system).group if uses_symmetry else ()
        self.has_error = self.machine.error in self.expected.hit
        self._most_queries = _QUERIES_PER_STATE * max_states

    def explore(self, space):
        """Return the result of a symbolic search that can be compared."""

        def stop_if_endless(_):
            is_deep = space.counts().levels > self.expected.statistics.depth + _SPARE_LEVELS
            if is_deep or space.measure(is_exhausted=False).queries > self._most_queries:
                raise NotCompared("too much symbolic work")

        found = explore(space, self.goal, self.limits, stop_if_endless)
        if found.statistics.cause is Cause.UNSUPPORTED or found.refused:
            raise NotCompared("unsupported")
        if found.statistics.cause is Cause.STATE_LIMIT:
            raise NotCompared("too many symbolic states")
        if self.has_error and found.pump:
            raise NotCompared("unbounded behind a range error")
        is_exact = space.precision is Precision.EXACT
        if found.statistics.stopped or (is_exact and not found.statistics.complete):
            raise Mismatch("stop", found.statistics.stopped)
        return found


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


def _list_decoded(space):
    """Yield the concrete states that those in C stand for."""
    variables = space.guide.machine.system.variables
    for index in range(space.counts().states):
        state, condition = space.decode(space.search.get_key(index))
        slots = tuple(term.linear for term in list_terms(state))
        if not (points := list_points(*_move_to_zero(slots, condition.constraints))):
            raise Mismatch("region", f"{condition.constraints} is empty")
        for numbers in map(iter, points):
            values = map_terms(state, lambda _, numbers=numbers: next(numbers))
            yield {v.name: value for v, value in zip(variables, values, strict=False)}


def _move_to_zero(slots, constraints):
    """Shift each unknown with a large bound, so that `list_points` has few values to try."""
    far = (one for one in constraints if len(one.form) == 1 and abs(one.bound) > _FAR)
    shifts = {one.form[0][0]: Linear(one.form, one.bound) for one in far}
    moved = tuple(constrain(one.difference.substitute(shifts), one.relation) for one in constraints)
    if any(abs(one.bound) > _FAR**2 for one in moved):
        raise NotCompared("too large")
    return tuple(slot.substitute(shifts) for slot in slots), moved


def _compare_states(space, reference, denoted, *, has_more, has_fewer=False):
    """A range error hides later choices from the reference engine, and widening adds states.

    Observers receive tokens, so all that their states have in common is whether they are violated.
    """
    system = space.machine.system
    visible = [variable for variable in system.variables if variable.name not in space.hidden]
    permutations = list(list_permutations(reference.group))

    def collect_orbits(states):
        return {
            (
                *(sort_bags(v.type, permuted(v.type, state[v.name], by)) for v in visible),
                *(state[observer.variable] == BROKEN for observer in system.observers),
            )
            for state in states
            for by in permutations
        }

    reachable = collect_orbits(map(reference.machine.decode, reference.states))
    denoted = collect_orbits(denoted)
    differences = {} if has_fewer else {"lost state": reachable - denoted}
    if not has_more:
        differences["invented state"] = denoted - reachable
    for kind, states in differences.items():
        if states:
            names = (variable.name for variable in visible)
            raise Mismatch(kind, dict(zip(names, min(states, key=repr), strict=False)))


def _compare_hits(machine, space, expected, found, *, is_shortest=True):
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
        if is_shortest and lengths[0] != lengths[1]:
            raise Mismatch(f"length of {sort}", f"{prop.name}: {lengths[0]}, not {lengths[1]}")
