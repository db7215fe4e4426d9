"""Choose an order for each pair of writers so that no cycle is left.

The likelier order of each pair is tried first, and the other where that closes a cycle. Where both do,
Z3, as a Boolean solver, is asked for choices that do not close any of the cycles that were met, near to
those that were made; and so on (lazily, as in SAT modulo acyclicity; MonoSAT has it built in). So few
cycles have to be known: of 10,000 transactions some thousands, where hundreds of thousands are possible.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from dsmc.base.limits import Interrupts
from dsmc.histories.budget import Budget, Exhausted
from dsmc.histories.isolation.acyclic import Acyclic, Pair
from dsmc.histories.isolation.graph import Graph
from dsmc.histories.isolation.polygraph import Choice

Literal = tuple[int, bool]
Clause = frozenset[Literal]
"""Choices that close a cycle together: not all of them are made so."""

Test = Callable[[list[bool]], tuple[list[bool], set[Clause]]]
"""From choices to others near them, and the cycles that were met; none if these close no cycle."""


class Solved:
    """The answer: a choice for each, or the cycles that leave none."""

    def __init__(self, choice: list[bool] | None, cycles: Sequence[Clause] = ()) -> None:
        self.choice = choice
        self.cycles = cycles


def solve(graph: Graph, order: Sequence[int], choices: Sequence[Choice], budget: Budget) -> Solved:
    """Make all choices without a cycle, if that is possible. The order keeps the edges of the graph."""
    return choose(len(choices), _Chosen(Acyclic(graph, order), choices, budget).test, budget)


def choose(count: int, test: Test, budget: Budget) -> Solved:
    """Make so many choices that they pass a test."""
    made: list[bool] | None = [True] * count
    known: list[Clause] = []
    while made is not None:
        made, found = test(made)
        if not found:
            return Solved(made)
        known += sorted(found, key=sorted)
        made = _nearest(made, known, budget)
    return Solved(None, _core(known, budget))


class _Chosen:
    """The choices that are made, as edges of a graph without cycles."""

    def __init__(self, graph: Acyclic, choices: Sequence[Choice], budget: Budget) -> None:
        self._graph = graph
        self._choices = choices
        self._budget = budget
        self._made: list[bool | None] = [None] * len(choices)
        #: Why an edge is there; it may be for several choices.
        self._literals: dict[Pair, list[Literal]] = {}

    def test(self, wanted: list[bool]) -> tuple[list[bool], set[Clause]]:
        """Make choices so, or the other way where only that closes no cycle."""
        changed = [n for n, made in enumerate(self._made) if made is not wanted[n]]
        for number in changed:
            self._take_back(number)
        found = {cycle for number in changed for cycle in self._make(number, wanted[number])}
        if None not in self._made:
            found = set()
        return [w if m is None else m for m, w in zip(self._made, wanted, strict=True)], found

    def _take_back(self, number: int) -> None:
        made, self._made[number] = self._made[number], None
        if made is not None:
            self._remove((number, made), self._pairs(number, forward=made))

    def _make(self, number: int, wanted: bool) -> Iterable[Clause]:
        """Make a choice if it can be; the cycles that it would close."""
        self._budget.spend()
        for made in (wanted, not wanted):
            cycle = self._add((number, made), self._pairs(number, forward=made))
            if cycle is None:
                self._made[number] = made
                return
            yield cycle

    def _pairs(self, number: int, *, forward: bool) -> list[Pair]:
        choice = self._choices[number]
        return [step[:2] for step in (choice.forward if forward else choice.backward)]

    def _add(self, literal: Literal, pairs: Sequence[Pair]) -> Clause | None:
        """Add all edges, or none of them if one closes a cycle."""
        for at, pair in enumerate(pairs):
            way = self._graph.add(*pair)
            if way is not None:
                self._remove(literal, pairs[:at])
                chosen = (self._literals[edge][0] for edge in way if edge in self._literals)
                return frozenset((literal, *chosen))
            self._literals.setdefault(pair, []).append(literal)
        return None

    def _remove(self, literal: Literal, pairs: Sequence[Pair]) -> None:
        for pair in pairs:
            self._graph.remove(*pair)
            self._literals[pair].remove(literal)
            if not self._literals[pair]:
                del self._literals[pair]


# ---------------------------------------------------------------- Z3, imported when it is needed


def _nearest(made: list[bool], clauses: Sequence[Clause], budget: Budget) -> list[bool] | None:
    """Choices that close none of these cycles, or None. Few differ from those that were made.

    A variable is true where one does: what the solver tries first is false.
    """
    import z3

    solver = _make_solver()
    solver.from_string(_text(clauses, lambda n, way: f"c{n}" if way == made[n] else f"(not c{n})"))
    if _check(solver, budget) == z3.unsat:
        return None
    model = solver.model()
    differ = {int(one.name()[1:]) for one in model if z3.is_true(model[one])}
    return [way != (number in differ) for number, way in enumerate(made)]


def _core(clauses: Sequence[Clause], budget: Budget) -> list[Clause]:
    """Few of the clauses, which together leave no choice."""
    import z3

    solver = _make_solver()
    named = "".join(f"(declare-const k{at} Bool)" for at in range(len(clauses)))
    told = _text(clauses, lambda n, way: f"(not c{n})" if way else f"c{n}", "(not k{})")
    solver.from_string(named + told)
    _check(solver, budget, *(z3.Bool(f"k{at}", solver.ctx) for at in range(len(clauses))))
    return [clauses[int(name.decl().name()[1:])] for name in solver.unsat_core()]


def _make_solver() -> Any:
    """Return a solver with a context of its own, because Z3 allows only one thread in a context."""
    import z3

    context = z3.Context()
    z3.Z3_enable_concurrent_dec_ref(context.ref())  # any thread may collect garbage
    solver = z3.SolverFor("QF_FD", ctx=context)
    solver.set("ctrl_c", False)  # Z3 would replace the signal handler of the whole process
    return solver


def _check(solver: Any, budget: Budget, *assumed: Any) -> Any:
    import z3

    budget.spend()
    solver.set("timeout", max(1, int(min(budget.left, 10**6) * 1000)))
    with Interrupts(solver.interrupt):
        answer = solver.check(*assumed)
    if answer == z3.unknown:
        if "interrupt" in solver.reason_unknown():
            raise KeyboardInterrupt
        raise Exhausted("the solver ran out of time or memory")
    return answer


def _text(clauses: Sequence[Clause], other: Callable[[int, bool], str], unless: str = "") -> str:
    """That of each clause one choice is the other way, unless something else is so. It is given as text:
    that is ten times as fast as terms.
    """
    numbers = sorted({number for clause in clauses for number, _ in clause})
    lines = [f"(declare-const c{number} Bool)" for number in numbers]
    for at, clause in enumerate(clauses):
        terms = " ".join(other(*literal) for literal in sorted(clause))
        lines.append(f"(assert (or false {terms} {unless.format(at)}))")
    return "\n".join(lines)
