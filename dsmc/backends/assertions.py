"""The conditions that generated code tests while it computes a state."""

from __future__ import annotations

from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.expr import TRUE


def list_assertions(system: y.System) -> dict[int, int]:
    """Return the number of the property that each assertion belongs to."""
    numbered = enumerate(system.properties)
    written = {prop.number: n for n, prop in numbered if isinstance(prop, y.Assertion)}
    return written | {check.number: -1 - check.number for check in _list_initial_checks(system)}


def instrument_init(system: y.System) -> s.Block:
    """Return the initialisation code, which then asserts what properties require of initial states."""
    checks = _list_initial_checks(system)
    return append_to_exits(system.init, checks) if checks else system.init


def is_initial_check(number: int) -> bool:
    """Return whether an assertion tests a property's condition on initial states.

    Like any condition of a property, it counts as false where it is undefined, and is no range error.
    """
    return number < 0


def _list_initial_checks(system: y.System) -> tuple[s.Assert, ...]:
    """These have negative numbers, unlike the assertions of the spec."""
    return tuple(
        s.Assert(prop.initial, -1 - n)
        for n, prop in enumerate(system.properties)
        if isinstance(prop, y.Transition) and prop.initial != TRUE
    )
