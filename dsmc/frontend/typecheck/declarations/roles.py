"""The code of roles: handlers, actions, timeouts, processes, hooks."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.budget import spend
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.conditions import is_false
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck import expressions, statements
from dsmc.frontend.typecheck.expansion import Expanded
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.expressions import binding, constants, variables
from dsmc.frontend.typecheck.scope import Env, Scope, role_env
from dsmc.frontend.typecheck.statements import Frame, Style, messages, on_commit
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import ON_START, THREAD
from dsmc.ir.ops import Op
from dsmc.ir.protocol import (
    Clock,
    Handler,
    Hook,
    Process,
    QuorumHandler,
    RoleAction,
    RoleCode,
)
from dsmc.ir.stmt import Block
from dsmc.ir.system import Fairness


class _Code:
    """The parts of a role's code found so far."""

    def __init__(self) -> None:
        self.start: list[Block] = []
        self.handlers: list[Handler] = []
        self.quorum_handlers: list[QuorumHandler] = []
        self.actions: list[RoleAction] = []
        self.hooks: dict[str, list[Hook]] = {"crash": [], "restart": []}
        self.processes: list[Process] = []
        self.clocks: list[Clock] = []


def check_role(scope: Scope, node: ast.Role, role: t.Role, parsed: Parsed) -> RoleCode:
    """The checked code of a role."""
    code = _Code()
    for member in node.members:
        with scope.unit():
            _member(scope, member, role, parsed, code)
    return RoleCode(
        role, tuple(code.start), tuple(code.handlers), tuple(code.quorum_handlers),
        tuple(code.actions), tuple(code.hooks["crash"]), tuple(code.hooks["restart"]),
        tuple(code.processes), tuple(code.clocks),
    ).at(node.name.span)  # fmt: skip


def _member(
    scope: Scope, member: ast.RoleMember, role: t.Role, parsed: Parsed, code: _Code
) -> None:
    env = role_env(role)
    step = Frame(env, Style.STEP)
    match member:
        case ast.StartCode(body):
            code.start.append(statements.block(scope, body, Frame(env, Style.INIT)))
        case ast.Handler():
            handler = _handler(scope, member, step)
            code.handlers += [handler] if handler else []
        case ast.QuorumHandler():
            quorum = _quorum_handler(scope, member, step)
            code.quorum_handlers += [quorum] if quorum else []
        case ast.Action() | ast.Timeout():
            if _is_turned_off(scope, member, parsed, env):
                member = replace(member, body=ast.Block(()))
            code.actions.append(_action(scope, member, step, parsed.doc(member)))
        case ast.Hook("start"):
            if any(action.name == ON_START for action in code.actions):
                scope.problems.add("D202", member.span, "a role can have only one `on start`")
            code.actions.append(_on_start(scope, member, step))
        case ast.Hook(event, when, body):
            made_hook = Hook(
                expressions.guard(scope, when, env), statements.block(scope, body, step)
            )
            if event == "crash":
                _check_no_sync(scope, made_hook.body)
            code.hooks[event].append(made_hook.at(member.span))
        case ast.Process():
            before = sum(process.count for process in code.processes)
            code.processes.append(_process(scope, member, env, before, parsed.doc(member)))
            on_commit.check_instances(scope, code.processes[-1].body)
        case ast.Clock():
            code.clocks += _clock(scope, member, role)
        case ast.Procedure(threads=threads) if threads:
            constants.count(scope, threads, "process", 1)
        case _:
            pass  # variables, functions and procedures are looked up when they are used


def _is_turned_off(scope: Scope, step: ast.Action | ast.Timeout, parsed: Parsed, env: Env) -> bool:
    """Is it a step of a standard component that its constants make impossible?

    Lowering drops such code. It can contain no mistake of the user's, so it need not be checked either.
    """
    is_closed = isinstance(parsed, Expanded) and step.span in parsed.closed
    if step.binders or not is_closed or step.name.text in scope.mutated:
        return False
    with scope.unit():
        return is_false(expressions.guard(scope, step.when, env), scope.functions)


def _on_start(scope: Scope, hook: ast.Hook, frame: Frame) -> RoleAction:
    body = s.If(
        expressions.guard(scope, hook.when, frame.env), statements.block(scope, hook.body, frame)
    )
    block = (body,) if hook.when else body.then
    return RoleAction(ON_START, (), x.TRUE, block, Fairness.WEAK, False).at(hook.span)


def _clock(scope: Scope, member: ast.Clock, role: t.Role) -> Iterator[Clock]:
    variable = variables.of_role(scope, role, member.name.text)
    assert variable is not None
    assert isinstance(variable.type, t.Map)
    drift = constants.count(scope, member.drift, "drift at most", 0) if member.drift else 0
    match variable.type.value:
        case t.Int() as of:
            yield Clock(role, variable.name, of, drift).at(member.span)
        case t.Unknown():
            return
        case other:
            scope.problems.add(
                "D301", member.type.span, f"a clock needs an integer range, found `{t.show(other)}`",
                help="write `clock now: 0..8`",
            )  # fmt: skip


def _check_no_sync(scope: Scope, hook: Block) -> None:
    """A node that stops makes nothing lasting any more."""
    for st in s.walk(hook):
        if _syncs(scope, st):
            scope.problems.add(
                "D511", st.span, "`sync` is not allowed in `on crash`",
                help="call `sync` before the crash, for example before the node sends its reply",
            )  # fmt: skip


