"""Does the encoding of a system admit what the reference engine does?

Actions and conditions are encoded for an arbitrary state, as in a proof, and concrete values are substituted
afterwards. Encoding a concrete state would only test constant folding.

Example: the engine takes `x += 1` from 2 to 3. The formula of that action must be satisfiable with these
values, or a proof would have missed a real step. This is a test: a disagreement withdraws a proof, and an
agreement never establishes one.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias, TypeVar

from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.smt import scalar as sc
from dsmc.smt import terms
from dsmc.smt import values as v
from dsmc.smt.context import World
from dsmc.smt.expressions import Encoder
from dsmc.smt.linear.constraints import is_finite
from dsmc.smt.replacing import Mentions, Replaced
from dsmc.smt.sampling import Samples
from dsmc.smt.scalar import Scalar, Truth
from dsmc.smt.steps import State, Steps, Way
from dsmc.smt.values import Fresh, Unsupported

if TYPE_CHECKING:
    from dsmc.smt.solving import Solver

T = TypeVar("T")
Values: TypeAlias = Mapping[str, t.Value]
#: Local names, each with its value and type.
Labels: TypeAlias = Sequence[tuple[str, t.Value, t.Type]]

#: The work of encoding an operator and of calling the solver, in substituted terms.
_OPERATOR_COST = 6
_QUERY_COST = 300


class Bounds(NamedTuple):
    """What an encoding assumes: the length of each variable's unbounded sequences, and rounds of loops."""

    longest: Mapping[str, int] = {}
    rounds: float = inf


UNBOUNDED = Bounds()


