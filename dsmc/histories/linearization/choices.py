"""What came out of an operation that nobody answered and that can come out in several ways.

The guarantees say that there is an explanation of what was seen, and this is part of it: a history
keeps one if it does for some answers.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import product

from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget
from dsmc.histories.check import Guarantee
from dsmc.histories.model import PENDING, Operation, Operations, Status, Value
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Undecided, Verdict, for_some

#: So many choices are tried at most.
MOST = 20_000
_OF_ANY_OBJECT = ("linearizable", "sequential")  # the others are decided for registers


def decide(one: Guarantee, history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """The verdict on a history that may not tell everything."""
    ways = [_answers(o, spec) for o in history.operations]
    if one.name not in _OF_ANY_OBJECT or all(len(found) == 1 for found in ways):
        return one.decide(history, spec, budget)
    if math.prod(map(len, ways)) > MOST:
        return Undecided(f"the pending operations have more than {MOST:,} combinations of results")
    return for_some(one.decide(choice, spec, budget) for choice in _answered(history, ways))


def _answers(one: Operation, spec: Specification) -> tuple[Value, ...]:
    choice = spec.functions[one.f].choice
    is_open = one.result is PENDING and one.status is not Status.FAIL
    return choice.answers if choice is not None and is_open else (one.result,)


def _answered(history: Operations, ways: list[tuple[Value, ...]]) -> Iterator[Operations]:
    for chosen in product(*ways):
        told = zip(history.operations, chosen, strict=True)
        yield Operations(tuple(replace(o, result=result) for o, result in told))
