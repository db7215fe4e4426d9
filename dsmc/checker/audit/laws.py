"""The audit of a law that the solver proved: it is evaluated for random values."""

from __future__ import annotations

from contextlib import suppress
from random import Random

from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.random_values import draw_value
from dsmc.ir.system import Law, System
from dsmc.ir.types import Value
from dsmc.smt.laws import make_premise

_CASES = 100


def audit_law(system: System, law: Law) -> dict[str, Value] | None:
    """Return values for which a law is false or undefined, if random ones include any."""
    random, premise = Random(0), make_premise(law)  # noqa: S311
    world = World({function.name: function for function in system.functions})
    for _ in range(_CASES):
        values = {param.name: draw_value(param.type, random) for param in law.params}
        with suppress(RangeError):
            if not evaluate(premise, world, values) or evaluate(law.expr, world, values):
                continue
        return values
    return None
