"""Translates between constraints and the zones of `runtime/symbolic/zones.h`.

A *zone* is a difference-bound matrix: `bounds[i][j]` is the largest value of node `i` minus node `j`.
Node 0 is the number zero, and node `n + 1` is the unknown `n`. For example, `2 <= a <= 9` has
`bounds[1][0] = 9` and `bounds[0][1] = -2`.

The words of a zone are its number of nodes, the rows of its matrix, and a *link* for each node but the
first. The node's term is its distance from the node that the link names (`runtime/symbolic/term_trees.h`).

The translation is exact, provided that:

1. a bound is left out of a condition only if the others imply it (`_list_bounds`);
2. the unknowns of moved nodes keep their meaning (`read_moved_zone`);
3. only terms and constraints that a zone can express become one (`_is_node_plus_constant`,
   `_is_difference_bound`);
4. every bound of a written zone is the tightest possible (`_tighten`);
5. a written zone is within the limits of C (`write_zone`).
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence

from dsmc.backends.symbolic.paths import Choice, Condition
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    DIFFERENT,
    EQUAL,
    Constraint,
    Linear,
    collect_intervals,
    constrain,
    list_unknowns,
    name_unknown,
)
from dsmc.smt.linear.differences import is_difference

#: The most nodes of a zone, and the bound on their values, as in C.
_MOST_NODES = 32
_LARGEST = 1 << 59
#: A difference takes three words: two nodes and a constant.
_DIFFERENCE_WORDS = 3


def make_difference(plus: int, minus: int, offset: int, skipped: int = 0) -> Linear:
    """Return the term for node `plus` minus node `minus`, plus a constant.

    The unknowns of the nodes are numbered from `skipped` on. See `read_moved_zone`.
    """
    difference = _make_node_term(plus, skipped).plus(_make_node_term(minus, skipped), -1)
    return Linear(difference.form, offset)


def _make_node_term(node: int, skipped: int) -> Linear:
    """Return zero for node 0, and the unknown of any other node."""
    return name_unknown(skipped + node - 1) if node else Linear(())


# ---------------------------------------------------------------- reading


def count_zone_words(words: Sequence[int]) -> int:
    """Return the length of the zone with which some words begin."""
    nodes = words[0]
    links = nodes - 1
    return 1 + nodes * nodes + links


def _read_matrix(words: Sequence[int]) -> list[Sequence[int]]:
    """Return the rows of a zone's matrix, which follow its number of nodes."""
    nodes = words[0]
    row_starts = range(1, 1 + nodes * nodes, nodes)
    return [words[start : start + nodes] for start in row_starts]


def _read_links(words: Sequence[int]) -> Sequence[int]:
    """Return the links of a zone, which follow its matrix."""
    nodes = words[0]
    return words[1 + nodes * nodes :]


def has_links(words: Sequence[int]) -> bool:
    """Return whether some term of a zone is not simply the value of its node."""
    return any(_read_links(words))


def read_zone(words: Sequence[int]) -> tuple[Condition, tuple[Linear, ...]]:
    """Return the condition of a zone, and the term of each node but the first."""
    bounds = _read_matrix(words)
    terms = []
    for node, link in enumerate(_read_links(words), start=1):
        # A term is its node minus the parent, or the opposite if the link is reversed.
        parent, is_reversed = divmod(link, 2)
        plus = parent if is_reversed else node
        minus = node if is_reversed else parent

        high = bounds[plus][minus]
        low = -bounds[minus][plus]
        is_constant = low == high
        terms.append(Linear((), low) if is_constant else make_difference(plus, minus, 0))
    return _make_condition(bounds, skipped=0), tuple(terms)


def read_moved_zone(words: Sequence[int], moved: Sequence[int]) -> Condition:
    """Return the condition of a path along which C has moved the nodes of the state's zone.

    The first unknowns of a path must still be those of its state, or the two could not be compared. So the
    nodes get later unknowns, and `moved` gives each original unknown as a difference of nodes.

    Example: the state has the one unknown `a`, and `moved` is `(1, 2, 0)`. Nodes 1 and 2 get new unknowns
    `b` and `c`, and the condition gains `a = b - c + 0`.
    """
    skipped = len(moved) // _DIFFERENCE_WORDS
    condition = _make_condition(_read_matrix(words), skipped)
    for unknown in range(skipped):
        start = _DIFFERENCE_WORDS * unknown
        plus, minus, offset = moved[start : start + _DIFFERENCE_WORDS]
        value = make_difference(plus, minus, offset, skipped)
        equation = constrain(value.plus(name_unknown(unknown), -1), EQUAL)
        assert isinstance(equation, Constraint)
        condition = condition.extend(equation)
    return condition


def _make_condition(bounds: Sequence[Sequence[int]], skipped: int) -> Condition:
    """Return the condition that a matrix stands for, with unknowns numbered from `skipped` on."""
    # Going through intervals turns two equal bounds into one equation.
    constraints: list[Constraint] = []
    for form, interval in collect_intervals(_list_bounds(bounds, skipped)).items():
        constraints += interval.list_constraints(form)

    # C does not record where a node has come from, so each counts as a choice from its range.
    choices = []
    for node in range(1, len(bounds)):
        low = Linear((), -bounds[0][node])
        high = Linear((), bounds[node][0])
        choices.append(Choice(skipped + node - 1, low, high))
    return Condition(tuple(constraints), fresh=skipped + len(choices), origins=tuple(choices))


