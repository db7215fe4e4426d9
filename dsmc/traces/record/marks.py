"""Finds the statement that makes an event."""

from __future__ import annotations

from dsmc.backends.python.events import Event
from dsmc.base.frozen import cache_on_node
from dsmc.ir.stmt import Mark, walk
from dsmc.ir.system import Action


def find_mark(action: Action, event: Event) -> Mark:
    """Return the first mark that can have made an event of the action."""
    for mark in list_marks(action):
        if can_make(mark, event):
            return mark
    raise AssertionError(f"{action.name} cannot make {event}")


def can_make(mark: Mark, event: Event) -> bool:
    """Has a mark the kind, the text and the types of an event?"""
    is_alike = (mark.kind, mark.text) == (event.kind, event.text)
    return is_alike and tuple(argument.type for argument in mark.args) == event.types


@cache_on_node
def list_marks(action: Action) -> list[Mark]:
    """Return the statements of an action that make events."""
    return [statement for statement in walk(action.body) if isinstance(statement, Mark)]
