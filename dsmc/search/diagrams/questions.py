"""Evaluates properties on all states of an exploration at once.

A condition is learnt like a step: its code ends, and so gives a transition, in just the states to select.
It is first split into *pieces* that read few slots each. Every function here raises `OutOfWorkError`.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator
from functools import partial
from typing import NamedTuple

from dsmc.backends.slots.generate import Procedure
from dsmc.engine.stuck import can_alternate
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import reads_state
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.search.diagrams.exploration import Exploration
from dsmc.search.diagrams.learning import Learner
from dsmc.search.diagrams.steps import FAULTLESS, UNFINISHED, Code, Tag
from dsmc.search.diagrams.support import can_decide
from dsmc.search.native.binding.diagrams import FIRST_CONDITION_TAG, StateSet

#: The work (see `base.work`) of compiling one piece of a condition.
_PIECE_WORK = 1e-3


class _LearntCondition(NamedTuple):
    learner: Learner
    tag: int
    groups: list[int]


class Questions:
    """The conditions that have been asked about one exploration."""

    def __init__(self, exploration: Exploration) -> None:
        self._exploration = exploration
        self._diagrams = exploration.diagrams
        self._pieces: dict[tuple[x.Expr, bool], list[Procedure]] = {}
        self._learnt: dict[tuple[x.Expr, bool], _LearntCondition] = {}
        self._tags = itertools.count(FIRST_CONDITION_TAG, FIRST_CONDITION_TAG)
        self._resting: dict[Tag, StateSet] = {}

    def select_unlike(
        self, states: StateSet, condition: x.Expr, *, wanted: bool = True
    ) -> StateSet:
        """Return the states of a set in which a condition lacks the wanted value, or is undefined.

        The result is exact if true is wanted. Otherwise it may have further states.
        """
        if not states:
            return states
        learnt = self._define(condition, wanted=wanted)
        for group in learnt.groups:
            self._diagrams.learn_condition(states, group)
        return self._diagrams.apply(states, learnt.tag)

    def _define(self, condition: x.Expr, *, wanted: bool) -> _LearntCondition:
        key = (condition, wanted)
        if key not in self._pieces:
            pieces = _split(condition, (), (), wanted=wanted)
            self._pieces[key] = list(map(self._exploration.compiler.compile, pieces))
            self._diagrams.add_work(_PIECE_WORK * len(self._pieces[key]))

        learner = self._exploration.learner
        if key not in self._learnt or self._learnt[key].learner is not learner:
            tag = next(self._tags)
            codes = (Code(piece, tag) for piece in self._pieces[key])
            groups = [group for code in codes for group in learner.define_condition(code)]
            self._learnt[key] = _LearntCondition(learner, tag, groups)
        return self._learnt[key]

    def find_resting(self, tags: Tag) -> StateSet:
        """Return the states of a complete exploration that no step of some classes changes."""
        assert self._exploration.is_complete
        if tags not in self._resting:
            self._resting[tags] = self._diagrams.find_resting(self._exploration.states, tags)
        return self._resting[tags]

    def list_hits(self, names: Collection[str]) -> set[str]:
        """Return those of some properties that a state or step so far may violate, or may be a witness of.

        Once the exploration is complete, the others have no such run.
        """
        properties = enumerate(self._exploration.system.properties)
        return {
            prop.name
            for number, prop in properties
            if prop.name in names and self._is_hit(number, prop)
        }

    def _is_hit(self, number: int, prop: y.Property) -> bool:
        exploration = self._exploration
        match prop:
            case y.Assertion() | y.NoError():  # a range error ends the exploration
                return number in exploration.learner.violated
            case y.Fires(_, actions):
                return not exploration.learner.taken.isdisjoint(actions)
        return bool(self.select_hit_states(prop))

    def select_hit_states(self, prop: y.Property) -> StateSet:
        """Return the states so far that may decide a property. There are none if a step decides it."""
        exploration = self._exploration
        match prop:
            case y.Invariant(_, condition):
                return self.select_unlike(exploration.states, condition)
            case y.Reachable(_, condition):
                return self.select_unlike(exploration.states, condition, wanted=False)
            case y.Quiescent(_, condition) if exploration.is_complete:
                return self.select_unlike(self.find_resting(UNFINISHED), condition)
            case y.NoDeadlock(_, final) if exploration.is_complete:
                return self.select_unlike(self.find_resting(FAULTLESS), final)
        # Until the end, a state may have steps that are not learnt yet.
        assert can_decide(prop)
        return self._diagrams.make_set(())

    def find_ways_out(self, goal: x.Expr, *, must_settle: bool) -> StateSet | None:
        """Return some states that satisfy a goal, if work leads from every reachable state to one of them.

        If it `must_settle`, no work after them makes the goal false again. A real state may have further
        copies of merged messages, so then no cycle of work and copies may have the goal both true and false.
        """
        assert self._exploration.is_complete
        reachable = self._exploration.states
        follow = partial(self._diagrams.find_ancestors, reachable=reachable, tags=Tag.WORK)
        false = self.select_unlike(reachable, goal)
        ends = reachable - (follow(false) if must_settle else false)
        if follow(ends) != reachable:
            return None

        if must_settle and self._exploration.has_copies:
            follow_copies = partial(follow, tags=Tag.WORK | Tag.COPY)
            if can_alternate(reachable - false, false, follow_copies):
                return None
        return ends


def _split(
    condition: x.Expr, choices: tuple[s.Pick, ...], premises: tuple[x.Expr, ...], *, wanted: bool
) -> Iterator[s.Block]:
    """Yield blocks of which one ends, or has a range error, wherever a condition lacks the wanted value.

    Example: `forall n in Node: (up[n] implies a[n] and b[n])` gives `up[n] and not a[n]` and the same for
    `b`, with `n` as a choice that the caller makes. Only states that satisfy the `premises` are of interest.
    """
    split = partial(_split, choices=choices, premises=premises, wanted=wanted)
    needs_both = Op.AND if wanted else Op.OR
    needs_one = Op.OR if wanted else Op.AND
    for_all = x.Quantifier.FORALL if wanted else x.Quantifier.EXISTS

    def fails(part: x.Expr) -> x.Expr:
        return x.negation(part) if wanted else part

    def is_constant(binder: x.Binder) -> bool:
        is_fresh = all(binder.name != choice.name for choice in choices)
        return is_fresh and not reads_state(binder.domain) and total(binder.domain, {})

    match condition:
        case x.Apply(Op.NOT, (inner,)):
            yield from split(inner, wanted=not wanted)
        case x.Apply(Op.IMPLIES, (premise, conclusion)):
            yield from split(x.Apply(Op.OR, (x.negation(premise), conclusion), condition.type))
        case x.Apply(op) if op is needs_both:
            for part in x.list_chain(condition, op):
                yield from split(part)
        case x.Apply(op) if op is needs_one:
            *earlier, last = x.list_chain(condition, op)
            yield from split(last, premises=(*premises, *map(fails, earlier)))
        case x.Let(name, x.Lit() as value, body):
            yield from split(x.substitute(body, {name: value}))
        case x.Fold(quantifier, (binder,), body) if quantifier is for_all and is_constant(binder):
            premise = x.conjunction(list(premises))
            if not total(premise, {}):
                # The domain may be empty, and then no other piece would meet the premise's range error.
                yield (*choices, s.Require(premise), s.Require(x.FALSE))
            choice = s.Pick(binder.name, binder.type, binder.domain)
            yield from split(body, choices=(*choices, choice), premises=(*premises, binder.where))
        case _:
            yield (*choices, s.Require(x.conjunction([*premises, fails(condition)])))
