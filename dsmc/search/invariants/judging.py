"""Lets the reference engine say which properties a state decides, and estimates what that costs."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import poll
from dsmc.engine.judge import expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at, of_property
from dsmc.ir.width import count_elements

#: An ordinary property has fewer rounds of quantifiers than this. A channel counts as so many elements.
_ORDINARY_ROUNDS, _USUAL_ELEMENTS = 2_000, 8
#: Quantifiers often end early, so no estimate is higher than this.
_HEAVIEST = 200


def weigh_property(prop: y.Property) -> int:
    """Return how many ordinary properties take as long to evaluate as this one."""
    return min(_HEAVIEST, 1 + sum(map(_count_rounds, of_property(prop))) // _ORDINARY_ROUNDS)


def _count_rounds(e: x.Expr) -> int:
    inside = sum(map(_count_rounds, x.children(e)))
    if not isinstance(e, x.Fold):
        return inside
    domains = (binder.domain for binder in e.binders)
    sizes = (_USUAL_ELEMENTS if isinstance(d, x.Global) else count_elements(d) for d in domains)
    return math.prod(sizes) * (1 + inside)


def build_caching_machine(machine: PythonMachine) -> PythonMachine:
    """Return a machine that evaluates a slow state property only once for each value of its variables."""
    properties = machine.system.properties
    if slow := [n for n in machine.state_deciders if weigh_property(properties[n]) > 1]:
        machine = PythonMachine(machine.system)
        cached = {n: _cache_decider(machine, n) for n in slow}
        machine.state_deciders = machine.state_deciders | cached
    return machine


def _cache_decider(machine: PythonMachine, number: int) -> Callable[[Sequence[State]], int]:
    functions = {one.name: one for one in machine.system.functions}
    names = looked_at(of_property(machine.system.properties[number]), functions)
    decide, passed = machine.state_deciders[number], set[tuple[t.Value, ...]]()

    def find_deciding(states: Sequence[State]) -> int:
        for index, state in enumerate(states):
            values = machine.decode(state)
            if (key := tuple(values[name] for name in names)) not in passed:
                poll()
                if decide([state]) >= 0:
                    return index
                passed.add(key)
        return -1

    return find_deciding


def find_deciding_run(machine: PythonMachine, state: State, number: int) -> Run | None:
    """Return a run of at most one step from a state that decides a property, if there is one."""
    is_wanted = number.__eq__
    if any(judge_states(machine, [state], is_wanted)):
        return Run((state,))
    if not is_within(machine, state):
        return None
    steps = expand(machine, state)
    if number in steps.violated or number in steps.judge_end(is_wanted):
        return Run((state,), in_step=number in steps.violated)
    for _, target in steps.judge_steps(is_wanted):
        return Run((state,), in_step=True, target=target)
    targets = judge_states(machine, steps.successors, is_wanted)
    return next((Run((state, target)) for _, target in targets), None)
