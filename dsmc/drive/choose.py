"""Chooses random runs that violate no property and together cover a spec.

A run begins in one of three ways: from scratch, like an earlier run that covered something new
(`Corpus`), or with a plan to reach a boundary (`boundaries.py`) or an operation that is to fail
(`selection.py`). It then prefers the steps that cover a new goal (`goals.py`, `selection.py`) until it ends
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

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.checker.api import MOST_ALIKE
from dsmc.checker.coverage.instrument import Instrument
from dsmc.checker.coverage.points import Point, marked
from dsmc.drive.activations import NOTHING_DRIVEN, ActivationTracker, DrivenRoutines
from dsmc.drive.cues import Cue, CuedMachine, make_cue
from dsmc.drive.goals import CandidateStep, Coverage, TakenStep
from dsmc.drive.length import SHORT_RUN, Length
from dsmc.drive.probes import Probe
from dsmc.drive.selection import Pacer, Selector, StrikePlanner
from dsmc.drive.stepper import Stepper, StepSource
from dsmc.drive.steps import mark_choices
from dsmc.drive.variation import Echo, Mutation, Parent
from dsmc.engine.machine import State
from dsmc.engine.simulate import Bounds, Plan
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.compile import compile_program, unchosen
from dsmc.frontend.project import Job
from dsmc.ir.protocol import Program
from dsmc.ir.width import list_wide_choices

if TYPE_CHECKING:
    from dsmc.backends.symbolic.randomised import AdvancingMachine
    from dsmc.drive.boundaries import BoundaryPlanner

#: Once every point is covered, the search ends after this many runs in a row without a new goal.
_PATIENCE = 50
#: One run in this many is random even if a run to a boundary could be planned, since plans start from those.
_RANDOM_INTERVAL = 3
#: The share of random runs without a parent is that of the uncovered points, within these limits. Until
#: some request has been valid, the values of a parent only hinder.
_LEAST_FRESH_SHARE = 0.1
_MOST_FRESH_SHARE = 0.75
#: This share of the runs without failures may have a parent with some, whose requests may be unique.
_UNCLEAN_SHARE = 0.25
#: One run in this many takes wide values of any size. The others advance them gradually.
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
        self._plan = plan
        self.bounds = Bounds(plan)
        #: The number of finished runs, which is also the number of the current one.
        self.tried = 0

        marks = marked(replace(program, alike=MOST_ALIKE, watches_deadlines=False))
        system = mark_choices(compile_program(marks.program, properties))
        #: The machine that samples values, if the spec has too many to list them.
        self._sampled: AdvancingMachine | None = None
        if is_too_wide(system):
            from dsmc.backends.symbolic import randomised

            self._sampled = randomised.AdvancingMachine(system, plan.seed)
        self.machine = self._sampled or LeapingMachine(system)
        self.cued = CuedMachine(system, self.machine)

        self._pacer = Pacer(system, SHORT_RUN if finishes_work else plan.depth)
        self._boundaries: BoundaryPlanner | None = None
        if list_wide_choices(system):
            from dsmc.drive import boundaries

            self._boundaries = boundaries.BoundaryPlanner(self.machine)
        self._coverage = Coverage(system, Instrument(marks, system))
        self.points = self._coverage.points
        self._stepper = Stepper(self.machine, self.cued, self._coverage)
        self._selector = Selector(plan, self._coverage)
        self._strikes = StrikePlanner(self._stepper)
        self._length = Length(plan.depth, finishes_work=finishes_work)

        #: All runs, and those in which no component fails and no call times out.
        self._corpus = Corpus()
        self._clean_corpus = Corpus()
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
        driven: DrivenRoutines = NOTHING_DRIVEN,
        min_runs: int = 0,
    ) -> Iterator[tuple[PassingRun, bool]]:
        """Yield each run, and whether it covers something new. No `busy` routine is interrupted."""
        probes = probes or {}
        initial = self._stepper.list_starts()
        fruitless_runs = 0  # since the last one that covered something new
        while self.tried < min_runs or self._is_worth_continuing(fruitless_runs):
            if self._sampled:
                self._sampled.begin_run(self.tried)
                initial = self._stepper.list_starts()
            if not initial or self.bounds.met():
                return

            earlier_goals = self._coverage.count_goals()
            self._coverage.begin_run(probes)
            tracker = ActivationTracker(self.machine, probes, driven)
            start = self._begin_run(initial, has_waiting_code=tracker.can_wait)
            steps = list(self._walk(start, tracker))

            has_new_feature = self._record(start, steps)
            is_new = has_new_feature or self._coverage.count_goals() > earlier_goals
            if is_new:
                fruitless_runs = 0
                if self._sampled:
                    self._sampled.keep_start(start.first)
            elif not start.cues:
                fruitless_runs += 1
            self.tried += 1
            yield PassingRun(start.first, [taken.step for taken in steps]), is_new
        self.needs_more_runs = fruitless_runs < _PATIENCE

    def omit_steps(self, run: PassingRun, omitted: range, tracker: ActivationTracker) -> PassingRun:
        """Return a run without some steps, and without the later ones that are then not allowed."""
        state = run.first
        steps = []
        for number, step in enumerate(run.steps):
            if number in omitted:
                continue
            if number >= omitted.stop:  # the step now starts from another state
                repeated = self._stepper.follow(state, make_cue(step), tracker)
                if repeated is None:
                    continue
                step = self.machine.decode_step(repeated.step)
            tracker.split(state, step)
            steps.append(step)
            state = step.target
        return PassingRun(run.first, steps)

    def _is_worth_continuing(self, fruitless_runs: int) -> bool:
        if self.tried >= self._plan.runs:
            return False
        return bool(self._coverage.uncovered) or fruitless_runs < _PATIENCE

    def _record(self, start: _Start, steps: Sequence[TakenStep]) -> bool:
        """Learn from a finished run. Return whether it has a feature that the corpus lacked."""
        self._length.end_run()
        self._strikes.record(start.first, steps)
        has_failures = not all(taken.candidate.is_clean for taken in steps)

        met_boundaries = {}
        if self._boundaries:
            met_boundaries = self._boundaries.record(
                start.first,
                steps=[taken.step for taken in steps],
                paths=[taken.candidate.path for taken in steps],
                known=start.count_repeated(steps),
                has_failures=has_failures,
            )

        # A run that writes many rows is a good parent. One whose clock is stuck is none.
        weight = 0 if self._pacer.is_spinning else 1 + self._coverage.row_writes
        if not has_failures:
            self._clean_corpus.add(start.first, steps, met_boundaries, weight)
        return self._corpus.add(start.first, steps, met_boundaries, weight)

    # ------------------------------------------------------------ the beginning of a run

    def _begin_run(self, initial: list[State], *, has_waiting_code: bool) -> _Start:
        """Decide the faults, the beginning and the pace of the next run."""
        random = SplitMix(self._plan.seed, self.tried)
        self._selector.begin_run(self.tried, random, has_waiting_code=has_waiting_code)
        start = self._plan_run() or self._derive_run(random) or _Start(random.choice(initial))
        if start.parent is None and (start.cues or start.prefix):
            # The later requests of a planned run should be valid too.
            start = start._replace(parent=self._select_parent(random))
        self._set_pace(random, is_planned=bool(start.cues or start.parent))
        return start

    def _plan_run(self) -> _Start | None:
        """Return the beginning of a run to an operation that is to fail, or to a boundary, if one is due."""
        if self._selector.aims_faults and (approach := self._strikes.plan_run()):
            if not self._admit_start(approach.first):
                return None
            return _Start(approach.first, prefix=approach.steps)

        if self._boundaries is None or self.tried % _RANDOM_INTERVAL == 0:
            return None
        cues = self._boundaries.plan_run()
        if not cues:
            return None
        start_cue, *step_cues = cues
        first = self.cued.follow_start(start_cue)
        if first is None or not self._admit_start(first):
            return None
        return _Start(first, step_cues)

    def _derive_run(self, random: SplitMix) -> _Start | None:
        """Return the beginning of an earlier run, unless this one is to start from scratch."""
        parent = self._select_parent(random)
        if parent is None or not self._admit_start(parent.first):
            return None
        prefix = parent.prefix
        if not self._selector.has_random_failures:
            prefix = list(takewhile(lambda taken: taken.candidate.is_clean, prefix))
        return _Start(parent.first, parent=parent, prefix=prefix)

    def _select_parent(self, random: SplitMix) -> Parent | None:
        """Draw an earlier run to imitate. The less is covered, the more often there is none."""
        generator = Random(random.number())  # noqa: S311
        uncovered_share = len(self._coverage.uncovered) / max(len(self.points), 1)
        fresh_share = min(max(uncovered_share, _LEAST_FRESH_SHARE), _MOST_FRESH_SHARE)
        if generator.random() < fresh_share:
            return None
        if self._selector.has_random_failures or generator.random() < _UNCLEAN_SHARE:
            return self._corpus.select_parent(generator)
        return self._clean_corpus.select_parent(generator)

    def _admit_start(self, first: State) -> bool:
        """Add a state to the sampled initial states, and return whether a run may begin in it."""
        self.machine.admit([first])
        return first in self.machine.starts and self._stepper.may_start(first)

    def _set_pace(self, random: SplitMix, *, is_planned: bool) -> None:
        """Decide how fast wide values, such as a clock, may grow in the next run.

        Most runs are gradual, with a stride near a distance that the spec compares, such as a timeout.
        """
        if not self._boundaries:
            return
        stride = None
        is_gradual = random.below(_FREE_INTERVAL) > 0
        if is_gradual:
            if self._boundaries.distances:
                distance = random.choice(list(self._boundaries.distances))
                stride = random.choice((2 * distance, distance, (distance + 1) // 2))
            self._pacer.begin_run(stride or math.inf, drops_stuck=is_planned)
        else:
            self._pacer.begin_run(stride=None, drops_stuck=True)
        if self._sampled:
            self._sampled.stride = stride

    # ------------------------------------------------------------ the steps of a run

    def _walk(self, start: _Start, tracker: ActivationTracker) -> Iterator[TakenStep]:
        """Yield the steps of one run: those that `start` gives while they fit, and then random ones."""
        state = start.first
        values = self.machine.decode(state)
        turns: Counter[Hashable] = Counter()  # how often each actor has made each decision
        follows_start = True
        component_faults = 0
        for number in count():
            poll()
            if self._length.is_reached or self.bounds.met():
                if self._stepper.has_work(state):
                    self.cut_off.add(self.tried)
                return

            given = self._find_given(start, number, state, tracker) if follows_start else None
            taken = self._select(state, number, given, tracker, component_faults)
            if taken is None:
                return
            follows_start = taken is given
            turn = turns[taken.decision, taken.actor]
            turns[taken.decision, taken.actor] += 1
            if start.parent and not follows_start:
                taken = self._inherit_values(start.parent, state, taken, turn, tracker)
            if taken.is_component_fault:
                component_faults += 1

            step = self.machine.decode_step(taken.step)
            tracker.split(state, step)
            self._pacer.record(taken.choice)
            self._length.record(taken, is_given=follows_start)
            next_values = self.machine.decode(step.target)
            features = self._coverage.record(taken, step, values, next_values)
            yield TakenStep(taken, step, features)
            state = step.target
            values = next_values

    def _find_given(
        self, start: _Start, number: int, state: State, tracker: ActivationTracker
    ) -> CandidateStep | None:
        """Return step `number` of the run, if `start` prescribes it and it is enabled."""
        if number < len(start.cues):
            return self._stepper.follow(state, start.cues[number], tracker)
        if number < len(start.prefix):
            return start.prefix[number].candidate
        return None

    def _select(
        self,
        state: State,
        number: int,
        given: CandidateStep | None,
        tracker: ActivationTracker,
        component_faults: int,
    ) -> CandidateStep | None:
        """Return the given step or a random one, unless a fault is to make that step fail first."""
        selector = self._selector
        if given and not selector.aims_faults:
            return given

        needs_only_faults = given and not tracker.busy
        sources = [StepSource.COMPONENT_FAULTS] if needs_only_faults else selector.sources
        candidates = self._list_allowed(state, sources, tracker)
        chosen = given or selector.select(candidates, number, partial(self._stepper.passes, state))
        if chosen and selector.aims_faults:
            fault = self._strikes.find_fault(state, chosen, candidates, component_faults)
            if fault:
                selector.expect(chosen)
                return fault
        return chosen

    def _list_allowed(
        self, state: State, sources: Sequence[StepSource], tracker: ActivationTracker
    ) -> list[CandidateStep]:
        """Return the enabled steps that suit the run's length and pace, and interrupt no busy routine."""
        enabled = self._stepper.list_candidates(state, sources)
        candidates = [candidate for candidate in enabled if self._length.allows(candidate)]
        if self._boundaries:
            steps = [(candidate.choice, candidate.step) for candidate in candidates]
            candidates = list(compress(candidates, self._pacer.allow(steps)))
        return self._stepper.continue_routines(state, candidates, tracker)

    def _inherit_values(
        self,
        parent: Parent,
        state: State,
        selected: CandidateStep,
        turn: int,
        tracker: ActivationTracker,
    ) -> CandidateStep:
        """Return the selected step with values of the parent, unless it would then miss a new goal."""
        if selected.is_failure or selected.origin.fault:
            return selected
        cue = parent.vary(selected, self.machine.decode_step(selected.step), turn)
        varied = self._stepper.follow(state, cue, tracker) if cue else None
        if varied is None or varied.is_failure:
            return selected
        if self._coverage.is_new(selected) and not self._coverage.is_new(varied):
            return selected
        return varied


