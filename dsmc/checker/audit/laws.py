"""Test a law that the solver has proved, by evaluating it for random values of its parameters."""

from __future__ import annotations

from random import Random

from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.random_values import draw_value
from dsmc.ir.system import Law, System
from dsmc.ir.types import Value
from dsmc.smt.laws import make_premise

_CASES = 100


def audit_law(system: System, law: Law) -> dict[str, Value] | None:
    """Return values for which a law is false or undefined, or None if it passes all random cases."""
    random = Random(0)  # noqa: S311
    premise = make_premise(law)
    world = World(system.functions_by_name)
    for _ in range(_CASES):
        values = {param.name: draw_value(param.type, random) for param in law.params}
        try:
            if evaluate(premise, world, values) and not evaluate(law.expr, world, values):
                return values
        except RangeError:
            return values
    return None
