"""Upper bounds on how often a node runs some code, or sends a kind of message, in a whole run.

Example: a client broadcasts `Get` once, and three replicas reply. So each replica sends it one `Value`, and
its handler `on 2 of Value` runs at most once.

The estimates of `traffic.py` may be wrong, but these bounds refute doubts. So they are infinite, except for:

* `start`, `on start` and each thread of a `process`, which run once;
* a handler, which runs once for each message, and a quorum handler, which uses up as many as it counts;
* code that begins by making its guard false for good, such as `when not done { done := true; … }`.

A restart repeats a process and resets a flag, so for a node that can restart only messages count.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from itertools import takewhile
from typing import TypeAlias

from dsmc.frontend.lower.analyses.routines import list_kinds
from dsmc.frontend.pitfalls.faults import list_restarting
from dsmc.frontend.pitfalls.values import may_hold
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import me
from dsmc.ir.fresh import code_of
from dsmc.ir.names import ON_START
from dsmc.ir.protocol import Handler, Program, QuorumHandler, RoleAction, RoleCode
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments

_Routine: TypeAlias = Handler | QuorumHandler | RoleAction

#: With these faults, a node receives only what some code has sent, and at most once.
_KEEPING_MESSAGES = frozenset({
    "crash", "restart", "outage", "cascade", "slow", "pause", "drift", "fail", "lose reply of",
    "lose", "omit send", "omit receive", "reorder", "delay", "partition", "flap",
})  # fmt: skip
#: With these, code runs only if its guard is true, and only code and restarts change a live node's variables.
_KEEPING_GUARDS = _KEEPING_MESSAGES | {"duplicate", "corrupt", "byzantine"}
#: These statements run one of their blocks, and those each of them at most once. Any other may repeat.
_ALTERNATIVES = (s.If, s.Choose, s.Receive)
_WRAPPERS = (s.Scoped, s.Labelled, s.Try, s.Atomic, s.Lock)
#: These statements neither jump nor let other code run.
_STRAIGHT = (s.Assign, s.Let, s.SetLocal, s.Mark, s.Event)


def count_on_path(block: s.Block, weigh: Callable[[s.Statement], float]) -> float:
    """Return the greatest sum of the weights of the statements that one run of a block can execute."""
    total = 0.0
    for statement in block:
        inner = [count_on_path(body, weigh) for body in s.blocks_of(statement)]
        total += weigh(statement)
        if isinstance(statement, _ALTERNATIVES):
            total += max(inner, default=0)
        elif isinstance(statement, _WRAPPERS):
            total += sum(inner)
        elif any(inner):
            return math.inf
    return total


class RunCounts:
    """The bounds for one program. Needs: no procedures, and simplified blocks."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._faults = {fault.name for fault in program.faults}
        self._restarting = list_restarting(program)
        self._sent: dict[tuple[str, t.Role, t.Role], float] = {}

    def count_sent(self, kind: str, sender: RoleCode, receiver: t.Role) -> float:
        """Return how many messages of a kind one node of the `receiver` can get from one of the `sender`."""
        key = (kind, sender.role, receiver)
        if key not in self._sent:
            self._sent[key] = math.inf  # the answer for a message that can cause itself
            if self._faults <= _KEEPING_MESSAGES:
                self._sent[key] = self._add_up_sends(kind, sender, receiver)
        return self._sent[key]

    def count_runs(self, routine: _Routine, role: t.Role) -> float:
        """Return how often a handler or action can run on one node."""
        if isinstance(routine, RoleAction):
            runs = self._count_starts(role) if routine.name == ON_START else math.inf
        else:
            runs = self._count_received(routine.pattern.kind, role)
        if isinstance(routine, QuorumHandler):
            size = simplify(routine.count)
            if isinstance(size, x.Lit) and size.value > 0 and runs < math.inf:
                runs //= size.value
            else:
                runs = math.inf  # a quorum of zero runs without a message

        if runs > 1 and self._disables_itself(routine, role):
            return 1
        return runs

    def _count_starts(self, role: t.Role) -> float:
        return math.inf if role in self._restarting else 1

    def _count_received(self, kind: str, role: t.Role) -> float:
        codes = self._program.codes
        return sum(_multiply(code.role.size, self.count_sent(kind, code, role)) for code in codes)

    def _add_up_sends(self, kind: str, code: RoleCode, receiver: t.Role) -> float:
        """Return the bound of `count_sent`, as a sum over all the code of the sender."""

        def weigh(statement: s.Statement) -> float:
            return 1 if _may_send(statement, kind, receiver) else 0

        def count_in(block: s.Block) -> float:
            return count_on_path(block, weigh)

        if any(count_in(hook.body) for hook in (*code.on_crash, *code.on_restart)):
            return math.inf

        starts = self._count_starts(code.role)
        total = sum(_multiply(starts, count_in(block)) for block in code.start)
        for process in code.processes:
            runs = math.inf if process.is_task else _multiply(starts, process.count)
            total += _multiply(runs, count_in(process.body))

        routines: tuple[_Routine, ...] = (*code.handlers, *code.quorum_handlers, *code.actions)
        for routine in routines:
            sends = count_in(routine.body)
            if not sends:
                continue
            if isinstance(routine, Handler) and _only_replies(routine, kind, receiver):
                requests = self._count_requests(routine.pattern.kind, receiver, code.role)
                total += _multiply(requests, sends)
            else:
                total += _multiply(self.count_runs(routine, code.role), sends)
        return total

    def _count_requests(self, kind: str, client: t.Role, server: t.Role) -> float:
        """Return how many requests one server can get from one client."""
        codes = (code for code in self._program.codes if code.role == client)
        return sum(self.count_sent(kind, code, server) for code in codes)

    def _disables_itself(self, routine: _Routine, role: t.Role) -> bool:
        """Return whether code first sets a flag of its node, which then keeps its guard false.

        A flag is a Boolean or an enum. A number may be a timer, which changes without an assignment.
        """
        if role in self._restarting or not self._faults <= _KEEPING_GUARDS:
            return False
        if isinstance(routine, RoleAction) and routine.is_shared:
            return False  # it runs for a component's server, whatever happens to this node

        guard = simplify(routine.when)
        own_entry = (s.Key(simplify(me(role))),)
        leading = takewhile(lambda statement: isinstance(statement, _STRAIGHT), routine.body)
        for first in list_assignments(tuple(leading)):
            flag = first.place
            if flag.path == own_entry and isinstance(flag.type, t.Bool | t.Enum):
                writes = self._list_writes(flag.base)
                if all(_falsifies(write, guard, flag) for write in writes):
                    return True
        return False

    def _list_writes(self, variable: x.Global) -> list[s.Assign]:
        writes = (write for block in code_of(self._program) for write in list_assignments(block))
        return [write for write in writes if write.place.base.name == variable.name]


