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
    random, every = Random(seed), range(len(proved))  # noqa: S311
    delicate = [n for n in every if _is_delicate(proved[n].claim)] or every
    shuffled = (itertools.cycle(random.sample(ns, len(ns))) for ns in (delicate, every))
    later = itertools.chain.from_iterable(zip(*shuffled, strict=True))
    trials = 0
    for number in itertools.chain(every, later):
        lap = trials // len(proved)
        if lap and work <= 0:
            break
        trials += 1
        is_refuted, spent = _try_claim(proved[number], _TURNS if lap else _FIRST_TURNS, random)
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
        case c.Always(fact) | c.After(_, _, fact):
            return f"about `{textwrap.shorten(text.expr(fact.e), _SHOWN, placeholder=' …')}`"
        case c.Equivalent():
            return "about the order of two steps"
    return "about a step"


def _try_claim(proved: c.Proved, turns: int, random: Random) -> tuple[bool, int]:
    """Make one trial, steered so many times. Return whether it refutes the claim, and its work."""
    trial = Trial(proved.system.functions, random)
    if isinstance(proved.claim, c.Always):
        trial.before = {}
    choice = random.getrandbits(32)
    with suppress(AbandonedError, RecursionError):
        for turn in range(turns, -1, -1):
            trial.obstacles.clear()
            if _refutes(trial, proved.claim, choice):
                return True, trial.work
            if not (turn and trial.obstacles):
                break
            steer(trial, _choose_obstacle(trial.obstacles, random))
    return False, trial.work + _TRIAL_WORK


def _choose_obstacle(obstacles: Sequence[Obstacle], random: Random) -> Obstacle:
    """Mostly the last one, which ended the run. The others lead to other branches."""
    return obstacles[-1] if random.randrange(3) else random.choice(obstacles)


# ---------------------------------------------------------------- the meaning of claims


def _refutes(trial: Trial, claim: c.Claim, choice: int) -> bool:
    """Is the state of the trial a counterexample? `choice` selects one of the claim's steps."""
    try:
        match claim:
            case c.Always(fact):
                return not _holds(trial, fact, {})
            case c.After(pre, steps, post):
                step = steps[choice % len(steps)]
                end = _holds(trial, pre, {}, wanted=True) and trial.run(step)
                return isinstance(end, Point) and not _holds(trial, post, end.written)
            case c.Within():
                return _fails_within(trial, claim)
            case c.Equivalent():
                return _differ(trial, claim)
            case _:
                assert_never(claim)
    except RangeError:
        return False


def _holds(trial: Trial, fact: c.Evaluates, written: Values, *, wanted: bool = False) -> bool:
    """Does a fact hold after some assignments? Unless that is the `wanted` answer, it is an obstacle."""
    at, results = Point(written, {}), fact.outcome.value
    value = trial.test(fact.e, at)
    if (holds := value in results) is not wanted:
        trial.obstacles.append(Obstacle(fact.e, results[0] if wanted else not value, at))
    return holds


def _fails_within(trial: Trial, claim: c.Within) -> bool:
    conditions, failures = dict(claim.conditions), []

    def visit(statement: s.Statement, at: Point) -> None:
        if (e := conditions.get(statement)) is not None:
            trial.obstacles.append(Obstacle(e, False, at))
            failures.append(not trial.test(e, at))

    trial.visit = visit
    with suppress(RangeError, AbandonedError):
        trial.run(claim.step)
    return any(failures)


def _differ(trial: Trial, claim: c.Equivalent) -> bool:
    try:
        first, second = (trial.run(step) for step in (claim.first, claim.second))
    except RangeError:
        return True
    return bool(first and second and not trial.is_same(first.written, second.written))