class Agreement:
    """Compares with the exact encoding. What has none agrees: no proof rests on it.

    `spend` is given the work done, in terms, and may end it by an exception.
    """

    def __init__(
        self, system: y.System, spend: Callable[[int], None], bounds: Bounds = UNBOUNDED
    ) -> None:
        self._spend = spend
        self._rounds = bounds.rounds
        self._types = {variable.name: variable.type for variable in system.variables}
        self._state = _make_symbols(self._types.items(), "now.", bounds)
        self._old = _make_symbols(
            ((name, self._types[name]) for name in self._state), "old.", bounds
        )
        self._system = system
        self._has_states = len(self._state) == len(self._types)
        self._mentions = Mentions()
        self._encoded: dict[Hashable, Any] = {}
        #: The solver's names in each symbolic value, as a bit set, by the identity of the value.
        self._names: dict[int, int] = {}
        self._samples = Samples()
        self._solver: Solver | None = None

    def admits_start(self, state: Values) -> bool:
        """Is it an initial state of the encoding?"""
        ways = self._encode(None, lambda steps, _: steps.initial("start."))
        return ways is None or any(self._leads_to(way, {}, state, state) for way in ways)

    def admits_step(self, action: y.Action, labels: Labels, before: Values, after: Values) -> bool:
        """Can the encoded action, with these parameters, lead from one state to the other?"""
        params = _make_symbols(((p.name, p.type) for p in action.params), "param.")
        ways = self._encode(action.name, lambda steps, _: steps.by(action, self._state, params, ""))
        given = _bind(params, labels)
        return ways is None or any(self._leads_to(way, given, before, after) for way in ways)

    def admits_value(
        self, condition: x.Expr, value: bool | None, labels: Labels, state: Values, old: Values
    ) -> bool:
        """Can the encoded condition have this value, or be undefined if it is None?"""
        local = _make_symbols(((name, of) for name, _, of in labels), "param.")
        if not x.free_names(condition) <= local.keys():
            return True
        world = World(self._state, self._old, local)
        encoded = self._encode(condition, lambda _, at: (at.value(condition, world), at.taken()))
        if encoded is None:
            return True
        true, error = encoded
        wanted = error if value is None else sc.both((sc.negated(error), sc.same(true, value)))
        given = _bind(local, labels) | self._assign([wanted], self._state, state)
        given |= self._assign([wanted], self._old, old)
        return self._is_possible(*self._substitute(Replaced(self._mentions, given), [wanted]))

    def _encode(self, key: Hashable, encode: Callable[[Steps, Encoder], T]) -> T | None:
        """Encode something once, with new encoders: a failure leaves them in disorder."""
        if key not in self._encoded and self._has_states:
            with suppress(Unsupported):
                steps = Steps(self._system, Fresh(), self._tick, self._rounds)
                self._encoded[key] = encode(steps, Encoder(self._system.functions, self._tick))
        encoded: T | None = self._encoded.setdefault(key)
        return encoded

    def _tick(self) -> None:
        self._spend(_OPERATOR_COST)

    def _leads_to(
        self, way: Way, given: dict[terms.Name, Scalar], before: Values, after: Values
    ) -> bool:
        """Return whether a way through a step, with the `given` parameters, can join two states."""
        written = {name: new for name, new in way.state.items() if new is not self._state.get(name)}
        if any(before[name] != after[name] for name in way.state.keys() - written.keys()):
            return False

        taken = way.taken
        scalars = [taken, *(leaf for new in written.values() for leaf in v.leaves(new))]
        replaced = Replaced(self._mentions, given | self._assign(scalars, self._state, before))
        if replaced.of(taken) is False:
            return False

        is_taken, *leaves = self._substitute(replaced, scalars)
        remaining_leaves = iter(leaves)
        conditions = [is_taken]
        for name, new in written.items():
            of = self._types[name]
            value = v.rebuilt(new, remaining_leaves)
            conditions.append(v.equal(of, value, v.constant(of, after[name])))
        return self._is_possible(sc.both(conditions))

    def _assign(
        self, scalars: Sequence[Scalar], symbols: State, values: Values
    ) -> dict[terms.Name, Scalar]:
        """Return the concrete value of each scalar of the variables that some terms mention."""
        used = self._mentions.all(scalars)
        for symbol in symbols.values():
            if id(symbol) not in self._names:
                self._names[id(symbol)] = self._mentions.all(v.leaves(symbol))
        names = (n for n, symbol in symbols.items() if self._names[id(symbol)] & used)
        return _bind(symbols, [(name, values[name], self._types[name]) for name in names])

    def _substitute(self, replaced: Replaced, scalars: Sequence[Scalar]) -> list[Scalar]:
        self._spend(len(scalars) + len(terms.inside(scalars, lambda _: False)))
        return replaced.all(scalars)

    def _is_possible(self, formula: Truth) -> bool:
        """Return whether some choices within a step satisfy a formula, or the solver gives up."""
        if sc.known(formula):
            return bool(formula)
        parts = terms.inside((formula,), lambda _: False)
        self._spend(len(parts))
        if all(map(_is_bounded, parts)) and self._samples.satisfying(formula):
            return True
        from dsmc.smt.interrupts import heeded  # these load Z3
        from dsmc.smt.solving import Clock, GaveUp, Solver

        self._spend(_QUERY_COST + _OPERATOR_COST * len(parts))
        ranges = [sc.inside(p) for p in parts if isinstance(p, terms.Name) and p.ends is not None]
        try:
            with heeded():
                self._solver = self._solver or Solver(Clock())
                return self._solver.model(formula, ranges) is not None
        except GaveUp:
            return True


def _is_bounded(term: terms.Term) -> bool:
    return not isinstance(term, terms.Applied) and all(map(is_finite, term.ends or ()))


def _make_symbols(
    typed: Iterable[tuple[str, t.Type]], prefix: str, bounds: Bounds = UNBOUNDED
) -> State:
    symbols = {}
    for name, of in typed:
        with suppress(Unsupported):
            symbols[name] = Fresh(bounds.longest.get(name)).value(of, f"{prefix}{name}")
    return symbols


def _bind(symbols: State, labels: Labels) -> dict[terms.Name, Scalar]:
    """Map the solver's names in some symbolic values to the matching parts of concrete ones."""
    return {
        symbol: constant
        for name, value, of in labels
        if name in symbols
        for symbol, constant in v.pairs(of, symbols[name], v.constant(of, value))
        if not sc.known(symbol)
    }
