"""Reads the steps and marks that generated code reports. For speed, they are plain tuples.

A step is the number of an action, its *labels* (the encoded parameters), its marks, and the target
state. A *mark* records something that happened in the step, such as a `send` or an `emit`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from operator import itemgetter
from typing import Any, TypeAlias

from dsmc.backends.python.machine import RawStep
from dsmc.engine.machine import State
from dsmc.ir.stmt import EMIT
from dsmc.ir.types import Role

#: The kind of a mark, its encoded arguments, their types, and its text. The arguments of an `emit`
#: are the node and then the fields, and its text is the name of the event.
RawMark: TypeAlias = tuple[str, tuple[Any, ...], tuple[Any, ...], str]

get_action_number: Callable[[RawStep], int] = itemgetter(0)
get_labels: Callable[[RawStep], tuple[Any, ...]] = itemgetter(1)
get_marks: Callable[[RawStep], tuple[RawMark, ...]] = itemgetter(2)
get_target: Callable[[RawStep], State] = itemgetter(3)
get_kind: Callable[[RawMark], str] = itemgetter(0)


def make_scratch() -> list[Any]:
    """Return the list in which a generated action notes how far it got, in case of an error."""
    return [(), (), ""]


def find_emitter(emit: RawMark) -> int:
    """Return the node that emits an event, as an ordinal among all nodes."""
    _, values, types, _ = emit
    role: Role = types[0]
    index: int = values[0]
    return role.first + index


def list_emits(marks: Iterable[RawMark], node: int, kind: str = EMIT) -> list[RawMark]:
    """Return the events of one node."""
    return [mark for mark in marks if get_kind(mark) == kind and find_emitter(mark) == node]


def list_all_emits(marks: Iterable[RawMark]) -> list[RawMark]:
    """Return the events of all nodes."""
    return [mark for mark in marks if get_kind(mark) == EMIT]
