"""Translates the terms of an encoding into gates over the atoms of its state.

The translation is not exact: it knows at most three copies of an element, and few values of a wide
choice. It only guides the learner, and Z3 confirms the result on the terms themselves.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from dsmc.search.invariants.atoms import Test, Vocabulary
from dsmc.search.invariants.budget import spend
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.sat import Circuit
from dsmc.smt import scalar as sc
from dsmc.smt import terms as t
from dsmc.smt.runs import Move
from dsmc.smt.scalar import Number, Scalar, Truth
from dsmc.smt.values import Unsupported

#: The most values of a choice that the learner considers.
_MOST_VALUES = 256
#: An equation with up to so many summands is split into cases, which gives shorter explanations.
_FEW_SUMMANDS = 3
#: The work of translating one term, or one comparison with a constant.
_TERM_WORK = 4e-6


class _Integer(NamedTuple):
    """A named integer: the literals for some of its lower bounds and values. Others are derived."""

    values: range
    at_least: dict[int, int]
    equals: dict[int, int]


class Blaster:
    """Gives the literal of a term, and builds its gates when it is first needed."""

    def __init__(self, encoding: Encoding, vocabulary: Vocabulary, circuit: Circuit) -> None:
        self._state, self._vocabulary, self._circuit = encoding.state, vocabulary, circuit
        self._literals: dict[Any, int] = {}
        self._integers: dict[Any, _Integer] = {}
        self._comparisons: dict[tuple[Any, Test, int], int] = {}
        self._values: dict[Any, Sequence[int]] = {}
        self._after: dict[tuple[int, int], int] = {}
        circuit.add_clauses(vocabulary.clauses)
        for siblings in dict.fromkeys(atom.siblings for atom in vocabulary.atoms.values()):
            if siblings[0] not in vocabulary.patterns:
                self._bind(siblings)
        self._third = circuit.add_input()
        for fact in encoding.facts:
            if not _is_range(fact):
                circuit.add_clauses([(self.translate(fact),)])

    def _bind(self, siblings: range) -> None:
        """Let the name of a scalar of the state stand for its atoms."""
        _, name = self._vocabulary.select(siblings[0], self._state)
        if name.ends is None:
            self._literals[name] = siblings[0]
            return
        tests: dict[Test, dict[int, int]] = {test: {} for test in Test}
        for number in siblings:
            atom = self._vocabulary.atoms[number]
            tests[atom.test][atom.value] = number
        low, high = name.ends
        values = range(low, 4 if high == t.ANY[1] else high + 1)
        self._integers[name] = _Integer(values, tests[Test.AT_LEAST], tests[Test.EQUALS])

    def translate_after(self, literal: int, move: Move) -> int:
        """Return the literal that is true if a move leads to a state in which another one is."""
        atom = abs(literal)
        if (after := self._after.get((atom, id(move)))) is None:
            after = self._after[atom, id(move)] = self._translate_after(atom, move)
        return after if literal > 0 else -after

    def _translate_after(self, number: int, move: Move) -> int:
        vocabulary, circuit, state = self._vocabulary, self._circuit, move.way.state
        atom = vocabulary.atoms[number]
        if state[atom.variable] is self._state[atom.variable]:
            return number
        pattern = vocabulary.patterns.get(number)
        if atom.test is Test.WAS_SENT:
            in_flight = (
                vocabulary.atoms[n].siblings[0] for n in (pattern.members if pattern else (number,))
            )
            new = (circuit.conjoin((self.translate_after(n, move), -n)) for n in in_flight)
            return circuit.disjoin((number, *new))
        term = vocabulary.evaluate(number, state)
        return number if term is vocabulary.evaluate(number, self._state) else self.translate(term)

    def translate(self, truth: Truth) -> int:
        """Return the literal of a truth value. Raises `Unsupported`."""
        if sc.known(truth):
            return self._circuit.true if truth else -self._circuit.true
        if truth not in self._literals:
            for part in t.inside((truth,), self._literals.__contains__):
                if part.ends is None:
                    spend(_TERM_WORK)
                    self._literals[part] = self._build_gate(part)
        return self._literals[truth]

    def read(self, model: Mapping[int, int], scalar: Scalar) -> int:
        """Return the value that a model of the circuit gives a scalar of the state."""
        if sc.known(scalar):
            return int(scalar)
        if scalar.ends is None:
            return model[self._literals[scalar]] > 0
        values, at_least, equals = self._integers[scalar]
        return max(
            (n for n, atom in (at_least or equals).items() if model[atom] > 0), default=values[0]
        )

    def _build_gate(self, term: t.Term) -> int:
        match term:
            case t.Name():
                return self._circuit.add_input()
            case t.Not((part,)):
                return -self.translate(part)
            case t.And(parts):
                return self._circuit.conjoin(map(self.translate, parts))
            case t.Choice(parts):
                return self._circuit.choose(*map(self.translate, parts))
            case t.Equal((number, value)):
                return self._compare(number, Test.EQUALS, value)
            case t.AtMost((number, value)):
                return -self._compare(number, Test.AT_LEAST, value + 1)
            case _:
                raise Unsupported("histories")

    # ------------------------------------------------------------ integers

    def _compare(self, number: Number, test: Test, value: int) -> int:
        """Return the literal that says that an integer equals a value, or is at least that."""
        low, high = sc.ends(number)
        if low == high == value or (test is Test.AT_LEAST and value <= low):
            return self._circuit.true
        if not low <= value <= high:
            return -self._circuit.true
        if (key := (number, test, value)) not in self._comparisons:
            spend(_TERM_WORK)
            self._comparisons[key] = self._build_comparison(number, test, value)
        return self._comparisons[key]

    def _build_comparison(self, number: t.Term, test: Test, value: int) -> int:
        circuit = self._circuit
        match number:
            case t.Name():
                return self._compare_name(number, test, value)
            case t.Choice((condition, yes, no)):
                branches = self._compare(yes, test, value), self._compare(no, test, value)
                return circuit.choose(self.translate(condition), *branches)
            case t.Sum((constant, factors, *summands)):
                if test is Test.EQUALS and len(summands) <= _FEW_SUMMANDS:
                    return self._split_equation(factors, summands, value - constant)
                if test is Test.AT_LEAST:
                    return self._bound_sum(factors, summands, value - constant)
            case t.Product((left, right)) | t.Quotient((left, right)):
                pairs = itertools.product(self._list_values(left), self._list_values(right))
                return circuit.disjoin(
                    circuit.conjoin(map(self._compare, (left, right), [Test.EQUALS] * 2, pair))
                    for pair in pairs
                    if _passes(_get_operator(number)(*pair), test, value)
                )
            case _:
                raise Unsupported("histories")
        return self._equate_by_bounds(number, value)

    def _equate_by_bounds(self, number: Number, value: int) -> int:
        at_least, above = (self._compare(number, Test.AT_LEAST, n) for n in (value, value + 1))
        return self._circuit.conjoin((at_least, -above))

    def _compare_name(self, name: t.Name, test: Test, value: int) -> int:
        circuit, (values, at_least, equals) = self._circuit, self._get_integer(name)
        if value not in values:
            return -circuit.true
        if test is Test.EQUALS:
            return equals.get(value) or self._equate_by_bounds(name, value)
        if value in at_least:
            return at_least[value]
        if not at_least:
            return circuit.disjoin(equals[other] for other in values if other >= value)
        return circuit.conjoin((at_least[2], self._third))  # no atom counts three copies

    def _get_integer(self, name: t.Name) -> _Integer:
        """Return the literals of a name. One that is not part of the state is a step's choice."""
        if name not in self._integers:
            low, high = sc.ends(name)
            values = range(int(low), int(min(high, low + _MOST_VALUES - 1)) + 1)
            bounds = {value: self._circuit.add_input() for value in values[1:]}
            self._circuit.add_clauses([(a, -b) for a, b in itertools.pairwise(bounds.values())])
            self._integers[name] = _Integer(values, bounds, {})
        return self._integers[name]

    def _split_equation(self, factors: Sequence[int], summands: Sequence[Any], total: int) -> int:
        """Go through the values of one summand. A choice comes first, since it needs no explanation."""
        if len(summands) == 1:
            quotient, remainder = divmod(total, factors[0])
            is_equal = self._compare(summands[0], Test.EQUALS, quotient)
            return -self._circuit.true if remainder else is_equal
        *others, last = summands
        first, *rest = self._list_values(last)
        found = self._split_equation(factors[:-1], others, total - factors[-1] * first)
        for value in rest:
            holds = self._split_equation(factors[:-1], others, total - factors[-1] * value)
            found = self._circuit.choose(self._compare(last, Test.EQUALS, value), holds, found)
        return found

    def _bound_sum(self, factors: Sequence[int], summands: Sequence[Any], bound: int) -> int:
        """Add up the summands in unary, each as its excess over its least value, as far as needed."""
        circuit, excesses = self._circuit, []
        for factor, summand in zip(factors, summands, strict=True):
            values = self._list_values(summand)
            least, *others = values if factor > 0 else reversed(values)
            bound -= factor * least
            sign, shift = (1, 0) if factor > 0 else (-1, 1)
            excesses.append(
                [
                    (factor * (n - least), sign * self._compare(summand, Test.AT_LEAST, n + shift))
                    for n in others
                ]
            )
        reached = {0: circuit.true}
        for steps in excesses:
            ways = {total: [literal] for total, literal in reached.items()}
            for (total, before), (excess, literal) in itertools.product(reached.items(), steps):
                if total < bound:
                    both = circuit.conjoin((before, literal))
                    ways.setdefault(min(total + excess, bound), []).append(both)
            reached = {total: circuit.disjoin(literals) for total, literals in ways.items()}
        return circuit.true if bound <= 0 else reached.get(bound, -circuit.true)

    def _list_values(self, number: Number) -> Sequence[int]:
        """Return the values that an integer may have, in ascending order."""
        if sc.known(number):
            return (number,)
        if number not in self._values:
            self._values[number] = sorted(self._find_values(number))
        return self._values[number]

    def _find_values(self, number: t.Term) -> set[int]:
        match number:
            case t.Name():
                return set(self._get_integer(number).values)
            case t.Choice((_, yes, no)):
                return {*self._list_values(yes), *self._list_values(no)}
            case t.Sum((constant, factors, *summands)):
                totals = {constant}
                for factor, values in zip(factors, map(self._list_values, summands), strict=True):
                    spend(_TERM_WORK * len(totals))
                    totals = {total + factor * value for total in totals for value in values}
                return totals
            case t.Product(parts) | t.Quotient(parts):
                lefts, rights = map(self._list_values, parts)
                spend(_TERM_WORK * len(lefts) * len(rights))
                return {_get_operator(number)(a, b) for a in lefts for b in rights}
            case _:
                raise Unsupported("histories")


def _is_range(fact: Truth) -> bool:
    """Return whether a fact only bounds a name. The atoms imply that."""
    return all(not isinstance(part, t.Sum) for part in t.inside((fact,), lambda _: False))


def _get_operator(term: t.Term) -> Callable[[int, int], int]:
    if isinstance(term, t.Product):
        return lambda a, b: a * b
    return lambda a, b: a // b if b > 0 else 0


def _passes(result: int, test: Test, value: int) -> bool:
    return result == value if test is Test.EQUALS else result >= value
