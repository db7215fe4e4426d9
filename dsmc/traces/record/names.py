"""Reads the names that the type checker and lowering compose, where the IR does not record their parts."""

from __future__ import annotations

from dsmc.backends.python.machine import Event
from dsmc.ir.names import written
from dsmc.ir.system import Origin


def split_qualified(name: str) -> tuple[str, str]:
    """Return the instance, import or history that qualifies a name, if any, and the rest."""
    qualifier, _, rest = name.rpartition(".")
    return qualifier, rest


def is_within(name: str, instance: str) -> bool:
    """Does a name belong to a component instance?"""
    return name.startswith(f"{instance}.")


def drop_instance(name: str, instance: str) -> str:
    """Return a name as the component declares it."""
    return name.removeprefix(f"{instance}.")


def split_event(event: Event) -> tuple[str, str]:
    """Return the history of an event, which is empty for other events, and its method."""
    return split_qualified(event.text)


def is_false_edge(origin: Origin) -> bool:
    """Is it the step that an `if` or `while` of a thread takes if its condition is false?"""
    return origin.text.endswith(": no")


def name_process(process: str) -> str:
    """Return what a lane calls a process. A component's handler has the name of its instance."""
    first, *rest = process.split(".")
    if first != "on" or not rest:
        return process or "main"
    return rest[0] if len(rest) == 2 else f"on {'.'.join(rest)}"


def name_point(member: str) -> str:
    """Return the label or the line for which a value of a program counter stands."""
    name = written(member)
    prefix, _, line = name.partition("_")
    return f"line {line}" if prefix == "line" and line[:1].isdigit() else name
