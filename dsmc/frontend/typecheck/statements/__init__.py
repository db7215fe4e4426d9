"""Statements: of atomic code (handlers, actions) and of processes, where each is a step."""

from __future__ import annotations

import enum
from typing import assert_never

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.elsewhere import a_function
from dsmc.frontend.typecheck.expansion.markers import (
    RecordCall,
    RecordingBlock,
    RenumberCall,
    TimeoutCall,
    TransactionCall,
)
from dsmc.frontend.typecheck.expressions import binding, functions, types, visible_procedures
from dsmc.frontend.typecheck.histories import database_history, events
from dsmc.frontend.typecheck.remote_calls import read_budget
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.statements import (
    assignments,
    durations,
    emits,
    exceptions,
    joined_events,
    messages,
    on_commit,
    places,
    procedures,
    results,
)
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import own
from dsmc.ir.system import Storage
from dsmc.ir.traversal import rewrite_block
from dsmc.ir.types import Type

#: The type of a mutable local integer that is declared without one.
_LOCAL_INTEGER = t.Int(-(1 << 15), (1 << 15) - 1)
_USE_A_THREAD = "move the code to a role's `process`, or to a handler with threads: `on[1] M { … }`"


class Style(enum.Enum):
    """How the statements around run."""

    STEP = "one step"
    PROCESS = "each statement a step"
    INIT = "the initial state"


class Frame(Frozen):
    """Where statements stand.

    `sender` is who sent the message being handled; `loops` how many loops of the process are
    around; `procedure`: inside a `proc`, and in no `atomic` of it; `atomic`: inside an `atomic` of a
    process; `thread` which of the process's threads runs the code.
    """

    env: Env
    style: Style
    sender: x.Expr | None = None
    loops: int = 0
    procedure: bool = False
    atomic: bool = False
    thread: x.Expr | None = None
    #: Where `return e` stores its value.
    result: x.Local | None = None
    #: The place of the operation of a `Store` that the `atomic` block around joins with events.
    joined_call: Span | None = None

    def bind(self, name: str, value: x.Expr) -> Frame:
        """The frame with one more local name."""
        return replace(self, env=self.env.bind(name, value))

    def inside_atomic(self) -> Frame:
        """The frame of an `atomic` block."""
        if self.style is not Style.PROCESS:
            return self
        return replace(self, style=Style.STEP, loops=0, procedure=False, atomic=True)


def block(scope: Scope, written: ast.Block, frame: Frame) -> s.Block:
    """The statements of a block; a name bound in it is known to its end."""
    found: list[s.Statement] = []
    for item in written.items:
        made, frame = statement(scope, item, frame)
        found += made
    return tuple(found)


def _placed(made: tuple[s.Statement, ...], span: Span, first: int = 0) -> tuple[s.Statement, ...]:
    """The statements that one was made into. Only the first has its place: in a process the others
    belong to its step.
    """
    return tuple(
        m if m.span.source.name or (i and isinstance(m, s.Let | s.If)) else m.at(span)
        for i, m in enumerate(made[first:], first)
    )


def statement(
    scope: Scope, written: ast.Statement, frame: Frame
) -> tuple[tuple[s.Statement, ...], Frame]:
    """A statement as typed ones, and the frame for those after it."""
    hoister = results.CallHoister(scope, frame)
    match written:
        case ast.Let((ast.Ident() as ident,), value) if results.find_callee(
            scope, value, frame.env
        ):
            frame = frame.bind(ident.text, hoister.call(value, ident.text))
            return tuple(hoister.calls), frame
    rest = hoister.rewrite(written)
    made, frame = _binding(scope, rest, hoister.frame)
    if hoister.is_continued_by(made):
        return (*hoister.calls, made[0], *_placed(made, written.span, first=1)), frame
    return (*hoister.calls, *_placed(made, written.span)), frame


def _binding(scope: Scope, written: ast.Statement, frame: Frame) -> tuple[s.Block, Frame]:
    match written:
        case ast.Labelled(label, inner):
            made, after = statement(scope, inner, frame)
            is_scoped = any(
                isinstance(st, s.Let | s.Pick) for st in made
            )  # these end with the block
            return (s.Labelled(label, made),), frame if is_scoped else after
        case ast.LocalVariable():
            return _declare_local(scope, written, frame)
        case ast.Let():
            return _let(scope, written, frame)
        case ast.Pick():
            return _pick(scope, written, frame)
        case _:
            return _plain(scope, written, frame), frame


