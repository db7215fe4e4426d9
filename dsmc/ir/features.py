"""The features of the language that the argument for a shortcut can depend on (see `shortcuts.py`).

Example: a spec with `restart Store when full` and a `stable` variable has the features "restart",
"unlimited restart", "conditional restart" and "stable", among others.

`list_all_features` reads the language's own tables wherever there is one. So a new fault, network,
storage class or form of property is a new feature, which no shortcut allows until its row says so.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import includes_network, looked_at, of_property, reads_state, uses_enabled
from dsmc.ir.expr import TRUE
from dsmc.ir.faults import FAULTS
from dsmc.ir.protocol import MESSAGE_FLAGS, NetworkKind, Program, RoleCode
from dsmc.ir.temporal import has_next

#: The feature for each kind of code that a role can have, by its field in `RoleCode`.
CODE_FEATURES = {
    "start": "start",
    "handlers": "handler",
    "quorum_handlers": "quorum handler",
    "actions": "action",
    "on_crash": "on crash",
    "on_restart": "on restart",
    "processes": "process",
    "clocks": "clock",
}
#: The features that no table of the language lists.
_OTHERS = (
    "delay bound",
    "timer",
    "deadline",
    "detector",
    "lock",
    "component",
    "remote call",
    "strong fair",
    "guarantee",
    "refines",
    "never stuck",
    "next",
    "enabled",
    "network",
    "explore while",
    "log",
)


def name_fault_forms(*faults: str) -> frozenset[str]:
    """Return the features of some faults, with and without a budget and a condition that reads the state."""
    prefixes = ("", "unlimited ", "conditional ")
    return frozenset(prefix + fault for fault in faults for prefix in prefixes)


def list_all_features() -> frozenset[str]:
    """Return every feature that a program can have."""
    features = {*name_fault_forms(*FAULTS), *MESSAGE_FLAGS, *_OTHERS}
    features.update(word for form in FAULTS.values() for word in form.words)
    features.update(kind.value for kind in NetworkKind)
    features.update(storage.value for storage in y.Storage)
    features.update(CODE_FEATURES[field] for field in RoleCode._fields if field != "role")
    features.update(str(y.Property).split(" | "))
    return frozenset(features)


def list_features(program: Program) -> frozenset[str]:
    """Return the features of a program as it was before lowering, since passes remove their constructs."""
    if program.features is not None:
        return program.features
    found = (
        *_find_in_faults(program),
        *_find_in_messages(program),
        *(variable.storage.value for variable in program.variables),
        *_find_in_code(program),
        *_find_in_properties(program),
        *_find_others(program),
    )
    return frozenset(found)


def note_features(program: Program) -> Program:
    """Record the features of a program for the later passes."""
    return replace(program, features=list_features(program))


def _find_in_faults(program: Program) -> Iterator[str]:
    for fault in program.faults:
        yield fault.name
        yield from fault.flags
        if fault.limit is None:
            yield f"unlimited {fault.name}"
        if reads_state(fault.when):
            yield f"conditional {fault.name}"


def _find_in_messages(program: Program) -> Iterator[str]:
    for message in program.messages:
        yield message.network.value
        yield from (flag for flag in MESSAGE_FLAGS if getattr(message, flag))
        if message.delay:
            yield "delay bound"


def _find_in_code(program: Program) -> Iterator[str]:
    bodies = [proc.body for proc in program.procs]
    actions = [action.fairness for action in program.actions]
    for code in program.codes:
        yield from (feature for field, feature in CODE_FEATURES.items() if getattr(code, field))
        bodies += [process.body for process in code.processes]
        actions += [action.fairness for action in code.actions]
        actions += [process.action.fairness for process in code.processes if process.action]

    if y.Fairness.STRONG in actions:
        yield "strong fair"
    if any(isinstance(statement, s.Lock) for body in bodies for statement in s.walk(body)):
        yield "lock"


def _find_in_properties(program: Program) -> Iterator[str]:
    conditions = [program.within]
    for prop in program.properties:
        yield type(prop).__name__
        conditions += of_property(prop)
        if y.is_never_stuck(prop):
            yield "never stuck"
        if isinstance(prop, y.Temporal) and has_next(prop.formula):
            yield "next"

    if uses_enabled(conditions):
        yield "enabled"
    functions = program.functions_by_name
    if includes_network(looked_at(conditions, functions)):
        yield "network"


def _find_others(program: Program) -> Iterator[str]:
    is_present = {
        "timer": program.timers,
        "deadline": program.deadlines,
        "detector": y.Purpose.DETECTOR.select(program.variables),
        "component": program.instances,
        "remote call": program.call_instances,
        "guarantee": program.promises,
        "refines": program.abstractions,
        "explore while": program.within != TRUE,
        "log": program.cuts_at_emits,
    }
    return (feature for feature, value in is_present.items() if value)
