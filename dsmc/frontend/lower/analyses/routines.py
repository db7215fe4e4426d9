"""The code of a typed program as routines, and which of them can affect which.

Example: a timeout that sends `Get` affects the handler `on Get`, and so does an action that assigns a
variable which this handler reads. The analysis compares only whole variables, kinds of messages and
roles, so it may find an influence that no run has.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.frontend.lower.analyses.inspection import find_synchronous_kinds
from dsmc.frontend.lower.analyses.writers import find_changing
from dsmc.frontend.lower.procs import map_all, procs
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.names import ON_START
from dsmc.ir.protocol import Handler, Program, QuorumHandler, RoleAction, RoleCode
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import Fairness
from dsmc.ir.traversal import map_blocks

Sending = s.Send | s.Broadcast
_ONE = x.number(1)


class Routine(Frozen):
    """A handler, action, hook or process. A top-level action has no role."""

    role: t.Role | None
    body: s.Block
    guards: tuple[x.Expr, ...] = ()
    #: The messages that start it, if it is a handler.
    trigger: s.Pattern | None = None
    #: Whether it starts new work, as a process or a plain action does. A handler or timeout continues some.
    is_initiative: bool = False
    threads: int = 1
    #: From how many nodes it needs the `trigger`.
    quorum: x.Expr = _ONE
    #: Whether it is one step, so that no other code runs between its statements.
    is_atomic: bool = True
    #: The name under which a process knows the number of its thread.
    thread: str = ""

    @cached_property
    def sends(self) -> list[Sending]:
        """Its `send`, `reply` and `broadcast` statements."""
        return [statement for statement in s.walk(self.body) if isinstance(statement, Sending)]

    @cached_property
    def events(self) -> list[s.Event]:
        """The events of histories that it records."""
        return list(s.find_all(self.body, s.Event))

    @cached_property
    def patterns(self) -> list[s.Pattern]:
        """The messages that it receives."""
        patterns = [self.trigger] if self.trigger else []
        for statement in s.walk(self.body):
            if isinstance(statement, s.Receive):
                patterns += [arm.pattern for arm in statement.arms if arm.pattern]
        return patterns

    @property
    def awaits_quorum(self) -> bool:
        """Whether it may wait for messages from several nodes at once."""
        counts = [self.quorum]
        for statement in s.walk(self.body):
            if isinstance(statement, s.Receive):
                counts += [arm.count for arm in statement.arms if isinstance(arm, s.Collect)]
        return not all(isinstance(count, x.Lit) and count.value <= 1 for count in counts)

    def is_reply(self, send: Sending) -> bool:
        """Return whether one of its sends goes to the sender of a message that it has received."""
        return any(send.to == simplify(x.Local(p.sender, p.sender_type)) for p in self.patterns)

    def accepts(self, send: Sending) -> bool:
        """Return whether it may receive the message of a statement."""
        to = send.to.type.of if isinstance(send.to.type, t.Set) else send.to.type
        if not _may_coincide(to, self.role):
            return False
        kinds = list_kinds(send.message)
        return any(
            pattern.kind in kinds and _may_coincide(send.sender.type, pattern.sender_type)
            for pattern in self.patterns
        )


class Routines:
    """The routines of a program, with procedures inlined and without the code that constants disable."""

    def __init__(self, program: Program) -> None:
        # Simplify first: an inlined message may mention a variable that has changed since its `let`.
        program = map_all(procs(program), lambda block: _inline_messages(simplify_block(block)))
        self.all = [Routine(None, a.body, tuple(head_of(a))) for a in program.actions]
        for code in program.codes:
            self.all += _list_routines(code)
        self._functions = program.functions_by_name
        self._synchronous = find_synchronous_kinds(program)
        self._program = program

    @cached_property
    def is_timed(self) -> bool:
        """Whether a timer, a clock or a duration may tell some code how long it has waited."""
        if self._program.timers or any(code.clocks for code in self._program.codes):
            return True
        statements = (statement for routine in self.all for statement in s.walk(routine.body))
        arms = (arm for wait in statements if isinstance(wait, s.Receive) for arm in wait.arms)
        return any(isinstance(arm, s.Arm) and arm.after is not None for arm in arms)

    @cached_property
    def call_numbers(self) -> set[str]:
        """The variables in which the clients of `RemoteCall` number their calls."""
        return {
            f"{role.name}.{instance.name}.{member}"
            for role in self._program.roles
            for instance in self._program.call_instances
            for member in ("calls", "pending")
        }

    def find_changing(self, routines: Iterable[Routine]) -> set[str]:
        """Return the variables that may change while only some of the routines run."""
        return find_changing(self._program, (routine.body for routine in routines))

    def list_reads(self, expressions: Iterable[x.Expr]) -> tuple[str, ...]:
        """Return the variables that expressions read."""
        return looked_at(expressions, self._functions)

    def is_synchronous(self, statement: s.Statement) -> bool:
        """Return whether a statement may send a message that is handled in the same step."""
        if not isinstance(statement, Sending):
            return False
        return not self._synchronous.isdisjoint(list_kinds(statement.message))

    def takes_synchronous(self, pattern: s.Pattern) -> bool:
        """Return whether a pattern matches a message that is handled in the step that sends it."""
        return pattern.kind in self._synchronous

    def find_influences(self, seeds: Iterable[Routine]) -> list[Routine]:
        """Return the cone of influence of some routines: they, and all that affect them through
        variables or messages.
        """
        cone = list(seeds)
        outside = [routine for routine in self.all if not any(routine is seed for seed in cone)]
        for affected in cone:  # the list grows meanwhile
            reads = set(self.list_reads((*affected.guards, *s.all_exprs(affected.body))))
            still_outside = []
            for other in outside:
                if reads & s.assigned(other.body) or any(map(affected.accepts, other.sends)):
                    cone.append(other)
                else:
                    still_outside.append(other)
            outside = still_outside
        return cone


def list_kinds(message: x.Expr) -> list[str]:
    """Return the kinds that a message expression may have."""
    assert isinstance(message.type, t.Message)
    names = [kind.name for kind in message.type.kinds]
    match message:
        case x.Make(_, _, index) | x.Lit((index, *_)):
            return [names[index]]
    return names


def find_receiver(send: Sending) -> x.Expr | None:
    """Return the node to which a statement sends, or None if there may be several."""
    if isinstance(send, s.Send):
        return send.to
    assert isinstance(send.to.type, t.Set)
    nodes = send.to.type.of
    match send.to:
        case x.Make(_, (node,)):
            return node
        case x.Lit(members) if len(members) == 1:
            return x.Lit(min(members), nodes)
    return x.Lit(0, nodes) if t.size(nodes) == 1 else None


def is_whole(nodes: x.Expr, role: t.Role) -> bool:
    """Return whether a set is evidently that of all nodes of a role."""
    if isinstance(nodes, x.Lit) and nodes.type == t.Set(role):
        return isinstance(nodes.value, frozenset) and len(nodes.value) == role.size
    return nodes == x.whole(role)


def is_wait(statement: s.Statement) -> bool:
    """Return whether a statement waits for a message or a condition."""
    return isinstance(statement, s.Receive | s.Await)


def is_message(value: x.Expr) -> bool:
    """Return whether a value is a message."""
    return isinstance(value.type, t.Message)


def is_periodic(action: RoleAction) -> bool:
    """Return whether it is a timeout or a fair action, and thus work of the protocol and no request."""
    return action.fairness is not Fairness.NONE and action.name != ON_START


def _inline_messages(block: s.Block) -> s.Block:
    """Write each message that a `let` names where it is used, so that sends show their kinds."""
    inlined: list[s.Statement] = []
    messages: dict[str, x.Expr] = {}
    for written in block:
        (statement,) = s.substitute_in((written,), messages)
        if isinstance(statement, s.Let) and is_message(statement.value):
            messages[statement.name] = statement.value
        inlined.append(map_blocks(statement, _inline_messages))
    return tuple(inlined)


def _may_coincide(first: t.Type | None, second: t.Type | None) -> bool:
    """Return whether two types may have a node in common."""
    return first == second or not (isinstance(first, t.Role) and isinstance(second, t.Role))


def _list_routines(code: RoleCode) -> Iterator[Routine]:
    role = code.role
    for block in code.start:
        yield Routine(role, block, is_initiative=True)
    handlers: tuple[Handler | QuorumHandler, ...] = (*code.handlers, *code.quorum_handlers)
    for handler in handlers:
        pattern = handler.pattern
        guards = (handler.when, *pattern.expressions)
        quorum = simplify(handler.count) if isinstance(handler, QuorumHandler) else _ONE
        yield Routine(role, handler.body, guards, pattern, quorum=quorum)
    for action in code.actions:
        domains = [e for param in action.params for e in (param.domain, param.where)]
        guards = (action.when, *domains)
        yield Routine(role, action.body, guards, is_initiative=not is_periodic(action))
    for hook in (*code.on_crash, *code.on_restart):
        yield Routine(role, hook.body, (hook.when,))
    for process in code.processes:
        is_initiative = not is_periodic(process.action) if process.action else not process.is_task
        yield Routine(
            role,
            process.body,
            is_initiative=is_initiative,
            threads=process.count,
            is_atomic=False,
            thread=process.thread,
        )
