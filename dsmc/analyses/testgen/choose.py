"""Chooses random runs that violate no property and together cover the points of a spec.

A run is kept if it passes a new point, or a new pair of points in consecutive steps of one node. The
pairs find bugs in what a step leaves behind, such as a vote that a restart forgets.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine, RawStep, TracedStep
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.checker.api import MOST_ALIKE
from dsmc.checker.coverage.instrument import Instrument
from dsmc.checker.coverage.points import Point, marked
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.simulate import SCHEDULERS, Bounds, Choice, Plan
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.compile import compile_program, unchosen
from dsmc.frontend.project import Job
from dsmc.ir import system as y

#: Once every point is covered, the search ends after this many runs in a row without a new pair.
_PATIENCE = 50


class PassingRun(NamedTuple):
    """An initial state and the steps from it."""

    first: State
    steps: list[TracedStep]


class Suite(Frozen):
    """The chosen runs, all points of the spec, and those that no run covers."""

    machine: PythonMachine
    runs: tuple[PassingRun, ...]
    points: tuple[Point, ...]
    uncovered: tuple[Point, ...]
    tried: int
    stopped: str


def choose_runs(job: Job, plan: Plan, properties: tuple[str, ...] = ()) -> Suite:
    """Try up to `plan.runs` runs, which must satisfy the given properties, or all. Raises `Mistakes`."""
    bounds = Bounds(plan)
    marks = marked(replace(unchosen(job), alike=MOST_ALIKE))
    machine = PythonMachine(compile_program(marks.program, properties))
    walker = _Walker(machine, Instrument(marks, machine.system), plan, bounds)
    initial = [state for state in machine.initial()[0] if walker.may_start(state)]
    runs, tried, idle = [], 0, 0
    while initial and tried < plan.runs and (walker.uncovered or idle < _PATIENCE):
        if bounds.met():
            break
        random, known = SplitMix(plan.seed, tried), len(walker.pairs)
        first = random.choice(initial)
        steps = list(walker.walk(first, random))
        tried, idle = tried + 1, idle + 1
        if len(walker.pairs) > known:
            runs.append(PassingRun(first, steps))
            idle = 0
    uncovered = tuple(point for point in walker.points if point in walker.uncovered)
    return Suite(machine, tuple(runs), walker.points, uncovered, tried, bounds.met())


class _Walker:
    def __init__(
        self, machine: PythonMachine, instrument: Instrument, plan: Plan, bounds: Bounds
    ) -> None:
        self._machine, self._instrument = machine, instrument
        self._plan, self._bounds = plan, bounds
        self.points = instrument.list_points()
        self.uncovered = set(self.points)
        self.pairs: set[tuple[Point | None, Point]] = set()
        properties = machine.system.properties
        self._invariants = [
            decide
            for number, decide in machine.state_deciders.items()
            if not isinstance(properties[number], y.Reachable | y.Fires)
        ]

    def may_start(self, state: State) -> bool:
        failed = any(event.kind == "assert" for event in self._machine.starts[state])
        return not failed and self._is_good(state)

    def walk(self, state: State, random: SplitMix) -> Iterator[TracedStep]:
        """Yield the steps of one run, and record what they cover. Steps with a new pair go first."""
        schedule = SCHEDULERS[self._plan.scheduler](random, self._plan.depth)
        latest: dict[int, Sequence[Point]] = {}
        for number in range(self._plan.depth):
            poll()
            options = self._list_options(state, latest)
            while options and not self._bounds.met():
                new = [one for one in options if not self.pairs.issuperset(one.pairs)]
                chosen = schedule([one.choice for one in new or options], number)
                option = options.pop(next(n for n, o in enumerate(options) if o.choice is chosen))
                if self._passes(state, chosen.target):
                    break
            else:
                return
            self.uncovered.difference_update(option.points)
            self.pairs.update(option.pairs)
            latest[chosen.actor], state = option.points, chosen.target
            yield self._machine.decode_step(option.step)

    def _list_options(self, state: State, latest: dict[int, Sequence[Point]]) -> list[_Option]:
        """The steps that fail no assertion. One that changes nothing must cover a new point."""
        steps: list[RawStep] = []
        options = []
        for choice, step in zip(self._machine.choices(state, steps), steps, strict=True):
            marks = [(kind, text) for kind, _, _, text in step[2]]
            points = self._instrument.list_passed(
                self._machine.system.actions[choice.action], marks
            )
            is_useful = choice.target != state or not self.uncovered.isdisjoint(points)
            if is_useful and all(kind != "assert" for kind, _ in marks):
                before: Sequence[Point | None] = latest.get(choice.actor) or (None,)
                pairs = list(product(before, points))
                options.append(_Option(choice, step, points, pairs))
        return options

    def _passes(self, state: State, target: State) -> bool:
        deciders = self._machine.step_deciders.values()
        return all(decide(state, [target]) < 0 for decide in deciders) and self._is_good(target)

    def _is_good(self, state: State) -> bool:
        """Is the state within the bound, and does it satisfy every property of states?"""
        machine = self._machine
        if not is_within(machine, state) or any(
            decide([state]) >= 0 for decide in self._invariants
        ):
            return False
        has_ends = machine.rest_deciders or machine.stuck_deciders
        return not (has_ends and list(expand(machine, state).judge_end(lambda _: True)))


class _Option(NamedTuple):
    choice: Choice
    step: RawStep
    points: Sequence[Point]
    pairs: Sequence[tuple[Point | None, Point]]