def _syncs(scope: Scope, st: s.Statement) -> bool:
    """Is it a `sync`, or a call of a procedure with one?"""
    if not isinstance(st, s.CallProc) or st.procedure not in scope.procs:
        return isinstance(st, s.Sync)
    return any(_syncs(scope, inner) for inner in s.walk(scope.procs[st.procedure].body))


def _head(whole: Span, name: Span) -> Span:
    return Span(whole.source, whole.start, name.end)


def _handler(scope: Scope, member: ast.Handler, frame: Frame) -> Handler | None:
    found = messages.matched(scope, member, frame.env)
    if found is None:
        return None
    inner = replace(frame, env=found.env, sender=found.sender)
    when = found.on_arrival(expressions.guard(scope, member.when, found.env))
    body = found.enclose(statements.block(scope, member.body, inner))
    return Handler(found.pattern, when, body).at(_head(member.span, member.pattern.span))


def _quorum_handler(scope: Scope, member: ast.QuorumHandler, frame: Frame) -> QuorumHandler | None:
    made = messages.quorum(scope, member, frame.env)
    if made is None:
        return None
    found, env = made
    when = expressions.guard(scope, member.when, env)
    body = statements.block(scope, member.body, replace(frame, env=env))
    return QuorumHandler(
        found.count, found.pattern, found.element, found.name, found.type, when, body
    ).at(_head(member.span, member.pattern.span))


def _action(scope: Scope, member: ast.Action | ast.Timeout, frame: Frame, doc: str) -> RoleAction:
    params, env = binding.parameters(scope, member.binders, frame.env)
    assert env.role is not None
    scope.action_parameters[env.role.name, member.name.text] = params
    if isinstance(member, ast.Timeout):  # the order decides how local names are numbered
        when = expressions.guard(scope, member.when, env)
        body = statements.block(scope, member.body, replace(frame, env=env))
        made = RoleAction(member.name.text, params, when, body, Fairness.WEAK, True, doc)
    else:
        body = statements.block(scope, member.body, replace(frame, env=env))
        when, fairness = expressions.guard(scope, member.when, env), Fairness(member.fairness)
        made = RoleAction(member.name.text, params, when, body, fairness, False, doc)
    return replace(made, is_shared=member.is_shared).at(_head(member.span, member.name.span))


def _process(scope: Scope, member: ast.Process, env: Env, before: int, doc: str) -> Process:
    """A process of a role that has so many threads of other ones `before`."""
    name = member.name.text if member.name else ""
    count = constants.count(scope, member.count, "process", 1) if member.count else 1
    spend(count)  # lowering makes a value for each thread
    thread = scope.fresh("thread" if isinstance(member, Task) else name or "thread")
    if member.name is not None and not isinstance(member, Task):
        env = env.bind(name, x.Local(thread, t.Int(0, count - 1)))
    which = _thread(x.Local(thread, t.Int(0, count - 1)), before, count)
    frame = Frame(env.bind(THREAD, which), Style.PROCESS, thread=which)
    # If the declarations of a thread disagree, it is not punctual, which keeps more runs.
    is_punctual = min((one.is_punctual for one in member.punctuality), default=None)
    made = Process(name, count, thread, (), is_punctual=is_punctual).at(member.span)
    if not isinstance(member, Task):
        return replace(made, body=statements.block(scope, member.body, frame))
    trigger, frame = member.trigger, replace(frame, procedure=True)
    if isinstance(trigger, ast.Handler):
        arm = ast.MessageArm(trigger.pattern, trigger.sender, trigger.when, member.body)
        written = ast.Receive((arm.at(_head(member.span, trigger.pattern.span)),)).at(member.span)
        body, action = statements.statement(scope, written, frame)[0], None
    else:
        if trigger.is_shared:
            message = "a `shared` action or timeout must be one step"
            help = "remove its thread count, and the statements and calls that wait"
            scope.problems.add("D546", trigger.name.span, message, help=help)
        action = _action(scope, trigger, frame, doc)
        body = _run_action(scope, action, trigger, member.body, frame)
    due = expressions.guard(scope, member.is_due, env) if member.is_due else x.FALSE
    return replace(made, body=body, is_task=True, action=action, is_due=due, title=member.title)


def _run_action(
    scope: Scope, action: RoleAction, head: ast.Action | ast.Timeout, body: ast.Block, frame: Frame
) -> Block:
    """One run of an action as a thread. Its first step tests the guard and keeps the parameters."""
    first: list[s.Statement] = []
    if head.when or head.binders or not action.timeout:
        first.append(s.Await(action.when).at(head.name.span))
    declared = (ident.text for binder in head.binders for ident in binder.names)
    for name, param in zip(declared, action.params, strict=False):
        kept = x.Local(scope.fresh(name), param.type)
        first.append(s.Let(kept.name, x.Local(param.name, param.type)))
        frame = frame.bind(name, kept)
    return (*first, *statements.block(scope, body, frame))


def _thread(number: x.Expr, before: int, count: int) -> x.Expr:
    """Which of all the threads of a node it is: each is a client of its own."""
    if count == 1:
        return x.number(before)
    every = t.Int(before, before + count - 1)
    return x.Apply(Op.ADD, (number, x.number(before)), every) if before else number