def _plain(scope: Scope, written: ast.Statement, frame: Frame) -> tuple[s.Statement, ...]:
    match written:
        case ast.Broken() | ast.Skip():
            return ()
        case ast.Assign(target, op, value):
            return assignments.assign(scope, target, op, value, frame.env, written.span)
        case ast.CallStatement(call):
            return _call(scope, call, _seeing_ghosts(scope, written, frame))
        case RecordingBlock():
            if not database_history.is_recorded(scope, written):
                return ()
            return block(scope, written.then, frame)
        case ast.IfStatement():
            return (_if(scope, written, frame),)
        case ast.ForStatement():
            return _for(scope, written, frame)
        case ast.WhileStatement(condition, body):
            looping = replace(frame, loops=frame.loops + 1)
            test = expressions.truth(scope, condition, frame.env, "the condition")
            return (s.While(test, block(scope, body, looping)),)
        case ast.Either(branches):
            return (s.Choose(tuple(block(scope, b, frame) for b in branches)),)
        case ast.MatchStatement():
            return _match(scope, written, frame)
        case ast.AssertStatement(condition, message):
            env = replace(frame.env, ghost=True)
            test = expressions.truth(scope, condition, env, "the assertion")
            return (s.Assert(test, 0, message.text if message else "", written.component),)
        case ast.Require(condition) | ast.AwaitStatement(condition):
            return _wait(scope, written, condition, frame)
        case ast.ReturnStatement():
            return results.check_return(scope, written, frame) + _return(scope, written.span, frame)
        case ast.Atomic(body):
            return _atomic(scope, body, frame)
        case ast.OnCommit():
            return on_commit.check_block(scope, written, frame)
        case ast.TryStatement():
            return exceptions.check_try(scope, written, frame)
        case ast.Interruptible(body, interrupt):
            step = block(scope, interrupt, frame.inside_atomic())
            return (s.Interruptible(block(scope, body, frame), step),)
        case ast.Sync(name):
            return _sync(scope, name, written.span, frame.env)
        case ast.Send() | ast.Broadcast() | ast.Reply():
            return messages.sending(scope, written, frame)
        case ast.Emit():
            return emits.check_emit(scope, written, frame.env)
        case ast.Describe():
            return emits.check_description(scope, written, frame.env)
        case ast.ThrowStatement():
            return exceptions.check_throw(scope, written, frame)
        case ast.Event():
            return events.event(scope, written, frame.env, frame.thread)
        case _:
            return _of_process(scope, written, frame)


def _of_process(scope: Scope, written: ast.Statement, frame: Frame) -> tuple[s.Statement, ...]:
    """The statements that only a process can have."""
    if frame.style is not Style.PROCESS:
        _refuse_in_step(scope, written, frame)
        return ()
    match written:
        case ast.Loop(body):
            return (s.Loop(block(scope, body, replace(frame, loops=frame.loops + 1))),)
        case ast.BreakStatement():
            if not frame.loops:
                scope.problems.add("D506", written.span, "`break` is allowed only in a loop")
            return (s.Break(),)
        case ast.StopStatement():
            return (s.Stop(),)
        case ast.Lock(mutex, shared, body):
            return _lock(scope, mutex, shared, body, frame)
        case ast.Receive():
            return messages.receive(scope, written, frame)
        case ast.Sleep():
            return (durations.check_sleep(scope, written, frame.env),)
        case _:
            raise AssertionError(written)


def _refuse_in_step(scope: Scope, written: ast.Statement, frame: Frame) -> None:
    word = written.span.text.split(None, 1)[0].rstrip("{")
    where, help = "is allowed only in code that a thread runs", _USE_A_THREAD
    if frame.atomic:
        where, help = "is not allowed in `atomic`", "move it after the block, inside an `if`"
    label = "this code runs as one atomic step"
    scope.problems.add("D505", written.span, f"`{word}` {where}", label=label, help=help)


