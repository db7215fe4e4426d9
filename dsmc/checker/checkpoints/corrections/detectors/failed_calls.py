"""Recognises the specs for which earlier versions of the C engine reached the limit on recursion wrongly."""

from __future__ import annotations

from dsmc.frontend.project import Job
from dsmc.ir.access import find_called, list_conditions
from dsmc.ir.expr import Expr
from dsmc.ir.system import Reachable, System
from dsmc.ir.total import total


def may_miscount_calls(_: Job, system: System) -> bool:
    """Return whether a bug in the earlier C engine's count of nested calls may have changed a verdict.

    A range error in a nested call left the depth raised. After many of them, every call exceeded the
    limit on recursion. That could hide a witness, or exclude a state from `explore while`. Any other
    failure gave a run that did not replay, and so no wrong verdict.
    """
    functions = system.functions_by_name

    def nests_calls(e: Expr) -> bool:
        bodies = (functions[name].body for name in find_called((e,), functions))
        return bool(find_called(bodies, functions))

    witnesses = (prop.expr for prop in system.properties if isinstance(prop, Reachable))
    if not any(map(nests_calls, (*witnesses, system.within))):
        return False
    return any(nests_calls(e) and not total(e, functions) for e in list_conditions(system))
