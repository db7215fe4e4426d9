"""Pitfalls of temporal properties."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import has_quiescent_part, is_temporal
from dsmc.frontend.pitfalls.suspect import Condition, Suspect
from dsmc.frontend.pitfalls.values import UNDEFINED, possible_values
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import certain
from dsmc.ir.system import NoDeadlock, Quiescent, Temporal
from dsmc.ir.temporal import Now, conditions


def checks_liveness(program: Program) -> bool:
    """Does any property depend on fairness?"""
    return any(isinstance(p, Temporal) for p in program.properties) or any(
        is_temporal(program, promise) for promise in program.promises
    )


def checks_progress(program: Program) -> bool:
    """Can any property distinguish a message that never arrives from one that is late?"""
    terminal = any(isinstance(p, Quiescent | NoDeadlock) for p in program.properties)
    quiescent = any(has_quiescent_part(program, promise) for promise in program.promises)
    return terminal or quiescent or checks_liveness(program)


def check_first_state(program: Program) -> Iterator[Diagnostic]:
    """An `ltl` formula without a temporal operator looks like an invariant, but ignores every step."""
    for prop in program.properties:
        if isinstance(prop, Temporal) and isinstance(prop.formula, Now):
            yield Diagnostic(
                "D880",
                f"`{prop.name}` is checked only in the initial state",
                prop.formula.span,
                "has no temporal operator",
                "to check every state, write `always (…)`, or declare an `invariant`",
            )


def check_undefined(program: Program) -> Iterator[Suspect]:
    """An undefined condition in a temporal property is not reported as a range error."""
    for prop in program.properties:
        for e in conditions(prop.formula) if isinstance(prop, Temporal) else ():
            if not certain(e) and UNDEFINED in (possible_values(e) or ()):
                warning = Diagnostic(
                    "D810",
                    f"a condition of `{prop.name}` is undefined for some values of its variables",
                    e.span if e.span.source.name else prop.span,
                    "such a state counts against the property, without a range error",
                    "guard the condition, as in `x != 0 and 1 div x == 1`, or compare with `some(v)`",
                )
                yield Suspect(warning, Condition(e, undefined=True))