# ---------------------------------------------------------------- names


def _let(scope: Scope, written: ast.Let, frame: Frame) -> tuple[tuple[s.Statement, ...], Frame]:
    e = expressions.infer(scope, written.value, frame.env)
    if len(written.names) == 1:
        return _bind_part(scope, written.names[0], e, frame)
    return _destructure(scope, written.names, e, written.value.span, frame)


def _bind_part(
    scope: Scope, part: ast.InnerPattern, e: x.Expr, frame: Frame
) -> tuple[tuple[s.Statement, ...], Frame]:
    if isinstance(part, ast.TuplePattern):
        return _destructure(scope, part.items, e, part.span, frame)
    assert isinstance(part, ast.Ident)
    name = scope.fresh(part.text)
    return (s.Let(name, e),), frame.bind(part.text, x.Local(name, e.type))


def _declare_local(scope: Scope, written: ast.LocalVariable, frame: Frame) -> tuple[s.Block, Frame]:
    name = written.name.text
    if written.type is not None:
        of = types.of_variable(scope, written.type, written.value)
        value = expressions.check(scope, written.value, frame.env, of, f"`{name}`")
    else:
        value = expressions.infer(scope, written.value, frame.env)
        of = value.type
        if isinstance(of, t.Int):
            of = t.Int(min(of.low, _LOCAL_INTEGER.low), max(of.high, _LOCAL_INTEGER.high))
        elif isinstance(value, x.Lit | x.Make | x.Fold) and _has_inferred_bounds(of):
            message, help = f"cannot infer the type of `{name}`", f"write `var {name}: T = …`"
            scope.problems.add("D324", written.name.span, message, help=help)
            of = t.UNKNOWN
    local = x.Local(scope.fresh(name), of)
    env = replace(frame.env.bind(name, local), mutable=frame.env.mutable | {name})
    return (s.SetLocal(local.name, of, value),), replace(frame, env=env)


def _has_inferred_bounds(of: Type) -> bool:
    """Would the type of a literal be too narrow for the values assigned later?"""
    if isinstance(of, t.Record | t.Message):
        return False
    return isinstance(of, t.Empty | t.Int | t.Seq | t.Bag) or any(
        map(_has_inferred_bounds, t.parts(of))
    )


def _destructure(
    scope: Scope, idents: tuple[ast.InnerPattern, ...], e: x.Expr, span: Span, frame: Frame
) -> tuple[tuple[s.Statement, ...], Frame]:
    parts: tuple[Type, ...] = (t.UNKNOWN,) * len(idents)
    if isinstance(e.type, t.Tuple) and len(e.type.items) == len(idents):
        parts = e.type.items
    elif not isinstance(e.type, t.Unknown):
        scope.problems.add(
            "D301", span, f"expected a tuple of {len(idents)} components, found `{t.show(e.type)}`"
        )
    whole = scope.fresh("it")
    made: list[s.Statement] = [s.Let(whole, e)]
    for index, (ident, of) in enumerate(zip(idents, parts, strict=True)):
        lets, frame = _bind_part(scope, ident, x.Field(x.Local(whole, e.type), 0, index, of), frame)
        made += lets
    return tuple(made), frame


def _pick(scope: Scope, written: ast.Pick, frame: Frame) -> tuple[tuple[s.Statement, ...], Frame]:
    binder = ast.Binder((written.name,), written.domain, written.where).at(written.span)
    (bound,), env = binding.bind(scope, (binder,), None, frame.env, allows_wide=True)
    pick = s.Pick(bound.name, bound.type, bound.domain, bound.where)
    return (pick,), replace(frame, env=env)


# ---------------------------------------------------------------- control


def _if(scope: Scope, written: ast.IfStatement, frame: Frame) -> s.Statement:
    frame = _seeing_ghosts(scope, written, frame)
    condition = expressions.truth(scope, written.condition, frame.env, "the condition")
    then = block(scope, written.then, frame)
    match written.orelse:
        case None:
            orelse: s.Block = ()
        case ast.Block():
            orelse = block(scope, written.orelse, frame)
        case ast.IfStatement():
            orelse, _ = statement(scope, written.orelse, frame)
        case _:
            assert_never(written.orelse)
    return s.If(condition, then, orelse)


