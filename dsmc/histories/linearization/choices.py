"""Checks a history in which a pending operation can have several results, as a fresh id can.

A guarantee holds if it holds for some choice of these results. The operation may also have had no effect.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import product

from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget
from dsmc.histories.check import Guarantee
from dsmc.histories.consistency.sequential import search_interleavings
from dsmc.histories.declarations.operations import REAL_TIME_MODELS
from dsmc.histories.model import Operation, Operations, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Undecided, Verdict, for_some

#: For linearizability, so many choices are tried at most. Its observer does not depend on this.
MOST = 20_000
_OF_ANY_OBJECT = (*REAL_TIME_MODELS, "sequential")  # the others are decided for registers


def decide(one: Guarantee, history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Return the verdict on a history whose pending operations may have open results."""
    closed = tuple(o for o in history.operations if not spec.has_open_result(o))
    if one.name not in _OF_ANY_OBJECT or len(closed) == len(history.operations):
        return one.decide(history, spec, budget)
    without = one.decide(Operations(closed), spec, budget)
    if isinstance(without, Holds):
        return without
    if one.name == "sequential":
        return search_interleavings(history, spec, budget)
    ways = [_answers(o, spec) for o in history.operations]
    if math.prod(map(len, ways)) > MOST:
        return Undecided(f"the pending operations have more than {MOST:,} combinations of results")
    return for_some(one.decide(choice, spec, budget) for choice in _answered(history, ways))


def _answers(one: Operation, spec: Specification) -> tuple[Value, ...]:
    choice = spec.functions[one.f].choice
    return choice.answers if choice and spec.has_open_result(one) else (one.result,)


def _answered(history: Operations, ways: list[tuple[Value, ...]]) -> Iterator[Operations]:
    for chosen in product(*ways):
        told = zip(history.operations, chosen, strict=True)
        yield Operations(tuple(replace(o, result=result) for o, result in told))
