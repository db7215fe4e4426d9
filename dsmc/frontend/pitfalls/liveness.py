"""Finds temporal properties that check something other than they seem to.

Example: `eventually { 1 div x == 1 }` reports no range error for `x == 0`. We try the values of a
condition's variables to see whether it can be undefined; a search then confirms that it is.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import has_quiescent_part, is_temporal
from dsmc.frontend.pitfalls.suspect import Condition, Suspect
from dsmc.frontend.pitfalls.values import UNDEFINED, list_values
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import certain
from dsmc.ir.system import NoDeadlock, Property, Quiescent, Temporal
from dsmc.ir.temporal import conditions


def checks_liveness(program: Program) -> bool:
    """Does any property depend on fairness?"""
    if any(isinstance(prop, Temporal) for prop in program.properties):
        return True
    return any(is_temporal(program, promise) for promise in program.promises)


def checks_progress(program: Program) -> bool:
    """Can any property distinguish a message that never arrives from one that is late?"""
    terminal = any(isinstance(p, Quiescent | NoDeadlock) for p in program.properties)
    quiescent = any(has_quiescent_part(program, promise) for promise in program.promises)
    return terminal or quiescent or checks_liveness(program)


def is_about_progress(prop: Property) -> bool:
    """Can a step that never happens violate this property?"""
    return isinstance(prop, Quiescent | NoDeadlock | Temporal)


def check_undefined(program: Program) -> Iterator[Suspect]:
    """Warn of each condition in a temporal property that may be undefined."""
    for prop in program.properties:
        if not isinstance(prop, Temporal):
            continue
        for condition in conditions(prop.formula):
            if not certain(condition) and UNDEFINED in (list_values(condition) or ()):
                warning = Diagnostic(
                    "D810",
                    f"a condition of `{prop.name}` is undefined for some values of its variables",
                    condition.span if condition.span.source.name else prop.span,
                    "such a state counts against the property, without a range error",
                    "guard the condition, as in `x != 0 and 1 div x == 1`, or compare with `some(v)`",
                )
                yield Suspect(warning, Condition(condition, undefined=True))
