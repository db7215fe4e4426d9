"""What an invariant has to show, as formulas over one arbitrary state and the steps from it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.search.invariants.budget import spend
from dsmc.search.invariants.narrowing import encode_excess, narrow_type
from dsmc.smt import asking
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.runs import Move
from dsmc.smt.scalar import Truth
from dsmc.smt.steps import State, Steps
from dsmc.smt.values import Fresh, Symbolic

#: A loop whose condition depends on the state is unrolled so often. That this is enough gets proved.
LOOP_ROUNDS = 6
#: The most values of one choice that are tried to show that a state is not quiescent.
_MOST_VALUES = 4096
#: The work of copying one scalar of a variable that a step changes.
_SCALAR_WORK = 5e-7


class Violation(NamedTuple):
    """A way to decide a property. It may be in a step by an `action`; -1 is the initialisation."""

    condition: Truth
    action: int | None = None


class Encoding:
    """The formulas of a system. `longest` bounds the sequences of each variable that have no bound,
    and `ranges` its wide integers.

    `moves` are the ways of all steps from `state`, and of the initialisation. Raises `Unsupported`.
    """

    def __init__(
        self, system: y.System, longest: Mapping[str, int], ranges: Mapping[str, t.Int] = {}
    ) -> None:
        self.system, self._longest, self._ranges = system, longest, ranges
        self._types = {one.name: one.type for one in system.variables}
        self._fresh = Fresh()
        self._steps = Steps(system, self._fresh, spend, LOOP_ROUNDS)
        self.state: dict[str, Symbolic] = {}
        for name, of in self._types.items():
            narrow = narrow_type(of, longest[name], ranges.get(name))
            self.state[name] = self._fresh.value(narrow, f"s.{name}")
        self._is_within = self.good(system.within, self.state)
        self.moves = [Move(-1, way, way.taken) for way in self._steps.initial("init.")]
        for number, action in enumerate(system.actions):
            for way in self._steps.by(action, self.state, {}, f"{number}."):
                self.moves.append(Move(number, way, sc.both((self._is_within, way.taken))))
        self._sizes = {name: sum(1 for _ in v.leaves(one)) for name, one in self.state.items()}
        self._enabled: dict[int, list[Truth]] = {}

    @property
    def facts(self) -> list[Truth]:
        """What the types say about the state and about the choices of the steps."""
        return self._fresh.facts

    @property
    def has_loops(self) -> bool:
        """Whether a step could need more than `LOOP_ROUNDS`."""
        blocks = (self.system.init, *(action.body for action in self.system.actions))
        return any(isinstance(one, s.While) for block in blocks for one in s.walk(block))

    def good(self, e: x.Expr, state: State, old: State | None = None) -> Truth:
        """Return when a condition is defined and true."""
        true, error = self._steps.truth(e, state, old)
        return sc.both((true, sc.negated(error)))

    def encode_condition(self, e: x.Expr) -> tuple[Truth, Truth]:
        """Return when a condition is true in the state, and when it is undefined."""
        return self._steps.truth(e, self.state)

    def list_violations(self, prop: y.Property) -> list[Violation]:
        """Return the conditions under which the state, or a step from it, decides a property.

        Exceeding a bound of the encoding counts as a range error.
        """
        if isinstance(prop, asking.OF_STATES):
            found = [Violation(asking.decided_by_state(self, prop, self.state))]
        elif isinstance(prop, y.AT_REST):
            found = [Violation(self._encode_bad_end(prop))]
        else:
            found = [Violation(self._encode_bad_step(prop, m), m.action) for m in self.moves]
        return [one for one in found if one.condition is not False]

    def _encode_bad_step(self, prop: y.Property, move: Move) -> Truth:
        way, is_start = move.way, move.action < 0
        if is_start and isinstance(prop, y.Transition):
            return sc.both((way.taken, sc.negated(self.good(prop.initial, way.state))))
        if is_start and isinstance(prop, y.Fires):
            return False
        bad = asking.decided_by_step(self, prop, self.state, move)
        if isinstance(prop, y.NoError):
            overflows = (
                encode_excess(
                    self._types[name], way.state[name], self._longest[name], self._ranges.get(name)
                )
                for name in self._list_assigned(way.state)
            )
            bad = sc.either((bad, sc.both((way.taken, sc.either(overflows)))))
        return sc.both((is_start or self._is_within, bad))

    def _list_assigned(self, after: State) -> list[str]:
        return [name for name, old in self.state.items() if after[name] is not old]

    def _encode_bad_end(self, prop: y.Quiescent | y.NoDeadlock) -> Truth:
        """The state violates the condition, and no step that counts can change it."""
        is_quiescent = isinstance(prop, y.Quiescent)
        condition = prop.expr if isinstance(prop, y.Quiescent) else prop.final
        parts = [self._is_within, sc.negated(self.good(condition, self.state))]
        for number, action in enumerate(self.system.actions):
            if action.origin.kind.is_work if is_quiescent else action.origin.kind.is_own:
                if number not in self._enabled:
                    self._enabled[number] = list(self._list_enabled(action))
                parts += map(sc.negated, self._enabled[number])
        return sc.both(parts)

    def _list_enabled(self, action: y.Action) -> Iterator[Truth]:
        """Yield, for each combination of an action's choices, when it changes the state.

        Leaving one out would only make more states look quiescent.
        """
        choices = _FixedChoices()
        steps = Steps(self.system, choices, spend, LOOP_ROUNDS)
        while True:
            for way in steps.by(action, self.state, {}, ""):
                names = self._list_assigned(way.state)
                spend(_SCALAR_WORK * sum(self._sizes[name] for name in names))
                same = (v.equal(self._types[n], self.state[n], way.state[n]) for n in names)
                yield sc.both((way.taken, sc.negated(sc.both(same))))
            if not choices.advance():
                return


class _FixedChoices(Fresh):
    """Gives each choice of a step a constant, and can advance through all their combinations."""

    def __init__(self) -> None:
        super().__init__()
        #: For each choice so far, the position of its value and the number of its values.
        self._positions: list[tuple[int, int]] = []
        self._next = 0

    def value(self, type: t.Type, name: str) -> Symbolic:
        if isinstance(type, t.Int):
            type = t.Int(type.low, min(type.high, type.low + _MOST_VALUES - 1))
        return self._choose(v.constants(type))

    def select(self, selection: v.Selection, name: str) -> Symbolic:
        any_value = v.constant(selection.narrow, t.default(selection.narrow))
        return self._choose(selection.constants or (any_value,))

    def _choose(self, constants: tuple[Symbolic, ...]) -> Symbolic:
        if self._next == len(self._positions):
            self._positions.append((0, len(constants)))
        self._next += 1
        return constants[self._positions[self._next - 1][0]]

    def advance(self) -> bool:
        """Move on to the next combination, and return whether there is one."""
        self._next = 0
        while self._positions:
            position, count = self._positions.pop()
            if position + 1 < count:
                self._positions.append((position + 1, count))
                return True
        return False
