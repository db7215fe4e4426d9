"""Lets the reference engine say which properties a state decides, and estimates what that costs."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from dsmc.backends.accelerated.leaps import LeapingMachine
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

#: The quantifiers of an ordinary property have fewer iterations than this.
_ORDINARY_ITERATIONS = 2_000
#: The elements that a collection in the state, such as a channel, is assumed to have.
_USUAL_ELEMENTS = 8
#: Quantifiers often end early, so no estimate is higher than this.
_HEAVIEST = 200


def weigh_property(prop: y.Property) -> int:
    """Return how many ordinary properties take as long to evaluate as this one."""
    iterations = sum(map(_count_iterations, of_property(prop)))
    return min(_HEAVIEST, 1 + iterations // _ORDINARY_ITERATIONS)


def _count_iterations(expr: x.Expr) -> int:
    """Estimate the total number of iterations of the quantifiers and other folds in an expression."""
    nested = sum(map(_count_iterations, x.children(expr)))
    if not isinstance(expr, x.Fold):
        return nested

    bindings = 1
    for binder in expr.binders:
        if isinstance(binder.domain, x.Global):
            bindings *= _USUAL_ELEMENTS
        else:
            bindings *= count_elements(binder.domain)
    return bindings * (1 + nested)


def build_caching_machine(machine: PythonMachine) -> PythonMachine:
    """Return a machine that evaluates a slow state property only once for each value of its variables."""
    properties = machine.system.properties
    slow = [number for number in machine.state_deciders if weigh_property(properties[number]) > 1]
    if not slow:
        return machine

    copy = LeapingMachine(machine.system)
    cached_deciders = {number: _cache_decider(copy, number) for number in slow}
    copy.state_deciders = copy.state_deciders | cached_deciders
    return copy


def _cache_decider(machine: PythonMachine, number: int) -> Callable[[Sequence[State]], int]:
    """Wrap the test of a state property, so that it skips values of its variables that have passed."""
    functions = machine.system.functions_by_name
    variables_read = looked_at(of_property(machine.system.properties[number]), functions)
    find_uncached = machine.state_deciders[number]
    passed: set[tuple[t.Value, ...]] = set()

    def find_deciding(states: Sequence[State]) -> int:
        """Return the index of the first state that decides the property, or -1."""
        for index, state in enumerate(states):
            values = machine.decode(state)
            values_read = tuple(values[name] for name in variables_read)
            if values_read in passed:
                continue
            poll()
            if find_uncached([state]) >= 0:
                return index
            passed.add(values_read)
        return -1

    return find_deciding


def find_deciding_run(machine: PythonMachine, state: State, number: int) -> Run | None:
    """Return a run of at most one step from a state that decides a property, if there is one."""

    def is_wanted(other: int) -> bool:
        return other == number

    if any(judge_states(machine, [state], is_wanted)):
        return Run((state,))
    if not is_within(machine, state):
        return None

    steps = expand(machine, state)
    if number in steps.violated:  # an assertion or a range error
        return Run((state,), in_step=True)
    if number in steps.judge_end(is_wanted):  # quiescence or deadlock
        return Run((state,))
    for _, target in steps.judge_steps(is_wanted):
        return Run((state,), in_step=True, target=target)
    for _, target in judge_states(machine, steps.successors, is_wanted):
        return Run((state, target))
    return None
