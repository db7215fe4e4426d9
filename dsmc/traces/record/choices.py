"""Lets a machine that samples wide choices repeat those of a recorded run."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import pairwise

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.evaluate import convert
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Type, Value
from dsmc.ir.width import is_wide_domain
from dsmc.traces.record.data import Execution, TraceData


def rebuild_machine(run: Execution) -> PythonMachine:
    """Return a machine for the system of a run that has all the run's steps."""
    machine = build_machine(run.system)
    for step in run.steps:
        offer_arguments(machine, step)
    share_choices(machine, [run.first, *(s.target for s in run.steps if s.target is not None)])
    return machine


def share_choices(machine: PythonMachine, path: Sequence[State]) -> None:
    """Let a machine, and those for related systems, make the choices along a path of its system."""
    machine.admit(path)
    if not machine.is_sampled:
        return
    for here, there in pairwise((None, *path)):
        if not machine.is_wait(here, there):
            machine.aim(here, machine.decode(there))


def offer_arguments(machine: PythonMachine, step: TracedStep) -> None:
    """Offer the arguments of a step, which may be of another instance, to the action of the same name."""
    given = {name: (value, of) for name, value, of in step.labels}
    for action in machine.system.actions:
        if action.name != step.action.name:
            continue
        chosen = []
        for param in action.params:
            if param.name in given and is_wide_domain(param.domain):
                with suppress(RangeError):
                    value = _translate(*given[param.name], param.type)
                    chosen.append((param.name, value, param.type))
        machine.offer(chosen)


def translate_state(machine: PythonMachine, trace: TraceData, number: int) -> dict[str, Value]:
    """Return the values after a step of a trace, as far as the machine's variables can have them."""
    types = dict(trace.variables)
    translated = {}
    values: Mapping[str, Value] = trace.states[number] if number < len(trace.states) else {}
    for variable in machine.system.variables:
        if (name := variable.name) in values and name in types:
            with suppress(RangeError):
                translated[name] = _translate(values[name], types[name], variable.type)
    return translated


def _translate(value: Value, source: Type, target: Type) -> Value:
    """Return a value in a type of another instance. Raises `RangeError` if it has no such value."""
    match source, target:
        case _ if source == target:
            return value
        case t.Int(), t.Int():
            return convert(value, source, target)
        case t.Role() | t.Symbols(), t.Role(_, size) | t.Symbols(_, size) if value < size:
            return value
        case t.Map(key, of), t.Map(other, to) if key == other:
            return tuple(_translate(element, of, to) for element in value)
        case (t.Seq(of), t.Seq(to)) | (t.Bag(of), t.Bag(to)):
            return tuple(_translate(element, of, to) for element in value)
        case (t.Option() | t.Tuple() | t.Record() | t.Message(), _) if type(source) is type(target):
            assert isinstance(target, t.VARIANTS)
            if len(t.cases(source)) == len(t.cases(target)):
                case, *fields = value
                old_types = t.field_types(source, case)
                new_types = t.field_types(target, case)
                if len(old_types) == len(new_types):
                    return (case, *map(_translate, fields, old_types, new_types))
    raise RangeError("the types differ")