def _seeing_ghosts(scope: Scope, written: ast.Statement, frame: Frame) -> Frame:
    """The frame in which a statement that changes nothing but ghosts and histories may look at ghosts."""
    if procedures.changes_ghosts_only(scope, written, frame.env):
        return replace(frame, env=replace(frame.env, ghost=True))
    if procedures.changes_ghosts_only(scope, written, frame.env, or_histories=True):
        return replace(frame, env=replace(frame.env, only_records=True))
    return frame


def _for(scope: Scope, written: ast.ForStatement, frame: Frame) -> tuple[s.Statement, ...]:
    frame = _seeing_ghosts(scope, written, frame)
    binder = ast.Binder((written.name,), written.domain, written.where).at(written.span)
    (bound,), env = binding.bind(scope, (binder,), None, frame.env)
    inner = replace(frame, env=env, loops=frame.loops + 1)
    domain = binding.narrowed(scope, bound)
    return (s.For(bound.name, bound.type, domain, block(scope, written.body, inner)),)


def _match(scope: Scope, written: ast.MatchStatement, frame: Frame) -> tuple[s.Statement, ...]:
    from dsmc.frontend.typecheck.expressions import matching

    subject = expressions.infer(scope, written.subject, frame.env)
    if isinstance(subject.type, t.Unknown):
        return ()
    it = x.Local(scope.fresh("it"), subject.type)
    arms = matching.arms_of(scope, written.arms, it, frame.env, written.span)
    result: s.Block = ()
    for place, arm in reversed(list(enumerate(arms))):
        inner = replace(frame, env=arm.bind(frame.env))
        lets = tuple(s.Let(name, value) for _, name, value in arm.bindings)
        body = lets + block(scope, written.arms[arm.number].body, inner)
        result = body if place == len(arms) - 1 else (s.If(arm.condition, body, result),)
    return (s.Let(it.name, subject), *result)


def _wait(
    scope: Scope, written: ast.Statement, condition: ast.Expr, frame: Frame
) -> tuple[s.Statement, ...]:
    blocks = frame.style is Style.PROCESS or frame.atomic
    if isinstance(written, ast.AwaitStatement) and not blocks:
        _refuse_in_step(scope, written, frame)
    test = expressions.truth(scope, condition, frame.env, "the condition")
    return (s.Await(test) if frame.style is Style.PROCESS else s.Require(test),)


def _return(scope: Scope, span: Span, frame: Frame) -> tuple[s.Statement, ...]:
    if frame.style is Style.PROCESS and not frame.procedure:
        scope.problems.add(
            "D506", span, "`return` is not allowed in a process", help="write `stop`"
        )
    if frame.atomic and not frame.procedure:
        scope.problems.add(
            "D506", span, "`return` cannot exit an `atomic` block", help="use `if` … `else`"
        )
    return (s.Return(),)


def _atomic(scope: Scope, body: ast.Block, frame: Frame) -> s.Block:
    """In a thread, a `return` ends the block, and then the procedure within the same step."""
    if frame.style is Style.PROCESS and joined_events.list_operations(scope, body, frame):
        return joined_events.check_block(scope, body, frame)
    inner = frame.inside_atomic()
    returns = any(isinstance(node, ast.ReturnStatement) for node in inside(body))
    if not (returns and frame.procedure and frame.style is Style.PROCESS):
        return (s.Atomic(block(scope, body, inner)),)
    returned = x.Local(scope.fresh(own("returned")), t.BOOL)
    value = frame.result and x.Local(scope.fresh(own("value")), frame.result.type)

    def leave(statement: s.Statement) -> s.Block:
        if isinstance(statement, s.Return):
            return s.SetLocal(returned.name, t.BOOL, x.TRUE), s.Leave(returned.name)
        return (statement,)

    code = rewrite_block(block(scope, body, replace(inner, procedure=True, result=value)), leave)
    step = s.Atomic((s.SetLocal(returned.name, t.BOOL, x.FALSE), s.Scoped(returned.name, code)))
    kept = (s.SetLocal(frame.result.name, value.type, value),) if frame.result and value else ()
    return step, s.If(returned, (*kept, s.Return()))


