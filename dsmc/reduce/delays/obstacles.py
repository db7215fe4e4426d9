"""The reasons for which a search takes a long wait tick by tick, and what the user can write instead."""

from __future__ import annotations

import enum
from typing import NamedTuple

from dsmc.base.source import Span


class Reason(enum.Enum):
    """A construct that needs single ticks."""

    DRIFT = (
        "with drift, timers and clocks have no common tick",
        "choose the error once, as in `pick ttl in TTL - SKEW..TTL + SKEW`, or add an offset to the clock",
    )
    TRANSITION = (
        "a `transition` property or a refinement observes the time in each tick",
        "restrict it to other steps, as in `n != old(n) implies …`, or use an `assert`",
    )
    NEXT = ("`next` counts single ticks", "use `eventually` or `until`")
    PARTIAL = (
        "a condition on time in a temporal formula may cause a range error",
        "test for `none` or the length first, and give its functions result types that fit all values",
    )
    UNSTEADY = (
        "dsmc cannot compute when this condition on time changes",
        "compute the duration in advance, set a timer to it, and test that timer for 0",
    )
    OTHER_CODE = (
        "each tick also updates a property, such as a refinement, that reads this time",
        "check that property in a model with short durations",
    )
    COUNT = ("an expected number of states or steps counts single ticks", "expect only the verdict")
    OPTION = (
        "--all, --checkpoint, --engine c and --engine python need an explicit search",
        "leave that option out",
    )

    def __init__(self, text: str, remedy: str) -> None:
        self.text, self.remedy = text, remedy


class Obstacle(NamedTuple):
    """A reason, and its place in the spec."""

    reason: Reason
    span: Span

    def describe(self) -> str:
        """Return the reason with its line and its remedy."""
        place = f" ({self.span.source.name}:{self.span.line})" if self.span.source.name else ""
        return f"{self.reason.text}{place}; {self.reason.remedy}"


class ObstacleError(Exception):
    """A system can have no delay step."""

    def __init__(self, reason: Reason, span: Span) -> None:
        super().__init__(reason.text)
        self.obstacle = Obstacle(reason, span)
