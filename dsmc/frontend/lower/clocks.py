"""Physical clocks: time passes by itself, and two clocks differ by no more ticks than one of them may drift.

Needs: steps, no network yet. Leaves: a step for each clock that may drift, and one for all others together.
At the end of its range a clock stands still, and holds up no other.

The fault `drift` must only add runs. So the common tick stays beside the single ones that the fault allows,
unless nothing can tell it from a series of those (`common_tick.py`).
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import product
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import all_nodes, names_of, unique
from dsmc.frontend.lower.common_tick import needs_common_tick
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, disj
from dsmc.ir.faults import DRIFT
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Clock, Program, Step
from dsmc.ir.system import Construct, Fairness, Kind, Origin

_OTHER = own("other")
TICK = "time passes"
#: Each entry has all clocks, with the drifts and offsets that limit them. A tick must obey one entry.
_Limits: TypeAlias = Sequence[Sequence[Clock]]


def clocks(program: Program) -> Program:
    """Let time pass."""
    declared = [clock for code in program.codes for clock in code.clocks]
    faults = [fault for fault in program.faults if fault.name == DRIFT]
    found = declared
    for fault in faults:
        found = [clock.drifting(fault.limit) for clock in found]

    # The fault may change whether times or ticks are compared. A tick may then obey either limit.
    limits = [_add_offsets(found)]
    is_bounded = any(clock.drift for clock in declared) and any(clock.drift for clock in found)
    if is_bounded and _start_apart(declared) != _start_apart(found):
        limits.append(_add_offsets(declared))

    together = [clock for clock in found if clock.drift == 0]
    if faults and (len(limits) > 1 or needs_common_tick(program)):
        together = [clock for clock in declared if clock.drift == 0]

    taken = names_of(program.steps)
    word = DRIFT if faults else "tick"  # what is said of a run depends on it
    ticking_together = {clock.variable for clock in together}
    steps = []
    for clock in found:
        if clock.drift != 0:
            # If the common tick also advances the clock, ticking alone is a fault, which need not occur.
            fairness = Fairness.NONE if clock.variable in ticking_together else Fairness.WEAK
            name = unique(f"{clock.role.name}.{own(word)}", taken)
            steps.append(_alone(name, clock, limits, fairness))
    if together:
        steps.append(_together(together, limits, taken))
    codes = tuple(replace(code, clocks=()) for code in program.codes)
    return replace(program, codes=codes, steps=(*program.steps, *steps))


def _add_offsets(found: list[Clock]) -> list[Clock]:
    """Return the clocks with the offsets by which their ticks are compared, if they start apart."""
    if _start_apart(found):
        return [replace(clock, offset=_find_start(clock)) for clock in found]
    return found


def _find_start(clock: Clock) -> int:
    start = t.default(clock.type)
    assert isinstance(start, int)
    return start


def _start_apart(found: Sequence[Clock]) -> bool:
    """Do the ranges make clocks differ by more than some drift allows, before any of them has ticked?

    A bound on their times would then hold clocks back, perhaps forever. So it applies to their ticks.
    """
    starts = [_find_start(clock) for clock in found if clock.drift is not None]
    return any(clock.drift and max(starts) - min(starts) > clock.drift for clock in found)


def _alone(name: str, clock: Clock, limits: _Limits, fairness: Fairness) -> Step:
    """A tick of one node's clock."""
    now, role = _Hand(clock, SELF), clock.role
    is_near = disj(*(_may_tick_alone(clock, limit) for limit in limits))
    guard = conj(now.goes_on, is_near)
    origin = Origin(Kind.RECOVERY, TICK, SELF, role.name, "", Construct.TICK).at(clock.span)
    return Step(
        name, (all_nodes(role),), None, guard, (now.tick,), fairness, origin, key=(SELF,)
    ).at(clock.span)  # fmt: skip


def _may_tick_alone(clock: Clock, limit: Sequence[Clock]) -> x.Expr:
    """Return the condition that the acting node's clock stays near all others if it ticks."""
    (limited,) = (other for other in limit if other.variable == clock.variable)
    now = _Hand(limited, SELF)
    return conj(*(now.may_pass(other) for other in limit))


def _may_tick_together(those: Sequence[Clock], limit: Sequence[Clock]) -> x.Expr:
    """Return the condition that some clocks stay near all others if they tick at once."""
    names = {clock.variable for clock in those}
    hands = [_Hand(clock, own("node")) for clock in limit if clock.variable in names]
    others = [clock for clock in limit if clock.variable not in names]
    fits = []
    for hand, other in product(hands, others):
        is_near = apply(Op.IMPLIES, hand.goes_on, hand.may_pass(other))
        fits.append(x.Fold(x.Quantifier.FORALL, (hand.binder,), is_near, t.BOOL))
    return conj(*fits)


def _together(those: Sequence[Clock], limits: _Limits, taken: set[str]) -> Step:
    """A tick of all clocks that are declared without a drift."""
    hands = [_Hand(clock, own("node")) for clock in those]
    some = [x.Fold(x.Quantifier.EXISTS, (h.binder,), h.goes_on, t.BOOL) for h in hands]
    is_near = disj(*(_may_tick_together(those, limit) for limit in limits))
    guard = conj(disj(*some), is_near)
    body = tuple(
        s.For(h.node.name, h.role, x.whole(h.role), (s.If(h.goes_on, (h.tick,)),)) for h in hands
    )
    origin = Origin(Kind.RECOVERY, TICK, construct=Construct.TICK).at(those[0].span)
    return Step(
        unique(own("tick"), taken), (), None, guard, body, Fairness.WEAK, origin
    ).at(those[0].span)  # fmt: skip


class _Hand:
    """What the clock of a node shows."""

    def __init__(self, clock: Clock, node: str) -> None:
        self._clock = clock
        self.role = clock.role
        self.node = x.Local(node, clock.role)
        self.binder = x.Binder(node, clock.role, x.whole(clock.role), x.TRUE)
        self._variable = x.Global(clock.variable, t.Map(clock.role, clock.type))
        self.now = x.Apply(Op.GET, (self._variable, self.node), clock.type)

    @property
    def goes_on(self) -> x.Expr:
        """Is it not at the end of its range?"""
        return apply(Op.LT, self.now, x.number(self._clock.type.high))

    @property
    def tick(self) -> s.Statement:
        """It goes on."""
        place = s.Place(self._variable, (s.Key(self.node),))
        return s.Assign(place, x.Apply(Op.ADD, (self.now, x.number(1)), self._clock.type))

    def may_pass(self, clock: Clock) -> x.Expr:
        """May it go on, as far as that clock of all nodes has come?"""
        if self._clock.drift is None or clock.drift is None:
            return x.TRUE
        other = _Hand(clock, _OTHER)
        ahead = x.Apply(Op.SUB, (self.now, other.now), _difference(self._clock.type, clock.type))
        head_start = self._clock.offset - clock.offset
        near = apply(Op.LT, ahead, x.number(head_start + max(self._clock.drift, clock.drift)))
        free = disj(near, x.negation(other.goes_on))
        return x.Fold(x.Quantifier.FORALL, (other.binder,), free, t.BOOL)


def _difference(one: t.Int, other: t.Int) -> t.Int:
    return t.Int(one.low - other.high, one.high - other.low)
