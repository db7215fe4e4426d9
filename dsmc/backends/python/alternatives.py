"""Lists every way through the code of a step, with the choices that lead to it.

In a search, a range error ends all further steps of its action. That is sound, because the search then
reports the error and proves nothing. A person who picks steps by hand needs the other ones too.

Example: in `action take(k in 1..3) { x := 2 div (k - 1) }`, a search stops at the error of `k = 1`. Here that
is one *alternative*, and `k = 2` and `k = 3` are two more.

The generated code is the traced code, except that whatever follows a choice is a function of its own. Its
caller notes the choice, and catches a range error.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from dsmc.backends.codec import Register
from dsmc.backends.python.statements import Statements
from dsmc.backends.python.steps import Steps
from dsmc.backends.python.writer import Then
from dsmc.ir import stmt as s
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Param

#: More choices in one step come from a loop that may never end, and would have countless alternatives.
_MOST_DECISIONS = 1000


class Decision(NamedTuple):
    """The encoded value of a parameter or `pick`. A branch of an `either` has no `choice`."""

    choice: Param | s.Pick | None
    value: Register


class Alternative(NamedTuple):
    """A way through some code. `result` has the fields with which traced code reports a step or a start."""

    decisions: tuple[Decision, ...]
    result: tuple[Any, ...]


class EndlessChoicesError(Exception):
    """A step makes too many choices in a row to list its alternatives."""


class _Collector:
    """Stands in for the list to which traced code appends its results."""

    def __init__(self, action: int | None) -> None:
        self.alternatives: list[Alternative] = []
        self._action = action
        self._decisions: list[Decision] = []
        #: For each of the decisions, the code's notes on its progress, and the number of its saved logs.
        self._saved: list[tuple[list[Any], int]] = []

    def append(self, result: tuple[Any, ...]) -> None:
        self.alternatives.append(Alternative(tuple(self._decisions), result))

    def enter(
        self, choice: Param | s.Pick | None, value: Register, progress: list[Any], logs: list[Any]
    ) -> None:
        if self._action is not None and len(self._decisions) == _MOST_DECISIONS:
            raise EndlessChoicesError
        self._decisions.append(Decision(choice, value))
        self._saved.append((progress.copy(), len(logs)))

    def leave(self, progress: list[Any], logs: list[Any]) -> None:
        """Undo the last decision, so that the next alternative starts from the same point."""
        self._decisions.pop()
        progress[:], saved_logs = self._saved.pop()
        del logs[saved_logs:]

    def fail(self, error: RangeError, progress: list[Any]) -> None:
        """Record a step without a result. An initialisation that fails is no alternative."""
        if self._action is not None:
            labels, events, code = progress
            text = f"{error.reason}, in {code}" if code else error.reason
            self.append((self._action, labels, events, None, text, error.reason))


def collect_steps(code: Callable[..., None], action: int, state: object) -> list[Alternative]:
    """Return the steps from a state of the action with a number. Raises `EndlessChoicesError`."""
    collector = _Collector(action)
    progress = [(), (), ""]
    try:
        code(state, collector, progress)
    except RangeError as error:  # before the first choice
        collector.fail(error, progress)
    return collector.alternatives


def collect_starts(code: Callable[..., None]) -> list[Alternative]:
    """Run the generated code of an initialisation. Raises `RangeError` if it fails before any choice."""
    collector = _Collector(None)
    code(collector, [])
    return collector.alternatives


class _AlternativeStatements(Statements):
    def write_alternative(self, choice: Param | s.Pick | None, rest: Then) -> None:
        """See `Statements`."""
        function = self.name("alternative")
        self._define(function, (), rest)

        if choice is None:
            decision = "None, 0"
        else:
            decision = (
                f"{self.e.pool.name('decision', choice, id(choice))}, {self.e.local(choice.name)}"
            )
        self.line(f"found.enter({decision}, so_far, evs)")
        self.inside("try:", lambda: self.line(f"{function}({', '.join(self.state())})"))
        self.inside("except RangeError as error:", lambda: self.line("found.fail(error, so_far)"))
        self.line("found.leave(so_far, evs)")


class AlternativeSteps(Steps):
    """Writes the code that `collect_steps` and `collect_starts` run."""

    statements_type = _AlternativeStatements
