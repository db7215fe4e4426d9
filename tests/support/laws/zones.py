"""The law that the searches in C have the states of a timed system: exactly, at least, or at most."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj
from dsmc.ir.ops import Op
from dsmc.ir.width import NARROW, list_wide_choices
from dsmc.reduce.delays.step import add_delays, find_delay, measure_longest_wait
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.skips import NotCompared
from tests.support.symbolic.compare import Mismatch, compare_handles

#: A system that is too large is compared on the runs with so many steps besides its delays.
_STEPS = (24, 16, 11, 7, 4, 2)
_TAKEN = x.Global("steps taken", t.Int(0, max(_STEPS)))


def _limit_steps(system, most):
    count = s.Assign(s.Place(_TAKEN), apply(Op.ADD, _TAKEN, x.number(1), type=_TAKEN.type))
    has_more, delay = apply(Op.LT, _TAKEN, x.number(most)), find_delay(system)
    actions = (
        one
        if one is delay
        else replace(one, guard=conj(has_more, one.guard), body=(count, *one.body))
        for one in system.actions
    )
    counter = y.Variable(_TAKEN.name, _TAKEN.type, y.Storage.INTERNAL)
    return replace(system, variables=(*system.variables, counter), actions=tuple(actions))


def compare_zones(system):
    """Yield the outcome for a system, unless it has no delay step."""
    if (delayed := add_delays(system)) is None:
        return
    if measure_longest_wait(system) > NARROW or list_wide_choices(system):
        yield skip("too wide")
        return
    for most in (None, *_STEPS):
        try:
            compare_handles(_limit_steps(delayed, most) if most else delayed)
            outcome = AGREES
        except Mismatch as error:
            outcome = differ(error.kind, str(error.detail))
        except NotCompared as error:
            outcome = skip(str(error))
        if outcome != skip("too large"):
            break
    yield outcome


def check_zones(subject, _rng):
    """Any duration counts as long. The law `delay-step` compares the delay step with ticks."""
    yield from compare_zones(compile_job(subject.job))


LAWS = (
    Law(
        "zones",
        "The exact, coarse and incomplete searches of a timed spec agree with the reference.",
        check_zones,
        max_skipped=0.4,
    ),
)
