"""Finds a clock that stops at its upper bound while time goes on.

Example: with `clock now: 0..5`, a thread that sleeps for ten ticks measures only five. So it never takes
the branch `if now - began > 7`, and a property may hold for that reason alone.

A spec that tests for the bound itself, as in `while now < END`, is not reported. Nor is one that compares
the clock only with smaller constants, because those comparisons would not change if the clock went on.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.checker.review.hazards.enabled import compile_facts
from dsmc.checker.review.hazards.sample import Sample, is_true
from dsmc.checker.review.hazards.searches import Searches
from dsmc.checker.review.hazards.timelock import list_ticks
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, of_property
from dsmc.ir.build import conj, read
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Clock

#: Each comparison, with the one that has its operands swapped.
_MIRRORED = {Op.EQ: Op.EQ, Op.NE: Op.NE, Op.LT: Op.GT, Op.GT: Op.LT, Op.LE: Op.GE, Op.GE: Op.LE}


def find_stopped_clocks(
    system: y.System, clocks: Sequence[Clock], searches: Searches
) -> Iterator[Diagnostic]:
    """Report each clock that stays at its upper bound while other clocks or timers go on.

    That must happen in a reachable state, and the spec must read the clock without testing for the bound.
    """
    tick = _find_common_tick(system)
    if tick is None:
        return
    advanced = s.assigned(tick.body)
    sample = Sample(system)

    for clock in clocks:
        stopped_by_then = {other.variable for other in clocks if other.type.high <= clock.type.high}
        may_fall_behind = clock.variable in advanced and not advanced <= stopped_by_then
        if not (may_fall_behind and _ignores_bound(system, clock)):
            continue

        doubt = _describe(clock, system.variable(clock.variable).short_name)
        facts = compile_facts(sample.machine, [_build_tick_at_bound(clock, system)])
        if any(is_true(facts(state), 0) for state in sample):
            yield doubt
        elif not sample.complete:
            program = derive(searches.job, properties=()).program
            if searches.confirm_situation(doubt, program, partial(_build_tick_at_bound, clock)):
                yield doubt


def _find_common_tick(system: y.System) -> y.Action | None:
    return next((tick for tick in list_ticks(system) if not tick.params), None)


def _build_tick_at_bound(clock: Clock, system: y.System) -> x.Expr:
    """Build the condition that time can pass although a clock is at its upper bound."""
    tick = _find_common_tick(system)
    assert tick is not None
    # The common tick advances the clocks of all nodes, so the first stands for the others.
    now = read(system.variable(clock.variable), x.Lit(0, clock.role))
    return conj(x.equal(now, x.number(clock.type.high)), system.within, tick.guard)


def _ignores_bound(system: y.System, clock: Clock) -> bool:
    """Return whether the spec may be misled by a clock that stops at its upper bound.

    It is not if it tests for the bound itself, or compares the clock only with smaller constants, since those
    comparisons would not change if the clock went on.
    """
    roots = [e for prop in system.properties for e in of_property(prop)]
    for action in system.actions:
        if action.origin.construct is not y.Construct.TICK:
            roots += (*head_of(action), *s.all_exprs(action.body))
    parts = [part for root in roots for part in x.walk(root)]

    reads = [part for part in parts if _is_read_of(part, clock)]
    thresholds = [_find_threshold(part, clock) for part in parts]
    below_bound = [time for time in thresholds if time is not None and time < clock.type.high]
    has_other_reads = len(reads) > len(below_bound)
    tests_bound = clock.type.high in thresholds
    return has_other_reads and not tests_bound


def _is_read_of(e: x.Expr, clock: Clock) -> bool:
    match e:
        case x.Apply(Op.GET, (x.Global(name), _)):
            return name == clock.variable
    return False


def _find_threshold(e: x.Expr, clock: Clock) -> int | None:
    """If an expression compares a clock with a constant, return the time at which its value changes.

    Example: 5 for `now < 5` and `now == 5`, but 6 for `now <= 5`.
    """
    if not (isinstance(e, x.Apply) and e.op in _MIRRORED):
        return None
    operator = e.op
    left, right = e.args
    if isinstance(left, x.Lit):
        operator, left, right = _MIRRORED[operator], right, left
    if not (_is_read_of(left, clock) and isinstance(right, x.Lit)):
        return None
    constant: int = right.value
    return constant + 1 if operator in (Op.LE, Op.GT) else constant


def _describe(clock: Clock, name: str) -> Diagnostic:
    bound = clock.type.high
    return Diagnostic(
        "D855",
        f"the clock `{name}` stops at {bound} while time goes on",
        clock.span,
        "a property may hold only because this clock never shows a later time",
        f"raise the bound, measure with a `timer`, or end the work with a test of `{name} < {bound}`",
    )
