"""Loops of a punctual thread that never wait. Such a loop stops time, so properties would hold vacuously.

Example: `loop { n := 1 - n }` never lets a tick occur, and `loop { sleep n }` does not while `n` is 0.

The two analyses err in opposite directions. `find_certain` finds loops like the first, which are
rejected. `find_possible` keeps every cycle unless it has a wait of positive length or uses up a `for`.
The search then decides whether a run can follow it forever (see `standstill.py`).
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, permutations
from typing import TypeAlias

from dsmc.base.scc import find_components
from dsmc.frontend.lower.analyses.inspection import find_synchronous_kinds
from dsmc.frontend.lower.analyses.routines import Sending, list_kinds
from dsmc.frontend.lower.flow.graph import Edge, Graph
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.names import NETWORK
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Pace, Purpose

#: Some of the steps from each point.
_Steps: TypeAlias = dict[int, list[Edge]]


class Spins:
    """Analyses the cycles of one thread. `urgent` has the steps that time waits for."""

    def __init__(self, graph: Graph, urgent: _Steps, program: Program) -> None:
        self._graph = graph
        self._urgent = urgent
        self._functions = program.functions_by_name
        self._synchronous = find_synchronous_kinds(program)
        self._timers = {name for name in graph.stored if graph.hidden.get(name) is Purpose.TIMER}

    def find_possible(self) -> dict[tuple[int, Edge], Pace]:
        """Return the pace of each step, with its point, on a cycle that may take no time.

        A thread without such a cycle cannot stop time.
        """
        steps = {
            point: [e for e in self._list_instant(point) if not self._must_wait_after(e)]
            for point in self._urgent
        }
        paces: dict[tuple[int, Edge], Pace] = {}
        pending = list(_list_cycles(steps))
        while pending:
            cycle = pending.pop()
            without_iterations = self._drop_iterations(cycle)
            if without_iterations != cycle:
                pending += _list_cycles(without_iterations)
                continue
            urgent = [
                (p, edge) for p in sorted(cycle) for edge in cycle[p] if edge in self._urgent[p]
            ]
            if not urgent:
                continue

            # One step begins a round. The cycles that avoid it need such a step too.
            paces |= dict.fromkeys(urgent, Pace.MAY_SPIN)
            point, first = urgent[0]
            paces[point, first] = Pace.BEGINS_ROUND
            others = [edge for edge in cycle[point] if edge != first]
            pending += _list_cycles(cycle | {point: others})
        return paces

    def _drop_iterations(self, cycle: _Steps) -> _Steps:
        """Remove the steps that take the next element of a `for` that the cycle does not start again."""
        advanced: set[str] = set()
        started: set[str] = set()
        for edge in chain.from_iterable(cycle.values()):
            for name, value in edge.sets:
                if self._graph.hidden.get(name) is not Purpose.LOOP:
                    continue
                if name in x.free_names(value):
                    advanced.add(name)
                else:
                    started.add(name)
        finite = advanced - started

        def may_repeat(edge: Edge) -> bool:
            return bool(edge.exits) or finite.isdisjoint(name for name, _ in edge.sets)

        return {point: list(filter(may_repeat, edges)) for point, edges in cycle.items()}

    def _list_instant(self, point: int) -> list[Edge]:
        """Return the steps that time waits for, and the receipts that are part of a sender's step."""
        receipts = [e for e in self._graph.edges(point) if e.receives in self._synchronous]
        return self._urgent[point] + receipts

    def _must_wait_after(self, edge: Edge) -> bool:
        """Does the step start a wait that nothing can end within the same instant?"""
        if edge.exits or not self._takes_time(edge, certainly=True):
            return False
        return all(map(self._waits_for_time, self._list_instant(edge.target)))

    def find_certain(self) -> Edge | None:
        """Return a step of a cycle that the thread, once it has gone round, cannot leave by itself."""

        def is_instant(edge: Edge) -> bool:
            return not self._takes_time(edge, certainly=False) and not _is_off(edge)

        steps = {point: list(filter(is_instant, edges)) for point, edges in self._urgent.items()}
        pending = list(_list_cycles(steps))
        while pending:
            cycle = pending.pop()
            tested = self._list_tested(cycle)
            kept = {
                point: [e for e in edges if self._is_stuck(e, point, edges, tested)]
                for point, edges in cycle.items()
            }
            if kept == cycle:
                return cycle[min(cycle)][0]
            pending += _list_cycles(kept)
        return None

    def _takes_time(self, edge: Edge, *, certainly: bool) -> bool:
        """Does the step start timers of which none is 0: `certainly`, or at least in some states?"""
        started = [(timer, duration) for timer, duration in edge.sets if timer in self._timers]
        if not started:
            return False
        if certainly:
            return all(_is_positive(duration) for _, duration in started)
        return all(self._graph.stored.get(timer) != t.Int(0, 0) for timer, _ in started)

    def _list_tested(self, cycle: _Steps) -> set[str]:
        """Return the variables and locals that decide whether the thread stays in the cycle."""
        tests: list[x.Expr] = []
        bindings: list[s.Let] = []
        for edges in cycle.values():
            for edge in edges:
                # A test decides nothing if both of its outcomes stay in the cycle.
                forks = {part for other in edges for part in _list_opposed(edge, other)}
                tests += (part for part in x.conjuncts(edge.guard) if part not in forks)
                code = list(s.walk(edge.body))
                if edge.exits or any(isinstance(st, s.Require | s.Pick) for st in code):
                    tests += s.all_exprs(edge.body)
                bindings += (st for st in code if isinstance(st, s.Let))

        # Follow each tested local back to what its `let` reads.
        tested: set[str] = set()
        while tests:
            names = set(looked_at(tests, self._functions)).union(*map(x.free_names, tests))
            tests = [let.value for let in bindings if let.name in names - tested]
            tested |= names
        return tested

    def _is_stuck(self, edge: Edge, point: int, staying: list[Edge], tested: set[str]) -> bool:
        """Does the step change nothing that is tested, and has the thread no way out in its place?"""
        code = list(s.walk(edge.body))
        bound = {st.name for st in code if isinstance(st, s.Let)}
        changed = {name for name, _ in edge.sets} - bound - self._timers
        changed |= {st.name for st in code if isinstance(st, s.SetLocal | s.Pick)}
        sent = [k for st in code if isinstance(st, Sending) for k in list_kinds(st.message)]
        changed |= s.assigned(edge.body)
        if sent:
            changed.add(NETWORK)

        if changed & tested or self._synchronous.intersection(sent) or self._waits_for_time(edge):
            return False
        if edge.exits and any(isinstance(st, s.Choose) for st in code):
            return False
        ways_out = (other for other in self._urgent[point] if other not in staying)
        return all(_list_opposed(edge, other) or self._waits_for_time(other) for other in ways_out)

    def _waits_for_time(self, edge: Edge) -> bool:
        timers = x.free_names(edge.guard) & self._timers
        return any(self._graph.stored[name] != t.Int(0, 0) for name in timers)


