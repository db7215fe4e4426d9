"""Chooses random runs that violate no property and together cover a spec.

A run begins in one of three ways: from scratch, like an earlier run that covered something new
(`corpus.py`), or with a plan to reach a boundary (`boundaries.py`) or an operation that is to fail
(`strikes.py`). It then prefers the steps that cover a new goal (`goals.py`, `selection.py`) until it ends
(`length.py`).
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import partial
from itertools import compress, count, takewhile
from random import Random
from typing import TYPE_CHECKING, NamedTuple

from dsmc.analyses.testgen.activations import NOTHING_DRIVEN, Driven, Tracker
from dsmc.analyses.testgen.corpus import Corpus
from dsmc.analyses.testgen.cues import Cue, CuedMachine, make_cue
from dsmc.analyses.testgen.goals import Candidate, Coverage, TakenStep
from dsmc.analyses.testgen.length import SHORT_RUN, Length
from dsmc.analyses.testgen.pacing import Pacer
from dsmc.analyses.testgen.probes import Probe
from dsmc.analyses.testgen.selection import Selector
from dsmc.analyses.testgen.stepper import Source, Stepper
from dsmc.analyses.testgen.steps import mark_choices
from dsmc.analyses.testgen.strikes import StrikePlanner
from dsmc.analyses.testgen.variation import Parent
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.checker.api import MOST_ALIKE
from dsmc.checker.coverage.instrument import Instrument
from dsmc.checker.coverage.points import Point, marked
from dsmc.engine.machine import State
from dsmc.engine.simulate import Bounds, Plan
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.compile import compile_program, unchosen
from dsmc.frontend.project import Job
from dsmc.ir.protocol import Program
from dsmc.ir.width import list_wide_choices

if TYPE_CHECKING:
    from dsmc.analyses.testgen.boundaries import BoundaryPlanner
    from dsmc.backends.symbolic.randomised import AdvancingMachine

#: Once every point is covered, the search ends after this many runs in a row without a new goal.
_PATIENCE = 50
#: One of so many runs is random even if a run to a boundary could be planned, since plans start from those.
_RANDOM_INTERVAL = 3
#: The share of random runs without a parent is that of the uncovered points, within these limits. Until
#: some request has been valid, the values of a parent only hinder.
_FRESH_SHARES = (0.1, 0.75)
#: So many runs without failures may have a parent with some, whose requests no other run may have.
_UNCLEAN_SHARE = 0.25
#: One of so many runs takes wide values of any size. The others advance them gradually.
_FREE_INTERVAL = 3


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


class _Start(NamedTuple):
    """How a run begins: with the `cues` of a plan, with a `prefix` of an earlier run, or with neither."""

    first: State
    cues: Sequence[Cue] = ()
    parent: Parent | None = None
    prefix: Sequence[TakenStep] = ()

    def count_repeated(self, taken: Sequence[TakenStep]) -> int:
        """Return how many steps of the prefix a run has taken."""
        pairs = zip(self.prefix, taken, strict=False)
        return sum(old.candidate is new.candidate for old, new in pairs)


class Walker:
    """Generates the runs of a plan, and records what they cover. Raises `Mistakes`.

    If it `finishes_work`, the depth of the plan is only the last resort for ending a run.
    """

    def __init__(
        self,
        program: Program,
        plan: Plan,
        properties: tuple[str, ...] = (),
        *,
        finishes_work: bool = False,
    ) -> None:
        self._plan, self.bounds, self.tried = plan, Bounds(plan), 0
        marks = marked(replace(program, alike=MOST_ALIKE, watches_deadlines=False))
        system = mark_choices(compile_program(marks.program, properties))
        self._sampled: AdvancingMachine | None = None
        if is_too_wide(system):
            from dsmc.backends.symbolic import randomised

            self._sampled = randomised.AdvancingMachine(system, plan.seed)
        self.machine = self._sampled or PythonMachine(system)
        self.cued = CuedMachine(system, self.machine)
        self._pacer = Pacer(system, SHORT_RUN if finishes_work else plan.depth)
        self._boundaries: BoundaryPlanner | None = None
        if list_wide_choices(system):
            from dsmc.analyses.testgen import boundaries

            self._boundaries = boundaries.BoundaryPlanner(self.machine)
        self._coverage = Coverage(system, Instrument(marks, system))
        self.points = self._coverage.points
        self._stepper = Stepper(self.machine, self.cued, self._coverage)
        self._selector = Selector(plan, self._coverage)
        self._strikes = StrikePlanner(self._stepper)
        self._length = Length(plan.depth, finishes_work=finishes_work)
        #: All runs, and those in which no component fails and no call times out.
        self._corpus, self._clean_corpus = Corpus(), Corpus()
        #: The numbers of the runs that were cut off while the spec had work left.
        self.cut_off: set[int] = set()
        #: Whether the plan's runs were used up while they still covered something new.
        self.needs_more_runs = False

    def list_uncovered(self) -> tuple[Point, ...]:
        """Return the points that no run has passed so far."""
        return tuple(point for point in self.points if point in self._coverage.uncovered)

    def generate_runs(
        self,
        probes: Mapping[str, Probe] | None = None,
        driven: Driven = NOTHING_DRIVEN,
        min_runs: int = 0,
    ) -> Iterator[tuple[PassingRun, bool]]:
        """Yield each run, and whether it covers something new. No `busy` routine is interrupted."""
        coverage, initial, idle = self._coverage, self._stepper.list_starts(), 0
        while self.tried < min_runs or (
            self.tried < self._plan.runs and (coverage.uncovered or idle < _PATIENCE)
        ):
            if self._sampled:
                self._sampled.begin_run(self.tried)
                initial = self._stepper.list_starts()
            if not initial or self.bounds.met():
                return
            random, known = SplitMix(self._plan.seed, self.tried), coverage.count_goals()
            tracker = Tracker(self.machine, probes or {}, driven)
            coverage.begin_run(probes or {})
            self._selector.begin_run(self.tried, random, has_waiting_code=tracker.can_wait)
            start = self._plan_run() or self._derive_run(random) or _Start(random.choice(initial))
            if start.cues or start.prefix:
                # The later requests of a planned run should be valid too.
                start = start._replace(parent=start.parent or self._select_parent(random))
            self._set_pace(random, is_planned=bool(start.cues or start.parent))
            taken = list(self._walk(start, tracker))
            run = PassingRun(start.first, [one.step for one in taken])
            is_new = self._record(start, taken) or coverage.count_goals() > known
            if is_new and self._sampled:
                self._sampled.keep_start(run.first)
            self.tried, idle = self.tried + 1, 0 if is_new else idle + (not start.cues)
            yield run, is_new
        self.needs_more_runs = idle < _PATIENCE

    def omit_steps(self, run: PassingRun, omitted: range, tracker: Tracker) -> PassingRun:
        """Return a run without some steps, and without the later ones that are then not allowed."""
        state, steps = run.first, list[TracedStep]()
        for number, old in enumerate(run.steps):
            step = old if number < omitted.start else None
            if number >= omitted.stop and (
                found := self._stepper.follow(state, make_cue(old), tracker)
            ):
                step = self.machine.decode_step(found.step)
            if step:
                tracker.split(state, step)
                steps.append(step)
                state = step.target
        return PassingRun(run.first, steps)

    def _record(self, start: _Start, taken: Sequence[TakenStep]) -> bool:
        """Learn from a finished run. Return whether it has a new feature."""
        self._length.end_run()
        self._strikes.record(start.first, taken)
        met, has_failures = {}, not all(one.candidate.is_clean for one in taken)
        if self._boundaries:
            steps, paths = [one.step for one in taken], [one.candidate.path for one in taken]
            known = start.count_repeated(taken)
            met = self._boundaries.record(
                start.first, steps, paths, known, has_failures=has_failures
            )
        weight = 0 if self._pacer.has_stalled else 1 + self._coverage.row_writes
        if not has_failures:
            self._clean_corpus.add(start.first, taken, met, weight)
        return self._corpus.add(start.first, taken, met, weight)

    def _plan_run(self) -> _Start | None:
        """Return the beginning of a run to an operation that is to fail, or to a boundary, if one is due."""
        if self._selector.aims_faults and (way := self._strikes.plan_run()):
            return _Start(way.first, prefix=way.steps) if self._admit_start(way.first) else None
        if not (self._boundaries and self.tried % _RANDOM_INTERVAL):
            return None
        cues = self._boundaries.plan_run()
        if not cues or (first := self.cued.follow_start(cues[0])) is None:
            return None
        return _Start(first, cues[1:]) if self._admit_start(first) else None

    def _derive_run(self, random: SplitMix) -> _Start | None:
        """Return the beginning of an earlier run, unless this one is to start from scratch."""
        parent = self._select_parent(random)
        if parent is None or not self._admit_start(parent.first):
            return None
        may_fail = self._selector.has_random_failures
        prefix = takewhile(lambda one: may_fail or one.candidate.is_clean, parent.prefix)
        return _Start(parent.first, (), parent, list(prefix))

    def _select_parent(self, random: SplitMix) -> Parent | None:
        generator, (least, most) = Random(random.number()), _FRESH_SHARES  # noqa: S311
        uncovered = len(self._coverage.uncovered) / max(len(self.points), 1)
        is_fresh = generator.random() < min(max(uncovered, least), most)
        is_any = self._selector.has_random_failures or generator.random() < _UNCLEAN_SHARE
        corpus = self._corpus if is_any else self._clean_corpus
        return None if is_fresh else corpus.select_parent(generator)

    def _admit_start(self, first: State) -> bool:
        self.machine.admit([first])
        return first in self.machine.starts and self._stepper.may_start(first)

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

    def _walk(self, start: _Start, tracker: Tracker) -> Iterator[TakenStep]:
        """Yield the steps of one run. It is random after the given steps that it can follow."""
        state, values = start.first, self.machine.decode(start.first)
        turns: Counter[Hashable] = Counter()  # by decision and actor
        is_given, faults = True, 0
        for number in count():
            poll()
            if self._length.is_reached or self.bounds.met():
                if self._stepper.has_work(state):
                    self.cut_off.add(self.tried)
                return
            given = self._find_given(start, number, state, tracker) if is_given else None
            if (taken := self._select(state, number, given, tracker, faults)) is None:
                return
            is_given = taken is given
            source = taken.decision, taken.actor
            if start.parent and not is_given:
                taken = self._inherit(start.parent, state, taken, turns[source], tracker)
            turns[source] += 1
            faults += taken.is_component_fault
            step = self.machine.decode_step(taken.step)
            tracker.split(state, step)
            self._pacer.record(taken.choice)
            self._length.record(taken, is_given=is_given)
            state, before, values = step.target, values, self.machine.decode(step.target)
            yield TakenStep(taken, step, self._coverage.record(taken, step, before, values))

    def _find_given(
        self, start: _Start, number: int, state: State, tracker: Tracker
    ) -> Candidate | None:
        if number < len(start.cues):
            return self._stepper.follow(state, start.cues[number], tracker)
        return start.prefix[number].candidate if number < len(start.prefix) else None

    def _select(
        self, state: State, number: int, given: Candidate | None, tracker: Tracker, faults: int
    ) -> Candidate | None:
        """Return the given step or a random one, unless a fault is to strike it first.

        `faults` counts those of components that the run has had.
        """
        selector, passes = self._selector, partial(self._stepper.passes, state)
        if given and not selector.aims_faults:
            return given
        sources = [Source.COMPONENT_FAULTS] if given and not tracker.busy else selector.sources
        candidates = self._stepper.list_candidates(state, sources)
        candidates = list(filter(self._length.allows, candidates))
        if self._boundaries:
            allowed = self._pacer.allow([(one.choice, one.step) for one in candidates])
            candidates = list(compress(candidates, allowed))
        candidates = self._stepper.continue_routines(state, candidates, tracker)
        chosen = given or selector.select(candidates, number, passes)
        if not (chosen and selector.aims_faults):
            return chosen
        if fault := self._strikes.find_fault(state, chosen, candidates, faults):
            selector.expect(chosen)
        return fault or chosen

    def _inherit(
        self, parent: Parent, state: State, selected: Candidate, turn: int, tracker: Tracker
    ) -> Candidate:
        """Return the selected step with values of the parent, unless that would miss what it aims at."""
        if selected.is_failure or selected.origin.fault:
            return selected
        cue = parent.vary(selected, self.machine.decode_step(selected.step), turn)
        varied = self._stepper.follow(state, cue, tracker) if cue else None
        if varied is None or varied.is_failure:
            return selected
        is_missed = self._coverage.is_new(selected) and not self._coverage.is_new(varied)
        return selected if is_missed else varied
