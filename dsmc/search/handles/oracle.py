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

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Generic, NamedTuple, TypeVar

from dsmc.backends.handles.interface import LOW, NO_RESULT, SMALL, Operation, Question
from dsmc.backends.symbolic.paths import (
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
from dsmc.search.handles.zones import (
    count_zone_words,
    has_links,
    make_difference,
    read_moved_zone,
    read_zone,
    write_zone,
)
from dsmc.search.symbolic.regions import Region, Regions
from dsmc.search.symbolic.rest import exclude_conditions, has_rest
from dsmc.smt.linear.constraints import Linear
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
