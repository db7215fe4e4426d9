"""Leaves out of an interrupted step the code that has only been tried.

To see whether such a step was possible, its rest runs after the crash point and is then undone (see
`frontend/lower/faults/tried.py`). None of that has happened, so no trace may show its values.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from dsmc.ir import expr as x
from dsmc.ir.names import name_trial_flag
from dsmc.ir.system import Storage, System

if TYPE_CHECKING:
    from dsmc.traces.record.accesses import Access


def omit_tried(system: System, accesses: Iterable[Access]) -> Iterator[Access]:
    """Yield the accesses of a step, except those of its tried rest and those that undo it."""
    flags = {name_trial_flag(role.name) for role in system.roles}
    copies: set[str] = set()
    is_trying = False
    for access in accesses:
        written = access.target.variable if access.target else ""
        if written in flags:
            is_trying = access.evaluation is not None and access.evaluation.expr == x.TRUE
        elif is_trying:
            variable = system.variable(written) if written else None
            if variable and variable.storage is Storage.INTERNAL and variable.owner is None:
                copies.add(written)
        elif copies.isdisjoint((written, *(source.variable for source in access.sources))):
            yield access
