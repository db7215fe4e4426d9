"""Runs ordinary Python code on unknown integers, once for each path through it.

A `Term` behaves like an `int`. Where code compares terms, the `Explorer` asks Z3 which outcomes are
feasible. If both are, it takes one, and later runs the code again from its start to take the other.

Example: `min(a, 10)` with `0 <= a <= 99` runs twice. It returns 10 where `a >= 11`, and `a` where `a <= 10`.

The code is deterministic, so repeating the same outcomes leads to the same fork. An outcome is left out only
if it has no solution. If that stays open, the list of paths ends with an `UnsupportedError`.
"""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple, TypeAlias, TypeVar

from dsmc.base.limits import due, poll
from dsmc.base.source import NOWHERE, Span
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Type, Value
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    EQUAL,
    Constraint,
    Linear,
    Relation,
    collect_intervals,
    constrain,
    estimate_interval,
    has_product,
    name_unknown,
    select_connected,
)
from dsmc.smt.linear.differences import decide_differences
from dsmc.smt.linear.exclusions import Quotient
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError

T = TypeVar("T")
Number: TypeAlias = "int | Term"

#: Where code needs a number and has a term, it tries each value of the term, if there are at most so many.
MOST_VALUES = 256
#: The most forks on unknowns along one path through a step.
MOST_FORKS = 200
OPEN_QUERY = "a query that Z3 left open"


class UnsupportedError(Exception):
    """The symbolic engine cannot execute an operation, which a noun phrase describes."""

    def __init__(self, operation: str, span: Span = NOWHERE) -> None:
        super().__init__(operation)
        self.operation = operation
        self.span = span


class BlockedError(Exception):
    """A choice has no value, so the path is no step."""


class Choice(NamedTuple):
    """An unknown that stands for every integer of a range."""

    unknown: int
    low: Linear
    high: Linear


class Condition:
    """A satisfiable conjunction of constraints. It remembers the conditions that extend it."""

    __slots__ = ("constraints", "fresh", "known", "origins")

    def __init__(
        self,
        constraints: tuple[Constraint, ...] = (),
        fresh: int = 0,
        origins: tuple[Choice | Quotient, ...] = (),
    ) -> None:
        self.constraints = constraints
        #: The lowest number from which on no unknown is in use.
        self.fresh = fresh
        #: What the unknowns stand for that code has introduced, in the order of their numbers.
        self.origins = origins
        #: Caches the results of the explorer's operations under this condition, by their arguments.
        self.known: dict[object, Any] = {}

    def extend(self, *added: Constraint) -> Condition:
        """Return the condition that has some more constraints."""
        return Condition((*self.constraints, *added), self.fresh, self.origins)


class Pruner(enum.IntEnum):
    """What has shown that a branch is infeasible."""

    Z3 = enum.auto()
    #: Bounds on one sum, or on differences of unknowns, contradict each other.
    INTERVALS = enum.auto()


class _Fork(NamedTuple):
    """The conditions under which a constraint is true and false. One of them may be None."""

    yes: Condition | None
    no: Condition | None
    pruner: Pruner | None = None


class Chosen(NamedTuple):
    """The value of a wide choice. It contains terms."""

    name: str
    value: Value
    type: Type


class Path(NamedTuple):
    """One way through some code. Its `result` may be a `RangeError` or an `UnsupportedError`."""

    result: Any
    condition: Condition
    chosen: tuple[Chosen, ...]


