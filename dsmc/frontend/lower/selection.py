"""What must stay of the unselected properties, so that a selection changes no verdict.

Example: a timeout only records a read in a history. Without the guarantee's observer it would change
nothing, and `--property` would make a `quiescent` property judge a state in which that read is still due.

A step is progress if it changes the state, and the state includes what the declared guarantees record of
their histories. An unselected guarantee is dropped unless a selected property could tell the difference.
Nothing else that exists only for a property can make a step count: ghost variables always stay, and the
observer of a `refines` changes only together with the variables that it maps.

A selected `no_range_error` covers the observers of all properties: a history may be ill-formed, and the
mapping of a `refines` undefined.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Container, Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import has_quiescent_part, is_temporal
from dsmc.frontend.lower.analyses.stuttering import Network, describe_network, may_change_only
from dsmc.ir import system as y
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.temporal import has_next
from dsmc.ir.total import total


def lower_selection(program: Program, run_passes: Callable[[Program], Program]) -> Program:
    """Lower a program, with the variables of the unselected guarantees that matter."""
    if program.unselected.keeps_errors:
        run_passes = functools.partial(_lower_with_mappings, run_passes=run_passes)
    unselected = program.unselected.promises
    if not (unselected and _may_need_guarantees(program)):
        return run_passes(program)
    complete = _lower_with(program, unselected, run_passes)
    needed = tuple(promise for promise in unselected if _is_needed(promise, complete))
    return complete if needed == unselected else _lower_with(program, needed, run_passes)


def list_step_observers(program: Program) -> tuple[y.Property, ...]:
    """Return the properties for which earlier passes must keep steps apart.

    The unselected ones count if a selected one depends on how code is divided into steps.
    """
    for prop in program.properties:
        if isinstance(prop, y.Transition | y.Scenario) or _counts_steps(prop):
            return (*program.properties, *program.unselected.properties)
    return program.properties


def _may_need_guarantees(program: Program) -> bool:
    if program.unselected.keeps_errors:
        return True
    if any(isinstance(prop, (*y.AT_REST, y.Temporal)) for prop in program.properties):
        return True
    promises = (promise for promise in program.promises if not promise.only_seeks_event())
    return any(is_temporal(program, p) or has_quiescent_part(program, p) for p in promises)


def _lower_with(
    program: Program, added: tuple[Promise, ...], run_passes: Callable[[Program], Program]
) -> Program:
    """Lower a program with more guarantees, and then drop their properties."""
    lowered = run_passes(replace(program, promises=(*program.promises, *added)))
    names = {name for promise in added for name in promise.list_names()}
    names -= {prop.name for prop in program.properties}
    return replace(lowered, properties=tuple(p for p in lowered.properties if p.name not in names))


def _lower_with_mappings(program: Program, run_passes: Callable[[Program], Program]) -> Program:
    """Lower a program with the observer of each unselected `refines` that may cause a range error."""

    def lower_with(names: set[str]) -> Program:
        added = (prop for prop in program.unselected.properties if prop.name in names)
        lowered = run_passes(replace(program, properties=(*program.properties, *added)))
        kept = tuple(prop for prop in lowered.properties if prop.name not in names)
        return replace(lowered, properties=kept)

    unselected = {abstraction.property for abstraction in program.abstractions}
    unselected -= {prop.name for prop in program.properties}
    complete = lower_with(unselected)
    functions = complete.functions_by_name
    may_fail = set()
    for observer in complete.observers:
        if observer.refines and not all(total(e, functions) for e in observer.refines.values):
            may_fail.add(observer.promise.property)
    needed = unselected & may_fail
    return complete if needed == unselected else lower_with(needed)


def _is_needed(promise: Promise, lowered: Program) -> bool:
    """Return whether a selected property depends on the variables of an unselected guarantee."""
    if lowered.unselected.keeps_errors and not is_temporal(lowered, promise):
        return True  # its observer reports an ill-formed history as a range error
    variables = _list_variables(promise, lowered)
    network = describe_network(lowered)
    return may_count_as_progress(variables, lowered.actions, lowered.properties, network)


def may_count_as_progress(
    variables: Container[str],
    actions: Iterable[y.Action],
    properties: Sequence[y.Property],
    network: Network,
) -> bool:
    """Return whether a step that changes only some variables might matter to one of the properties."""
    for action in actions:
        is_relevant = any(_depends_on_progress(prop, action) for prop in properties)
        if is_relevant and may_change_only(action, variables, network):
            return True
    return False


def _list_variables(promise: Promise, lowered: Program) -> set[str]:
    subject = f"{promise.history}.{promise.property}"
    progress = y.Purpose.PROGRESS.select(lowered.variables).values()
    names = {observer.variable for observer in lowered.observers if observer.variable == subject}
    return names | {variable.name for variable in progress if variable.subject == subject}


def _depends_on_progress(prop: y.Property, action: y.Action) -> bool:
    """Return whether the verdict on a property can depend on whether an action changes the state."""
    if action.drains:
        return False  # the liveness graph has its steps in any case
    match prop:
        case y.Quiescent():
            return action.origin.kind.is_work
        case y.NoDeadlock():
            return action.origin.kind.is_own
        case y.Temporal():
            return action.fairness is not y.Fairness.NONE or _counts_steps(prop)
        case _:
            return False


def _counts_steps(prop: y.Property) -> bool:
    return isinstance(prop, y.Temporal) and has_next(prop.formula)
