"""Looks for concrete counterexamples to the claims that a solver has proved.

Only the interpreter is used, so a fault in an encoding, in a cache or in the solver can show here, whether
or not it affects a reachable state. A trial starts in a random state, and is steered past whatever keeps it
from refuting the claim.
"""

from __future__ import annotations

import itertools
import textwrap
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import assert_never

from dsmc.base.frozen import Frozen
from dsmc.checker.audit.steering import steer
from dsmc.checker.audit.trial import AbandonedError, Obstacle, Point, Trial, Values
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import text
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.smt import claims as c

#: The work of every audit, and its growth with the claims and searches. See `trial` for the unit.
_LEAST_WORK = 15_000
_WORK_PER_CLAIM = 100
_TRANSITIONS_PER_WORK = 200
#: How often a trial is steered. The first trial of each claim is made whatever the effort, so it is short.
_FIRST_TURNS, _TURNS = 1, 7
#: The work of setting up a trial.
_TRIAL_WORK = 20
#: How often the initialisation is run to find an initial state.
_STARTS = 8
_SHOWN = 100


class Tested(Frozen):
    """The number of the first claim that was `refuted`, if any, and how many `trials` were made."""

    refuted: int | None
    trials: int


def scale_work(claims: int, transitions: int) -> int:
    """Return the work for testing the claims of a check whose searches took some transitions."""
    return _LEAST_WORK + _WORK_PER_CLAIM * claims + transitions // _TRANSITIONS_PER_WORK


def refute_claims(proved: Sequence[c.Proved], work: int, seed: int = 0) -> Tested:
    """Make one short trial of each claim, and then longer ones until the additional `work` is spent.

    Half of those are of claims about loops and unbounded values, which the encodings approximate.
    """
    tester, every = _Tester(Random(seed)), range(len(proved))  # noqa: S311
    delicate = [n for n in every if _is_delicate(proved[n].claim)] or every
    shuffled = (itertools.cycle(tester.random.sample(ns, len(ns))) for ns in (delicate, every))
    later = itertools.chain.from_iterable(zip(*shuffled, strict=True))
    trials = 0
    for number in itertools.chain(every, later):
        lap = trials // len(proved)
        if lap and work <= 0:
            break
        trials += 1
        is_refuted, spent = tester.try_claim(proved[number], lap)
        if is_refuted:
            return Tested(number, trials)
        work -= spent if lap else 0
    return Tested(None, trials)


def _is_delicate(claim: c.Claim) -> bool:
    match claim:
        case c.After(_, _, c.Evaluates(e)):
            return any(isinstance(part, x.Global) and not t.fixed(part.type) for part in x.walk(e))
        case c.Within(step, conditions):
            loops = tuple(statement for statement in s.walk(step) if isinstance(statement, s.While))
            return not dict(conditions).keys().isdisjoint(s.walk(loops))
    return False


def describe_claim(claim: c.Claim) -> str:
    """Name a claim in a few words."""
    match claim:
        case c.Always(fact) | c.Initially(fact) | c.After(_, _, fact) if isinstance(
            fact, c.Evaluates
        ):
            return f"about `{textwrap.shorten(text.expr(fact.e), _SHOWN, placeholder=' …')}`"
        case c.Equivalent() | c.Independent():
            return "about the order of two steps"
    return "about a step"


class _Tester:
    def __init__(self, random: Random) -> None:
        self.random = random
        self._starts: dict[tuple[int, int], Values | None] = {}
        self._constants: dict[int, frozenset[str]] = {}

    def try_claim(self, proved: c.Proved, lap: int) -> tuple[bool, int]:
        """Make one trial. Return whether it refutes the claim, and its work."""
        claim, system = proved.claim, proved.system
        trial = Trial(system.functions, self.random)
        with suppress(AbandonedError, RecursionError):
            if isinstance(claim, c.Initially):
                trial.start.update(self._find_start(system, trial, lap))
                return not _holds(trial, claim.fact, {}), trial.work + _TRIAL_WORK
            if proved.assumes_constants and (fixed := self._list_constants(system)):
                start, trial.fixed = self._find_start(system, trial, lap), fixed
                trial.start.update((name, start[name]) for name in fixed)
            if isinstance(claim, c.Always) and isinstance(claim.fact, c.Evaluates):
                trial.before = {}
            choice = self.random.getrandbits(32)
            for turn in range(_TURNS if lap else _FIRST_TURNS, -1, -1):
                trial.obstacles.clear()
                if _refutes(trial, claim, choice):
                    return True, trial.work
                if not (turn and trial.obstacles):
                    break
                steer(trial, self._choose_obstacle(trial.obstacles))
        return False, trial.work + _TRIAL_WORK

    def _choose_obstacle(self, obstacles: Sequence[Obstacle]) -> Obstacle:
        """Mostly the last one, which ended the run. The others lead to other branches."""
        return obstacles[-1] if self.random.randrange(3) else self.random.choice(obstacles)

    def _list_constants(self, system: y.System) -> frozenset[str]:
        if id(system) not in self._constants:
            written = (s.assigned(action.body) for action in system.actions)
            self._constants[id(system)] = frozenset(v.name for v in system.variables).difference(
                *written
            )
        return self._constants[id(system)]

    def _find_start(self, system: y.System, payer: Trial, lap: int) -> Values:
        """Return a random initial state, the same for one lap. Raises `AbandonedError`."""
        key = id(system), lap
        if key not in self._starts:
            starts = (self._initialise(system, payer) for _ in range(_STARTS))
            self._starts[key] = next(filter(None, starts), None)
        if (start := self._starts[key]) is None:
            raise AbandonedError
        return start

    def _initialise(self, system: y.System, payer: Trial) -> Values | None:
        trial, end = Trial(system.functions, self.random), None
        trial.start.update((v.name, t.default(v.type)) for v in system.variables)
        with suppress(AbandonedError, RangeError):
            end = trial.run_once(system.init, dict(trial.start))
        payer.work += trial.work
        return end.written if end else None


