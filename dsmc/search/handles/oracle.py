"""Answers the questions of `runtime/symbolic/oracle.h` with the operations of the symbolic engine.

C refers to terms, conditions and stores by numbers that the oracle gives out. For example, it asks:
"under condition 4, is term 300 at most term 301?" The answer may be: "yes under condition 5, and no under
condition 6." An answer is one 32-bit integer, so a longer one is written to a *table* in memory.

No question mentions the control state, and C remembers each answer. So a few thousand answers can serve
millions of steps. They keep the search exact, provided that:

1. an operation returns every path, with its condition (`Oracle._apply`);
2. a range error or an unsupported operation never passes for a value (`Oracle._number_result`);
3. a projection returns every part (`Oracle._project`);
4. a store counts as covered only if all its values are (`Oracle._covers`);
5. values at rest are found wherever there are some (`Oracle._may_rest`).
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Generic, NamedTuple, TypeVar

from dsmc.backends.handles.interface import LOW, NO_RESULT, SMALL, Operation, Question
from dsmc.backends.symbolic.paths import (
    Choice,
    Condition,
    Explorer,
    Number,
    Path,
    Term,
    UnsupportedError,
    linearise,
)
from dsmc.ir.ops import RangeError
from dsmc.search.handles.memory import Memory, make_signed
from dsmc.search.symbolic.regions import Region, Regions
from dsmc.search.symbolic.rest import exclude_conditions, has_rest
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
from dsmc.smt.linear.solver import LinearSolver

T = TypeVar("T", bound=Hashable)

#: The first word of a store that is no zone. A zone begins with its number of nodes.
_NO_ZONE = 0


class Store(NamedTuple):
    """The terms that the handles of a state name, and the condition on their unknowns."""

    condition: Condition
    terms: tuple[Linear, ...]
    #: Whether it is a zone whose nodes are not simply the terms.
    has_links: bool = False

    def get_term(self, handle: int) -> Linear:
        """Return the term of a handle. A small handle stands for itself."""
        return Linear((), handle) if handle < SMALL else self.terms[handle - SMALL]


class _Numbering(Generic[T]):
    """Numbers distinct items from 0, in the order in which they are added."""

    def __init__(self, first: Iterable[T] = ()) -> None:
        self.items = list(first)
        self._numbers = {item: number for number, item in enumerate(self.items)}

    def add(self, item: T) -> int:
        """Return the number of an item. A new one gets the next number."""
        next_number = len(self.items)
        number = self._numbers.setdefault(item, next_number)
        if number == next_number:
            self.items.append(item)
        return number


class Oracle:
    """The terms, conditions and stores of one search. Without `uses_zones`, no store becomes a zone."""

    def __init__(self, operations: Sequence[Operation], *, uses_zones: bool) -> None:
        self._operations = operations
        self._uses_zones = uses_zones
        self.explorer = Explorer(LinearSolver(), trusts_intervals=True)
        self._regions = Regions(self.explorer.solver)
        self._memory = Memory()

        # C knows the numbers of the small constants and of the empty condition without asking.
        self._terms = _Numbering(Linear((), value) for value in range(LOW, SMALL))
        self._conditions = _Numbering([Condition()])
        self._stores = _Numbering[Store]()
        self._table_addresses = _Numbering[int]()

        # The results of `_parse_store` for zones, and of `_write_store`.
        self._zones: dict[tuple[int, ...], Store] = {}
        self._written: dict[Region, list[int]] = {}

        #: Each method receives the words of its question. C pads a short question with zeros.
        self._answers: dict[Question, Callable[..., int]] = {
            Question.ADDRESS: self._get_half_address,
            Question.REFUSE: self._refuse,
            Question.TERM: self._add_difference,
            Question.VALUE: self._write_constant,
            Question.CONDITION: self._add_condition,
            Question.STORE: self._add_store,
            Question.APPLY: self._apply,
            Question.PROJECT: self._project,
            Question.REST: self._may_rest,
            Question.COVERS: self._covers,
        }

    def answer(self, question: int, words: Sequence[int]) -> int:
        """Answer a question. Raises `UnsupportedError` and `OpenQueryError`."""
        method = self._answers[Question(question)]
        return method(*map(make_signed, words))

    def _refuse(self, *_: int) -> int:
        """End the search, because C has reached one of its fixed limits."""
        raise UnsupportedError("a step or a state that exceeds a limit of the code in C")

    # ------------------------------------------------------------ from C to Python

    def read_store(self, words: Sequence[int]) -> Store:
        """Return the store of a decoded state, given the unsigned words in its variable `STORE`."""
        return self._parse_store(tuple(map(make_signed, words)))

    def _parse_store(self, words: tuple[int, ...]) -> Store:
        """Return the store that some signed words encode. This reverses `_encode_store`."""
        if words[0] == _NO_ZONE:
            _, _rank, condition_number, *term_numbers = words
            terms = tuple(self._terms.items[number] for number in term_numbers)
            return Store(self._conditions.items[condition_number], terms)

        if words not in self._zones:
            condition, terms = read_zone(words)
            self._zones[words] = Store(condition, terms, has_links(words))
        return self._zones[words]

    def _add_store(self, *words: int) -> int:
        """Return a number for the store that the words encode."""
        return self._stores.add(self._parse_store(words))

    def _add_difference(self, plus: int, minus: int, offset: int, skipped: int) -> int:
        """Return a number for a term of a zone. See `make_difference`."""
        return self._terms.add(make_difference(plus, minus, offset, skipped))

    def _add_condition(self, *words: int) -> int:
        """Return a number for the constraints of a zone, which may be followed by its moved nodes.

        If C has changed what the nodes stand for during a step, the extra words give each unknown of the
        state as a difference of the new nodes (see `read_moved_zone`).
        """
        if moved := words[count_zone_words(words) :]:
            return self._conditions.add(read_moved_zone(words, moved))
        return self._conditions.add(self._parse_store(words).condition)

    # ------------------------------------------------------------ tables

    def _add_table(self, words: Iterable[int]) -> int:
        """Write some words to memory, and return a number by which C can ask for their address."""
        return self._table_addresses.add(self._memory.write_table(words))

    def _get_half_address(self, table: int, shift: int, *_: int) -> int:
        """Return the lower or upper half of a table's address, since an answer has only 32 bits."""
        address = self._table_addresses.items[table]
        return (address >> shift) & 0xFFFF_FFFF

    def _write_constant(self, term_number: int, *_: int) -> int:
        """Return a table with the value of a constant term, which may not fit into an answer."""
        return self._add_table([self._terms.items[term_number].offset])

    # ------------------------------------------------------------ operations

    def _apply(self, operation: int, condition_number: int, *term_numbers: int) -> int:
        """Execute an operation on some terms, under a condition.

        If it has one path and leaves the condition alone, return `2 * result + 1`. Otherwise return
        `2 * table`, where the table has the number of paths, and then the result and condition of each.
        """
        explorer = self.explorer
        condition = self._conditions.items[condition_number]
        terms = (self._terms.items[number] for number in term_numbers)
        operands = [Term(term, explorer) if term.form else term.offset for term in terms]
        paths = explorer.explore(condition, self._operations[operation], explorer, *operands)

        if len(paths) == 1 and paths[0].condition is condition:
            return 2 * self._number_result(paths[0]) + 1

        table = [len(paths)]
        for path in paths:
            table.append(self._number_result(path))
            table.append(self._conditions.add(path.condition))
        return 2 * self._add_table(table)

    def _number_result(self, path: Path) -> int:
        """Return the number of the term that a path has computed, or `NO_RESULT` for a range error."""
        result: Number | Exception = path.result
        if isinstance(result, RangeError):
            return NO_RESULT
        if isinstance(result, Exception):
            raise result
        return self._terms.add(linearise(result))

    # ------------------------------------------------------------ stores

    def _project(self, condition_number: int, *term_numbers: int) -> int:
        """Project the condition at the end of a step onto the terms that the new state holds.

        Return a table with the number of regions, and then the result of `_write_store` for each.
        """
        slots = tuple([self._terms.items[number] for number in term_numbers])
        regions = self._regions.project(slots, self._conditions.items[condition_number])

        table = [len(regions)]
        for region in regions:
            if region not in self._written:
                self._written[region] = self._write_store(region)
            table += self._written[region]
        return self._add_table(table)

    def _write_store(self, region: Region) -> list[int]:
        """Write the store for a region to memory. Return its address, and then the handle of each slot.

        A small constant is its own handle, and term `i` of the store has the handle `SMALL + i`. So the
        slots `(a, 3, a)` give a store with the one term `a`, and the handles `SMALL, 3, SMALL`.
        """
        terms = _Numbering[Linear]()
        handles = []
        for slot in region.slots:
            is_small_constant = not slot.form and LOW <= slot.offset < SMALL
            handles.append(slot.offset if is_small_constant else SMALL + terms.add(slot))

        words = self._encode_store(region, terms.items)
        return [self._memory.write_box(words, len(words)), *handles]

    def _encode_store(self, region: Region, terms: Sequence[Linear]) -> list[int]:
        """Return the words of a store: a zone if possible, or else the numbers of its condition and terms."""
        if self._uses_zones and (zone := write_zone(terms, region.condition.constraints)):
            return zone

        condition = self._regions.tidy(region).condition
        # C orders stores by this rank, since the numbers depend on which thread has asked first.
        # A hash of integers is the same in every run.
        rank = hash((condition.constraints, *terms))
        return [_NO_ZONE, rank, self._conditions.add(condition), *map(self._terms.add, terms)]

    def _covers(self, outer_number: int, inner_number: int, *inner_handles: int) -> bool:
        """Return True only if the outer of two states with one shape has all values of the inner one.

        Each is given by its store. The handles are those that the inner state has in the places of the
        outer store's terms.

        Example: the outer state is `(a, a, b)` and the inner one `(3, 3, c)`. The handles are those of 3
        and `c`, and the question is whether `(a, b)` can take every value of `(3, c)`.
        """
        outer = self._stores.items[outer_number]
        inner = self._stores.items[inner_number]
        inner_slots = tuple(map(inner.get_term, inner_handles))
        inner_region = self._regions.get_region(inner_slots, inner.condition)

        if outer.has_links:
            # Its terms are differences of unknowns. Eliminate those first, or they would count as hidden
            # unknowns, which seldom match those of the inner store.
            outer_regions = self._regions.project(outer.terms, outer.condition)
        else:
            outer_regions = [self._regions.get_region(outer.terms, outer.condition)]
        return self._regions.is_covered(inner_region, outer_regions)

    def _may_rest(self, *store_numbers: int) -> bool:
        """Return whether a state has values that violate a property, and from which no step moves.

        The stores are those of the state, of a path that violates the property, and of each moving step.
        """
        conditions = [self._stores.items[number].condition for number in store_numbers]
        state, violation, *moves = conditions
        exclusions = exclude_conditions(moves, state)
        return exclusions is not None and has_rest(self.explorer.solver, violation, exclusions)


# ---------------------------------------------------------------- zones
# Translates between constraints and the zones of `runtime/symbolic/zones.h`.
#
# A *zone* is a difference-bound matrix: `bounds[i][j]` is the largest value of node `i` minus node `j`.
# Node 0 is the number zero, and node `n + 1` is the unknown `n`. For example, `2 <= a <= 9` has
# `bounds[1][0] = 9` and `bounds[0][1] = -2`.
#
# The words of a zone are its number of nodes, the rows of its matrix, and a *link* for each node but the
# first. The node's term is its distance from the node that the link names (`runtime/symbolic/term_trees.h`).
#
# The translation is exact, provided that:
#
# 1. a bound is left out of a condition only if the others imply it (`_list_bounds`);
# 2. the unknowns of moved nodes keep their meaning (`read_moved_zone`);
# 3. only terms and constraints that a zone can express become one (`_is_node_plus_constant`,
#    `_is_difference_bound`);
# 4. every bound of a written zone is the tightest possible (`_tighten`);
# 5. a written zone is within the limits of C (`write_zone`).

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
