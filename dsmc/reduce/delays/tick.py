"""Recognise the parts of a lowered tick.

A tick advances *counters*: it sets each clock to `clock + 1`, and each timer to `max(timer - 1, 0)`. A timer
may be a part of a larger value, such as the time left for a message in flight.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import up_of
from dsmc.ir.ops import Op
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.delays.steady import Counter


def measure_wait(tick: y.Action) -> int:
    """Return the highest value that any timer or clock of a tick can have."""
    highest = []
    for statement in s.walk(skip_merges(tick.body)):
        for counter in _list_advanced(statement):
            if isinstance(counter.type, t.Int):
                highest.append(counter.type.high)
    return max(highest, default=0)


def find_counters(system: y.System, tick_body: s.Block) -> dict[str, Counter]:
    """Return, by name, the variables that the code of a tick advances."""
    counters = {}
    for statement in s.walk(tick_body):
        if isinstance(statement, s.Assign) and any(_list_advanced(statement)):
            variable = system.variable(statement.place.base.name)
            if advances_clock(statement):
                counters[variable.name] = Counter(is_clock=True)
            else:
                counters[variable.name] = Counter(up=_find_up_flags(system, variable))
    return counters


def _find_up_flags(system: y.System, timer: y.Variable) -> x.Global | None:
    """Return the variable that says which nodes are up, if a timer stands still while its node is down."""
    if timer.owner is None or timer.storage is not y.Storage.VOLATILE:
        return None
    name = up_of(timer.owner).name
    for variable in system.variables:
        if variable.name == name:
            return x.Global(name, variable.type)
    return None  # these nodes never crash


def skip_merges(block: s.Block) -> s.Block:
    """Return the code of a tick without the merging of equal messages (see `lower.network.capping`).

    If a channel has a cap on copies, the tick empties it and adds the aged messages one by one, so that
    equal ones merge. Those three statements become the single assignment `channel := aged`.

    Messages become identical only when one becomes due, so of many ticks in a row only the last merges any.
    """
    simplified: list[s.Statement] = []
    for statement in block:
        last_three = (*simplified[-2:], statement)
        if assignment := _match_refill(last_three):
            simplified[-2:] = [assignment]
        else:
            simplified.append(map_blocks(statement, skip_merges))
    return tuple(simplified)


def _match_refill(code: s.Block) -> s.Assign | None:
    """Recognise `let aged = v; channel := {}; for m in aged { <add m> }`, and return `channel := v`."""
    match code:
        case s.Let(name, messages), s.Assign(channel, x.Lit(())), s.For(domain=x.Local(domain)):
            return s.Assign(channel, messages) if domain == name else None
    return None


def match_countdown(expression: x.Expr) -> x.Expr | None:
    """Return the timer of `max(timer - 1, 0)`."""
    match expression:
        case x.Apply(Op.GREATEST, (x.Apply(Op.SUB, (timer, x.Lit(1))), x.Lit(0))):
            return timer
    return None


def advances_clock(statement: s.Assign) -> bool:
    """Return whether an assignment is `clock := clock + 1`."""
    match statement.value:
        case x.Apply(Op.ADD, (clock, x.Lit(1))):
            return clock == statement.place.value
    return False


def _list_advanced(statement: s.Statement) -> Iterator[x.Expr]:
    """Yield the timers or the clock that a statement of a tick advances, if it is an assignment."""
    if not isinstance(statement, s.Assign):
        return
    if statement.place.type == t.BOOL:
        return  # a flag holds no time, even if its value mentions a countdown
    if advances_clock(statement):
        yield statement.place.value
    for part in x.walk(statement.value):
        if timer := match_countdown(part):
            yield timer
