"""Chooses random runs that violate no property and together cover a spec.

The *path* of a step is the points that it passes. A run is kept if it covers a new *goal*: two paths in
consecutive steps of one node, or a path that writes a variable and a later one that reads it, with or
without a restart in between. Goals find bugs in what a step leaves behind, such as a forgotten vote.
The boundaries of comparisons between wide values are goals too, for which `boundaries.py` plans runs.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import compress
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from dsmc.analyses.testgen.activations import NOTHING_DRIVEN, Driven, Tracker
from dsmc.analyses.testgen.cues import Cue, CuedMachine, make_cue
from dsmc.analyses.testgen.pacing import Pacer
from dsmc.analyses.testgen.probes import Probe
from dsmc.analyses.testgen.steps import list_acting, mark_choices
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine, RawStep, TracedStep
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.checker.api import MOST_ALIKE
from dsmc.checker.coverage.instrument import Instrument
from dsmc.checker.coverage.points import Point, marked
from dsmc.engine.judge import expand, is_within
from dsmc.engine.machine import State
from dsmc.engine.simulate import SCHEDULERS, Bounds, Choice, Plan, Scheduler
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.compile import compile_program, unchosen
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.ir.access import summarise
from dsmc.ir.faults import STOPPING
from dsmc.ir.protocol import Program
from dsmc.ir.stmt import EMIT
from dsmc.ir.types import Value
from dsmc.ir.width import list_wide_choices

if TYPE_CHECKING:
    from dsmc.analyses.testgen.boundaries import BoundaryPlanner
    from dsmc.backends.symbolic.randomised import AdvancingMachine

#: Once every point is covered, the search ends after this many runs in a row without a new goal.
_PATIENCE = 50
#: A run considers faults in one of so many steps. Otherwise their budgets would be spent at the start.
_FAULT_INTERVALS = (1, 4, 16)
#: One of so many runs is random even if a run to a boundary could be planned, since plans start from those.
_RANDOM_INTERVAL = 3
#: One of so many runs takes wide values of any size. The others advance them gradually.
_FREE_INTERVAL = 3
#: How often a node is crashed on purpose after one write, for reads that may be impossible after that.
_MOST_AIMED_CRASHES = 20
#: The kinds of events that a test compares, even if their step changes no variable.
_OUTPUTS = (EMIT, "send")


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
    walker = Walker(unchosen(job), plan, properties)
    runs = tuple(run for run, is_new in walker.generate_runs() if is_new)
    uncovered = walker.list_uncovered()
    return Suite(walker.machine, runs, walker.points, uncovered, walker.tried, walker.bounds.met())


class _Write(NamedTuple):
    """The path that last changed a variable of a node, and whether the node has crashed since."""

    variable: str
    path: int
    has_crashed: bool = False


#: What came before, and the number of a path.
_Goal: TypeAlias = tuple[_Write | int | None, int]


class _Option(NamedTuple):
    choice: Choice
    step: RawStep
    path: int
    #: The nodes that the step stops.
    victims: Sequence[int]
    goals: Sequence[_Goal]
    actor: int


class Walker:
    """Generates the runs of a plan, and records what they cover. Raises `Mistakes`."""

    def __init__(self, program: Program, plan: Plan, properties: tuple[str, ...] = ()) -> None:
        self._plan, self.bounds, self.tried = plan, Bounds(plan), 0
        marks = marked(replace(program, alike=MOST_ALIKE))
        system = mark_choices(compile_program(marks.program, properties))
        self._sampled: AdvancingMachine | None = None
        if is_too_wide(system):
            from dsmc.backends.symbolic import randomised

            self._sampled = randomised.AdvancingMachine(system, plan.seed)
        self.machine, self.cued = self._sampled or PythonMachine(system), CuedMachine(system)
        self._pacer = Pacer(system, plan.depth)
        self._boundaries: BoundaryPlanner | None = None
        if list_wide_choices(system):
            from dsmc.analyses.testgen import boundaries

            self._boundaries = boundaries.BoundaryPlanner(self.machine)
        self._instrument = Instrument(marks, system)
        self.points = self._instrument.list_points()
        self._uncovered = set(self.points)
        self._invariants = [
            decide
            for number, decide in self.machine.state_deciders.items()
            if not isinstance(system.properties[number], y.Reachable | y.Fires)
        ]
        declared = y.Purpose.DECLARED.select(system.variables).values()
        self._owners = {
            v.name: v.owner for v in declared if v.owner and v.storage is not y.Storage.GHOST
        }
        self._reads = [
            summarise(action).looks_at & self._owners.keys() for action in system.actions
        ]
        self._paths: dict[tuple[int, frozenset[tuple[str, str]]], int] = {}
        self._passed: list[list[Point]] = []
        #: The paths that have been taken after each path or write.
        self._covered: dict[_Write | int | None, set[int]] = defaultdict(set)
        self._aimed_crashes: Counter[_Write] = Counter()
        #: For each node in the current run: its last path, and the last write to each variable.
        self._latest: dict[int, int] = {}
        self._writes: dict[int, dict[str, _Write]] = defaultdict(dict)

    def list_uncovered(self) -> tuple[Point, ...]:
        """Return the points that no run has passed so far."""
        return tuple(point for point in self.points if point in self._uncovered)

    def generate_runs(
        self,
        probes: Mapping[str, Probe] | None = None,
        driven: Driven = NOTHING_DRIVEN,
        min_runs: int = 0,
    ) -> Iterator[tuple[PassingRun, bool]]:
        """Yield each run, and whether it covers a new goal. No `busy` routine is interrupted."""
        initial, idle = self._list_starts(), 0
        while initial and (
            self.tried < min_runs
            or (self.tried < self._plan.runs and (self._uncovered or idle < _PATIENCE))
        ):
            if self.bounds.met():
                return
            random, known = SplitMix(self._plan.seed, self.tried), self._count_goals()
            if self._sampled:
                self._sampled.begin_run(self.tried)
                if not (initial := self._list_starts()):
                    return
            first, cues = self._plan_run() or (random.choice(initial), [])
            self._set_pace(random, is_planned=bool(cues))
            tracker = Tracker(self.machine, probes or {}, driven)
            taken = list(self._walk(first, cues, random, tracker))
            steps, paths = [step for step, _ in taken], [path for _, path in taken]
            is_new = self._count_goals() > known
            if self._boundaries:
                is_new |= self._boundaries.record(first, steps, paths)
            if is_new and self._sampled:
                self._sampled.keep_start(first)
            self.tried, idle = self.tried + 1, 0 if is_new else idle + (not cues)
            yield PassingRun(first, steps), is_new

    def omit_steps(self, run: PassingRun, omitted: range, tracker: Tracker) -> PassingRun:
        """Return a run without some steps, and without the later ones that are then not allowed."""
        state, steps = run.first, list[TracedStep]()
        for number, old in enumerate(run.steps):
            step = old if number < omitted.start else None
            if number >= omitted.stop and (option := self._follow(state, make_cue(old), tracker)):
                step = self.machine.decode_step(option.step)
            if step:
                tracker.split(state, step)
                steps.append(step)
                state = step.target
        return PassingRun(run.first, steps)

    def _plan_run(self) -> tuple[State, list[Cue]] | None:
        """Return an initial state and the first steps of a run to a boundary, if one is due."""
        if not (self._boundaries and self.tried % _RANDOM_INTERVAL):
            return None
        cues = self._boundaries.plan_run()
        if not cues or (first := self.cued.follow_start(cues[0])) is None:
            return None
        self.machine.admit([first])
        is_start = first in self.machine.starts and self._may_start(first)
        return (first, cues[1:]) if is_start else None

    def _set_pace(self, random: SplitMix, *, is_planned: bool) -> None:
        """Most runs are gradual, with a stride near a distance that the spec compares, such as a timeout."""
        if not self._boundaries:
            return
        is_gradual, stride = random.below(_FREE_INTERVAL) > 0, None
        if is_gradual and self._boundaries.distances:
            distance = random.choice(list(self._boundaries.distances))
            stride = random.choice((2 * distance, distance, (distance + 1) // 2))
        limit = (stride or math.inf) if is_gradual else None
        self._pacer.begin_run(limit, drops_stuck=is_planned or not is_gradual)
        if self._sampled:
            self._sampled.stride = stride

    def _count_goals(self) -> int:
        return sum(map(len, self._covered.values()))

    def _list_starts(self) -> list[State]:
        return [state for state in self.machine.initial()[0] if self._may_start(state)]

    def _may_start(self, state: State) -> bool:
        failed = any(event.kind == "assert" for event in self.machine.starts[state])
        return not failed and self._is_good(state)

    def _walk(
        self, state: State, cues: Sequence[Cue], random: SplitMix, tracker: Tracker
    ) -> Iterator[tuple[TracedStep, int]]:
        """Yield the steps of one run with their paths. It is random after the cues that it can follow."""
        depth = self._plan.depth
        schedule = SCHEDULERS[self._plan.scheduler](random, depth)
        cycle = self.tried // _RANDOM_INTERVAL if self._boundaries else self.tried
        interval = _FAULT_INTERVALS[cycle % len(_FAULT_INTERVALS)]
        self._latest.clear()
        self._writes.clear()
        values = self.machine.decode(state)
        for number in range(depth):
            poll()
            option = self._follow(state, cues[number], tracker) if number < len(cues) else None
            if option is None:
                cues, options = (), self._list_options(state)
                if self._boundaries:
                    allowed = self._pacer.allow([(one.choice, one.step) for one in options])
                    options = list(compress(options, allowed))
                if tracker.busy:
                    options = self._continue_routines(state, options, tracker)
                if tracker.can_wait and self.tried % 2:  # save the budget for the end of a handler
                    options = [one for one in options if not one.victims or self._is_new(one)]
                is_calm = interval > 1 and random.below(interval) > 0
                option = self._select(state, options, schedule, number, is_calm=is_calm)
            if option is None:
                return
            step = self.machine.decode_step(option.step)
            tracker.split(state, step)
            self._pacer.record(option.choice)
            state, before, values = step.target, values, self.machine.decode(step.target)
            self._record(option, before, values)
            yield step, option.path

    def _select(
        self,
        state: State,
        options: list[_Option],
        schedule: Scheduler,
        number: int,
        *,
        is_calm: bool,
    ) -> _Option | None:
        """Return a step that violates no property. Steps that lead to a new goal go first."""
        actions = self.machine.system.actions
        while options and not self.bounds.met():
            preferred = [o for o in options if self._is_new(o) or self._list_aims(o)] or [
                o for o in options if not (is_calm and actions[o.step[0]].origin.fault)
            ]
            chosen = schedule([one.choice for one in preferred or options], number)
            option = options.pop(next(n for n, o in enumerate(options) if o.choice is chosen))
            if self._passes(state, chosen.target):
                return option
        return None

    def _follow(self, state: State, cue: Cue, tracker: Tracker) -> _Option | None:
        """Return the step of a cue, if a run may take it."""
        step = self.cued.follow(state, cue)
        options = list(self._make_options([step] if step else []))
        if tracker.busy:
            options = self._continue_routines(state, options, tracker)
        return next((one for one in options if self._passes(state, one.choice.target)), None)

    def _continue_routines(
        self, state: State, options: list[_Option], tracker: Tracker
    ) -> list[_Option]:
        """Keep the steps of the running routines. While these wait, other nodes may move too."""
        options = [option for option in options if not option.victims]
        own = [o for o in options if tracker.find_running(state, self.machine.decode_step(o.step))]
        moves = (option for option in own if option.choice.target != state)
        kinds = (self.machine.system.actions[option.step[0]].origin.kind for option in moves)
        if y.Kind.STEP in kinds:
            return own
        busy = {activation.node for activation in tracker.busy}
        return [*own, *(option for option in options if option.actor not in busy)]

    def _list_options(self, state: State) -> list[_Option]:
        """The steps that fail no assertion. One without any effect must cover a new goal."""
        steps: list[RawStep] = []
        choices = self.machine.choices(state, steps)
        return [
            option
            for option in self._make_options(zip(choices, steps, strict=True))
            if option.choice.target != state
            or any(kind in _OUTPUTS for kind, *_ in option.step[2])
            or self._is_new(option)
        ]

    def _make_options(self, steps: Iterable[tuple[Choice, RawStep]]) -> Iterator[_Option]:
        for choice, step in steps:
            marks = frozenset((kind, text) for kind, _, _, text in step[2])
            if any(kind == "assert" for kind, _ in marks):
                continue
            action = self.machine.system.actions[choice.action]
            path = self._paths.setdefault((choice.action, marks), len(self._paths))
            if path == len(self._passed):
                self._passed.append(self._instrument.list_passed(action, marks))
            nodes, reads = list_acting(self.machine.system, action, step[1]), self._reads[step[0]]
            goals: list[_Goal] = [(self._latest.get(n), path) for n in nodes or [choice.actor]]
            goals += [(w, path) for n in nodes for w in self._writes[n].values() if w[0] in reads]
            is_crash = (action.origin.interrupted_by or action.origin.fault) in STOPPING
            actor = nodes[0] if len(nodes) == 1 else choice.actor
            yield _Option(choice, step, path, nodes if is_crash else (), goals, actor)

    def _is_new(self, option: _Option) -> bool:
        return any(path not in self._covered[before] for before, path in option.goals)

    def _list_aims(self, option: _Option) -> list[_Write]:
        """Return the writes of a crash's victims that have a read which has yet to follow a crash."""
        return [
            write
            for node in option.victims
            for write in self._writes[node].values()
            if self._aimed_crashes[write] < _MOST_AIMED_CRASHES
            and self._covered[write]
            - self._covered[write._replace(has_crashed=True)]
            - {option.path}
        ]

    def _record(self, option: _Option, before: dict[str, Value], after: dict[str, Value]) -> None:
        self._uncovered.difference_update(self._passed[option.path])
        self._aimed_crashes.update(self._list_aims(option))
        for earlier, path in option.goals:
            self._covered[earlier].add(path)
        self._latest[option.actor] = option.path
        for name, role in self._owners.items():
            for node, (old, new) in enumerate(
                zip(before[name], after[name], strict=True), role.first
            ):
                writes = self._writes[node]
                if old != new and node not in option.victims:
                    writes[name] = _Write(name, option.path)
                elif node in option.victims and name in writes:
                    writes[name] = writes[name]._replace(has_crashed=True)

    def _passes(self, state: State, target: State) -> bool:
        deciders = self.machine.step_deciders.values()
        return all(decide(state, [target]) < 0 for decide in deciders) and self._is_good(target)

    def _is_good(self, state: State) -> bool:
        """Is the state within the bound, and does it satisfy every property of states?"""
        machine = self.machine
        if not is_within(machine, state) or any(
            decide([state]) >= 0 for decide in self._invariants
        ):
            return False
        has_ends = machine.rest_deciders or machine.stuck_deciders
        return not (has_ends and list(expand(machine, state).judge_end(lambda _: True)))
