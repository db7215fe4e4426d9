"""What the state panel calls a variable. State that lowering adds is described, or left out."""

from __future__ import annotations

from dsmc.ir import names
from dsmc.ir.stmt import assigned
from dsmc.ir.system import Kind, Purpose, Storage, System, Variable

#: What follows the subject of a generated variable.
_SUFFIXES = {Purpose.BUDGET: "", Purpose.QUORUM: "collected"}
#: What a thread stores apart from its locals.
_STORED = {
    Purpose.LOOP: "loop values left",
    Purpose.TIMER: "ticks left to wait",
    Purpose.RECEIVED: "messages collected",
}
#: Descriptions of a node's flags; None if the panel shows the flag otherwise.
_FLAGS = {
    "starting": "yet to start",
    "lies": "is Byzantine",
    "forges": "may forge",
    "gone": "is down for good",
    "up": None,
}


def name_variable(variable: Variable) -> str | None:
    """Return the name without its role, process or instance; None if it tells a reader nothing."""
    name = names.written(variable.short_name)
    purpose = variable.purpose
    if variable.shown_at or (variable.is_in_component and not variable.is_hidden):
        return _STORED.get(purpose) or names.drop_instance(name, names.written(variable.subject))
    if variable.is_hidden or variable.storage is Storage.LOCAL or purpose is Purpose.COUNTER:
        return None
    if variable.storage not in (Storage.CONTROL, Storage.INTERNAL):
        return name
    if purpose in _SUFFIXES:
        return f"{names.written(variable.subject)} {_SUFFIXES[purpose]}".strip()
    if variable.name == names.DETECTOR_STABLE:
        return "failure detector has stabilised"
    if purpose is Purpose.STATUS:
        return _FLAGS.get(variable.subject, name)
    if purpose is Purpose.AUXILIARY and variable.storage is Storage.CONTROL:
        return None  # such as the open transaction of each thread
    is_shown = variable.owner or purpose is Purpose.SIGNATURES
    is_bookkeeping = not is_shown or purpose in (Purpose.SCRATCH, Purpose.LOCK)
    return None if is_bookkeeping else name.replace(".", " ")


def name_shared_budget(system: System, variable: Variable) -> str:
    """Return `restart Shop, Bank` for the budget of a fault line with several targets, or else nothing."""
    if variable.purpose is not Purpose.BUDGET:
        return ""
    faults = (action for action in system.actions if not action.origin.is_interrupted)
    spending = (fault for fault in faults if variable.name in assigned(fault.body))
    # The span of each target reaches from the start of the line to that target.
    spans = {fault.origin.span for fault in spending if fault.origin.kind is Kind.FAULT}
    is_one_line = len(spans) > 1 and len({span.start for span in spans}) == 1
    return max(spans, key=lambda span: span.end).text if is_one_line else ""
