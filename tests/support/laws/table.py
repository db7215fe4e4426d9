"""All laws."""

from __future__ import annotations

from tests.support.laws import (
    asking,
    assumptions,
    availability,
    blocking,
    boundaries,
    budgets,
    calls,
    capping,
    causes,
    claims,
    components,
    delays,
    ghosts,
    guarantees,
    invariants,
    merging,
    rewriting,
    scaling,
    scenarios,
    specialising,
    spellings,
    termination,
    waits,
    widths,
    zones,
)
from tests.support.laws.respelling import comparison as respelling
from tests.support.laws.respelling import details

_MODULES = (
    asking,
    assumptions,
    availability,
    blocking,
    boundaries,
    budgets,
    calls,
    capping,
    causes,
    components,
    claims,
    delays,
    zones,
    details,
    ghosts,
    guarantees,
    invariants,
    merging,
    respelling,
    rewriting,
    scaling,
    scenarios,
    specialising,
    spellings,
    termination,
    waits,
    widths,
)
LAWS = {law.name: law for module in _MODULES for law in module.LAWS}
