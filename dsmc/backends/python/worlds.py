"""Builds the context in which `ir/evaluate.py` evaluates the conditions of a system.

Example: `guarantee all_or_compensated(s)` lowers to a condition that asks the saga's observer whether
the run may end here. Evaluating it takes that observer, besides the system's functions and a state.
So whoever evaluates a property or a guard gets the context here, and does not build a `World` by hand.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping

from dsmc.backends.codec import encode
from dsmc.backends.python.machine import numbered
from dsmc.ir.evaluate import World
from dsmc.ir.system import System
from dsmc.ir.types import Value


def make_world(
    system: System, state: Mapping[str, Value] | None = None, old: Mapping[str, Value] | None = None
) -> World:
    """Return the world of a system in a state. `old` is the state before it."""
    observe = functools.partial(_advance_observer, system)
    return World(system.functions_by_name, state, old, observe)


def _advance_observer(system: System, variable: str, event: int, arguments: list[Value]) -> int:
    """Return the state of an observer after an event, given its state and the event's values."""
    observer = next(known for known in system.observers if known.variable == variable)
    number, *values = arguments
    registers = tuple(map(encode, observer.occasions[event].types, values))
    return numbered(observer).after(event, number, registers)
