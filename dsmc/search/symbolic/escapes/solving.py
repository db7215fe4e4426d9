"""Decides whether work leads from all values of some states to a condition: first directly, then by ranks."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from dsmc.base.work import is_out_of_work
from dsmc.ir import expr as x
from dsmc.search.symbolic.escapes.backward import GoodValues
from dsmc.search.symbolic.escapes.edges import Place, WorkEdges
from dsmc.search.symbolic.escapes.ranks import Rank, descend, list_ranks
from dsmc.search.symbolic.escapes.settled import list_settled


class Question(NamedTuple):
    """Whether work can always make a condition true. With `for_good`, it must then also stay true."""

    goal: x.Expr
    for_good: bool = False


class Attempt(NamedTuple):
    """The values that lead to the goal, or to lower `ranks`. An earlier rank counts more than a later one."""

    values: GoodValues
    ranks: tuple[Rank, ...] = ()


class Solution(NamedTuple):
    """The attempts at a question. The first has no ranks, and only the last can have succeeded."""

    question: Question
    attempts: Sequence[Attempt]

    @property
    def is_proof(self) -> bool:
        """Whether every value is good. That counts only if the states are closed under steps."""
        return not self.attempts[-1].values.open

    @property
    def is_exact(self) -> bool:
        """Whether the values that the first attempt has left open have no way out in this graph."""
        return self.attempts[0].values.is_exact


def solve(
    work: WorkEdges, question: Question, places: Sequence[Place], assumed: Iterable[Place] = ()
) -> Solution:
    """Find the good values of some states. The `assumed` pieces count as good from the start."""
    targets = list(work.list_true_pieces(question.goal, places))
    if question.for_good:
        targets = list_settled(work, targets)
    direct = GoodValues(work, places)
    direct.begin([*targets, *assumed])
    direct.spread()

    attempts = [Attempt(direct)]
    base = attempts[0]
    for rank in list_ranks(work, direct.open):
        if not attempts[-1].values.open or is_out_of_work():
            break
        descent = descend(work, base.values, rank)
        if descent is None:
            continue
        attempts.append(Attempt(descent.values, (*base.ranks, rank)))
        if not descent.may_rise:
            base = attempts[
                -1
            ]  # no edge is lost, so the later ranks can only gain by building on it
    return Solution(question, attempts)