def _multiply(first: float, second: float) -> float:
    """Return a product in which zero beats infinity."""
    return first * second if first and second else 0


def _falsifies(write: s.Assign, guard: x.Expr, place: s.Place) -> bool:
    """Return whether a write stores a constant with which the guard is false, if it stores it at a place."""
    value = simplify(write.value)
    if len(write.place.path) != len(place.path) or not isinstance(value, x.Lit):
        return False

    def insert_value(part: x.Expr) -> x.Expr:
        return value if part == place.value else x.map_children(insert_value, part)

    return not all(may_hold(insert_value(part)) for part in x.conjuncts(guard))


def _may_send(statement: s.Statement, kind: str, receiver: t.Role) -> bool:
    """Return whether a statement may send a kind of message to a node of some role."""
    if not isinstance(statement, s.Send | s.Broadcast) or kind not in list_kinds(statement.message):
        return False
    target = _strip_conversions(statement.to).type
    node_type = t.element_of(target) or target
    return node_type == receiver or not isinstance(node_type, t.Role)


def _only_replies(handler: Handler, kind: str, receiver: t.Role) -> bool:
    """Return whether a handler sends a kind of message only to the sender of the one that it takes."""
    name = handler.pattern.sender
    for statement in s.walk(handler.body):
        if name in s.binds(statement):
            return False
        if _may_send(statement, kind, receiver):
            target = _strip_conversions(statement.to) if isinstance(statement, s.Send) else None
            if not (isinstance(target, x.Local) and target.name == name):
                return False
    return True


def _strip_conversions(expr: x.Expr) -> x.Expr:
    while isinstance(expr, x.Convert):
        expr = expr.of
    return expr
