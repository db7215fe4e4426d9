"""Decides whether the constants let a thread reach a `sleep` or a `timeout after`.

Variables, messages and the results of procedures may have any value, and any fault may happen.

Example: in `for attempt in 0..RETRIES { if attempt > 0 { sleep 1 } }`, the search tries each attempt, and
finds the `sleep` unless `RETRIES` is 0. It drops a path only if constants decide a condition against it,
so it misses no wait that a run can reach.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.frontend.conditions import Known, bind, decide, evaluate_constant, fold_constant
from dsmc.frontend.lower.flow.waits import is_timed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import members
from dsmc.ir.flow import Flow, Jump
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions

#: How many combinations of the values of `for` and `pick` are tried. Further names may have any value.
MOST_CASES = 64

#: The statements without which code simply runs to its end.
_CONTROL = Jump | s.Receive | s.Await | s.Require | s.Pick | s.Loop | s.While
#: The only fact is that some path gets here.
_Reached: TypeAlias = set[None]


def can_reach_timed_wait(block: s.Block, functions: Functions, threads: Iterable[Known]) -> bool:
    """Return whether one of some threads, given by their constant locals, can reach a timed wait."""

    def search(known: Known, cases: int) -> bool:
        paths = _WaitSearch(functions, known, cases)
        paths.run(block, {None})
        return paths.has_found_wait

    if not search({}, cases=0):  # spares trying every case in vain
        return False
    return any(search(known, MOST_CASES) for known in threads)


class _WaitSearch(Flow[None]):
    """Follows the paths that the constants allow, until one reaches a timed wait."""

    def __init__(self, functions: Functions, known: Known, cases: int) -> None:
        super().__init__()
        self.has_found_wait = False
        self._functions = functions
        #: The constant locals that are in scope.
        self._known = known
        #: The number of combinations that may still be tried.
        self._cases = cases

    def follow(self, block: s.Block, facts: _Reached) -> _Reached:
        """Follow a block, in which each `let` and `pick` binds a name for the remaining statements."""
        outer = self._known
        for position, statement in enumerate(block):
            if not facts or self.has_found_wait:
                break
            if isinstance(statement, s.Pick):
                rest = (s.Require(statement.where), *block[position + 1 :])
                facts = self._follow_cases(statement, partial(self.follow, rest, facts))
                break
            facts = self.visit(statement, facts)
        self._known = outer
        return facts

    def visit(self, statement: s.Statement, facts: _Reached) -> _Reached:
        """Follow one statement, and note whether it is a timed wait."""
        match statement:
            case s.Let(name, value):
                self._known = {**self._known, **bind(name, value, self._functions, self._known)}
            case _ if not any(isinstance(part, _CONTROL) for part in s.walk((statement,))):
                return facts
            case s.Receive(arms):
                for arm in arms:
                    if is_timed(arm) and self.assume(arm.when, facts, holds=True):
                        self.has_found_wait = True
            case s.For():
                self._follow_cases(statement, partial(super().visit, statement, facts))
                return facts
            case s.Try(body) if any(map(_may_be_struck, s.walk(body))):
                fault = s.Throw(statement.errors[0] if statement.errors else "")
                statement = replace(statement, body=(s.Choose((body, (fault,))),))
        return super().visit(statement, facts)

    def assume(self, condition: x.Expr, facts: _Reached, *, holds: bool) -> _Reached:
        value = decide(condition, self._functions, self._known)
        return facts if value in (None, holds) else set()

    def _follow_cases(self, binder: s.For | s.Pick, follow: Callable[[], _Reached]) -> _Reached:
        """Call `follow` with each value of a new name, or once with that name unknown."""
        known = self._known
        cases = self._cases
        values = self._list_values(binder.domain, known, cases)
        if values is None:
            return follow()

        reached: _Reached = set()
        for value in values:
            self._known = {**known, binder.name: value}
            self._cases = cases // len(values)
            reached |= follow()
        self._known = known
        self._cases = cases
        return reached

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
