"""Decides whether the constants let a thread reach a `sleep` or a `timeout after`.

Variables, messages and the results of procedures may have any value, and any fault may happen.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeAlias

from dsmc.frontend.conditions import Known, bind, decide, evaluate_constant, fold_constant
from dsmc.frontend.lower.flow.waits import is_timed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import members
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions

#: How many combinations of the values of `for` and `pick` are tried. Further names may have any value.
MOST_CASES = 64

_Jump: TypeAlias = s.Leave | s.Throw | s.Break | s.Stop | s.Return
#: The statements without which code simply runs to its end.
_CONTROL = _Jump | s.Receive | s.Await | s.Require | s.Pick | s.Loop | s.While


class _Point(enum.Enum):
    END = "the end of the code"
    TIMED_WAIT = "a `sleep` or a `timeout after`"


#: Where a path through some code leads: to a point, or to a jump out of the code.
_Outcome: TypeAlias = _Point | _Jump


def can_reach_timed_wait(block: s.Block, functions: Functions, threads: Iterable[Known]) -> bool:
    """Return whether one of some threads, given by their constant locals, can reach a timed wait."""
    paths = _Paths(functions)
    if _Point.TIMED_WAIT not in paths.follow(block, {}, 0):  # spares trying every case in vain
        return False
    return any(_Point.TIMED_WAIT in paths.follow(block, known, MOST_CASES) for known in threads)


class _Paths:
    """Yields the outcomes of code lazily. `cases` is the number of combinations that may still be tried."""

    def __init__(self, functions: Functions) -> None:
        self._functions = functions

    def follow(self, block: s.Block, known: Known, cases: int) -> Iterator[_Outcome]:
        for position, statement in enumerate(block):
            match statement:
                case s.Let(name, value):
                    known = {**known, **bind(name, value, self._functions, known)}
                case s.Pick(where=where):
                    choices = self._list_cases(statement, known, cases)
                    for choice in choices:
                        if self._allows(where, choice):
                            rest = block[position + 1 :]
                            yield from self.follow(rest, choice, cases // len(choices))
                    return
                case _ if any(isinstance(part, _CONTROL) for part in s.walk((statement,))):
                    can_end = False
                    for outcome in self._enter(statement, known, cases):
                        if outcome is _Point.END:
                            can_end = True
                        else:
                            yield outcome
                    if not can_end:
                        return
        yield _Point.END

    def _enter(self, statement: s.Statement, known: Known, cases: int) -> Iterator[_Outcome]:
        match statement:
            case s.Leave() | s.Throw() | s.Break() | s.Stop() | s.Return():
                yield statement
            case s.Await(condition) | s.Require(condition):
                if self._allows(condition, known):
                    yield _Point.END
            case s.If(condition, then, orelse):
                is_true = decide(condition, self._functions, known)
                for block in {True: (then,), False: (orelse,), None: (then, orelse)}[is_true]:
                    yield from self.follow(block, known, cases)
            case s.Receive(arms):
                for arm in arms:
                    if self._allows(arm.when, known):
                        if is_timed(arm):
                            yield _Point.TIMED_WAIT
                        yield from self.follow(arm.body, known, cases)
            case s.Loop() | s.While() | s.For():
                for outcome in self._enter_loop(statement, known, cases):
                    yield _Point.END if isinstance(outcome, s.Break) else outcome
            case s.Scoped(name, body):
                for outcome in self.follow(body, known, cases):
                    yield _Point.END if outcome == s.Leave(name) else outcome
            case s.Try(body, handler):
                is_caught = any(map(_may_be_struck, s.walk(body)))
                for outcome in self.follow(body, known, cases):
                    if isinstance(outcome, s.Throw) and statement.catches(outcome.error):
                        is_caught = True
                    else:
                        yield outcome
                if is_caught:
                    yield from self.follow(handler, known, cases)
            case s.Choose(branches):
                for branch in branches:
                    yield from self.follow(branch, known, cases)
            case s.Labelled() | s.Atomic() | s.Lock():
                yield from self.follow(statement.body, known, cases)

    def _enter_loop(
        self, loop: s.Loop | s.While | s.For, known: Known, cases: int
    ) -> Iterator[_Outcome]:
        if isinstance(loop, s.For):
            rounds = self._list_cases(loop, known, cases)
            for one in rounds:
                yield from self.follow(loop.body, one, cases // len(rounds))
            yield _Point.END
            return
        repeats = isinstance(loop, s.Loop) or decide(loop.condition, self._functions, known)
        if repeats is not False:
            outcomes = self.follow(loop.body, known, cases)
            yield from (outcome for outcome in outcomes if outcome is not _Point.END)
        if not repeats:
            yield _Point.END

    def _allows(self, condition: x.Expr, known: Known) -> bool:
        return decide(condition, self._functions, known) is not False

    def _list_cases(self, binder: s.For | s.Pick, known: Known, cases: int) -> list[Known]:
        """Return the constant locals for each value of a new name, or once without that name."""
        values = self._list_values(binder.domain, known, cases)
        return [known] if values is None else [{**known, binder.name: one} for one in values]

    def _list_values(self, domain: x.Expr, known: Known, most: int) -> Sequence[t.Value] | None:
        """Return the elements of a constant domain, unless there are too many. A range may be huge."""
        if isinstance(domain, x.Apply) and domain.op is Op.RANGE:
            match [evaluate_constant(end, self._functions, known) for end in domain.args]:
                case [x.Lit(int(low)), x.Lit(int(high))] if high - low < most:
                    return range(low, high + 1)
        elif constant := fold_constant(domain, self._functions, known):
            values = list(members(domain.type, constant.value))
            return values if len(values) <= most else None
        return None


def _may_be_struck(statement: s.Statement) -> bool:
    """Return whether it is a label or a component's failure, which may throw under other faults."""
    if isinstance(statement, s.Mark) and statement.kind == s.DESCRIBE:
        return s.is_failure(statement.args[0].type)
    return isinstance(statement, s.Labelled)
