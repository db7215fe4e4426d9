"""Tests the reductions that led to some systems, each by the check that `SWITCHES` names for it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from random import Random

from dsmc.base.frozen import Frozen
from dsmc.checker.audit.effort import Effort
from dsmc.checker.audit.endings import EndingFollower
from dsmc.checker.audit.following import Follower
from dsmc.checker.audit.permuting import Permuter
from dsmc.checker.audit.stages import Stage, list_stages
from dsmc.checker.audit.stepping import MismatchError, Stepper
from dsmc.checker.audit.values import TooManyValuesError
from dsmc.engine.doubts import Doubt, DoubtKind, blame
from dsmc.engine.growing import EnoughError
from dsmc.ir.system import System
from dsmc.reduce.interface import Hints, Reduced
from dsmc.reduce.plan import Check

#: The effort of drawing a test, apart from its steps.
_TEST_COST = 10
#: The protocol reductions have the most side conditions, so they get this many shares of the effort.
_PROTOCOL_SHARES = 4


class Tested(Frozen):
    """How many tests passed for each switch, how many passed and gave up in all, and the first failure."""

    by_switch: Counter[str]
    passed: int
    inconclusive: int
    failure: str = ""
    suspects: tuple[str, ...] = ()

    @property
    def doubt(self) -> Doubt | None:
        """The doubt about the suspects, if a test failed."""
        return Doubt(DoubtKind.FAILED_AUDIT, self.suspects, self.failure) if self.failure else None

    def __str__(self) -> str:
        return f"{self.passed:,} tests of reductions ({self.inconclusive:,} more inconclusive)"


def audit_reductions(parts: Sequence[Reduced], steps: int, seed: int = 0) -> Tested:
    """Test the reductions with the effort of about that many `steps`. Raises `ReductionError`."""
    stages = {
        (*map(id, stage.records), id(stage.target)): (stage, part.hints)
        for part in parts
        for stage in list_stages(part)
    }.values()
    shares = [_PROTOCOL_SHARES if stage.rewriting else 1 for stage, _ in stages]
    effort, steppers = Effort(0), dict[int, Stepper]()

    def get_stepper(system: System) -> Stepper:
        if id(system) not in steppers:
            steppers[id(system)] = Stepper(system, effort, steppers.values())
        return steppers[id(system)]

    by_switch, outcomes = Counter[str](), Counter[bool]()
    for (stage, hints), share in zip(stages, shares, strict=True):
        effort.limit = effort.spent + steps * share // sum(shares)
        with blame(*stage.switches), suppress(EnoughError, TooManyValuesError):
            test = _make_test(stage, hints, get_stepper, Random(seed))  # noqa: S311
            while True:
                effort.spend(_TEST_COST)
                try:
                    is_conclusive = test()
                except MismatchError as error:
                    return Tested(
                        by_switch, outcomes[True], outcomes[False], str(error), stage.switches
                    )
                outcomes[is_conclusive] += 1
                by_switch.update(stage.switches * is_conclusive)
    return Tested(by_switch, outcomes[True], outcomes[False])


def _make_test(
    stage: Stage, hints: Hints, get_stepper: Callable[[System], Stepper], random: Random
) -> Callable[[], bool]:
    if stage.check is Check.PERMUTATIONS:
        return Permuter(get_stepper(stage.target), hints.symmetric, random).test
    if stage.check is Check.STUBBORN_SETS:
        from dsmc.checker.audit.commuting import Commuter

        assert hints.stubborn is not None
        source, split = get_stepper(stage.source), get_stepper(hints.stubborn.system)
        return Commuter(source, split, hints.stubborn, stage.records[0].proves, random).test
    if stage.check is Check.SIMULATION:
        from dsmc.checker.audit.covering import Coverer

        source, target = get_stepper(stage.source), get_stepper(stage.target)
        return Coverer(stage, source, target, hints.facts, random).test
    follower = EndingFollower if stage.check is Check.ENDINGS else Follower
    return follower(stage, get_stepper(stage.source), get_stepper(stage.target), random).test
