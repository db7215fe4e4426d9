"""Physical clocks: time passes by itself, and two clocks differ by no more ticks than one of them may drift.

Needs: steps, no network yet. Leaves: a step for each clock that may drift, and one for all others together.
At the end of its range a clock stands still, and holds up no other.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import all_nodes, names_of, unique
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


def clocks(program: Program) -> Program:
    """Let time pass."""
    found = [clock for code in program.codes for clock in code.clocks]
    faults = [fault for fault in program.faults if fault.name == DRIFT]
    for fault in faults:
        found = [clock.drifting(fault.limit) for clock in found]
    if _start_apart(found):
        found = [replace(clock, offset=_find_start(clock)) for clock in found]
    taken = names_of(program.steps)
    word = DRIFT if faults else "tick"  # what is said of a run depends on it
    steps = [_alone(clock, found, word, taken) for clock in found if clock.drift != 0]
    together = [clock for clock in found if clock.drift == 0]
    if together:
        steps.append(_together(together, found, taken))
    codes = tuple(replace(code, clocks=()) for code in program.codes)
    return replace(program, codes=codes, steps=(*program.steps, *steps))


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


def _alone(clock: Clock, all_: Sequence[Clock], word: str, taken: set[str]) -> Step:
    """A tick of one node's clock."""
    now, role = _Hand(clock, SELF), clock.role
    guard = conj(now.goes_on, *(now.may_pass(other) for other in all_))
    origin = Origin(Kind.RECOVERY, TICK, SELF, role.name, "", Construct.TICK).at(clock.span)
    name = unique(f"{role.name}.{own(word)}", taken)
    return Step(
        name, (all_nodes(role),), None, guard, (now.tick,), Fairness.WEAK, origin, key=(SELF,)
    ).at(clock.span)  # fmt: skip


def _together(those: Sequence[Clock], all_: Sequence[Clock], taken: set[str]) -> Step:
    """A tick of all clocks that do not drift."""
    hands = [_Hand(clock, own("node")) for clock in those]
    some = [x.Fold(x.Quantifier.EXISTS, (h.binder,), h.goes_on, t.BOOL) for h in hands]
    drifting = [clock for clock in all_ if clock.drift != 0]
    fits = [
        x.Fold(x.Quantifier.FORALL, (h.binder,), apply(Op.IMPLIES, h.goes_on, h.may_pass(other)), t.BOOL)
        for h in hands for other in drifting
    ]  # fmt: skip
    guard = conj(disj(*some), *fits)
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
