"""Compares the default check of a model with a few fixed options."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from bench.growth.timing import Timing

OPTIONS = ("--always-reduce", "--engine symbolic", "--without symmetry", "--no-hunt")
#: The aim: the default takes at most this multiple of the best option's seconds, plus the allowance.
MOST_FACTOR = 3
ALLOWANCE = 3.0


class Comparison(NamedTuple):
    """The timings of a model's default check, and of each option that was tried."""

    default: Timing
    options: dict[str, Timing]

    @property
    def best_option(self) -> str | None:
        """The fastest option that decided the model before it was cut off."""
        decided = [option for option, timing in self.options.items() if timing.is_decided]
        return min(decided, key=lambda option: self.options[option].seconds, default=None)

    @property
    def is_wrong(self) -> bool:
        """Whether any of the checks gave an error or an unexpected verdict."""
        return any(timing.is_wrong for timing in (self.default, *self.options.values()))

    @property
    def is_cliff(self) -> bool:
        """Whether an option decides what the default does not, or is faster than the aim allows."""
        if self.best_option is None:
            return False
        if not self.default.is_decided:
            return True
        best = self.options[self.best_option]
        return self.default.seconds > MOST_FACTOR * best.seconds + ALLOWANCE


def compare_options(
    time_with: Callable[[Sequence[str], float], Timing], limit: float, *, cliffs_only: bool
) -> Comparison:
    """Time the default, and then each option for as long as it may still be the best.

    `time_with` checks the model with some flags and a limit. With `cliffs_only`, an option is cut off as
    soon as it is too slow to show that the default misses the aim.
    """
    default = time_with((), limit)
    to_beat = default.seconds if default.is_decided else limit
    if default.is_wrong or to_beat <= ALLOWANCE:
        return Comparison(default, {})
    if cliffs_only:
        to_beat = (to_beat - ALLOWANCE) / MOST_FACTOR

    options = {}
    for option in OPTIONS:
        timing = time_with(option.split(), to_beat)
        options[option] = timing
        if timing.is_decided:
            to_beat = timing.seconds
    return Comparison(default, options)