class Explorer:
    """Enumerates the paths through code that calls its methods, directly or through terms.

    Z3 is not asked about bounds on one form, nor with `trusts_intervals` about differences of unknowns. If it
    is `eager`, a product or a division forks on an operand wherever that has at most `MOST_VALUES` values.
    """

    def __init__(
        self, solver: LinearSolver, *, trusts_intervals: bool = False, eager: bool = False
    ) -> None:
        self.solver = solver
        self._trusts_intervals = trusts_intervals
        self.is_eager = eager
        self.condition = Condition()
        self.chosen: tuple[Chosen, ...] = ()
        #: The number of branches that were infeasible.
        self.pruned = Counter[Pruner]()
        #: The alternative taken at each fork of the current path, and how many alternatives it has.
        self._taken: list[int] = []
        self._counts: list[int] = []
        #: How many forks the running code has passed, and how many of those compared unknowns.
        self._passed = 0
        self._forks = 0
        #: The place of the last nonlinear operation on the current path.
        self._nonlinear = NOWHERE
        #: For the place of each nonlinear operation, its first condition and the operands to fork on.
        self._operands: dict[Span, tuple[Condition, Sequence[Term]]] = {}

    def explore(self, condition: Condition, code: Callable[..., Any], *args: Any) -> list[Path]:
        """Run code along each feasible path. Paths on which it returns None are left out.

        If Z3 leaves a query about a product open, the code runs again eagerly.
        """
        paths = self._list_paths(condition, code, args)
        if self._nonlinear is not NOWHERE and paths and _is_open(paths[-1]) and self.could_fork():
            self.is_eager = True
            try:
                paths = self._list_paths(condition, code, args)
            finally:
                self.is_eager = False
        return paths

    def explore_aside(
        self, condition: Condition, code: Callable[[], Any]
    ) -> tuple[list[Path], Counter[Pruner]]:
        """Explore code that is no part of the search, even in the middle of a path.

        Return its paths and its pruned branches, which are not added to those of the search.
        """
        position = self.condition, self.chosen, self._passed, self._forks, self._nonlinear
        history = self._taken, self._counts, self.pruned
        self.pruned = Counter()
        try:
            return self.explore(condition, code), self.pruned
        finally:
            self.condition, self.chosen, self._passed, self._forks, self._nonlinear = position
            self._taken, self._counts, self.pruned = history

    def _list_paths(
        self, condition: Condition, code: Callable[..., Any], args: Sequence[Any]
    ) -> list[Path]:
        """Run code repeatedly, and go through the alternatives of its forks depth-first."""
        paths: list[Path] = []
        taken = self._taken = []
        counts = self._counts = []
        while True:
            if due:
                poll()
            self.condition = condition
            self.chosen = ()
            self._passed = self._forks = 0
            self._nonlinear = NOWHERE

            try:
                result = code(*args)
            except BlockedError:
                result = None
            except RangeError as error:
                result = error.with_traceback(None)
            except UnsupportedError as error:
                return [*paths, Path(error, self.condition, self.chosen)]
            except OpenQueryError:
                result = UnsupportedError(OPEN_QUERY, self._nonlinear)
                return [*paths, Path(result, self.condition, self.chosen)]
            if result is not None:
                paths.append(Path(result, self.condition, self.chosen))

            # Go back to the last fork that has an untried alternative.
            while taken and taken[-1] + 1 == counts[-1]:
                taken.pop()
                counts.pop()
            if not taken:
                return paths
            taken[-1] += 1

    @property
    def is_repeating(self) -> bool:
        """Whether the running code is before its last fork, so that an earlier path has already run it."""
        return self._passed < len(self._taken)

    def pick(self, alternatives: Sequence[T]) -> T:
        """Fork into one path for each alternative."""
        place = self._passed
        if place < len(self._taken):
            self._passed += 1
            return alternatives[self._taken[place]]
        if not alternatives:
            raise BlockedError
        self._passed += 1
        self._taken.append(0)
        self._counts.append(len(alternatives))
        return alternatives[0]

    def decide(
        self, left: Linear, relation: Relation, right: Linear | int, margin: int = 0
    ) -> bool:
        """Compare `left + margin` with `right`, and fork if both outcomes are feasible."""
        condition = self.condition
        key = (left, relation, right, margin)
        if (fork := condition.known.get(key)) is None:
            other = Linear((), right) if isinstance(right, int) else right
            difference = Linear(left.form, left.offset + margin).plus(other, -1)
            fork = condition.known[key] = self._split(constrain(difference, relation))
        yes, no, pruner = fork
        if yes is None or no is None:
            if pruner and not self.is_repeating:
                self.pruned[pruner] += 1
            return no is None  # the only feasible outcome

        self._forks += 1
        if self._forks > MOST_FORKS:
            raise UnsupportedError(f"a loop that compares unknowns more than {MOST_FORKS} times")
        self.condition = self.pick((yes, no))
        return self.condition is yes

    def _split(self, constraint: Constraint | bool) -> _Fork:
        """Return the present condition with a constraint and with its negation, where each is feasible."""
        condition = self.condition
        if isinstance(constraint, bool):
            return _Fork(condition, None) if constraint else _Fork(None, condition)
        connected = select_connected(condition.constraints, constraint.form)
        opposite = constraint.negate()
        # The condition is satisfiable, so at least one side is feasible.
        if pruner := self._refute([*connected, constraint]):
            return _Fork(None, condition.extend(opposite), pruner)
        if pruner := self._refute([*connected, opposite]):
            return _Fork(condition.extend(constraint), None, pruner)
        return _Fork(condition.extend(constraint), condition.extend(opposite))

    def _refute(self, constraints: Sequence[Constraint]) -> Pruner | None:
        """Return what shows that some constraints have no solution, or None if they have one."""
        intervals = collect_intervals(constraints)
        if self._trusts_intervals and (is_feasible := decide_differences(intervals)) is not None:
            return None if is_feasible else Pruner.INTERVALS
        if len(intervals) == 1 and not has_product(constraints[0].form):
            (interval,) = intervals.values()
            return Pruner.INTERVALS if interval.is_empty else None
        return None if self.solver.is_satisfiable(constraints) else Pruner.Z3

    def assume(self, value: Linear, relation: Relation) -> None:
        """Add a comparison with zero that is known to be feasible."""
        condition = self.condition
        key = (relation, value)
        if key not in condition.known:
            constraint = constrain(value, relation)
            added = (constraint,) if isinstance(constraint, Constraint) else ()
            condition.known[key] = condition.extend(*added)
        self.condition = condition.known[key]

    def _introduce(self, kind: type[Choice | Quotient], *operands: Linear) -> Term:
        """Return an unknown without constraints."""
        condition = self.condition
        key = (kind, *operands)
        if key not in condition.known:
            origins = (*condition.origins, kind(condition.fresh, *operands))
            condition.known[key] = Condition(condition.constraints, condition.fresh + 1, origins)
        self.condition = condition.known[key]
        return Term(name_unknown(condition.fresh), self)

    def choose_between(self, low: Number, high: Number) -> Term:
        """Return an unknown that stands for every integer of a range."""
        if low > high:
            raise BlockedError
        unknown = self._introduce(Choice, linearise(low), linearise(high))
        self.assume(unknown.linear.plus(linearise(low), -1), AT_LEAST)
        self.assume(unknown.linear.plus(linearise(high), -1), AT_MOST)
        return unknown

    def divide(self, dividend: Number, divisor: Number) -> Term:
        """Return an unknown for the quotient by a positive number, rounded down."""
        numerator = linearise(dividend)
        denominator = linearise(divisor)
        for known in self.condition.origins:
            if isinstance(known, Quotient) and (known.dividend, known.divisor) == (
                numerator,
                denominator,
            ):
                return Term(name_unknown(known.unknown), self)

        # The quotient is the one integer for which `0 <= remainder < divisor`.
        quotient = self._introduce(Quotient, numerator, denominator)
        remainder = numerator.plus(quotient.linear.multiply(denominator), -1)
        self.assume(remainder, AT_LEAST)
        self.assume(remainder.plus(denominator, -1).plus(Linear((), 1)), AT_MOST)
        return quotient

    def settle_operand(
        self, operands: Sequence[Term], few: int, span: Span
    ) -> tuple[int, int] | None:
        """Fork on one operand of a nonlinear operation, if that is better than to keep them all unknown.

        Return its index and its value. Unless the explorer is eager, it must plainly have at most `few`.
        """
        intervals = collect_intervals(self.condition.constraints)
        for index, term in enumerate(operands):
            low, high, _ = estimate_interval(term.linear.form, intervals)
            is_worth_listing = self.is_eager or high - low < few
            if is_worth_listing and (values := self.list_values(term)):
                return index, self.settle(term, values)
        self._nonlinear = span
        self._operands.setdefault(span, (self.condition, operands))
        return None

    def could_fork(self) -> bool:
        """Return whether an eager explorer would have avoided some nonlinear operation."""
        if self.is_eager:
            return False
        for condition, operands in self._operands.values():
            with suppress(OpenQueryError):
                if any(self._list_values(term, condition) for term in operands):
                    return True
        return False

    def list_values(self, term: Term) -> list[int] | None:
        """Return the values that a term can have on this path, or None if there are too many."""
        return self._list_values(term, self.condition)

    def _list_values(self, term: Term, condition: Condition) -> list[int] | None:
        if term.linear.form not in condition.known:
            plain = Linear(term.linear.form)
            values = self.solver.list_values(condition.constraints, plain, MOST_VALUES + 1)
            condition.known[term.linear.form] = values
        values = condition.known[term.linear.form]
        return [v + term.linear.offset for v in values] if len(values) <= MOST_VALUES else None

    def settle(self, term: Term, values: Sequence[int]) -> int:
        """Fork into one path for each of the values that `list_values` has returned."""
        value = self.pick(values)
        self.assume(term.linear.plus(Linear((), -value)), EQUAL)
        return value


