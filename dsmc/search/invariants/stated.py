"""The invariants of a spec as lemmas: when a step breaks one, and what Z3 can show from them alone."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Symmetric, count_pinned
from dsmc.search.invariants.budget import spend
from dsmc.search.invariants.encoding import Encoding, Violation
from dsmc.search.invariants.preparation import find_step_symmetry
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.clauses import ClauseSolver
from dsmc.smt.replacing import Mentions, Replaced
from dsmc.smt.runs import Move
from dsmc.smt.scalar import Number, Scalar, Truth
from dsmc.smt.steps import Picked
from dsmc.smt.terms import Ends


class StatedInvariants:
    """The formulas of some invariants, by property number. The steps have the symmetry of a `group`."""

    def __init__(self, encoding: Encoding, group: Sequence[Symmetric] = ()) -> None:
        self._encoding, self._group = encoding, group
        self.conditions: dict[int, Truth] = {}
        #: When a move leads to a violation, given that its source has none and that it exceeds no bound.
        self.breaches: dict[int, list[Violation]] = {}
        #: The conditions that Z3 has excluded, each with the invariants that this took.
        self._refuted: dict[Truth, frozenset[int]] = {}

    def add(self, number: int, *, is_known: bool = False) -> None:
        """Encode an invariant. One that `is_known` has another proof. Raises `Unsupported`."""
        prop = self._encoding.system.properties[number]
        assert isinstance(prop, y.Invariant)
        true, error = self._encoding.encode_condition(prop.expr)
        condition = sc.both((true, sc.negated(error)))
        self.breaches[number] = [] if is_known else list(self._list_breaches(prop, true, error))
        self.conditions[number] = condition
        self._solver.add_premise(number, condition)

    def refute(self, condition: Truth, assumed: Collection[int]) -> frozenset[int] | None:
        """Return some of the `assumed` invariants that exclude a condition, or None. Raises `GaveUp`."""
        if (needed := self._solver.refute(condition, assumed)) is not None:
            self._refuted[condition] = needed
        return needed

    def has_refuted(self, condition: Truth, assumed: Collection[int]) -> bool:
        """Return whether Z3 has already shown that some invariants exclude a condition."""
        return condition in self._refuted and self._refuted[condition].issubset(assumed)

    @cached_property
    def _solver(self) -> ClauseSolver:
        return ClauseSolver(self._encoding.facts, spend)

    def _list_breaches(self, prop: y.Invariant, true: Truth, error: Truth) -> Iterator[Violation]:
        """If a step makes a symmetric invariant false, then its renaming that chooses the first names
        makes it false or undefined.
        """
        system = self._encoding.system
        symmetric = find_step_symmetry(system, prop).group_if_defined
        group = tuple(of for of in self._group if of in symmetric)
        for move, substitution in zip(self._encoding.moves, self._substitutions, strict=True):
            count = len(system.actions[move.action].params) if move.action >= 0 else 0
            first_names = sc.both(_require_first_names(move.way.picked[:count], group))
            for before, choices in ((error, True), (sc.negated(true), first_names)):
                after = substitution.of(before)
                breach = sc.both((choices, move.chosen, after))
                spend()
                if breach is not False and (move.action < 0 or after is not before):
                    yield Violation(breach, move.action)

    @cached_property
    def _substitutions(self) -> list[Replaced]:
        """For each move, what turns a condition on the state into one on the target."""
        mentions = Mentions()
        return [Replaced(mentions, dict(self._list_changes(move))) for move in self._encoding.moves]

    def _list_changes(self, move: Move) -> Iterator[tuple[Scalar, Scalar]]:
        """A term takes the ranges of its names for granted, which the unused parts of a value may leave."""
        for variable in self._encoding.system.variables:
            of, before, after = (
                variable.type,
                self._encoding.state[variable.name],
                move.way.state[variable.name],
            )
            has_unused = not isinstance(of, t.Bag) and any(
                isinstance(part, t.Seq | t.Option | t.Message) for part in t.inside(of)
            )
            for old, new in v.pairs(of, before, after) if after is not before else ():
                if old is not new and not sc.known(old):
                    yield old, _clip(new, old.ends) if has_unused and old.ends else new


def _clip(number: Number, ends: Ends) -> Number:
    low, high = ends
    is_inside = sc.both((sc.at_most(low, number), high == math.inf or sc.at_most(number, high)))
    return sc.chosen(is_inside, number, low)


def _require_first_names(params: Sequence[Picked], group: tuple[Symmetric, ...]) -> Iterator[Truth]:
    """Yield that the nth name of a type in some parameters is one of its first n interchangeable names."""
    taken = Counter[t.Type]()
    pinned = count_pinned(group)
    for param in params:
        parts = [(param.type, param.value)]
        if isinstance(param.type, t.Record):
            parts = list(zip(t.parts(param.type), param.value[1][0], strict=True))
        for of, name in parts:
            if isinstance(of, t.Role | t.Symbols) and of in pinned:
                yield sc.at_most(name, pinned[of] + taken[of])
                taken[of] += 1
