"""Fairness, lassos and automata on graphs of numbers that are drawn at random."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dsmc.base.scc import find_components
from dsmc.engine.liveness.buchi import build_automaton
from dsmc.engine.liveness.check import Product, find_violation
from dsmc.engine.liveness.lasso import Lasso
from dsmc.engine.liveness.ltl import ALWAYS_SET, holds_on_lasso, may_be, negate
from dsmc.engine.liveness.patterns import match_pattern
from dsmc.engine.liveness.state_graph import UNFAIR, Graph
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.expr import Lit
from dsmc.ir.system import Temporal
from dsmc.search.temporal.python_graph import PythonGraph
from tests.support import lassos
from tests.support.lassos import Slow, Word

Edges = dict[int, list[tuple[int, int]]]
P, Q = (f.Now(Lit(n, t.Int(0, 1))) for n in (0, 1))
SHAPES = (
    f.Eventually(Q),
    f.Always(f.Eventually(Q)),
    f.Eventually(f.Always(Q)),
    f.leads_to(P, Q),
)

#: What assumes that something is so in the end.
ASSUMING = (
    f.implies(f.Always(f.Eventually(P)), f.Always(f.Eventually(Q))),
    f.implies(f.Eventually(f.Always(P)), f.Always(f.Eventually(Q))),
    f.implies(f.Always(f.Eventually(P)), f.Eventually(f.Always(Q))),
)


class Drawn(Slow):
    """A graph of numbers: condition n is true where the facts say so."""

    facts: list[tuple[bool, bool]]

    def true(self, e: Any, state: int, *, undefined: bool) -> bool:
        return self.facts[state][e.value]


def graph_of(edges: Edges, strong: list[bool], facts: list[tuple[bool, bool]]) -> Graph:
    first, targets, labels = [0], [], []
    for state in range(len(facts)):
        for target, label in edges.get(state, []):
            targets.append(target)
            labels.append(label)
        first.append(len(targets))
    bits = [
        ALWAYS_SET | sum(may_be(n, value) for n, value in enumerate(values)) for values in facts
    ]
    return Graph([0], first, targets, labels, strong, bits)


def slow_of(graph: Graph, facts: list[tuple[bool, bool]]) -> Drawn:
    edges = {
        (s, target, None if label == UNFAIR else (label,))
        for s in range(graph.size)
        for target, label in graph.list_edges(s)
    }
    strong = {(n,) for n, is_strong in enumerate(graph.strong) if is_strong}
    used = {e[2] for e in edges}
    possible = [{e[2] for e in edges if e[0] == s and e[2]} for s in range(graph.size)]
    states = [(s,) for s in range(graph.size)]
    found = Drawn([0], states, edges, strong & used, None, possible)  # type: ignore[arg-type]
    found.facts = facts
    reached = lassos._backwards({0}, [(b, a, w) for a, b, w in edges])  # from the start on
    found.edges = {e for e in edges if e[0] in reached}
    return found


@st.composite
def drawn(draw: st.DrawFn) -> tuple[Edges, list[bool], list[tuple[bool, bool]]]:
    size, owed = draw(st.integers(1, 5)), draw(st.integers(0, 3))
    states = st.integers(0, size - 1)
    steps = draw(st.lists(st.tuples(states, states, st.integers(UNFAIR, owed - 1)), max_size=10))
    edges: Edges = {}
    for source, target, label in dict.fromkeys(steps):
        if source != target:
            edges.setdefault(source, []).append((target, label))
    facts = draw(st.lists(st.tuples(st.booleans(), st.booleans()), min_size=size, max_size=size))
    return edges, draw(st.lists(st.booleans(), min_size=owed, max_size=owed)), facts


def decide(graph, negated):
    return find_violation(PythonGraph(graph), negated)


def word_of(lasso: Lasso) -> Word:
    nodes = [*lasso.stem.nodes, *lasso.cycle.nodes[1:-1]]
    labels = [*lasso.stem.labels, *(lasso.cycle.labels or [UNFAIR])]
    return Word(
        nodes, len(lasso.stem.labels), [None if label == UNFAIR else (label,) for label in labels]
    )


def assert_breaks(slow: Slow, lasso: Lasso, formula: f.Formula) -> None:
    word = word_of(lasso)
    assert lassos.is_run(slow, word)
    assert lassos.is_fair(slow, word)
    assert not lassos.holds(slow, word, formula)


@given(drawn())
def test_shapes(made: tuple[Edges, list[bool], list[tuple[bool, bool]]]) -> None:
    """As brute force, by subsets and by fixpoints."""
    edges, strong, facts = made
    graph = graph_of(edges, strong, facts)
    slow = slow_of(graph, facts)
    reached = {0} | {e[1] for e in slow.edges}
    for formula in SHAPES:
        found = decide(graph, negate(formula, number))
        assert not found.is_open
        prop = Temporal("p", "", formula)
        kept = only(slow, reached)
        assert lassos.violated(kept, prop) == (found.lasso is not None)
        assert lassos.violated(kept, prop, by_hand=True) == (found.lasso is not None)
        if found.lasso is not None:
            assert_breaks(slow, found.lasso, formula)


def only(slow: Drawn, reached: set[int]) -> Drawn:
    """The part that is reached, with numbers of its own."""
    new = {state: n for n, state in enumerate(sorted(reached))}
    edges = {(new[a], new[b], w) for a, b, w in slow.edges}
    possible = [slow.possible[s] for s in sorted(reached)]
    states = [slow.states[s] for s in sorted(reached)]
    found = Drawn([0], states, edges, slow.strong, None, possible)  # type: ignore[arg-type]
    found.facts = [slow.facts[s] for s in sorted(reached)]
    return found


def number(e: Any) -> int:
    return int(e.value)


@given(drawn())
def test_automata_decide_as_shapes_do(
    made: tuple[Edges, list[bool], list[tuple[bool, bool]]],
) -> None:
    edges, strong, facts = made
    graph = graph_of(edges, strong, facts)
    for formula in (*SHAPES, *ASSUMING):
        normal = negate(formula, number)
        assert match_pattern(normal) is not None
        found = Product(graph, build_automaton(normal)).find_accepting_cycle().lasso
        assert (found is None) == (decide(graph, normal).lasso is None)


def test_who_waits_for_an_automaton_can_end_it() -> None:
    """It may be larger than anybody has time for."""

    def tick() -> None:
        raise TimeoutError

    with pytest.raises(TimeoutError):
        build_automaton(negate(SHAPES[0], number), tick)


@given(drawn(), st.data())
def test_what_is_not_known_is_not_believed(
    made: tuple[Edges, list[bool], list[tuple[bool, bool]]], data: st.DataObject
) -> None:
    """What is decided while some states are not expanded stays so, whatever follows there."""
    edges, strong, facts = made
    whole = graph_of(edges, strong, facts)
    cut = data.draw(st.sets(st.integers(0, len(facts) - 1), min_size=1))
    less = graph_of({s: steps for s, steps in edges.items() if s not in cut}, strong, facts)
    part = Graph(
        less.initial, less.first, less.targets, less.labels, strong, less.facts, frozenset(cut)
    )
    for formula in (*SHAPES, f.Until(P, Q), f.Always(f.Either(P, f.Next(Q)))):
        known, truth = (decide(g, negate(formula, number)) for g in (part, whole))
        if known.lasso is not None:
            assert_breaks(slow_of(whole, facts), known.lasso, formula)
        elif not known.is_open:
            assert truth.lasso is None


#: Formulas that are no common shape.
OTHERS = (
    f.Until(P, Q), f.Next(f.Next(f.Next(P))), f.Always(f.Either(P, f.Next(Q))),
    f.Always(f.Either(f.Not(P), f.Until(P, Q))),
)  # fmt: skip


@given(drawn(), st.data())
def test_what_a_run_does_is_read_from_it(
    made: tuple[Edges, list[bool], list[tuple[bool, bool]]], data: st.DataObject
) -> None:
    """As brute force does; and lassos that go round sooner still do what breaks the formula."""
    edges, strong, facts = made
    graph = graph_of(edges, strong, facts)
    slow = slow_of(graph, facts)
    states = data.draw(st.lists(st.integers(0, graph.size - 1), min_size=1, max_size=5))
    again = data.draw(st.integers(0, len(states) - 1))
    bits = [graph.facts[state] for state in states]
    for formula in (*SHAPES, *OTHERS):
        word = Word(states, again, [None] * len(states))
        assert holds_on_lasso(negate(formula, number), bits, again) != lassos.holds(
            slow, word, formula
        )
        found = decide(graph, negate(formula, number)).lasso
        if found is not None:
            assert_breaks(slow, found, formula)


@given(drawn())
def test_components(made: tuple[Edges, list[bool], list[tuple[bool, bool]]]) -> None:
    """Two nodes are in one component if each is reached from the other."""
    edges, _, facts = made
    nodes = range(len(facts))
    plain = [(s, target, None) for s, steps in edges.items() for target, _ in steps]
    found = list(find_components(nodes, lambda n: [target for target, _ in edges.get(n, [])]))
    assert sorted(n for component in found for n in component) == list(nodes)
    place = {n: i for i, component in enumerate(found) for n in component}
    reaches = {n: lassos._backwards({n}, plain) for n in nodes}  # who reaches n
    for a in nodes:
        for b in nodes:
            together = a in reaches[b] and b in reaches[a]
            assert (place[a] == place[b]) == together


def test_the_first_component_needs_only_a_part_of_the_graph() -> None:
    """The graph is infinite, and its first branch ends in a cycle."""
    cycle = {"a": "b", "b": "a"}
    components = find_components([""], lambda node: cycle.get(node, ["a", node + "x"]))
    assert next(components) == ["b", "a"]


def test_many_obligations_copy_no_state() -> None:
    """Forty processes that must each go round: one component, looked at once."""
    size = 40
    edges = {s: [((s + 1) % size, s)] for s in range(size)}
    graph = graph_of(edges, [False] * size, [(False, False)] * size)
    found = decide(graph, negate(f.Eventually(Q), number)).lasso
    assert found is not None
    assert found.length == size


def test_strong_obligations_are_left_out_one_after_the_other() -> None:
    """Two rings that touch: the way out of one is missed, then the way into it, then to go on."""
    edges = {0: [(1, 0), (2, 1)], 1: [(0, 3)], 2: [(0, 3), (3, 2)]}
    facts = [(False, False)] * 3 + [(False, True)]
    all_strong = graph_of(edges, [True] * 4, facts)
    assert decide(all_strong, negate(f.Eventually(Q), number)).lasso is None
    way_out_weak = graph_of(edges, [True, True, False, True], facts)
    assert decide(way_out_weak, negate(f.Eventually(Q), number)).lasso is not None
