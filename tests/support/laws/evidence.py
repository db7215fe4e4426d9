"""What the parts of the law `causes` share: their outcomes, and what they read from a step."""

from __future__ import annotations

from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.faults import FAULTS
from dsmc.ir.show import show

MOST_STATES = 20_000


class Refuted(Exception):
    """The evidence does not confirm a sentence."""


class TooLarge(Exception):
    """A search has visited too many states."""


def require(condition, reason):
    if not condition:
        raise Refuted(reason)


def find_node(step):
    return next((show(of, v) for n, v, of in step.labels if n == step.action.origin.node), None)


def is_failing(step):
    origin, events = step.action.origin, step.events
    is_reported = any(e.kind == s.DESCRIBE and s.is_failure(e.types[0]) for e in events)
    return is_reported or origin.kind is y.Kind.FAULT or any(e.kind in FAULTS for e in events)


def is_tick(step):
    return step.action.origin.construct is y.Construct.TICK and not step.action.params


def list_receipts(step):
    return [
        (*e.values[:2], show(e.types[2], e.values[2])) for e in step.events if e.kind == "receive"
    ]
