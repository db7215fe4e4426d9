"""`network synchronous`: sending and receiving are one step.

A send is possible only if a handler of the receiver accepts the message; the handler then runs as a
part of the sender's step. To a node that is down, or cut off, nothing is sent.

A crash may interrupt the handler, unless that would also stop a node that is inside an `atomic` block.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import between, evaluate_for_errors
from dsmc.frontend.lower.network.trials import remove_trials
from dsmc.frontend.lower.network.wire import (
    Handling,
    bound_names,
    can_be,
    guarded,
    list_sends,
    mark,
    matches,
)
from dsmc.frontend.lower.procs import redirect_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import conj, is_node_of, narrowed
from dsmc.ir.fresh import Fresh, code_of, rename_locals
from dsmc.ir.protocol import MessageDecl, NetworkKind, Program, Step
from dsmc.ir.system import Action, Variable

#: The longest chain of messages in one step. A longer one is an error, which hides what it cuts off.
MAX_DEPTH = 8
#: Handlers that send several messages back to each other grow exponentially as they are inlined. If one
#: send would take more than `MAX_INLINED` statements, its chains are cut at `REDUCED_INLINED`.
MAX_INLINED, REDUCED_INLINED = 20_000, 1_000
#: About as many statements surround each inlined handler.
_OVERHEAD = 10


def takes_synchronous(step: Step, program: Program) -> bool:
    """Return whether a step runs inside the step of its sender."""
    if step.receive is None:
        return False
    return program.message(step.receive.kind).network is NetworkKind.SYNCHRONOUS


def list_synchronous_sends(block: s.Block, program: Program) -> list[str]:
    """Return the synchronous kinds of message that some code may send, once for each statement."""
    kinds = (kind for kind, _ in list_sends(block, program))
    return [kind for kind in kinds if program.message(kind).network is NetworkKind.SYNCHRONOUS]


class Synchronous:
    """Handlers run inside the steps that send to them."""

    variables: tuple[Variable, ...] = ()
    channels = ()

    def __init__(self, program: Program, messages: tuple[MessageDecl, ...]) -> None:
        self._program = program
        self._fresh = Fresh(code_of(program))
        self._depth, self._limit = 0, MAX_DEPTH
        kinds = {decl.kind.name for decl in messages}
        self._handlers = [st for st in program.steps if st.receive and st.receive.kind in kinds]
        self._sizes: dict[tuple[str, t.Type, int], int] = {}
        #: The nodes that wait inside an `atomic` block for the handler that is being inlined.
        self._atomic_senders: tuple[x.Expr, ...] = ()

    def send(
        self, decl: MessageDecl, fields: tuple[x.Expr, ...], sender: x.Expr, to: x.Expr,
        handling: Handling,
    ) -> s.Block:  # fmt: skip
        """See `Wire`."""
        if not self._depth:
            self._limit = self._choose_limit(decl.kind.name, to.type)
        outer_senders = self._atomic_senders
        if handling.is_atomic:
            self._atomic_senders += (sender,)
        self._depth += 1
        handled: s.Block = (self._any_handler(decl, fields, sender, to, handling),)
        self._depth -= 1
        self._atomic_senders = outer_senders
        if self._program.marks_handlers:
            handled = (s.Mark(s.HANDLES, ()), *handled, s.Mark(s.HANDLED, ()))
        passes = conj(self._program.delivery, self._program.awake)
        reached = between(passes, self._program, sender, to)
        marks = (
            mark("send", decl, self._program, sender, to, fields),
            mark("receive", decl, self._program, sender, to, fields),
        )
        lost = mark("drop", decl, self._program, sender, to, fields)
        checks = evaluate_for_errors((*fields, to), self._fresh)
        if reached == x.TRUE:
            return (*checks, *marks, *handled)
        sent = s.If(reached, (*marks, *handled), (marks[0], lost))
        return (*checks, sent, *self._unless_down(sender))

    def _choose_limit(self, kind: str, to: t.Type) -> int:
        """The longest chain that a send may start."""
        if self._estimate_size(kind, to, MAX_DEPTH) <= MAX_INLINED:
            return MAX_DEPTH
        depths = range(MAX_DEPTH)
        return max(
            d for d in depths if d <= 1 or self._estimate_size(kind, to, d) <= REDUCED_INLINED
        )

    def _estimate_size(self, kind: str, to: t.Type, depth: int) -> int:
        """The statements of all handlers in the chains of up to `depth` messages.

        Trials are left out. They inline no crashes, so they are smaller than the sends beside them.
        """
        if depth == 0:
            return 0
        if (kind, to, depth) not in self._sizes:
            bodies = [remove_trials(step.body) for step in self._handlers if takes(step, kind, to)]
            own = sum(_OVERHEAD + len(list(s.walk(body))) for body in bodies)
            sends = (send for body in bodies for send in list_sends(body, self._program))
            inner = sum(self._estimate_size(*send, depth - 1) for send in sends)
            self._sizes[kind, to, depth] = own + inner
        return self._sizes[kind, to, depth]

    def _any_handler(
        self, decl: MessageDecl, fields: tuple[x.Expr, ...], sender: x.Expr, to: x.Expr,
        handling: Handling,
    ) -> s.Statement:  # fmt: skip
        """One of the handlers that accept a message; without one the step is not possible."""
        steps = [st for st in self._handlers if takes(st, decl.kind.name, to.type)]
        if handling.is_trial:
            steps = [step for step in steps if not step.origin.whole]
        if not steps:
            return s.Require(x.FALSE)
        if self._depth > self._limit:
            return _build_error(self._limit)
        return s.Choose(tuple(self._handled(st, fields, sender, to, handling) for st in steps))

    def _unless_down(self, sender: x.Expr) -> s.Block:
        """What the message set off may have stopped its own sender: then its code ends here."""
        if self._program.awake == x.TRUE:
            return ()
        awake = between(self._program.awake, self._program, sender, sender)
        return (s.If(x.negation(awake), (s.Leave(),)),)

    def _handled(
        self, step: Step, fields: tuple[x.Expr, ...], sender: x.Expr, to: x.Expr, handling: Handling
    ) -> s.Block:
        """One handler, as a part of the sender's step."""
        suffix = self._fresh.suffix("s")
        step = _with_names_of_its_own(step, suffix)
        assert step.receive is not None
        me, *others = step.params
        own: s.Block = (s.Require(is_node_of(to, me.type)), s.Let(me.name, narrowed(to, me.type)))
        if step.origin.is_interrupted:
            own += self._spare_atomic_senders(step, x.Local(me.name, me.type))
        fits = matches(step.receive, fields, narrowed(sender, step.receive.sender_type))
        lets = [s.Let(name, value) for name, value in bound_names(step.receive, fields, sender)]
        picks = [s.Pick(p.name, p.type, p.domain, p.where) for p in others]
        scope = f"handler{suffix}"
        run = s.Scoped(scope, redirect_exits(handling.handling(step.body), scope))
        return (*own, s.Require(fits), *lets, *picks, s.Require(guarded(step, fields)), run)

    def _spare_atomic_senders(self, interrupted: Step, receiver: x.Expr) -> s.Block:
        """Return the conditions under which the crash of a receiver ends no `atomic` block halfway."""
        conditions = []
        for sender in self._atomic_senders:
            if not can_be(sender.type, receiver.type):
                continue
            if interrupted.origin.interrupted_by == "outage":
                is_struck = is_node_of(sender, receiver.type)
            else:
                is_struck = x.equal(sender, narrowed(receiver, sender.type))
            conditions.append(s.Require(x.negation(is_struck)))
        return tuple(conditions)

    def receive(self, decl: MessageDecl, step: Step) -> list[Action]:
        """See `Wire`."""
        return []

    def forget(self, node: x.Expr, sent: bool) -> s.Block:
        """See `Wire`."""
        return ()


def takes(step: Step, kind: str, to: t.Type) -> bool:
    """Return whether a step receives a kind of message, on a node that may be of the type `to`."""
    fits = step.receive is not None and step.receive.kind == kind
    return fits and can_be(to, step.params[0].type)


def _build_error(limit: int) -> s.Statement:
    """An endless loop, which every engine reports as an error."""
    message = f"the step reached dsmc's limit of {limit} nested synchronous messages"
    if limit < MAX_DEPTH:
        message += f" (not {MAX_DEPTH}, because the handlers send too many messages to each other)"
    return s.While(x.TRUE, (s.Mark(s.LIMIT, (), message),))


def _with_names_of_its_own(step: Step, suffix: str) -> Step:
    """The step with a suffix on all its local names: those of its sender's code mean something else."""
    assert step.receive is not None
    code = s.Receive((s.Arm(step.receive, step.guard, step.body),))
    (renamed,) = rename_locals((code,), suffix, (param.name for param in step.params))
    assert isinstance(renamed, s.Receive)
    (arm,) = renamed.arms
    assert isinstance(arm, s.Arm)
    params = tuple(replace(p, name=p.name + suffix) for p in step.params)
    return replace(step, params=params, receive=arm.pattern, guard=arm.when, body=arm.body)
