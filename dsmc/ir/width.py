"""How many choices a step has, as far as the spec alone says."""

from __future__ import annotations

import functools
import math
from collections.abc import Iterable
from typing import NamedTuple

from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import head_of, list_conditions
from dsmc.ir.expr import Apply, Expr, Fold, Lit, number, walk, whole
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.system import Action, Param, System

#: A loop with a wide choice counts for at most so many rounds, which is already too many to enumerate.
_MANY_ROUNDS = 8


def most_choices(system: System) -> int:
    """The most choices of any action, or of the making of the initial states."""
    return max(_of_block(system.init), *map(choices, system.actions), 1)


def choices(action: Action) -> int:
    """How many choices are tried for the steps of an action."""
    return math.prod(count_elements(param.domain) for param in action.params) * _of_block(
        action.body
    )


def _of_block(block: s.Block) -> int:
    return math.prod(map(_of_statement, block))


def _of_statement(one: s.Statement) -> int:
    if isinstance(one, s.Pick):
        return count_elements(one.domain)
    inside = max(1, sum(map(_of_block, s.blocks_of(one))))
    return int(inside ** _count_rounds(one)) if inside > 1 and _count_wide_picks((one,)) else inside


def _count_rounds(one: s.Statement) -> int:
    """Return how often a statement may run its body, up to `_MANY_ROUNDS`."""
    match one:
        case s.For(domain=Apply(Op.RANGE, (_, high))) if _is_of_a_length(high):
            return _MANY_ROUNDS
        case s.For(domain=Apply(Op.ALL | Op.RANGE) | Lit()):
            return min(count_elements(one.domain), _MANY_ROUNDS)
        case s.For():
            of = one.domain.type
            most = t.size(of.of) if isinstance(of, t.Set) else getattr(of, "bound", None)
            return min(most or _MANY_ROUNDS, _MANY_ROUNDS)
        case s.While():
            return _MANY_ROUNDS
        case _:
            return 1


def count_elements(domain: Expr) -> int:
    """How many elements there are, at most; 1 where only the state says so."""
    match domain:
        case Apply(Op.ALL, _, t.Set(of)):
            return t.size(of) or 1
        case Apply(Op.RANGE, (_, high)) if _is_of_a_length(high):
            return 1
        case Apply(Op.RANGE, (low, high)):
            assert isinstance(low.type, t.Int)
            assert isinstance(high.type, t.Int)
            return max(1, high.type.high - low.type.low + 1)
        case Apply(Op.SUBSETS, (superset,)):
            return 1 << min(count_elements(superset), 64)
        case Lit(tuple() | frozenset() as values):
            return max(1, len(values))
        case _:
            return 1


def count_widest_fold(system: System) -> int:
    """Return the most values that one binder of a quantifier or comprehension goes through."""
    roots = [*list_conditions(system), *(function.body for function in system.functions)]
    for action in system.actions:
        roots += (*head_of(action), *s.all_exprs(action.body))
    folds = (part for root in roots for part in walk(root) if isinstance(part, Fold))
    return max((count_elements(b.domain) for fold in folds for b in fold.binders), default=1)


def _is_of_a_length(end: Expr) -> bool:
    """Does a range end with a sequence that has no bound, as a queue of messages has none?"""
    lengths = (part.type for part in walk(end) if isinstance(part, Apply) and part.op is Op.LEN)
    return any(isinstance(of, t.Int) and of.high >= UNBOUNDED for of in lengths)


# ---------------------------------------------------------------- wide choices

#: A choice among more integers than this is wide. The symbolic engine makes it an unknown.
NARROW = 64


def is_wide_integer(of: t.Type, narrow: int = NARROW) -> bool:
    """Return whether a type is a range of more than `narrow` integers."""
    return isinstance(of, t.Int) and of.high - of.low >= narrow


@functools.cache
def has_wide_integer(of: t.Type, narrow: int = NARROW) -> bool:
    """Return whether a value of a type can hold a wide integer, other than as a key or in a dense set."""
    if isinstance(of, t.Set):
        return False
    parts = (of.value,) if isinstance(of, t.Map) else t.parts(of)
    return is_wide_integer(of, narrow) or any(has_wide_integer(part, narrow) for part in parts)


def can_choose_symbolically(of: t.Type, narrow: int = NARROW) -> bool:
    """Return whether a choice among all values of a type needs unknowns, and few cases besides."""
    if not (has_wide_integer(of, narrow) and t.fixed(of)):
        return False
    parts = (of.value,) if isinstance(of, t.Map) else t.parts(of)
    return all(
        can_choose_symbolically(part, narrow) or (t.size(part) or 0) <= t.MAX_DENSE
        for part in parts
    )


def make_domain(of: t.Type) -> Expr:
    """Return the domain of a choice among all values of a type.

    Integers that are too many to list are a range, which no stage turns into a set.
    """
    if isinstance(of, t.Int) and of.high - of.low >= t.MAX_DOMAIN:
        return Apply(Op.RANGE, (number(of.low), number(of.high)), t.Set(of))
    return whole(of)


def is_wide_domain(domain: Expr, narrow: int = NARROW) -> bool:
    """Return whether a parameter or `pick` over this domain is a wide choice."""
    if isinstance(domain, Apply) and domain.op is Op.ALL:
        return can_choose_symbolically(t.parts(domain.type)[0], narrow)
    return count_elements(domain) > narrow and ends_of(domain) is not None


def list_choices(params: Iterable[Param], block: s.Block) -> list[Param | s.Pick]:
    """Return the parameters of a step, and the `pick` statements of its code."""
    return [*params, *s.find_all(block, s.Pick)]


def chooses_widely(action: Action) -> bool:
    """Return whether an action has a wide choice."""
    return any(is_wide_domain(one.domain) for one in list_choices(action.params, action.body))


class WideChoices(NamedTuple):
    """The `names` of the wide choices of a step, and the most that one path through it makes."""

    names: frozenset[str]
    most: int


def summarise_wide_choices(params: Iterable[Param], block: s.Block) -> WideChoices:
    """Describe the wide choices among the parameters and in the code of a step."""
    wide = [one for one in list_choices(params, block) if is_wide_domain(one.domain)]
    most = sum(isinstance(one, Param) for one in wide) + _count_wide_picks(block)
    return WideChoices(frozenset(one.name for one in wide), most)


def _count_wide_picks(block: s.Block) -> int:
    return sum(
        is_wide_domain(one.domain)
        if isinstance(one, s.Pick)
        else max(map(_count_wide_picks, s.blocks_of(one)), default=0) * _count_rounds(one)
        for one in block
    )


def list_wide_choices(system: System) -> list[Param | s.Pick]:
    """Return the choices of which the symbolic engine makes unknowns."""
    choices = list_choices((), system.init)
    for action in system.actions:
        choices += list_choices(action.params, action.body)
    return [choice for choice in choices if is_wide_domain(choice.domain)]