def _list_bounds(bounds: Sequence[Sequence[int]], skipped: int) -> Iterator[Constraint]:
    """Yield the range of each node, and the bounds on differences that those ranges do not imply."""
    nodes = range(1, len(bounds))
    for node in nodes:
        form = _make_node_term(node, skipped).form
        yield Constraint(form, AT_MOST, bounds[node][0])
        yield Constraint(form, AT_LEAST, -bounds[0][node])

    # The lower node is the positive one, because a form must begin with a positive coefficient.
    for plus, minus in itertools.combinations(nodes, 2):
        form = make_difference(plus, minus, 0, skipped).form
        if _is_tighter_than_ranges(bounds, plus, minus):
            yield Constraint(form, AT_MOST, bounds[plus][minus])
        if _is_tighter_than_ranges(bounds, minus, plus):
            yield Constraint(form, AT_LEAST, -bounds[minus][plus])


def _is_tighter_than_ranges(bounds: Sequence[Sequence[int]], plus: int, minus: int) -> bool:
    """Return whether the upper bound on `plus - minus` says more than the ranges of the two nodes.

    The ranges alone allow the highest `plus` minus the lowest `minus`. Row 0 has the lowest values
    negated.
    """
    return bounds[plus][minus] < bounds[plus][0] + bounds[0][minus]


# ---------------------------------------------------------------- writing


def write_zone(terms: Sequence[Linear], constraints: Sequence[Constraint]) -> list[int] | None:
    """Return the words of a zone with exactly the values of some terms, or None if none is apparent."""
    if len(terms) >= _MOST_NODES:
        return None
    if not all(map(_is_node_plus_constant, terms)):
        return None
    if not all(map(_is_difference_bound, constraints)):
        return None

    # First build a matrix whose nodes are the unknowns.
    unknowns = sorted(list_unknowns(constraints))
    node_of = {unknown: node for node, unknown in enumerate(unknowns, start=1)}
    bounds = _build_matrix(constraints, node_of)
    _tighten(bounds)

    matrix = _bound_terms(terms, bounds, node_of)
    # This also rejects a term without a bound, whose entry is infinite.
    if any(abs(bound) >= _LARGEST for bound in matrix):
        return None
    links = [0] * len(terms)  # each term is simply its node
    return [1 + len(terms), *map(int, matrix), *links]


def _is_node_plus_constant(term: Linear) -> bool:
    """Return whether a term is a constant, or one unknown plus a constant."""
    return len(term.form) <= 1 and is_difference(term.form)


def _is_difference_bound(constraint: Constraint) -> bool:
    """Return whether a constraint bounds or fixes one unknown, or the difference of two."""
    return is_difference(constraint.form) and constraint.relation is not DIFFERENT


def _build_matrix(
    constraints: Sequence[Constraint], node_of: Mapping[int, int]
) -> list[list[float]]:
    """Return the matrix of the bounds that some constraints state, given the node of each unknown."""
    size = 1 + len(node_of)
    bounds = [[math.inf] * size for _ in range(size)]
    for node in range(size):
        bounds[node][node] = 0

    for form, interval in collect_intervals(constraints).items():
        # Each form is `a - b`, or a single `a`, which is its difference from node 0.
        nodes = [node_of[unknown] for unknown, _ in form]
        plus = nodes[0]
        minus = nodes[1] if len(nodes) > 1 else 0
        bounds[plus][minus] = interval.high
        bounds[minus][plus] = -interval.low
    return bounds


def _tighten(bounds: list[list[float]]) -> None:
    """Lower each bound to the tightest that the others imply, by the Floyd-Warshall algorithm."""
    nodes = range(len(bounds))
    for via in nodes:
        for start in nodes:
            to_via = bounds[start][via]
            if to_via != math.inf:
                columns = zip(bounds[start], bounds[via], strict=True)
                bounds[start] = [min(direct, to_via + from_via) for direct, from_via in columns]


def _bound_terms(
    terms: Sequence[Linear], bounds: Sequence[Sequence[float]], node_of: Mapping[int, int]
) -> list[float]:
    """Return the flattened matrix whose nodes are zero and the terms, given a tight one of the unknowns.

    Leaving an unknown out of a tight matrix projects it out exactly.
    """
    # Write zero, and then each term, as a node of `bounds` plus a constant.
    nodes_and_offsets = [(0, 0)]
    for term in terms:
        if term.form:
            ((unknown, _),) = term.form
            nodes_and_offsets.append((node_of[unknown], term.offset))
        else:
            nodes_and_offsets.append((0, term.offset))

    # If `a - b <= 5`, then `(a + 3) - (b + 1) <= 5 + 3 - 1`.
    matrix: list[float] = []
    for plus, plus_offset in nodes_and_offsets:
        row = bounds[plus]
        matrix += [row[minus] + plus_offset - offset for minus, offset in nodes_and_offsets]
    return matrix
