"""Loops of a punctual thread that never wait. Such a loop stops time, so properties would hold vacuously."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, permutations
from typing import TypeAlias

from dsmc.base.scc import find_components
from dsmc.frontend.lower.flow.graph import Edge, Graph
from dsmc.frontend.lower.routines import Sending, list_kinds
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.names import NETWORK
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Pace, Purpose

#: Some of the steps from each point.
_Steps: TypeAlias = dict[int, list[Edge]]


class Spins:
    """Analyses the cycles of one thread. `urgent` has the steps that time waits for."""

    def __init__(self, graph: Graph, urgent: _Steps, program: Program) -> None:
        self._graph, self._urgent = graph, urgent
        self._functions = {function.name: function for function in program.functions}
        self._synchronous = {
            one.kind.name for one in program.messages if one.network is NetworkKind.SYNCHRONOUS
        }
        self._timers = {name for name in graph.stored if graph.hidden.get(name) is Purpose.TIMER}

    def find_possible(self) -> dict[tuple[int, Edge], Pace]:
        """Return the pace of each step, with its point, on a cycle that may take no time.

        A thread without such a cycle cannot stop time.
        """
        steps = {
            number: [e for e in self._list_instant(number) if not self._must_wait_after(e)]
            for number in self._urgent
        }
        paces: dict[tuple[int, Edge], Pace] = {}
        pending = list(_list_cycles(steps))
        while pending:
            cycle = pending.pop()
            urgent = [(n, e) for n in sorted(cycle) for e in cycle[n] if e in self._urgent[n]]
            if (rest := self._drop_iterations(cycle)) != cycle:
                pending += _list_cycles(rest)
            elif urgent:
                paces |= dict.fromkeys(urgent, Pace.MAY_SPIN)
                number, first = urgent[0]
                paces[number, first] = Pace.BEGINS_ROUND
                pending += _list_cycles(cycle | {number: [e for e in cycle[number] if e != first]})
        return paces

    def _drop_iterations(self, cycle: _Steps) -> _Steps:
        """Remove the steps that take the next element of a `for` that the cycle does not start again."""
        advanced: set[str] = set()
        started: set[str] = set()
        for edge in chain.from_iterable(cycle.values()):
            for name, value in edge.sets:
                if self._graph.hidden.get(name) is Purpose.LOOP:
                    (advanced if name in x.free_names(value) else started).add(name)
        finite = advanced - started
        return {
            number: [e for e in edges if e.exits or finite.isdisjoint(dict(e.sets))]
            for number, edges in cycle.items()
        }

    def _list_instant(self, number: int) -> list[Edge]:
        """Return the steps that time waits for, and the receipts that are part of a sender's step."""
        receipts = [e for e in self._graph.edges(number) if e.receives in self._synchronous]
        return self._urgent[number] + receipts

    def _must_wait_after(self, edge: Edge) -> bool:
        """Does the step start a wait that nothing can end within the same instant?"""
        if edge.exits or not self._takes_time(edge, certainly=True):
            return False
        return all(map(self._waits_for_time, self._list_instant(edge.target)))

    def find_certain(self) -> Edge | None:
        """Return a step of a cycle that the thread, once it has gone round, cannot leave by itself."""
        steps = {
            number: [e for e in edges if not (self._takes_time(e, certainly=False) or _is_off(e))]
            for number, edges in self._urgent.items()
        }
        pending = list(_list_cycles(steps))
        while pending:
            cycle = pending.pop()
            tested = self._list_tested(cycle)
            kept = {
                number: [e for e in edges if self._is_stuck(e, number, edges, tested)]
                for number, edges in cycle.items()
            }
            if kept == cycle:
                return cycle[min(cycle)][0]
            pending += _list_cycles(kept)
        return None

    def _takes_time(self, edge: Edge, *, certainly: bool) -> bool:
        """Does the step start timers of which none is 0: `certainly`, or at least in some states?"""
        durations = [(self._graph.stored.get(n), e) for n, e in edge.sets if n in self._timers]
        if certainly:
            return bool(durations) and all(_is_positive(e) for _, e in durations)
        return bool(durations) and all(of != t.Int(0, 0) for of, _ in durations)

    def _list_tested(self, cycle: _Steps) -> set[str]:
        """Return the variables and locals that decide whether the thread stays in the cycle."""
        tests: list[x.Expr] = []
        bindings: list[s.Let] = []
        for edges in cycle.values():
            for edge in edges:
                forks = {part for other in edges for part in _list_opposed(edge, other)}
                tests += (part for part in x.conjuncts(edge.guard) if part not in forks)
                code = list(s.walk(edge.body))
                if edge.exits or any(isinstance(st, s.Require | s.Pick) for st in code):
                    tests += s.all_exprs(edge.body)
                bindings += (st for st in code if isinstance(st, s.Let))
        tested: set[str] = set()
        while tests:
            found = {
                *looked_at(tests, self._functions),
                *(n for e in tests for n in x.free_names(e)),
            }
            tests = [let.value for let in bindings if let.name in found - tested]
            tested |= found
        return tested

    def _is_stuck(self, edge: Edge, number: int, staying: list[Edge], tested: set[str]) -> bool:
        """Does the step change nothing that is tested, and has the thread no way out in its place?"""
        code = list(s.walk(edge.body))
        bound = {st.name for st in code if isinstance(st, s.Let)}
        changed = {name for name, _ in edge.sets} - bound - self._timers
        changed |= {st.name for st in code if isinstance(st, s.SetLocal | s.Pick)}
        sent = [k for st in code if isinstance(st, Sending) for k in list_kinds(st.message)]
        changed |= s.assigned(edge.body) | ({NETWORK} if sent else set())
        if changed & tested or self._synchronous.intersection(sent) or self._waits_for_time(edge):
            return False
        if edge.exits and any(isinstance(st, s.Choose) for st in code):
            return False
        ways_out = (other for other in self._urgent[number] if other not in staying)
        return all(_list_opposed(edge, other) or self._waits_for_time(other) for other in ways_out)

    def _waits_for_time(self, edge: Edge) -> bool:
        timers = x.free_names(edge.guard) & self._timers
        return any(self._graph.stored[name] != t.Int(0, 0) for name in timers)


def _is_off(edge: Edge) -> bool:
    return simplify(edge.guard) == x.FALSE


def _is_positive(duration: x.Expr) -> bool:
    known = simplify(duration)
    assert isinstance(duration.type, t.Int)
    return known != x.Lit(0, known.type) if isinstance(known, x.Lit) else duration.type.low > 0


def _list_opposed(one: Edge, other: Edge) -> list[x.Expr]:
    """Return the conjuncts of two guards by which one requires a condition, and the other its negation."""
    found: list[x.Expr] = []
    for first, second in permutations((x.conjuncts(one.guard), x.conjuncts(other.guard))):
        for part in first:
            match part:
                case x.Apply(Op.NOT, (condition,)) if set(x.conjuncts(condition)) <= set(second):
                    found += (part, *x.conjuncts(condition))
    return found


def _list_cycles(steps: _Steps) -> Iterator[_Steps]:
    """Yield each strongly connected component that has a cycle, with the steps inside it."""
    for points in find_components(steps, lambda n: [(to, 0) for e in steps[n] for to in e.targets]):
        inside = {n: [e for e in steps[n] if not set(e.targets).isdisjoint(points)] for n in points}
        if any(inside.values()):
            yield inside
