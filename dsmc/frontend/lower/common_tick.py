"""Decides whether the fault `drift` needs the *common tick*, in which all synchronised clocks advance.

Example: two clocks go from (0, 0) to (1, 1) in one step. Under `drift` they can also get there through
(1, 0), so an invariant needs no common tick. But `eventually A.1.now != A.2.now` would hold without it.

Single ticks, the slowest clock first, can replace the common one, provided that:

1. nothing observes the states between them (`_sees_single_ticks`, `_names_tick`, `explore while`);
2. time waits for no step in those states. A node's urgent steps must therefore depend on one clock only,
   its own (`_may_wait_between_ticks`);
3. no temporal property meets a run in which the nodes take turns to hold time back. That run is fair to
   the common tick, which is never enabled, but not to the tick of each node (`sees_fairness_of_ticks`).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.access import looked_at, of_property
from dsmc.ir.features import list_features
from dsmc.ir.names import ENABLED
from dsmc.ir.protocol import Clock, Program
from dsmc.ir.shortcuts import SINGLE_TICKS
from dsmc.ir.temporal import has_next


def needs_common_tick(program: Program) -> bool:
    """Return whether a verdict under the fault `drift` may depend on the common tick."""
    if not SINGLE_TICKS.applies(program):
        return True

    clocks = [clock for code in program.codes for clock in code.clocks if clock.drift == 0]
    if sees_fairness_of_ticks(program) or _may_wait_between_ticks(program, clocks):
        return True

    properties = _list_properties(program)
    if any(map(_names_tick, properties)):
        return True
    if sum(clock.role.size for clock in clocks) < 2:
        return False  # the common tick is a single one
    if _reads_clock(program, [program.within], clocks):
        return True
    return any(_sees_single_ticks(program, prop, clocks) for prop in properties)


def sees_fairness_of_ticks(program: Program) -> bool:
    """Return whether a verdict may depend on which ticks are fair.

    Every clock reaches the end of its range in a fair run, unless urgent steps hold time back forever.
    """
    has_temporal = any(isinstance(prop, y.Temporal) for prop in _list_properties(program))
    return has_temporal and _has_urgent_steps(program)


def _list_properties(program: Program) -> list[y.Property]:
    """Return the unselected properties too, so that a selection does not change the ticks."""
    return [*program.properties, *program.unselected.properties]


def _has_urgent_steps(program: Program) -> bool:
    has_punctual = any(step.origin.holds_time for step in program.steps)
    return bool(program.deadlines or program.timely_quorums or has_punctual)


def _may_wait_between_ticks(program: Program, clocks: Sequence[Clock]) -> bool:
    """Return whether the tick of one clock can enable a step that holds back another clock."""
    if not _has_urgent_steps(program):
        return False
    roles = [clock.role for clock in clocks]
    if len(set(roles)) < len(roles):
        return True  # a node has several clocks
    # Whether an urgent step can send a synchronous message may depend on the receiver's clock.
    return "synchronous" in list_features(program)


def _names_tick(prop: y.Property) -> bool:
    """Return whether a scenario has a `tick` line. For any node, that matches the common tick."""
    if not isinstance(prop, y.Scenario):
        return False
    lines = (line for line in prop.steps if isinstance(line, y.Take))
    return any(line.sort == "fault" and line.name == "tick" for line in lines)


def _sees_single_ticks(program: Program, prop: y.Property, clocks: Sequence[Clock]) -> bool:
    """Return whether a property can tell the common tick from a series of single ones."""
    if isinstance(prop, y.Temporal) and has_next(prop.formula):
        return True
    if isinstance(prop, y.Temporal | y.Transition):
        return _reads_clock(program, of_property(prop), clocks)
    return False


def _reads_clock(program: Program, conditions: Iterable[x.Expr], clocks: Sequence[Clock]) -> bool:
    """Return whether a condition may depend on a clock, as `enabled` does through the action's guard."""
    functions = {function.name: function for function in program.functions}
    variables = looked_at(conditions, functions)
    if any(name.startswith(ENABLED) for name in variables):
        return True
    return any(clock.variable in variables for clock in clocks)
