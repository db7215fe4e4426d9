"""All laws."""

from __future__ import annotations

from tests.support.laws import (
    asking,
    availability,
    budgets,
    calls,
    capping,
    claims,
    components,
    ghosts,
    guarantees,
    rewriting,
    spellings,
    waits,
    widths,
)

_MODULES = (
    asking,
    availability,
    budgets,
    calls,
    capping,
    components,
    claims,
    ghosts,
    guarantees,
    rewriting,
    spellings,
    waits,
    widths,
)
LAWS = {law.name: law for module in _MODULES for law in module.LAWS}