# ---------------------------------------------------------------- corpus
# Keeps the runs that covered something new, and derives further runs from them, as a fuzzer does.
#
# A derived run repeats the beginning of its *parent*, and then varies the parent's values (`variation.py`).
# Parents with rare features are preferred (Böhme, Pham, Roychoudhury: Coverage-based Greybox Fuzzing as
# Markov Chain, CCS 2016).

#: This share of the derived runs is an `Echo`. The others are a `Mutation`.
_ECHO_SHARE = 0.4


class _Entry(NamedTuple):
    """A run that has a feature after `length` steps. Its `merit` grows with all that it does."""

    first: State
    steps: Sequence[TakenStep]
    length: int
    merit: int


class Corpus:
    """For each feature, the run with the highest merit among those that have it."""

    def __init__(self) -> None:
        self._entries: dict[Hashable, _Entry] = {}
        #: How many runs have had each feature, or were derived for its sake.
        self._uses: Counter[Hashable] = Counter()

    def add(
        self,
        first: State,
        steps: Sequence[TakenStep],
        boundaries: Mapping[Hashable, int],
        weight: int,
    ) -> bool:
        """Record a run, and return whether it has a new feature.

        The `boundaries` that it meets, each after some number of steps, are features too. The `weight`
        multiplies its merit; with 0, it is never a parent.
        """
        lengths = dict(boundaries)  # for each feature, the number of steps that lead to it
        for length, step in enumerate(steps, 1):
            for feature in step.features:
                lengths.setdefault(feature, length)
        is_new = any(feature not in self._entries for feature in lengths)
        self._uses.update(lengths.keys())

        # A run whose requests are all valid has only somewhat more features, but should be far likelier.
        merit = len(lengths) ** 2 * weight
        for feature, length in lengths.items():
            if feature not in self._entries or self._entries[feature].merit < merit:
                self._entries[feature] = _Entry(first, steps, length, merit)
        return is_new

    def select_parent(self, random: Random) -> Parent | None:
        """Draw a run to derive the next one from, if there is any. Rare features are likelier."""
        weights = [
            entry.merit / self._uses[feature] ** 2 for feature, entry in self._entries.items()
        ]
        if not any(weights):
            return None
        (feature,) = random.choices(list(self._entries), weights)
        self._uses[feature] += 1

        entry = self._entries[feature]
        if random.random() < _ECHO_SHARE:
            echo = Echo(entry.first, entry.steps, random)
            if echo.has_repetitions:
                return echo
        return Mutation(entry.first, entry.steps, random, entry.length)
