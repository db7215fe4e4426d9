"""Shows that no step leads from one concrete state to a condition, although the steps make wide choices.

Example: a shop may bid any of a billion prices, but no bid is ever accepted. The reference engine cannot try
them all. So the state becomes the only initial one of a system, and a symbolic search without reductions
shows that the condition is unreachable there. The length of a long wait is such a choice too.
"""

from __future__ import annotations

import time
from collections.abc import Mapping

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.work import add_work
from dsmc.engine.outcome import Limits
from dsmc.engine.progress import SYMBOLIC_TRANSITION, Progress, WideProgress
from dsmc.engine.stop import RESUMABLE, Cause, Stop, Stopped, raise_stop
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.names import own
from dsmc.ir.types import Value
from dsmc.reduce.delays.step import add_long_delays
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.symbolic.space import SymbolicSpace

#: The most work for one search.
_WORK = 1.0
#: The number of the property that the search is for.
_REACHED = 0


def is_out_of_reach(machine: PythonMachine, values: Mapping[str, Value], goal: x.Expr) -> bool:
    """Return True only if no run of a machine leads from the state with some values to a condition."""
    system = _start_at(machine.system, values, goal)
    concrete = machine.for_system(add_long_delays(system) or system)
    numbers = frozenset(range(len(concrete.system.properties)))
    sought = Goal(frozenset({_REACHED}), untraced=numbers)
    space = SymbolicSpace(concrete, sought, (), time.perf_counter())
    if space.machine.reported.tables:
        return False  # an observer remembers real values, with which the tokens for new ones could clash

    found = explore(space, sought, Limits(), _enforce_budget)
    add_work(SYMBOLIC_TRANSITION * found.statistics.transitions)
    if found.statistics.cause in RESUMABLE:  # a limit of the whole check, or Ctrl-C
        raise_stop(found.statistics.stopped)
    is_decided = found.statistics.complete and not space.list_refused()
    return is_decided and found.hit.isdisjoint({_REACHED, concrete.error})


def _start_at(system: y.System, values: Mapping[str, Value], goal: x.Expr) -> y.System:
    """Return a system that begins with some values, and asks whether a condition is reachable."""
    init = []
    for variable in system.variables:
        place = s.Place(x.Global(variable.name, variable.type))
        init.append(s.Assign(place, x.Lit(values[variable.name], variable.type)))
    variables = tuple(replace(variable, start=y.Start()) for variable in system.variables)
    failures = [prop for prop in system.properties if isinstance(prop, y.NoError | y.Assertion)]
    properties = (y.Reachable(own("way out"), goal), *failures)
    return replace(system, variables=variables, init=tuple(init), properties=properties)


def _enforce_budget(now: Progress) -> None:
    assert isinstance(now, WideProgress)
    if now.effort.work > _WORK:
        raise Stopped(Stop(Cause.STATE_BUDGET, now.states))
