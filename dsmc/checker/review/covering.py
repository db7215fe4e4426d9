"""Searches for code that never runs: handlers after a plain check, everything for `expect covered`.

They search an instrumented copy of the program without its properties, so they never change the
main search. Passing a point violates an assertion there, and every reduction preserves assertions.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from itertools import islice

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.coverage.count import REQUIRED, Passed
from dsmc.checker.coverage.instrument import Instrumented, instrument_points, instrumented
from dsmc.checker.coverage.points import Point, marked
from dsmc.checker.findings import Outcome
from dsmc.checker.options import Report
from dsmc.checker.plan.requests import Query
from dsmc.checker.strategies.explicit import Check
from dsmc.engine.growing import some_of
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits
from dsmc.engine.sampling import repeat_walks, sample_successors
from dsmc.engine.splitmix import SplitMix
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.lower import lower
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.protocol import Program
from dsmc.reduce.plan import NO_REDUCTIONS

#: The search for handlers that never run visits at most this many states.
HANDLER_STATES = 1_000_000
#: Random walks come first, and usually pass every handler: their steps in all, and in one walk.
_RANDOM_STEPS, _WALK_LENGTH = 10_000, 200


def find_uncovered(check: Check, program: Program) -> Passed:
    """Find the actions, process statements and declared faults that never happen."""
    marks = marked(replace(program, properties=(), promises=()))
    made = instrumented(marks, lower(marks.program))
    properties = tuple(p for p in made.system.properties if not isinstance(p, y.Reachable))
    machine = PythonMachine(replace(made.system, properties=properties))
    points = {n: point for point, n in made.points if point.sort in REQUIRED}
    options = replace(check.options, reductions=NO_REDUCTIONS)
    return _search(replace(check, options=options), machine, points, options.limits.states)


def find_unused_handlers(check: Check, program: Program, report: Report) -> Passed | None:
    """Find the message handlers that never run. Return None if there are none."""
    spans = {h.span for code in program.codes for h in (*code.handlers, *code.quorum_handlers)}
    if not spans:
        return None
    marks = marked(replace(program, properties=(), promises=()))
    states = min(check.options.limits.states or HANDLER_STATES, HANDLER_STATES)
    if check.cache:
        from dsmc.checker.cache.key import key_of

        key = key_of("unused handlers", report.system, program.codes, states)
        match check.cache.answers.get(key):
            case {"never": list(numbers), "certain": bool(certain), "why": str(why)}:
                never = tuple(point for n, point in enumerate(marks.points) if n in numbers)
                return Passed(never, certain, why) if never else None
    made = instrument_points(marks, lower(marks.program), spans)
    machine = PythonMachine(made.system)
    points = _walk(machine, made, min(report.statistics.transitions, _RANDOM_STEPS))
    if points and not list_possible(made.system).isdisjoint(points):
        found = _search(check, machine, points, states)
    else:
        found = Passed(tuple(points.values()), certain=True)
    if check.cache and cause_of(found.why) in (None, Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL):
        numbers = [marks.points.index(point) for point in found.never]
        check.cache.answers.put(key, {"never": numbers, "certain": found.certain, "why": found.why})
    return found if found.never else None


def list_possible(system: y.System) -> set[int]:
    """Return the assertions outside the handlers of messages that no code sends."""
    from dsmc.reduce.protocol.network import Network

    code = (system.init, *(step.body for step in Network(system).steps))
    return {st.number for block in code for st in s.walk(block) if isinstance(st, s.Assert)}


def _walk(machine: PythonMachine, made: Instrumented, steps: int) -> dict[int, Point]:
    """Return the points that seeded random walks do not pass."""
    left = {n: point for point, n in made.points}
    passed: list[int] = []

    @functools.lru_cache(1)
    def expand(state: State) -> list[State]:
        return sample_successors(machine, state, passed) if is_within(machine, state) else []

    walks = repeat_walks(some_of(machine.initial), expand, SplitMix(0), _WALK_LENGTH)
    for state in islice(walks, steps):
        expand(state)
        while passed:
            left.pop(passed.pop(), None)
        if not left:
            break
    return left


def _search(
    check: Check, machine: PythonMachine, points: dict[int, Point], states: int | None
) -> Passed:
    found = search_assertions(check, machine, points, states)
    passed = {point.span for n, point in points.items() if n in found.ledger.runs}
    never = tuple(point for point in points.values() if point.span not in passed)
    return Passed(never, points.keys() <= found.ledger.decided, found.statistics.stopped)


def search_assertions(
    check: Check, machine: PythonMachine, numbers: Iterable[int], states: int | None
) -> Outcome:
    """Search until each of the assertions is violated. No runs are built."""
    options = check.options
    limits = Limits(states, untold=frozenset(range(len(machine.system.properties))))
    config = replace(options.config, depth_first=False, fingerprints=False)
    reductions = options.reductions.without(("saturation",))
    query = Query(frozenset(numbers), machine.error, config, reductions, limits)
    return check.runner.decide(machine, query, "coverage")
