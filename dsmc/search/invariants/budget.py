"""How an attempt to prove something ends without a proof."""

from __future__ import annotations

from dsmc.base.limits import poll
from dsmc.base.work import add_work, is_out_of_work


class DeclinedError(Exception):
    """The method does not apply to a system, or has failed on it. The `reason` is shown to the user."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class OutOfWorkError(Exception):
    """The allowance of `base.work.limit_work` is used up."""


def spend(work: float = 0.0) -> None:
    """Record some work, and stop at a limit, at Ctrl-C or at the end of the allowance."""
    poll()
    add_work(work)
    if is_out_of_work():
        raise OutOfWorkError