def _call(scope: Scope, call: ast.Expr, frame: Frame) -> tuple[s.Statement, ...]:
    """A procedure; or a function that changes what it is called on: `clock.tick()`."""
    from dsmc.frontend.typecheck.statements import transactions

    if isinstance(call, TransactionCall):
        return transactions.check_call(scope, call, frame)
    if isinstance(call, RecordCall):
        return database_history.check_record(scope, call, frame.env)
    if isinstance(call, RenumberCall):
        return _renumber(scope, call, frame.env)
    if isinstance(call, TimeoutCall):
        return _count_timeout(scope, call)
    if events.is_history(scope, call):
        return events.done(scope, call, frame.env, frame.thread)
    match call:
        case ast.Call(ast.Name(ident), arguments) if visible_procedures.find(
            scope, ident.text, frame.env
        ):
            return procedures.call(scope, ident, arguments, frame, call.span)
        case ast.Call(ast.Member(target, ident), arguments):
            return assignments.update(scope, target, ident, call, frame.env)
        case ast.Call(ast.Name(ident)) if not functions.candidates(scope, ident, frame.env):
            known = visible_procedures.known(scope, frame.env)
            help = a_function(ident.text)
            scope.unknown(ident.text, ident.span, "procedure", known, help=help)
        case _ if not isinstance(expressions.infer(scope, call, frame.env).type, t.Unknown):
            scope.problems.add(
                "D323",
                call.span,
                "this statement has no effect",
                help="assign its value: `x := …`" if isinstance(call, ast.Call) else "",
            )
    return ()


def _renumber(scope: Scope, call: RenumberCall, env: Env) -> tuple[s.Statement, ...]:
    match call.arguments:
        case (ast.Name(request), ast.Name(reply), ast.Name() as number) if env.me is not None:
            value = expressions.infer(scope, number, env)
            return (s.Renumber(request.text, reply.text, env.me, value).at(call.span),)
    raise AssertionError(call.span.text)


def _count_timeout(scope: Scope, call: TimeoutCall) -> tuple[s.Statement, ...]:
    """Mark the timeout of a remote call for `lower.slow_calls`, if its instance has a budget."""
    match call.arguments:
        case (ast.Name(request), _, ast.Name(budget)):
            if read_budget(scope.constants.get(budget.text)) is None:
                return ()
            return (s.Mark(s.CALL_TIMEOUT, (), request.text).at(call.span),)
    raise AssertionError(call.span.text)


def _sync(scope: Scope, name: ast.Ident | None, span: Span, env: Env) -> tuple[s.Statement, ...]:
    if env.role is None or env.me is None:
        scope.problems.add("D503", span, "`sync` is allowed only inside a role")
        return ()
    members = scope.role_members.get(env.role.name, {})
    buffered = [
        n
        for n, d in members.items()
        if isinstance(d.node, ast.Variable) and d.node.storage == Storage.BUFFERED.value
    ]
    if name is not None and name.text not in buffered:
        scope.unknown(name.text, name.span, "buffered variable", buffered)
        return ()
    chosen = [name.text] if name is not None else buffered
    if not chosen:
        scope.problems.add("D507", span, "there is no buffered variable to sync")
    return (s.Sync(tuple(f"{env.role.name}.{n}" for n in chosen), env.me),)


def _lock(
    scope: Scope, mutex: ast.Expr, shared: bool, body: ast.Block, frame: Frame
) -> tuple[s.Statement, ...]:
    target = places.resolve(scope, mutex, frame.env)
    inner = block(scope, body, frame)
    if target is None:
        return inner
    place = places.find_place(target)
    if place is None:
        scope.problems.add("D508", mutex.span, "a lock cannot be in a local or in a partial map")
        return inner
    kind = place.type.name if isinstance(place.type, t.Record) else ""
    if kind not in ("mutex", "rwlock"):
        scope.problems.add(
            "D508",
            mutex.span,
            f"only a `mutex` or `rwlock` can be locked, not `{t.show(place.type)}`",
        )
    elif shared and kind == "mutex":
        scope.problems.add(
            "D508", mutex.span, "a `mutex` cannot be shared", help="declare it as `rwlock`"
        )
    return (s.Lock(place, shared, inner),)
