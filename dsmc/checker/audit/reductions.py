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

import functools
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from random import Random
from typing import NamedTuple

from dsmc.backends.accelerated.forms import make_permuter
from dsmc.backends.python.machine import Facts
from dsmc.base.frozen import Frozen
from dsmc.checker.audit.effort import Effort, OverrunError
from dsmc.checker.audit.following import Follower
from dsmc.checker.audit.stages import Stage, list_stages
from dsmc.checker.audit.stepping import SHARES, MismatchError, Stepper, Walk
from dsmc.engine.doubts import Doubt, DoubtKind, blame
from dsmc.engine.growing import EnoughError
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.expr import Expr
from dsmc.ir.system import System
from dsmc.ir.temporal import conditions
from dsmc.reduce.interface import Hints, Reduced
from dsmc.reduce.plan import Check
from dsmc.reduce.symmetry.permute import Permutation, Symmetric, count_pinned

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


# ---------------------------------------------------------------- endings
# Test the restatement of temporal properties as `quiescent` ones (see `reduce.quiescence`).
#
# Example: if every run ends, `eventually { n == 3 }` can be judged in the last state, given a record of
# whether `n` has been 3. A test takes a random run of the source until no fair step is left, and fails
# unless:
#
# 1. the run never returns to a state (`_check_acyclic`);
# 2. if it violates a formula (`_list_violated_formulas`), the target can follow it to a violation of the
#    restatement.

#: A run that has not stopped after this many further steps decides no temporal property.
_MOST_FAIR_STEPS = 100


class EndingFollower(Follower):
    """A `Follower` that takes each run to its end, and evaluates the temporal formulas on it."""

    @functools.cached_property
    def _formulas(self) -> dict[str, f.Formula]:
        """The formula of each temporal property of the source."""
        properties = self.stage.source.properties
        return {prop.name: prop.formula for prop in properties if isinstance(prop, y.Temporal)}

    @functools.cached_property
    def _conditions(self) -> list[Expr]:
        """The distinct state predicates in the formulas."""
        conditions: list[Expr] = []
        for formula in self._formulas.values():
            conditions += f.conditions(formula)
        return list(dict.fromkeys(conditions))

    @functools.cached_property
    def _evaluate_conditions(self) -> Facts:
        """A function from a state to the truth of all `_conditions`, as bits (see `may_be`)."""
        return self.source.machine.facts(self._conditions)

    @functools.cached_property
    def _fair_actions(self) -> list[int]:
        """The numbers of the source's actions that have a fairness constraint."""
        actions = enumerate(self.stage.source.actions)
        return [number for number, action in actions if action.fairness is not y.Fairness.NONE]

    def draw_start(self) -> State:
        """Return a random first state, in which the temporal formulas' conditions are as in an initial state.

        It is the initial state `starts.origin` with random values in some variables. The reduced system
        records the conditions in ghost variables when it is initialised. With other truth values, those
        variables would describe another run, so the initial state itself is then used.
        """
        state = super().draw_start()
        initial = self.starts.origin
        if self._evaluate_conditions(state) == self._evaluate_conditions(initial):
            return state
        # The rejected state is still good for one test: this raises `MismatchError` if its run has a cycle.
        self.take_run(state)
        return initial

    def take_run(self, state: State) -> Walk:
        """Return a random run, continued with fair steps until it stops. Raises `MismatchError`."""
        prefix = super().take_run(state)
        rest = self.source.walk(prefix.last, self._fair_actions, _MOST_FAIR_STEPS, self.random)
        run = Walk(states=prefix.states + rest.states[1:], actions=prefix.actions + rest.actions)
        _check_acyclic(run)
        return run

    def decide(self, states: Sequence[State]) -> set[str]:
        """Return the properties that a run violates or witnesses, including the temporal ones."""
        return super().decide(states) | self._list_violated_formulas(states)

    def _list_violated_formulas(self, states: Sequence[State]) -> set[str]:
        """Return the temporal properties that a run violates by stuttering forever in its last state."""
        truths = self._tabulate_conditions(states)
        if truths is None:
            return set()
        if not self.source.is_stopped(states[-1], self._fair_actions):
            return set()  # stuttering here would be unfair

        violated = set()
        for name, formula in self._formulas.items():
            holds_at_start = _evaluate(formula, truths)[0]
            if not holds_at_start:
                violated.add(name)
        return violated

    def _tabulate_conditions(self, states: Sequence[State]) -> dict[Expr, list[bool]] | None:
        """Return the truth of each condition in each state, or None if one is undefined somewhere."""
        rows = [self._evaluate_conditions(state) for state in states]
        truths = {}
        for number, condition in enumerate(self._conditions):
            true_bit = may_be(number, True)
            false_bit = may_be(number, False)
            if any(row & true_bit and row & false_bit for row in rows):  # a range error sets both
                return None
            truths[condition] = [bool(row & true_bit) for row in rows]
        return truths


def _check_acyclic(run: Walk) -> None:
    """Fail if a run visits a state twice."""
    if len(set(run.states)) < len(run.states):
        raise MismatchError("a random run has a cycle, although every run was proved to end")


def _evaluate(formula: f.Formula, truths: Mapping[Expr, list[bool]]) -> list[bool]:
    """Return the truth of a formula without `next` at each position of a run that ends by stuttering.

    `truths` has the same for each state predicate.
    """
    match formula:
        case f.Now(condition):
            return truths[condition]
        case f.Not(operand):
            return [not truth for truth in _evaluate(operand, truths)]
        case f.Always(operand):
            return _evaluate(f.Not(f.Eventually(f.Not(operand))), truths)
        case f.Eventually(operand):  # the same as `true until operand`
            right = _evaluate(operand, truths)
            return _evaluate_until([True] * len(right), right)

    assert isinstance(formula, f.Both | f.Either | f.Until)
    left = _evaluate(formula.left, truths)
    right = _evaluate(formula.right, truths)
    if isinstance(formula, f.Until):
        return _evaluate_until(left, right)
    combine = all if isinstance(formula, f.Both) else any
    return [combine(pair) for pair in zip(left, right, strict=True)]


