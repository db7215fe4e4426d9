"""Which systems earlier versions could check wrongly because of large integers. See `corrections.py`."""

from __future__ import annotations

from dsmc.backends.c.codegen.layout import words
from dsmc.backends.c.codegen.support import find_large_integer, list_expressions
from dsmc.backends.ranges import has_overflowing_bound
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import is_within_limit
from dsmc.ir.system import System
from dsmc.ir.width import list_choices


def may_overflow_in_c(_: Job, system: System) -> bool:
    """Return whether the C engine of earlier versions may have overflowed on this system's integers.

    It wrapped those beyond its limit, and computed expressions that consist of literals in only 32 bits.
    """

    def is_made_of_literals(e: x.Expr) -> bool:
        if isinstance(e, x.Cond):
            return is_made_of_literals(e.yes) and is_made_of_literals(e.no)
        is_arithmetic = isinstance(e, x.Apply | x.Convert) and isinstance(e.type, t.Int)
        return isinstance(e, x.Lit) or (
            is_arithmetic and all(map(is_made_of_literals, x.children(e)))
        )

    if find_large_integer(system) is not None:
        return True
    for e in list_expressions(system):
        if isinstance(e, x.Apply) and isinstance(e.type, t.Int):
            exceeds_32_bits = max(-e.type.low, e.type.high) >= 1 << 31
            if exceeds_32_bits and is_made_of_literals(e):
                return True
    return False


def may_narrow_wrongly(_: Job, system: System) -> bool:
    """Return whether the C engine of earlier versions may have skipped values of a choice.

    It tried only the values within the bounds that the code's conditions imply. Computing a bound could
    overflow if the chosen value was multiplied.
    """
    chosen = {
        choice.name
        for action in system.actions
        for choice in list_choices(action.params, action.body)
    }
    chosen.update(choice.name for choice in list_choices((), system.init))
    products = (e for e in list_expressions(system) if isinstance(e, x.Apply) and e.op is Op.MUL)
    factors = chosen & {name for e in products for name in x.free_names(e)}
    return any(has_overflowing_bound(e, name) for name in factors for e in list_expressions(system))


def has_large_sum(_: Job, system: System) -> bool:
    """Return whether a `sum` may exceed the limit on integers, which earlier versions got wrong.

    It wrapped in C, and could corrupt other variables in Python.
    """
    parts = (e.of if isinstance(e, x.Convert) else e for e in list_expressions(system))
    return any(
        isinstance(e, x.Fold) and isinstance(e.type, t.Int) and not is_within_limit(e.type)
        for e in parts
    )


def has_long_observer_query(_: Job, system: System) -> bool:
    """Return whether an event of a history is so large that earlier C engines could confuse it with another.

    They kept the length of a query to the observer in 16 bits. It has a word for the state, and then the
    arguments.
    """
    events = (event for observer in system.observers for event in observer.occasions)
    return any(1 + sum(map(words, event.types)) >= 1 << 16 for event in events)
