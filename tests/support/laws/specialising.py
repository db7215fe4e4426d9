"""The law that specialising the code of components changes no step of a reachable state.

The variables that C then omits must have their defaults in each such state.
"""

from __future__ import annotations

from collections import Counter
from itertools import islice

from dsmc.backends.c.codegen.unused import choose_omitted
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import program_of
from dsmc.engine.judge import expand
from dsmc.engine.sampling import list_nearest, repeat_walks, sample_successors
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.lower import lower
from dsmc.ir import types as t
from dsmc.ir.system import Purpose
from tests.support.laws.law import AGREES, Law, differ

#: The law compares this many of the nearest states, and as many on random walks.
_STATES = 200
_WALK_LENGTH = 50


def lower_unspecialised(program):
    return lower(replace(program, specialises=False))


def compare_lowerings(program):
    """Yield the outcome for a program that specialising changes."""
    general, special = lower_unspecialised(program), lower(program)
    if general == special:
        return
    if _list_declarations(general) != _list_declarations(special):
        yield differ("other declarations", "the variables, actions or properties differ")
        return

    expected, found = PythonMachine(general), PythonMachine(special)
    for state in _sample_states(expected):
        values = expected.decode(state)
        for name in choose_omitted(special):
            if values[name] != t.default(special.variable(name).type):
                yield differ("an omitted variable changes", f"{name} in {values}")
                return
        shared = {variable.name: values[variable.name] for variable in _list_stored(special)}
        same_state = found.encode(found.decode(found.initial()[0][0]) | shared)
        if _describe_steps(expected, state) != _describe_steps(found, same_state):
            yield differ("other steps", f"from {shared}")
            return
    yield AGREES


def _list_stored(system):
    """Return the variables that keep one of several values between steps."""
    stored = (variable for variable in system.variables if variable.purpose is not Purpose.SCRATCH)
    return [variable for variable in stored if t.size(variable.type) != 1]


def _list_declarations(system):
    actions = [(action.name, action.fairness, action.owed) for action in system.actions]
    return _list_stored(system), actions, [prop.name for prop in system.properties]


def _sample_states(machine):
    def list_successors(state):
        return sample_successors(machine, state)

    initial, _ = machine.initial()
    walks = repeat_walks(initial, list_successors, SplitMix(0), _WALK_LENGTH)
    nearest = list_nearest(initial, list_successors, _STATES)
    return dict.fromkeys((*nearest, *islice(walks, _STATES)))


def _describe_steps(machine, state):
    """Return the steps from a state, with their events and range errors, and the violated assertions."""
    steps = Counter()
    for step in machine.steps_from(state):
        target = None
        if step.target is not None:
            values = machine.decode(step.target)
            target = tuple(values[variable.name] for variable in _list_stored(machine.system))
        events = tuple((event.kind, event.text, event.values) for event in step.events)
        steps[step.key, events, target] += 1
    return steps, set(expand(machine, state).violated)


def compare_specialised(subject, _rng):
    program = program_of(subject.job)
    if program.instances:
        yield from compare_lowerings(program)


LAWS = (
    Law(
        "specialised",
        "Specialising the code of components changes no step.",
        compare_specialised,
        rate=4,
        reads_traces=False,
    ),
)