def _evaluate_until(left: list[bool], right: list[bool]) -> list[bool]:
    """Return the truth of `left until right` at each position, given that of both operands."""
    holds = list(right)  # the last state repeats forever, so there only `right` matters
    for position in reversed(range(len(holds) - 1)):
        if left[position] and holds[position + 1]:
            holds[position] = True
    return holds


# ---------------------------------------------------------------- permuting
# Test symmetry reduction, by comparing a random state with a random permutation of it.
#
# Example: if an action has the guard `self != Peer.2`, then swapping Peer.1 and Peer.2 changes which
# steps are enabled. A search that treats both states as one would lose runs.
#
# A test fails unless the two states:
#
# 1. decide the same properties, themselves or by their steps (`_check_verdicts`);
# 2. agree on `explore while` and on the conditions in temporal formulas (`_check_conditions`);
# 3. have the same successors, up to the permutation (`_check_successors`).

#: The most steps that lead to a tested state.
_MOST_STEPS_BEFORE = 30
#: The most successors of that state that are compared.
_MOST_SUCCESSORS = 5
#: The effort of permuting one cell.
_PERMUTING_COST = 2


class _Expansion(NamedTuple):
    #: The successors of a state, each with an action that leads to it.
    successors: dict[State, int]
    #: The properties that the state or one of its steps decides.
    decided: set[str]


class Permuter:
    """Tests that a system is symmetric in the types of a `group`."""

    def __init__(self, stepper: Stepper, group: tuple[Symmetric, ...], random: Random) -> None:
        self._stepper = stepper
        self._random = random
        self._pinned = count_pinned(group)
        self._permute_values = make_permuter(stepper.system, group)

        # A permutation must not change the truth of any state predicate in a temporal formula.
        observed: list[Expr] = []
        for prop in stepper.system.properties:
            if isinstance(prop, y.Temporal):
                observed += conditions(prop.formula)
        self._evaluate_conditions = stepper.machine.facts(observed) if observed else lambda _: 0

    def test(self) -> bool:
        """Test that a random state behaves like a copy with permuted nodes, as symmetry reduction assumes.

        Raises `MismatchError` if it does not. Return False if the test is inconclusive.
        """
        state = self._draw_state()
        permutation = self._draw_permutation()
        image = self._permute(state, permutation)

        from_state = self._expand(state)
        from_image = self._expand(image)
        if self._stepper.error in from_state.decided | from_image.decided:
            return False  # the order of the nodes decides which steps precede the range error

        _check_verdicts(from_state, from_image)
        self._check_conditions(state, image)
        self._check_successors(from_state, from_image, permutation)
        return True

    def _draw_state(self) -> State:
        """Return the last state of a random run that begins with some random values."""
        stepper = self._stepper
        random = self._random
        random_share = random.choice(SHARES)
        start = stepper.scramble(stepper.draw_initial(random), random_share, random)
        length = random.randint(0, _MOST_STEPS_BEFORE)
        return stepper.walk(start, stepper.all_actions, length, random).last

    def _draw_permutation(self) -> Permutation:
        """Shuffle the members of each symmetric type, apart from the first ones that are pinned.

        Each type gets the new number of each member. With one of three pinned, that may be (0, 2, 1).
        """
        permutation = {}
        for type_, pinned in self._pinned.items():
            movable = range(pinned, type_.size)
            shuffled = self._random.sample(movable, len(movable))
            permutation[type_] = (*range(pinned), *shuffled)
        return permutation

    def _permute(self, state: State, permutation: Permutation) -> State:
        """Return the image of a state under a permutation."""
        stepper = self._stepper
        stepper.effort.spend(_PERMUTING_COST * len(stepper.cells.all))
        values = stepper.machine.decode(state)
        return stepper.machine.encode(self._permute_values(values, permutation))

    def _expand(self, state: State) -> _Expansion:
        """Return the successors of a state, and the properties that it or its steps violate or witness."""
        stepper = self._stepper
        successors: dict[State, int] = {}
        decided = stepper.decide_state(state, stepper.property_names)
        for action in stepper.all_actions:
            by_action = stepper.take(action, state)
            successors |= dict.fromkeys(by_action.states, action)
            decided |= by_action.decided
        return _Expansion(successors, decided)

    def _check_conditions(self, state: State, image: State) -> None:
        """Fail if a temporal formula or the state constraint can distinguish a state from its image."""
        for observe in (self._evaluate_conditions, self._stepper.is_within):
            if observe(state) != observe(image):
                raise MismatchError("a permutation changes the truth of a condition")

    def _check_successors(
        self, from_state: _Expansion, from_image: _Expansion, permutation: Permutation
    ) -> None:
        """Fail unless the images of a few successors of a state are successors of its image."""
        steps = list(from_state.successors.items())
        for successor, action in self._random.sample(steps, min(len(steps), _MOST_SUCCESSORS)):
            if self._permute(successor, permutation) not in from_image.successors:
                name = self._stepper.system.actions[action].name
                raise MismatchError(f"a permutation does not commute with `{name}`")


def _check_verdicts(from_state: _Expansion, from_image: _Expansion) -> None:
    """Fail unless a state and its permuted image violate, or witness, the same properties."""
    differing = from_state.decided ^ from_image.decided
    if differing:
        raise MismatchError(f"a permutation changes the verdict of a state on `{min(differing)}`")
