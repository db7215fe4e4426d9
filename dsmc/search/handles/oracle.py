"""Answers the questions of `runtime/paths.h` with the operations of the symbolic engine.

No question mentions the control state, and C remembers each answer. So a few thousand answers can serve
millions of steps.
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
from dsmc.search.handles.zones import make_difference, read_moved_zone, read_zone, write_zone
from dsmc.search.symbolic.regions import Region, Regions
from dsmc.search.symbolic.rest import exclude_conditions, has_rest
from dsmc.smt.linear.constraints import Linear
from dsmc.smt.linear.solver import LinearSolver

T = TypeVar("T", bound=Hashable)


class Store(NamedTuple):
    """The terms that the handles of a state name, and the condition on their unknowns."""

    condition: Condition
    terms: tuple[Linear, ...]
    #: Whether it is a zone whose nodes are not simply the terms.
    has_links: bool = False

    def get_term(self, handle: int) -> Linear:
        """Return the term of a handle."""
        return Linear((), handle) if handle < SMALL else self.terms[handle - SMALL]


class _Numbering(Generic[T]):
    """Gives each distinct item the next number."""

    def __init__(self, first: Iterable[T] = ()) -> None:
        self.items = list(first)
        self._numbers = {item: number for number, item in enumerate(self.items)}

    def add(self, item: T) -> int:
        if (number := self._numbers.setdefault(item, len(self.items))) == len(self.items):
            self.items.append(item)
        return number


class Oracle:
    """The terms, conditions and stores of one search. Without `uses_zones`, no store becomes a zone."""

    def __init__(self, operations: Sequence[Operation], *, uses_zones: bool) -> None:
        self._operations, self._uses_zones = operations, uses_zones
        self.explorer = Explorer(LinearSolver(), trusts_intervals=True)
        self._regions, self._memory = Regions(self.explorer.solver), Memory()
        self._terms = _Numbering(Linear((), value) for value in range(LOW, SMALL))
        #: The first is for the operations that need none.
        self._conditions = _Numbering([Condition()])
        self._stores, self._addresses = _Numbering[Store](), _Numbering[int]()
        self._zones: dict[tuple[int, ...], Store] = {}
        self._written: dict[Region, list[int]] = {}
        self._answers: dict[Question, Callable[..., int]] = {
            Question.ADDRESS: self._split_address,
            Question.REFUSE: self._refuse,
            Question.TERM: lambda *words: self._terms.add(make_difference(*words)),
            Question.VALUE: lambda term, *_: self._add_table([self._terms.items[term].offset]),
            Question.CONDITION: self._add_condition,
            Question.STORE: lambda *words: self._stores.add(self._read(words)),
            Question.APPLY: self._apply,
            Question.PROJECT: self._project,
            Question.REST: self._may_rest,
            Question.COVERS: self._covers,
        }

    def answer(self, question: int, words: Sequence[int]) -> int:
        """Answer a question. Raises `UnsupportedError` and `OpenQueryError`."""
        return self._answers[Question(question)](*map(make_signed, words))

    def read_store(self, words: Sequence[int]) -> Store:
        """Return the store that a decoded state has in its variable."""
        return self._read(tuple(map(make_signed, words)))

    def _read(self, words: tuple[int, ...]) -> Store:
        if not words[0]:
            _, _, condition, *terms = words
            return Store(
                self._conditions.items[condition], tuple(self._terms.items[n] for n in terms)
            )
        if words not in self._zones:
            self._zones[words] = Store(*read_zone(words), any(words[1 + words[0] ** 2 :]))
        return self._zones[words]

    def _add_condition(self, *words: int) -> int:
        moved = words[words[0] * (words[0] + 1) :]
        condition = read_moved_zone(words, moved) if moved else self._read(words).condition
        return self._conditions.add(condition)

    def _add_table(self, numbers: Iterable[int]) -> int:
        return self._addresses.add(self._memory.write_table(numbers))

    def _split_address(self, table: int, shift: int, *_: int) -> int:
        """An answer has only 32 bits."""
        return self._addresses.items[table] >> shift & 0xFFFF_FFFF

    def _refuse(self, *_: int) -> int:
        raise UnsupportedError("a step or a state that exceeds a limit of the code in C")

    # ------------------------------------------------------------ operations

    def _apply(self, operation: int, number: int, *operands: int) -> int:
        condition, explorer = self._conditions.items[number], self.explorer
        terms = (self._terms.items[operand] for operand in operands)
        values = [Term(term, explorer) if term.form else term.offset for term in terms]
        paths = explorer.explore(condition, self._operations[operation], explorer, *values)
        if len(paths) == 1 and paths[0].condition is condition:
            return self._number_result(paths[0]) << 1 | 1
        rows = [(self._number_result(path), self._conditions.add(path.condition)) for path in paths]
        return self._add_table([len(rows), *(word for row in rows for word in row)]) << 1

    def _number_result(self, path: Path) -> int:
        result: Number | Exception = path.result
        if isinstance(result, RangeError):
            return NO_RESULT
        if isinstance(result, Exception):
            raise result
        return self._terms.add(linearise(result))

    # ------------------------------------------------------------ stores

    def _project(self, condition: int, *live: int) -> int:
        slots = tuple([self._terms.items[number] for number in live])
        regions = self._regions.project(slots, self._conditions.items[condition])
        for region in regions:
            if region not in self._written:
                self._written[region] = self._write_store(region)
        return self._add_table([len(regions), *(w for one in regions for w in self._written[one])])

    def _write_store(self, region: Region) -> list[int]:
        """Return the address of the store for a region, and then the handle for each of its slots."""
        is_small = [not slot.form and LOW <= slot.offset < SMALL for slot in region.slots]
        terms = _Numbering[Linear]()
        handles = [
            slot.offset if small else SMALL + terms.add(slot)
            for slot, small in zip(region.slots, is_small, strict=True)
        ]
        words = write_zone(terms.items, region.condition.constraints) if self._uses_zones else None
        if words is None:
            condition = self._regions.tidy(region).condition
            rank = hash(
                (condition.constraints, *terms.items)
            )  # of integers, so the same in every run
            words = [0, rank, self._conditions.add(condition), *map(self._terms.add, terms.items)]
        return [self._memory.write_box(words, len(words)), *handles]

    def _covers(self, outer: int, inner: int, *handles: int) -> bool:
        """The `handles` are those of the inner store that stand where the outer one has its terms."""
        large, small = self._stores.items[outer], self._stores.items[inner]
        region = self._regions.get_region(tuple(map(small.get_term, handles)), small.condition)
        if large.has_links:  # its nodes would count as hidden unknowns
            return self._regions.is_covered(
                region, self._regions.project(large.terms, large.condition)
            )
        return self._regions.is_covered(
            region, [self._regions.get_region(large.terms, large.condition)]
        )

    def _may_rest(self, *stores: int) -> bool:
        """Given are the stores of a state, of a path through a property, and of the steps that move."""
        start, path, *moves = (self._stores.items[number].condition for number in stores)
        exclusions = exclude_conditions(moves, start)
        return exclusions is not None and has_rest(self.explorer.solver, path, exclusions)
