"""Lists the parts of a role's code, and estimates how often they run.

Example: `on 2 of Ack when not done { done := true }` runs once, unless other code resets `done`. The
estimates only decide whether a suspect is likely, which matters where a search cannot settle it.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator

from dsmc.frontend.pitfalls.values import may_hold
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.protocol import RoleCode
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments

#: Whether an update such as `+=` makes its variable larger (1) or smaller (-1).
_DIRECTIONS = {Op.ADD: 1, Op.UNION: 1, Op.CONCAT: 1, Op.SUB: -1, Op.MINUS: -1}


def list_routine_bodies(code: RoleCode) -> Iterator[s.Block]:
    """Yield the code of a role, except `start` and its hooks."""
    groups = (code.handlers, code.quorum_handlers, code.actions, code.processes)
    return (routine.body for group in groups for routine in group)


def list_receives(code: RoleCode) -> Iterator[s.Receive]:
    """Yield the `receive` statements of a role."""
    for process in code.processes:
        yield from s.find_all(process.body, s.Receive)


def list_arms(code: RoleCode) -> list[s.Arm | s.Collect]:
    """Return the arms of all `receive` statements of a role."""
    return [arm for receive in list_receives(code) for arm in receive.arms]


def find_events(
    blocks: Iterable[s.Block], history: str, method: str | None = None
) -> list[s.Event]:
    """Return the events of a history in some code, or only those of one method."""
    statements = (statement for block in blocks for statement in s.walk(block))
    events = (statement for statement in statements if isinstance(statement, s.Event))
    return [
        event for event in events if event.history == history and method in (None, event.method)
    ]


def estimate_runs(code: RoleCode, guard: x.Expr, body: s.Block) -> float:
    """Return how often guarded code may run: finitely often if it moves a variable of its guard one way."""
    guard = simplify(guard)
    if not may_hold(guard):
        return 0
    all_writes = [write for block in list_routine_bodies(code) for write in list_assignments(block)]

    runs = math.inf
    for write in list_assignments(body):
        if write.place.base not in x.walk(guard):
            continue
        related = [other for other in all_writes if other.place.base == write.place.base]
        if not any(may_hold(_apply_write(guard, other)) for other in related):
            return 1  # no write makes the guard true again
        directions = {_find_direction(other) for other in related}
        if directions in ({1}, {-1}):
            values = t.size(write.place.type) or math.inf
            runs = min(runs, values - 1)
    return runs


def advances(block: s.Block, places: set[x.Expr]) -> bool:
    """Return whether a block computes a new value for one of the places, without wrapping or alternating."""
    for write in list_assignments(block):
        if write.place.value not in places or isinstance(write.value, x.Lit):
            continue
        wraps = any(isinstance(part, x.Apply) and part.op is Op.MOD for part in x.walk(write.value))
        alternates = t.size(write.place.type) == 2 and _find_direction(write) == 0
        if not wraps and not alternates:
            return True
    return False


def _apply_write(expr: x.Expr, write: s.Assign) -> x.Expr:
    """Return the value of an expression after an assignment, in terms of the state before it."""
    if expr == write.place.value:
        return write.value
    return x.map_children(lambda part: _apply_write(part, write), expr)


def _find_direction(write: s.Assign) -> int:
    """Return 1 for `+=`, -1 for `-=`, and 0 for any other assignment."""
    value = write.value.of if isinstance(write.value, x.Convert) else write.value
    match value:
        case x.Apply(op, (old, _)) if old == write.place.value:
            return _DIRECTIONS.get(op, 0)
    return 0
