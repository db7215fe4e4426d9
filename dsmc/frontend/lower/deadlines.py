"""Finds the steps that time waits for, which are called *urgent*.

Example: with `deadline step_down when leading and lease == 0`, no tick may occur while that guard is true.
The other urgent steps are deliveries of messages that are due, the quorum handlers that such messages
complete, and the steps that punctual threads can take. If one of these waits for `on start`, so does time.
Time never waits for a step that can run only with a fault.

A run in which time stops would satisfy timing properties vacuously. So a deadline or a handler must be able
to run whenever its guard is true, and a deadline must make its own guard false.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import count

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.build import as_node
from dsmc.frontend.lower.enabled import Precondition
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.scheduling import starting_of
from dsmc.frontend.lower.scratch import list_outer_statements
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import apply, conj, disj, exists, me, read
from dsmc.ir.joining import ends_of, is_in
from dsmc.ir.marks import find_received_kind
from dsmc.ir.names import FROM, MESSAGE, ON_START, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Channel, MessageDecl, NetworkKind, Program, Step
from dsmc.ir.simplify import simplify_block
from dsmc.ir.stmt import marks_fault
from dsmc.ir.system import Action, Origin, Param, Storage
from dsmc.ir.total import NO_FACTS, facts_of, total
from dsmc.ir.traversal import map_blocks
from dsmc.ir.width import count_elements


def deadlines(program: Program) -> Program:
    """Assert that each deadline disables itself. Needs: steps whose guards are still as written."""

    def add_check(step: Step) -> Step:
        message = describe_deadline(step.origin)
        # `x.negation` would take the guard's text, which explanations would then call false.
        due = build_enabling_condition(step.params[1:], step.guard)
        check = s.Assert(apply(Op.NOT, due), message=message).at(step.span)
        return replace(step, body=append_to_exits(step.body, (check,)))

    steps = (add_check(st) if st.name in program.deadlines else st for st in program.steps)
    return replace(program, steps=tuple(steps))


def build_enabling_condition(params: Sequence[Param], guard: x.Expr) -> x.Expr:
    """Return the condition under which a step is enabled with the present values of its parameters."""
    return conj(*map(_is_chosen, params), guard) if params else guard


def _is_chosen(param: Param) -> x.Expr:
    """Is the parameter's value still in its domain, and accepted by its `where`?"""
    value = x.Local(param.name, param.type)
    if count_elements(param.domain) > t.MAX_WIDTH:  # no engine can build it as a set
        if ends_of(param.domain):
            return conj(is_in(value, param.domain), param.where)
        if param.domain == x.whole(param.type):
            return param.where
    membership = {t.Seq: Op.CONTAINS, t.Bag: Op.BAG_HAS}.get(type(param.domain.type), Op.IN)
    return conj(apply(membership, value, param.domain), param.where)


def describe_deadline(origin: Origin) -> str:
    """Return the message of a deadline's assertion."""
    return f"the deadline `{origin.title}` must make its guard false, or time stops"


class Urgent(Frozen):
    """An action that time waits for while it is enabled and `due`."""

    action: Action
    due: x.Expr

    @property
    def role(self) -> str:
        """The role whose nodes take it."""
        return self.action.origin.role

    def enabled(self, *, at_self: bool = False) -> x.Expr:
        """Is it enabled and due for some choice of its parameters? `at_self` leaves the node free."""
        condition = conj(self.due, self.action.guard)
        for name, value in reversed(self.action.names):
            condition = x.substitute(condition, {name: value})
        for param in reversed(self.action.params):
            # The `where` of a node says that it is up, without which the rest may be undefined.
            condition = conj(param.where, condition)
            if not (at_self and param.name == SELF):
                condition = exists(x.Local(param.name, param.type), param.domain, condition)
        return x.renamed(condition, {name: own(f"urgent.{name}") for name in x.bound_in(condition)})


def find_urgent(program: Program) -> Iterator[Urgent]:
    """Yield the actions that can hold time back. Raises `Mistakes` if it is unknown when one does."""
    timed_channels = {}
    for channel in program.channels:
        if any(decl.delay for decl in channel.kinds):
            for decl in channel.kinds:
                timed_channels[decl.kind.name] = channel

    quorums = dict(program.timely_quorums)
    numbers = count(1)
    for action in program.actions:
        if action.origin.holds_time:
            yield Urgent(complete_guard(action, numbers), x.TRUE)
            continue
        kind = find_received_kind(list_outer_statements(action.body))
        if action.name in program.deadlines:
            due: x.Expr = x.TRUE
        elif kind in timed_channels and action.origin.kind.is_work:
            due = _is_due(program, timed_channels[kind], action)
        elif action.name in quorums and not _may_block(simplify_block(action.body)):
            due = quorums[action.name]
        else:
            continue
        guarded = complete_guard(action, numbers) if may_need_fault(action) else action
        yield Urgent(_ignore_start(program, guarded), due)


