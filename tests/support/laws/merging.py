"""The law that merging the steps of punctual threads skips only states within an instant."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.engine.judge import expand, is_within
from dsmc.engine.sampling import list_nearest
from dsmc.ir import system as y
from dsmc.ir.access import looked_at, of_property
from dsmc.ir.scopes import check_names
from dsmc.reduce.protocol.fusion import Fusion
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.punctual import find_punctual_processes
from tests.support.laws.delays import MOST_STATES, search_all
from tests.support.laws.law import AGREES, Law, differ, skip


class _Reached(NamedTuple):
    states: set
    #: The states in which time can pass although no node is paused.
    waiting: set
    #: The values of the declared variables that properties read between any two steps.
    visible: set


def merge_steps(system):
    """Return the system with the transactions of its punctual threads, and no other reduction."""
    actions = system.actions
    for process in find_punctual_processes(Network(system), (), Operations()):
        actions = tuple(Fusion(process).extend(action.name, action) for action in actions)
    return replace(system, actions=actions)


def _reach(machine):
    def list_successors(state):
        return expand(machine, state).successors if is_within(machine, state) else []

    system, reached = machine.system, _Reached(set(), set(), set())
    ticks = [a for a in system.actions if a.origin.construct is y.Construct.TICK]
    pauses = [v.name for v in system.variables if v.subject == "paused"]
    asked = (e for p in system.properties if not isinstance(p, y.AT_REST) for e in of_property(p))
    declared = y.Purpose.DECLARED.select(system.variables)
    visible = [name for name in looked_at(asked, system.functions_by_name) if name in declared]
    observers = {observer.variable for observer in system.observers}  # each machine numbers its own
    for state in list_nearest(machine.initial()[0], list_successors, 10 * MOST_STATES):
        values = {k: v for k, v in machine.decode(state).items() if k not in observers}
        reached.states.add(whole := tuple(values.items()))
        reached.visible.add(tuple((name, values.get(name)) for name in visible))
        is_running = is_within(machine, state) and not any(any(values[name]) for name in pauses)
        if is_running and machine.steps_from(state, ticks):
            reached.waiting.add(whole)
    return reached


def compare_with_single_steps(system):
    """Yield the outcome for a system, unless none of its steps are merged."""
    safety = tuple(prop for prop in system.properties if not isinstance(prop, y.APART))
    system = replace(system, properties=safety)
    if (merged := merge_steps(system)) == system:
        return
    check_names(merged, "merging")
    full = PythonMachine(system)
    if not (before := search_all(full)).statistics.complete:
        yield skip("too many states")
        return
    less = PythonMachine(merged)
    needed = before.hit & {full.error} or before.hit  # a range error hides the states before it
    if missed := needed - search_all(less).hit:
        yield differ("a verdict is lost", safety[min(missed)].name)
    elif full.error in needed:
        yield AGREES
    else:
        yield _compare_states(_reach(full), _reach(less))


def _compare_states(full, less):
    differences = {
        "a state is invented": less.states - full.states,
        "a state in which time passes is lost": full.waiting - less.waiting,
        "visible values are lost": full.visible - less.visible,
    }
    found = (differ(kind, min(map(str, some))) for kind, some in differences.items() if some)
    return next(found, AGREES)


def check_merged_steps(subject, _rng):
    yield from compare_with_single_steps(compile_job(subject.job))


LAWS = (
    Law(
        "merged-steps",
        "Merging the steps of punctual threads skips only states within an instant.",
        check_merged_steps,
        rate=4.0,
    ),
)