def _is_off(edge: Edge) -> bool:
    return simplify(edge.guard) == x.FALSE


def _is_positive(duration: x.Expr) -> bool:
    known = simplify(duration)
    assert isinstance(duration.type, t.Int)
    if isinstance(known, x.Lit):
        return known != x.Lit(0, known.type)
    return duration.type.low > 0


def _list_opposed(edge: Edge, other: Edge) -> list[x.Expr]:
    """Return the conjuncts of two guards by which one requires a condition, and the other its negation."""
    opposed: list[x.Expr] = []
    for first, second in permutations((x.conjuncts(edge.guard), x.conjuncts(other.guard))):
        for part in first:
            match part:
                case x.Apply(Op.NOT, (condition,)) if set(x.conjuncts(condition)) <= set(second):
                    opposed += (part, *x.conjuncts(condition))
    return opposed


def _list_cycles(steps: _Steps) -> Iterator[_Steps]:
    """Yield each strongly connected component that has a cycle, with the steps inside it."""

    def list_successors(point: int) -> list[int]:
        return [target for edge in steps[point] for target in edge.targets if target in steps]

    for points in find_components(steps, list_successors):
        members = set(points)
        inside = {}
        for point in points:
            inside[point] = [edge for edge in steps[point] if not members.isdisjoint(edge.targets)]
        if any(inside.values()):
            yield inside