def refuse_blocking(action: Action) -> None:
    """Raise `Mistakes` if time waits for the guard of this step, but its body could block."""
    if not action.origin.holds_time and _may_block(simplify_block(action.body)):
        message = "time waits for this step, so only its `when` guard may disable it"
        help = (
            "move a `require` into the guard, choose with a parameter or `either` in place of"
            " `pick`, and send no synchronous messages"
        )
        raise Mistakes((Diagnostic("D521", message, action.origin.span, "", help),))


def may_need_fault(action: Action) -> bool:
    """Return whether the body never blocks, but in some states only because a fault may occur in it."""
    if not any(map(marks_fault, s.walk(action.body))):
        return False
    body = simplify_block(action.body)
    return _may_block(_block_faults(body)) and not _may_block(body)


def complete_guard(action: Action, numbers: Iterator[int]) -> Action:
    """Return a step whose guard also says that its body can run without a fault."""
    try:
        passes = Precondition(action.origin.span, numbers).of_body(_block_faults(action.body))
    except Mistakes as error:
        reason = error.diagnostics[0].message.partition(": ")[2]
        message = f"time waits for this step, but dsmc cannot compute when it can run: {reason}"
        help = "wait with one `await` at the start of the step"
        if not action.origin.holds_time:
            help = "move the `emit fault` into a step of its own, with a `when` guard"
        raise Mistakes((Diagnostic("D521", message, action.origin.span, "", help),)) from None
    return replace(action, guard=conj(action.guard, passes))


def _block_faults(block: s.Block) -> s.Block:
    if any(map(marks_fault, block)):
        return (s.Require(x.FALSE),)
    return tuple(map_blocks(statement, _block_faults) for statement in block)


def _ignore_start(program: Program, action: Action) -> Action:
    """The action with a guard that also holds while only `on start` keeps it from running.

    Before `on start`, a condition that could be undefined counts as true. So does a handler's condition
    on what `on start` assigns. Time cannot wait for an `on start` that may block or need a fault.
    """
    start = next((a for a in program.actions if a.name == f"{action.origin.role}.{ON_START}"), None)
    if start is None or _may_block(simplify_block(start.body)) or may_need_fault(start):
        return action
    role = next(role for role in program.roles if role.name == action.origin.role)
    pending = read(starting_of(role), me(role))
    functions = program.functions_by_name
    facts = NO_FACTS.union(*(facts_of(param.where, True) for param in action.params))
    declared = {v.name for v in program.variables if v.storage is not Storage.INTERNAL}
    uninitialised = declared & s.assigned(start.body)
    if action.name in program.deadlines:
        uninitialised = set()

    parts = []
    for part in x.conjuncts(action.guard):
        reads_uninitialised = not uninitialised.isdisjoint(looked_at((part,), functions))
        if reads_uninitialised or not total(part, functions, facts):
            parts.append(disj(pending, part))
        elif part != x.negation(pending):
            parts.append(part)
            facts |= facts_of(part, True)
    return replace(action, guard=conj(*parts))


def _is_due(program: Program, channel: Channel, action: Action) -> x.Expr:
    """Is the received message due, or one that is queued behind it?"""
    if channel.network is NetworkKind.UNORDERED:
        message = x.Local(MESSAGE, action.params[0].type)
        # In a bag, the sender and the receiver precede the fields.
        return _has_expired(message, channel.kinds[0], case=0, first_field=2)

    queues = next(v for v in program.variables if v.name == channel.variable)
    receiver = as_node(program, x.Local(SELF, action.params[0].type))
    queue = read(queues, x.Local(FROM, receiver.type), receiver)
    assert isinstance(queue.type, t.Seq)
    queued = x.Local(own("queued"), queue.type.of)
    due_cases = []
    for case, decl in enumerate(channel.kinds):
        if decl.delay:
            has_expired = _has_expired(queued, decl, case=case, first_field=0)
            due_cases.append(conj(x.IsCase(queued, case), has_expired))
    return exists(queued, queue, disj(*due_cases))


def _has_expired(message: x.Expr, decl: MessageDecl, *, case: int, first_field: int) -> x.Expr:
    """Return the condition that the remaining delay, which follows the fields, is `some(0)`."""
    _, delay_type = decl.in_flight.fields[-1]
    remaining = x.Field(message, case, first_field + len(decl.kind.fields), delay_type)
    return x.equal(remaining, x.Make(delay_type, (x.number(0),), case=1))


def _may_block(block: s.Block) -> bool:
    """Return False if the text shows that some path passes every `require` and `pick`."""

    def may_block(statement: s.Statement) -> bool:
        match statement:
            case s.Pick(_, _, x.Apply(Op.ALL | Op.SUBSETS), x.TRUE):
                return False
            case s.Pick(_, _, x.Lit(items) | x.Make(_, items), x.TRUE):
                return not items
            case s.Pick() | s.Require():
                return True
            case s.Choose(branches):
                return all(map(_may_block, branches))
        return any(map(_may_block, s.blocks_of(statement)))

    return any(map(may_block, block))
