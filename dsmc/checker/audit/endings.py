"""Test the restatement of temporal properties as `quiescent` ones (see `reduce.quiescence`).

Example: if every run ends, `eventually { n == 3 }` can be judged in the last state, given a record of
whether `n` has been 3. A test takes a random run of the source until no fair step is left, and fails
unless:

1. the run never returns to a state (`_check_acyclic`);
2. if it violates a formula (`_list_violated_formulas`), the target can follow it to a violation of the
   restatement.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping, Sequence

from dsmc.backends.python.machine import Facts
from dsmc.checker.audit.following import Follower
from dsmc.checker.audit.stepping import MismatchError, Walk
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.expr import Expr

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
