"""Finds a clock that is read after it has stopped at its upper bound, while time went on.

Example: with `clock now: 0..5`, a thread that sleeps for ten ticks measures only five. So it never takes
the branch `if now - began > 7`, and a property may hold for that reason alone.

The search runs on the system with one more step, which records that the clock has *fallen behind*: it is at
its bound, and no step holds time back. It looks for a later state in which something may read the clock (see
`clock_reads`). If there is none, a clock without a bound would give the same verdicts.

A spec that tests for the bound itself, as in `while now < END`, is not reported.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.review.hazards.clock_reads import (
    build_read_condition,
    find_threshold,
    list_steps,
)
from dsmc.checker.review.hazards.enabled import compile_facts, quantify
from dsmc.checker.review.hazards.sample import Sample, is_true
from dsmc.checker.review.hazards.searches import Searches
from dsmc.checker.review.hazards.timelock import list_ticks
from dsmc.frontend.compile import unchosen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, of_property
from dsmc.ir.build import assign, conj, disj, exists, internal, read
from dsmc.ir.names import own
from dsmc.ir.protocol import Clock

_IS_BEHIND = internal(own("is_behind"), t.BOOL)


def find_stopped_clocks(
    system: y.System, clocks: Sequence[Clock], searches: Searches
) -> Iterator[Diagnostic]:
    """Report each clock that stops while other clocks or timers go on, and that may be read afterwards."""
    tick = _find_common_tick(system)
    if tick is None:
        return
    advanced = s.assigned(tick.body)

    for clock in clocks:
        stopped_by_then = {other.variable for other in clocks if other.type.high <= clock.type.high}
        may_stop_first = clock.variable in advanced and not advanced <= stopped_by_then
        if not may_stop_first or _tests_bound(_list_spec_expressions(system), clock):
            continue
        if build_read_condition(system, clock) == x.FALSE:
            continue

        doubt = _describe(clock, system.variable(clock.variable).short_name)
        occurs = partial(_occurs, system, doubt, searches)
        stops_first = occurs(partial(_build_tick_at_bound, clock))
        if stops_first and occurs(partial(_build_late_read, clock), partial(_record_lag, clock)):
            yield doubt


def _occurs(
    system: y.System,
    doubt: Diagnostic,
    searches: Searches,
    build_condition: Callable[[y.System], x.Expr],
    extend: Callable[[y.System], y.System] = lambda system: system,
) -> bool:
    """Return whether a sample, or else a search, finds a state that satisfies a condition."""
    sample = Sample(extend(system))
    facts = compile_facts(sample.machine, [build_condition(system)])
    if any(is_true(facts(state), 0) for state in sample):
        return True
    if sample.complete:
        return False
    return bool(searches.confirm_situation(doubt, unchosen(searches.job), build_condition, extend))


def _find_common_tick(system: y.System) -> y.Action | None:
    return next((tick for tick in list_ticks(system) if not tick.params), None)


def _build_at_bound(clock: Clock, system: y.System) -> x.Expr:
    """Build the condition that the clock of some node is at its upper bound."""
    node = x.Local(own("node"), clock.role)
    now = read(system.variable(clock.variable), node)
    return exists(node, x.whole(clock.role), x.equal(now, x.number(clock.type.high)))


def _build_tick_at_bound(clock: Clock, system: y.System) -> x.Expr:
    """Build the condition that a timer or another clock can go on, although a clock is at its bound."""
    tick = _find_common_tick(system)
    assert tick is not None
    return conj(_build_at_bound(clock, system), system.within, tick.guard)


def _build_late_read(clock: Clock, system: y.System) -> x.Expr:
    return conj(read(_IS_BEHIND), build_read_condition(system, clock))


def _record_lag(clock: Clock, system: y.System) -> y.System:
    """Add a step that marks the clock as behind, wherever only its bound may keep it from ticking.

    The ticks stay as they are, so that the engines can still pass a long wait in one step.
    """
    could_tick = []
    for tick in list_ticks(system):
        if clock.variable in s.assigned(tick.body):
            waits = (part for part in x.conjuncts(tick.guard) if not _tests_bound([part], clock))
            could_tick.append(quantify(tick.params, conj(*waits)))

    name = own("fall_behind")
    fall_behind = y.Action(
        name,
        params=(),
        names=(),
        guard=conj(_build_at_bound(clock, system), disj(*could_tick)),
        body=(assign(_IS_BEHIND, x.TRUE),),
        fairness=y.Fairness.NONE,
        origin=y.Origin(y.Kind.REQUEST, name),
    )
    return replace(
        system,
        variables=(*system.variables, _IS_BEHIND),
        actions=y.order_actions((*system.actions, fall_behind)),
    )


def _list_spec_expressions(system: y.System) -> list[x.Expr]:
    """Return the expressions of the properties, and of the steps other than ticks."""
    expressions = [e for prop in system.properties for e in of_property(prop)]
    for action in list_steps(system):
        expressions += (*head_of(action), *s.all_exprs(action.body))
    return expressions


def _tests_bound(expressions: Iterable[x.Expr], clock: Clock) -> bool:
    """Return whether one of some expressions compares a clock with its upper bound."""
    parts = (part for e in expressions for part in x.walk(e))
    return any(find_threshold(part, clock) == clock.type.high for part in parts)


def _describe(clock: Clock, name: str) -> Diagnostic:
    bound = clock.type.high
    return Diagnostic(
        "D855",
        f"the clock `{name}` stops at {bound} while time goes on",
        clock.span,
        "a property may hold only because this clock never shows a later time",
        f"raise the bound, measure with a `timer`, or end the work with a test of `{name} < {bound}`",
    )
