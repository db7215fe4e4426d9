"""Test the reductions that led to some systems, whether or not a violation is near.

Each chain of reductions is divided into `stages`, which share the effort. A stage gets the test that
`reduce.plan.SWITCHES` names for its reductions:

* `following`, for most: the result must follow random runs of the source;
* `endings`, for liveness as quiescence: those runs must also end;
* `covering`, for saturation: the result must simulate them step by step;
* `permuting`, for symmetry;
* `commuting`, for partial-order reduction.

A test returns True if it passes and False if it is inconclusive, and raises `MismatchError` if it fails.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from random import Random

from dsmc.base.frozen import Frozen
from dsmc.checker.audit.effort import Effort, OverrunError
from dsmc.checker.audit.endings import EndingFollower
from dsmc.checker.audit.following import Follower
from dsmc.checker.audit.permuting import Permuter
from dsmc.checker.audit.stages import Stage, list_stages
from dsmc.checker.audit.stepping import MismatchError, Stepper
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
    """The outcome of `audit_reductions`."""

    #: The number of tests that passed, for each reduction and in all. One test may cover several reductions.
    by_switch: Counter[str]
    passed: int
    inconclusive: int
    #: The message of the test that failed, if one did, and the reductions that it covered.
    failure: str = ""
    suspects: tuple[str, ...] = ()

    @property
    def doubt(self) -> Doubt | None:
        """The reason for the checker to turn the suspect reductions off, if a test failed."""
        return Doubt(DoubtKind.FAILED_AUDIT, self.suspects, self.failure) if self.failure else None

    def __str__(self) -> str:
        return f"{self.passed:,} tests of reductions ({self.inconclusive:,} more inconclusive)"


def audit_reductions(parts: Sequence[Reduced], steps: int, seed: int = 0) -> Tested:
    """Test the reductions that led to some systems on random runs, until one fails or the effort is spent.

    Each *stage*, a series of reductions with the same kind of test, gets its share of about `steps`
    steps. Any other exception in a test is blamed on its reductions, and raised as a `ReductionError`.
    """
    stages = _list_distinct_stages(parts)
    all_shares = sum(_count_shares(stage) for stage, _ in stages)
    effort = Effort(0)
    steppers = _Steppers(effort)

    by_switch: Counter[str] = Counter()
    passed = 0
    inconclusive = 0
    for stage, hints in stages:
        # The steppers share one counter, so a stage gets its budget on top of what is already spent.
        effort.limit = effort.spent + steps * _count_shares(stage) // all_shares
        # `EnoughError` ends the stage when its budget is spent. `OverrunError` skips one too costly test,
        # or the whole stage if even preparing it is too costly.
        with blame(*stage.switches), suppress(EnoughError, OverrunError):
            effort.begin_test()
            test = _make_test(stage, hints, steppers, Random(seed))  # noqa: S311
            while True:
                effort.spend(_TEST_COST)
                effort.begin_test()
                try:
                    is_conclusive = test()
                except OverrunError:
                    is_conclusive = False
                except MismatchError as error:
                    return Tested(
                        by_switch, passed, inconclusive, failure=str(error), suspects=stage.switches
                    )
                if is_conclusive:
                    passed += 1
                    by_switch.update(stage.switches)
                else:
                    inconclusive += 1
    return Tested(by_switch, passed, inconclusive)


def _list_distinct_stages(parts: Sequence[Reduced]) -> list[tuple[Stage, Hints]]:
    """Return the series of reductions to test (*stages*) for some reduced systems, without duplicates.

    Each comes with the hints of its system, which give the symmetry, the stubborn sets and so on. Systems
    that branch off one chain of reductions share its first stages.
    """
    distinct = {}
    for part in parts:
        for stage in list_stages(part):
            # A shared stage consists of the same objects, so they need not be compared by value.
            identity = (*map(id, stage.records), id(stage.target))
            distinct[identity] = (stage, part.hints)
    return list(distinct.values())


def _count_shares(stage: Stage) -> int:
    """Return the weight of a stage when the effort is divided."""
    has_protocol_reductions = stage.rewriting is not None
    return _PROTOCOL_SHARES if has_protocol_reductions else 1


class _Steppers:
    """One `Stepper` for each system, since the target of a stage is the source of the next."""

    def __init__(self, effort: Effort) -> None:
        self._effort = effort
        self._by_id: dict[int, Stepper] = {}

    def get(self, system: System) -> Stepper:
        """Return the stepper of a system, creating it on first use."""
        if id(system) not in self._by_id:
            # It may reuse the compiled actions of the earlier ones.
            self._by_id[id(system)] = Stepper(system, self._effort, earlier=self._by_id.values())
        return self._by_id[id(system)]


def _make_test(
    stage: Stage, hints: Hints, steppers: _Steppers, random: Random
) -> Callable[[], bool]:
    """Return a function that makes one random test of a series of reductions, of the kind that suits them.

    It returns whether the test was conclusive, and raises `MismatchError` if it fails. The rarer kinds
    are imported on first use.
    """
    if stage.check is Check.PERMUTATIONS:
        return Permuter(steppers.get(stage.target), hints.symmetric, random).test

    source = steppers.get(stage.source)
    if stage.check is Check.STUBBORN_SETS:
        from dsmc.checker.audit.commuting import Commuter

        assert hints.stubborn is not None
        split = steppers.get(hints.stubborn.system)
        (record,) = stage.records
        return Commuter(source, split, hints.stubborn, record.proves, random).test

    target = steppers.get(stage.target)
    if stage.check is Check.SIMULATION:
        from dsmc.checker.audit.covering import Coverer

        return Coverer(stage, source, target, hints.facts, random).test
    if stage.check is Check.ENDINGS:
        return EndingFollower(stage, source, target, random).test
    return Follower(stage, source, target, random).test
