"""Makes generated code report the iterations of its loops, for a caller that must bound their work.

Generated code already polls wherever it may run for long: in each `while` iteration, in each call of a
local function, and for each value of a large range. Counting code gets other functions under those names.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import TypeAlias

from dsmc.backends.codec import Register

#: Receives a number of iterations. It must poll the limits, and may raise to end the step.
IterationCounter: TypeAlias = Callable[[int], None]


def build_counting_runtime(count: IterationCounter) -> dict[str, object]:
    """Return the objects that counting code uses besides, or in place of, those of `runtime`."""

    def count_each(values: Iterable[Register]) -> Iterator[Register]:
        for value in values:
            count(1)
            yield value

    def count_all(values: Iterable[Register]) -> Iterable[Register]:
        if isinstance(values, (tuple, list, range)):
            count(len(values))
            return values
        return count_each(values)

    return {"due": True, "poll": partial(count, 1), "polled": count_each, "counted": count_all}
