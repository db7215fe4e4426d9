"""Finds the variables that may change, for analyses that run before all writers have been added.

Example: no statement assigns `timer grace: 0..2 = 2`, yet it is no constant, because the pass `timers`
adds a tick that counts it down. An analysis that takes an unassigned variable for a constant therefore
asks `find_changing`, instead of looking for assignments itself.

A crash is left out. It resets only the variables of the crashed node, whose code then stops running.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.ir import stmt as s
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose


def find_changing(program: Program, code: Iterable[s.Block]) -> set[str]:
    """Return the variables that some code may change, and those that change by themselves."""
    changing = _find_changed_by_lowering(program)
    for block in code:
        changing |= s.assigned(block)
        changing |= {lock.mutex.base.name for lock in s.find_all(block, s.Lock)}
    return changing


def _find_changed_by_lowering(program: Program) -> set[str]:
    """Return the variables that the steps of later passes write.

    Ticks advance timers and clocks. Faults and detectors write generated variables, such as `up`.
    """
    clocks = {clock.variable for code in program.codes for clock in code.clocks}
    generated = {v.name for v in program.variables if v.purpose is not Purpose.DECLARED}
    return {*program.timers, *clocks, *generated}