def _is_open(path: Path) -> bool:
    return isinstance(path.result, UnsupportedError) and path.result.operation == OPEN_QUERY


class Term:
    """An integer that depends on unknowns.

    It has no hash, so it cannot end up in a set or a dictionary, where it would be compared by identity.
    """

    __slots__ = ("explorer", "linear")
    __hash__ = None  # type: ignore[assignment]

    def __init__(self, linear: Linear, explorer: Explorer) -> None:
        self.linear = linear
        self.explorer = explorer

    def _wrap(self, linear: Linear) -> Number:
        return Term(linear, self.explorer) if linear.form else linear.offset

    def _compare(self, other: Number, margin: int, relation: Relation) -> bool:
        right = other.linear if isinstance(other, Term) else other
        return self.explorer.decide(self.linear, relation, right, margin)

    def __add__(self, other: Number) -> Number:
        return self._wrap(self.linear.plus(linearise(other)))

    __radd__ = __add__

    def __sub__(self, other: Number) -> Number:
        return self._wrap(self.linear.plus(linearise(other), -1))

    def __rsub__(self, other: int) -> Number:
        return self._wrap(linearise(other).plus(self.linear, -1))

    def __neg__(self) -> Number:
        return self * -1

    def __mul__(self, factor: Number) -> Number:
        if isinstance(factor, Term):
            return self._wrap(self.linear.multiply(factor.linear))
        return self._wrap(self.linear.times(factor))

    __rmul__ = __mul__

    def __eq__(self, other: object) -> bool:
        assert isinstance(other, int | Term)
        return self._compare(other, 0, EQUAL)

    def __le__(self, other: Number) -> bool:
        return self._compare(other, 0, AT_MOST)

    def __lt__(self, other: Number) -> bool:
        return self._compare(other, 1, AT_MOST)

    def __ge__(self, other: Number) -> bool:
        return self._compare(other, 0, AT_LEAST)

    def __gt__(self, other: Number) -> bool:
        return self._compare(other, -1, AT_LEAST)


def linearise(number: Number) -> Linear:
    """Return an integer or a term as a linear expression."""
    return number.linear if isinstance(number, Term) else Linear((), number)


def map_terms(value: Value, change: Callable[[Term], Number]) -> Value:
    """Replace each term in a value, from left to right."""
    if type(value) is tuple:
        return tuple([map_terms(part, change) for part in value])
    return change(value) if isinstance(value, Term) else value


def list_terms(value: Value) -> list[Term]:
    """Return the terms in a value, from left to right."""
    if type(value) is tuple:
        return [term for part in value for term in list_terms(part)]
    return [value] if isinstance(value, Term) else []
