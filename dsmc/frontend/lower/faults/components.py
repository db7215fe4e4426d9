"""`lose` and `duplicate` of what a component holds, such as the items of a queue.

Example: a queue says in `shared on lose { … }` how it loses an item. Under `lose at most 1`, that code
becomes a fault step, and a run may lose one item or one message. The original action is removed, so the
code runs only where some line allows it.

Needs: an action for each `shared on` that may run; no faults of messages yet. Leaves: a copy of that action
for each line that applies to it. A line without a target shares its budget with the messages.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, names_of, unique
from dsmc.frontend.lower.faults.copies import FINITE
from dsmc.ir import expr as x
from dsmc.ir.build import conj
from dsmc.ir.names import FROM, TO, name_component_fault
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import REPEAT, Action, Supply


def component_faults(program: Program) -> Program:
    """Give the faults of components their budgets and conditions."""
    handlers = {a.name: a for a in program.actions if a.origin.component_fault}
    if not handlers:
        return program
    actions = [a for a in program.actions if a.name not in handlers]
    variables = program.variables
    faults = list(program.faults)
    taken = names_of(actions)
    for number, line in enumerate(program.faults):
        names = _name_handlers(line, program.fault_handlers)
        struck = [handler for handler in handlers.values() if handler.name in names]
        is_about_links = x.free_names(line.when) & {FROM, TO}
        if not struck or is_about_links:
            continue
        if not line.message:
            # By this number, the later passes for messages find the same budget.
            faults[number] = replace(line, shared=max(f.shared for f in faults) + 1)
        budget = Budget(faults[number], names_of(variables))
        variables += budget.variables
        actions += [_copy_for_line(handler, line, budget, taken) for handler in struck]
    return replace(program, actions=tuple(actions), variables=variables, faults=tuple(faults))


def _name_handlers(line: Fault, declared: Collection[tuple[str, str]]) -> set[str]:
    """Return the actions that a line runs. Unlimited duplicates prefer an instance's `on repeat`."""
    is_unlimited = line.name == "duplicate" and line.limit is None
    names = set()
    for word, instance in declared:
        if word == line.name and line.message in ("", instance):
            repeats = is_unlimited and (REPEAT, instance) in declared
            names.add(name_component_fault(REPEAT if repeats else word, instance))
    return names


def _copy_for_line(handler: Action, line: Fault, budget: Budget, taken: set[str]) -> Action:
    return replace(
        handler,
        name=unique(handler.name, taken),
        guard=conj(budget.left, line.when, handler.guard),
        body=(*budget.spend, *handler.body),
        origin=replace(handler.origin).at(line.span),
        drains=Supply.LOSSES if FINITE in line.flags else None,
    ).at(line.span)