# ---------------------------------------------------------------- the meaning of claims


def _refutes(trial: Trial, claim: c.Claim, choice: int) -> bool:
    """Is the state of the trial a counterexample? `choice` selects one of the claim's steps."""
    try:
        match claim:
            case c.Always(fact) | c.Initially(fact):
                return not _holds(trial, fact, {})
            case c.After(pre, steps, post):
                step = steps[choice % len(steps)]
                end = _holds(trial, pre, {}, wanted=True) and trial.run_once(step, {})
                return isinstance(end, Point) and not _holds(trial, post, end.written)
            case c.Within():
                return _fails_within(trial, claim)
            case c.Equivalent():
                return _differ(trial, claim)
            case c.Independent(guard, step, others):
                return _interferes(trial, c.Evaluates(guard), step, others[choice % len(others)])
            case _:
                assert_never(claim)
    except RangeError:
        return False


def _holds(trial: Trial, fact: c.Fact, written: Values, *, wanted: bool = False) -> bool:
    """Does a fact hold after some assignments? Unless that is the `wanted` answer, it is an obstacle."""
    match fact:
        case c.Evaluates(e, outcome):
            at = Point(written, {})
            value = trial.test(e, at)
            if (holds := value in outcome.value) is not wanted:
                trial.obstacles.append(Obstacle(e, outcome.value[0] if wanted else not value, at))
            return holds
        case c.Satisfies(step, prop):
            return _satisfies(trial, step, prop, written)
        case c.Moves(step):
            ends = trial.run_all(step, written)
            return not all(trial.is_same(written, end.written) for end in ends)
        case _:
            assert_never(fact)


def _satisfies(trial: Trial, step: s.Block, prop: y.Property, written: Values) -> bool:
    try:
        ends = trial.run_all(step, written)
    except RangeError:
        if isinstance(prop, y.NoError):
            return False
        raise
    match prop:
        case y.Assertion(_, number):
            return all(number not in end.failed for end in ends)
        case y.Fires():
            return not ends
        case y.Transition(_, e):
            return all(_holds_between(trial, e, written, end.written) for end in ends)
    return True


def _holds_between(trial: Trial, e: x.Expr, before: Values, after: Values) -> bool:
    trial.test(e, Point({}, {}))  # draws what it reads
    try:
        trial.before = {**trial.start, **before}
        return _holds(trial, c.Evaluates(e), after)
    finally:
        trial.before = trial.start


def _fails_within(trial: Trial, claim: c.Within) -> bool:
    conditions, failures = dict(claim.conditions), []

    def visit(statement: s.Statement, at: Point) -> None:
        if (e := conditions.get(statement)) is not None:
            trial.obstacles.append(Obstacle(e, False, at))
            failures.append(not trial.test(e, at))

    trial.visit = visit
    with suppress(RangeError, AbandonedError):
        trial.run_once(claim.step, {})
    return any(failures)


def _differ(trial: Trial, claim: c.Equivalent) -> bool:
    try:
        first, second = (trial.run_once(step, {}) for step in (claim.first, claim.second))
    except RangeError:
        return True
    return bool(first and second and not trial.is_same(first.written, second.written))


def _interferes(trial: Trial, guard: c.Evaluates, step: s.Block, other: s.Block) -> bool:
    """Does the other step disable the step, or lead to a state that the opposite order does not reach?"""
    middle = _holds(trial, guard, {}, wanted=True) and trial.run_once(other, {})
    if not isinstance(middle, Point):
        return False
    if not _holds(trial, guard, middle.written):
        return True
    late, first = trial.run_all(step, middle.written), trial.run_all(step, {})
    early = [end.written for one in first for end in trial.run_all(other, one.written)]
    is_reached = (any(trial.is_same(end.written, one) for one in early) for end in late)
    return bool(first and not late) or not all(is_reached)
