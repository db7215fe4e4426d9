"""Judges whether a program can stop in an operation, if it has not said so in `hello`.

An answer lists operations and messages separately. To compare their order, dsmc withholds the outcome
of an operation: the handler stops there, and the answer has only what came before. A blocking program
expects all outcomes at once, and then fails, crashes or runs on although its code is correct.

A *trial* distinguishes that from a bug. It repeats a run that passes without such stops, but splits
each request in two: the first lacks an outcome, and a `resume` brings it at once. The two answers are
joined before they are compared, so the order plays no part. A program that can stop passes the trial,
unless it makes parallel operations.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from dsmc.drive.external.values import expect

#: The keys of an answer that list what a handler has done.
_LISTS = ("operations", "sent", "events")


@dataclass
class SplitCall:
    """The two answers to a request that a trial has split. An answer is None if it never came."""

    #: The names of the operations in the whole call, and how many had an outcome in the first request.
    expected: Sequence[str]
    given: int
    first: dict[str, Any] | None = None
    second: dict[str, Any] | None = None

    def join_answers(self) -> dict[str, Any]:
        """Return one answer for the whole call. Raises `BadValue`."""
        assert self.first is not None
        assert self.second is not None
        later = {key: value for key, value in self.second.items() if value is not None}
        joined = self.first | later
        for key in _LISTS:
            joined[key] = expect(self.first.get(key), list, key) + expect(later.get(key), list, key)
        return joined

    @property
    def ran_ahead(self) -> bool:
        """Whether the handler made the spec's next operations without the withheld outcome."""
        operations = self.first and self.first.get("operations")
        if not isinstance(operations, list) or len(operations) <= self.given + 1:
            return False
        names = [isinstance(operation, dict) and operation.get("name") for operation in operations]
        return names == self.expected[: len(names)]

    @property
    def ignored_resume(self) -> bool:
        """Whether the answer to `resume` says nothing about a handler, not even with an empty list."""
        return self.second is None or self.second.keys().isdisjoint((*_LISTS, "result"))

    @property
    def is_parallel(self) -> bool:
        """Whether the handler waits for several operations at once, as with `Promise.all`."""
        if self.first is None or self.second is None:
            return False
        if self.first.get("error") or self.second.get("error"):
            return False
        may_have_ended = _has_output(self.first) and self.ignored_resume
        return self.ran_ahead and not may_have_ended


def shows_progress(answer: dict[str, Any]) -> bool:
    """Has a handler gone on? In the answer to `resume`, this proves that the program can stop."""
    return not answer.get("error") and (bool(answer.get("operations")) or _has_output(answer))


def is_blocking(calls: Sequence[SplitCall], *, has_passed: bool) -> bool:
    """Does a trial show that the program cannot stop? In doubt it does not, so that no bug is hidden."""
    if has_passed:
        # A blocking program passes only if it never looks at the outcomes.
        return any(call.ran_ahead and call.ignored_resume for call in calls)
    return bool(calls) and not calls[-1].is_parallel


def _has_output(answer: dict[str, Any]) -> bool:
    return bool(answer.get("sent") or answer.get("events")) or answer.get("result") is not None
