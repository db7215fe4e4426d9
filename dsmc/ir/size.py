"""The size of a system's code, from which the cost of translating and analysing it is estimated."""

from __future__ import annotations

from dsmc.base.frozen import cache_on_node
from dsmc.ir import stmt as s
from dsmc.ir.system import System


@cache_on_node
def count_statements(system: System) -> int:
    """Return the number of statements in all actions, including the nested ones."""
    return sum(1 for action in system.actions for _ in s.walk(action.body))
