"""Decides which tests with an evident outcome need a step, because that step commits their thread.

Example: in `either { if x == x { await c } } or { … }`, the thread may take the first branch and then wait
forever. Without the step of the test, it could take that branch only once `c` is true.

The same goes for the first step of a task, such as a timeout without a guard. A committing test is left
out only if no property could tell, which needs all of this:

1. the step after it can always be taken (`_can_always_leave`);
2. `at` tests no label of that step (`_has_tested_label`);
3. that step does not lead back to the `either`. If it changed nothing, fairness would force another branch.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.source import Span
from dsmc.frontend.lower.flow.graph import DONE, Edge, Graph
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import apply
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program

#: The statements that can always run. The blocks inside them are judged by themselves.
_NEVER_BLOCKING = (
    *(s.Assign, s.Let, s.SetLocal, s.Assert, s.Sync, s.Mark, s.Event),
    *(s.If, s.For, s.Choose, s.Scoped, s.Atomic, s.Leave),
)


class Test(NamedTuple):
    """An `if` or `while` of a process. Inlining can give it several copies, which are numbered."""

    span: Span
    copy: int


class Commitments:
    """What the builder of a graph has noted about its evident tests, and about where threads commit."""

    def __init__(self, graph: Graph, program: Program) -> None:
        #: The evident tests that have a step, by their point.
        self.tests: dict[int, Test] = {}
        #: The points of `either`, and that at which a task is idle.
        self.choices: list[int] = []
        self.idle: list[int] = []
        self._graph = graph
        self._program = program

    def find_needed(self) -> set[Test]:
        """Return the tests that must keep their step. Needs: a complete graph in which all have one."""
        # For each test, the points at which a thread can take it as a first step.
        origins = defaultdict[int, set[int]](set)
        for start in map(self._graph.resolve, (*self.choices, *self.idle)):
            for number in self._list_first_tests(start):
                origins[number].add(start)
        return {self.tests[n] for n, starts in origins.items() if self._is_noticed(n, starts)}

    def _list_first_tests(self, number: int) -> Iterator[int]:
        if number in self.tests:
            yield number
        for choice in self._graph.points[number].choices:
            yield from self._list_first_tests(self._graph.resolve(choice.point))

    def _is_noticed(self, test: int, starts: set[int]) -> bool:
        """Could a property tell whether a thread pauses after a test, which it takes from `starts`?"""
        following, passed = self._pass_tests(test)
        if following == DONE or following in starts:
            return False  # the branch has no other step, so it gets one anyway

        if self._graph.points[following].silent:
            return True  # a `match` that takes no step leads to arms that may block
        if any(map(self._has_tested_label, (*passed[1:], following))):
            return True
        edges = self._graph.edges(following)
        is_chosen = not starts.isdisjoint(self.choices)
        ends = (self._pass_tests(target)[0] for edge in edges for target in edge.targets)
        if is_chosen and not starts.isdisjoint(ends):
            return True
        return not self._can_always_leave(edges)

    def _pass_tests(self, number: int) -> tuple[int, list[int]]:
        """Return the point that a thread reaches if evident tests take no step, and the tests on its way."""
        passed: list[int] = []
        while number in self.tests and number not in passed:
            passed.append(number)
            number = self._find_next(number)
        return number, passed

    def _find_next(self, test: int) -> int:
        (edge,) = self._graph.points[test].steps
        _, following = self._graph.pass_emits(edge.target)
        return self._graph.resolve(following)

    def _has_tested_label(self, number: int) -> bool:
        labels = self._graph.points[number].labels
        return any(tested.label in labels for tested in self._program.label_tests)

    def _can_always_leave(self, edges: list[Edge]) -> bool:
        """Is one of the steps from a point always enabled, or one of two with opposite guards?"""
        guards = {edge.guard for edge in edges if self._needs_only_guard(edge)}
        return x.TRUE in guards or any(apply(Op.NOT, guard) in guards for guard in guards)

    def _needs_only_guard(self, edge: Edge) -> bool:
        if edge.receive or edge.fault or edge.may_be_late:
            return False
        return all(map(self._never_blocks, s.walk(edge.body)))

    def _never_blocks(self, statement: s.Statement) -> bool:
        match statement:
            case s.Send() | s.Broadcast():
                networks = (message.network for message in self._program.messages)
                return NetworkKind.SYNCHRONOUS not in networks
        return isinstance(statement, _NEVER_BLOCKING)
