"""All laws."""

from __future__ import annotations

from tests.support.laws import (
    asking,
    budgets,
    capping,
    claims,
    components,
    ghosts,
    guarantees,
    rewriting,
    waits,
)

_MODULES = (asking, budgets, capping, components, claims, ghosts, guarantees, rewriting, waits)
LAWS = {law.name: law for module in _MODULES for law in module.LAWS}
