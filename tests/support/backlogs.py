"""Decides temporal properties under unbounded channels by brute force, with the oracle's interpreter.

It shares neither the abstraction nor the search for fair cycles with dsmc. Two finite graphs bracket
the real runs:

* `build_upper` has them all. A message stands for one or more copies, so a step that takes it may leave
  it there. A cycle counts only if each message whose count falls on it also rises on it. A channel whose
  messages never pile up may stay `exact`.
* `build_lower` has only real runs. It counts copies, and never takes a message that has piled up.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from itertools import product
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.base.scc import find_components
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.channels import is_merge
from dsmc.ir.traversal import map_blocks
from tests.support.common import TooLarge
from tests.support.oracle import Now, Oracle

#: The upper graph runs each step with this many copies, to tell taking one from dropping them all.
_PLENTY = 6
#: In the lower and the counted graph, this many copies stand for at least as many.
PILE = 3


class Edge(NamedTuple):
    source: int
    target: int
    constraint: tuple | None = None
    falls: frozenset = frozenset()
    rises: frozenset = frozenset()


@dataclass
class Graph:
    """`edges` and `enabled` have an entry for each state that was expanded."""

    oracle: Oracle
    states: list = field(default_factory=list)
    initial: set = field(default_factory=set)
    edges: list = field(default_factory=list)
    enabled: list = field(default_factory=list)
    strong: set = field(default_factory=set)

    def select(self, condition):
        """Return the expanded states in which a condition holds."""
        points = (Now(self.oracle.thaw(state), {}) for state in self.states[: len(self.edges)])
        return {n for n, point in enumerate(points) if self.oracle.value(condition, point)}


def applies(system):
    """Return whether all channels are unordered, and only deliveries depend on their contents."""
    has_bags = all(isinstance(system.variable(name).type, t.Bag) for name in system.channels)
    return has_bags and not system.watched and system.within == x.TRUE


def build_upper(system, limit, exact=frozenset()):
    """Return a graph with a fair run for each real one. Raises `TooLarge`.

    It counts the copies in the `exact` channels, which are given by their positions in a state.
    """

    def list_counts(bag, before, after):
        if bag in exact:
            if after >= _PLENTY:
                raise TooLarge
            return (after,)
        if after == before - 1:
            return (0, _PLENTY)
        return (_PLENTY if after else 0,)

    graph = _explore(system, limit, list_counts)
    if len(graph.edges) < len(graph.states):
        raise TooLarge
    return graph


def build_lower(system, limit):
    """Return a graph whose fair runs are real. It expands at most `limit` states."""

    def list_counts(_bag, before, after):
        return () if before == PILE > after else (min(after, PILE),)

    return _explore(system, limit, list_counts)


def build_counted(system, limit):
    """Return the lower graph, with the steps that take from a pile. These may leave a pile or not."""

    def list_counts(_bag, before, after):
        return (after, PILE) if before == PILE == after + 1 else (min(after, PILE),)

    return _explore(system, limit, list_counts)


def list_bounded(lower):
    """Return the positions of the channels in which no message has piled up, in a lower graph."""
    system = lower.oracle.system
    bags = {n for n, variable in enumerate(system.variables) if variable.name in system.channels}
    for state in lower.states:
        bags = {bag for bag in bags if max(Counter(state[bag]).values(), default=0) < PILE}
    return frozenset(bags)


def _unmerge(block):
    """Let each send add a copy, which under an unlimited `duplicate` it otherwise does not."""
    statements = []
    for statement in block:
        if isinstance(statement, s.If) and any(map(is_merge, statement.then)):
            statements += statement.orelse
        else:
            statements.append(map_blocks(statement, _unmerge))
    return tuple(statements)


def _explore(system, limit, list_counts):
    """`list_counts(bag, before, after)` gives the counts to store when a step changes that of a message."""
    actions = tuple(replace(action, body=_unmerge(action.body)) for action in system.actions)
    graph = Graph(Oracle(replace(system, actions=actions, init=_unmerge(system.init))))
    bags = [n for n, variable in enumerate(system.variables) if variable.name in system.channels]
    numbers = {}

    def count_messages(state):
        return Counter((bag, message) for bag in bags for message in state[bag])

    def add_states(target, before):
        after = count_messages(target)
        messages = sorted(before | after)
        choices = (list_counts(bag, before[bag, m], after[bag, m]) for bag, m in messages)
        for counts in product(*choices):
            values = [() if n in bags else value for n, value in enumerate(target)]
            for (bag, message), count in zip(messages, counts, strict=True):
                values[bag] += (message,) * count
            state = tuple(values)
            if state not in numbers:
                numbers[state] = len(graph.states)
                graph.states.append(state)
            yield numbers[state]

    for state in graph.oracle.initial():
        graph.initial.update(add_states(state, Counter()))

    for number, state in enumerate(graph.states):
        if number == limit:
            break
        before = count_messages(state)
        edges = {Edge(number, number)}  # a run may stutter
        enabled = set()
        for constraint, target in _list_steps(graph, state):
            after = count_messages(target)
            # A crash may drop all copies and send a new one, which is no reason to rule a cycle out.
            falls = frozenset(m for m in before if after[m] == before[m] - 1)
            rises = frozenset(m for m in after if after[m] != before[m]) - falls
            enabled.add(constraint)
            for successor in add_states(target, before):
                edges.add(Edge(number, successor, constraint, falls, rises))
        graph.edges.append(edges)
        graph.enabled.append(enabled - {None})
    return graph


def _list_steps(graph, state):
    """Yield the fairness constraint and the target of each step that changes a state."""
    oracle = graph.oracle
    for action in oracle.system.actions:
        for instance in oracle.instances(action, Now(oracle.thaw(state), {})):
            constraint = None
            if action.fairness is not y.Fairness.NONE:
                keys = (instance.names[name] for name in action.key)
                constraint = (action.owed or action.name, *keys)
            if action.fairness is y.Fairness.STRONG:
                graph.strong.add(constraint)
            for end in oracle.run(action.body, instance):
                if (target := oracle.freeze(end.state)) != state:
                    yield constraint, target


def is_violated(graph, formula):
    """Return whether a fair run violates a formula, which must have a form that `lassos.knows`."""
    everywhere = graph.select(x.TRUE)
    match formula:
        case f.Both(left, right):
            return is_violated(graph, left) or is_violated(graph, right)
        case f.Eventually(f.Always(f.Now(goal))):
            return _has_fair_cycle(graph, everywhere, through=everywhere - graph.select(goal))
        case f.Eventually(f.Now(goal)):
            starts = graph.initial
        case f.Always(f.Eventually(f.Now(goal))):
            starts = everywhere
        case f.Always(f.Either(f.Not(f.Now(trigger)), f.Eventually(f.Now(goal)))):
            starts = graph.select(trigger)
        case _:
            raise AssertionError(formula)

    waiting = everywhere - graph.select(goal)
    reached = set()
    frontier = starts & waiting
    while frontier:
        reached |= frontier
        frontier = {edge.target for n in frontier for edge in graph.edges[n]} & (waiting - reached)
    return _has_fair_cycle(graph, reached, through=reached)


def _has_fair_cycle(graph, states, through):
    """Return whether a fair run can stay among some states, and visit one of `through` forever."""
    pending = _split([edge for state in states for edge in graph.edges[state]])
    while pending:
        edges = pending.pop()
        members = {edge.source for edge in edges}
        taken = {edge.constraint for edge in edges}
        always_enabled = set.intersection(*(graph.enabled[state] for state in members))
        if always_enabled - taken or members.isdisjoint(through):
            continue

        sent = set().union(*(edge.rises for edge in edges))
        starved = graph.strong - taken
        repeatable = [
            edge
            for edge in edges
            if edge.falls <= sent and starved.isdisjoint(graph.enabled[edge.source])
        ]
        if len(repeatable) == len(edges):
            return True
        pending += _split(repeatable)
    return False


def _split(edges):
    """Return the edges within each strongly connected component that has some."""
    successors = {}
    for edge in edges:
        successors.setdefault(edge.source, []).append(edge.target)
    components = find_components(successors, lambda state: successors.get(state, ()))
    numbers = {state: n for n, component in enumerate(components) for state in component}

    inner = {}
    for edge in edges:
        if numbers[edge.source] == numbers.get(edge.target):
            inner.setdefault(numbers[edge.source], []).append(edge)
    return list(inner.values())
