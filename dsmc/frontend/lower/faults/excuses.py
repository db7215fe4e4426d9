"""Reports faults to the observers of guarantees that allow giving up after a failure.

Example: `atomic_commit` forbids an abort if all have voted yes, unless something has failed. So the step
that loses a vote also tells the observer. Only faults get the event, so a run without one has no excuse.

Needs: the observers, and the steps of all faults. Leaves: a `fault` event in each of these steps.

A crash has an event of its own. A duplicate excuses nothing, because an abstraction that merges identical
messages also delivers the second of them as a duplicate.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import find_parts
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import assign, read
from dsmc.ir.faults import FAULTS, THROWING, Trait
from dsmc.ir.history import FAULT, Occasion
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Origin, Variant
from dsmc.ir.traversal import insert_after


def excuses(program: Program) -> Program:
    """Let each fault excuse the refusals that follow it."""
    variables = {variable.name: variable for variable in program.variables}
    observers = list(program.observers)
    event: list[s.Statement] = []
    for position, observer in enumerate(observers):
        if any(part.forbids_refusal for part in find_parts(program, observer.promise)):
            variable = variables[observer.variable]
            new_occasion = len(observer.occasions)
            update = x.Observe(variable.name, new_occasion, (read(variable),), variable.type)
            event.append(assign(variable, update))
            occasions = (*observer.occasions, Occasion(FAULT, "", ()))
            observers[position] = replace(observer, occasions=occasions)
    if not event:
        return program

    block = (s.Mark(FAULT, ()), *event)
    init = _report_throws(program.init, block)
    actions = tuple(_report_faults(action, block) for action in program.actions)
    if init == program.init and actions == program.actions:
        return program  # no fault can occur
    return replace(program, init=init, actions=actions, observers=tuple(observers))


def _report_faults(action: Action, event: s.Block) -> Action:
    body = _report_throws(action.body, event)
    return replace(action, body=(*event, *body) if _is_excuse(action.origin) else body)


def _is_excuse(origin: Origin) -> bool:
    """Return whether the whole step is a fault that needs the event."""
    if Variant.UNGUARDED in origin.variants:
        return True
    fault = FAULTS.get(origin.fault or origin.component_fault)
    return fault is not None and not fault.traits & (Trait.STOPS | Trait.THROWS | Trait.COPIES)


def _report_throws(block: s.Block, event: s.Block) -> s.Block:
    return insert_after(block, lambda st: isinstance(st, s.Mark) and st.kind in THROWING, event)
