"""What the state panel calls a variable. State that lowering adds is described, or left out."""

from __future__ import annotations

from dsmc.ir import names
from dsmc.ir.system import Purpose, Storage, Variable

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
    is_shown = variable.owner or purpose is Purpose.SIGNATURES
    is_bookkeeping = not is_shown or purpose in (Purpose.SCRATCH, Purpose.LOCK)
    return None if is_bookkeeping else name.replace(".", " ")
