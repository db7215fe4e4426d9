"""Runs code, and decides where one step ends (language.md, "Processes"; semantics.md, "Processes").

A continuation is a stack of frames and the local variables. `advance` works on the top frame until the
stack is empty or, in a thread outside `atomic`, until a second step would begin.
"""

from contextlib import suppress
from functools import cache
from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import datatypes, declarations, exposure, faults, joined, scopes, transactions
from tests.reference.calls import is_timeout
from tests.reference.dispatch import STATEMENTS, Table, Unsupported, list_children, walk
from tests.reference.expressions import Context, evaluate
from tests.reference.state import FAULT, REQUEST, WORK, Event, Step, put
from tests.reference.values import as_nodes

#: The local that holds the sender of the message being handled.
SENDER = "<sender>"
MOST_ITERATIONS = 100_000


class Running(NamedTuple):
    """The continuation of a thread while it takes a step: it is still where the step began."""

    stack: tuple = ()
    locals: tuple = ()


class Frame(NamedTuple):
    kind: str
    code: Any = None
    data: Any = None


class Local(NamedTuple):
    name: str
    value: Any
    #: None if the local is immutable.
    type: Any = None
    is_constant: bool = False


class Mark(NamedTuple):
    """The data of a "label" frame, which encloses a labelled statement or a branch of `either`."""

    name: str | None
    #: No step has been taken since control reached the mark.
    is_fresh: bool = True
    #: None until the faults have had their choice; then "runs", or "loses reply".
    fate: str | None = "runs"
    #: The loops that begin at the mark.
    loops: frozenset = frozenset()


class Run:
    """A step in the making."""

    def __init__(self, spec, state, node=None, thread=None):
        self.spec, self.state, self.node, self.thread = spec, state, node, thread
        #: The state before the step.
        self.origin = state
        self.stack = self.locals = ()
        self.kind = WORK
        self.enables = self.satisfies = self.failures = frozenset()
        #: The events of the node's own code, and the later parts of the step.
        self.events = self.later = ()
        #: Copies of this run at the points where a crash may interrupt it.
        self.cuts = ()
        #: Copies that have ended because the node crashed during one of its synchronous sends.
        self.inner_crashes = ()
        #: Whether it waits for a node that an outage has stopped early. Only its crashes count then.
        self.is_held = False
        #: Whether it has had contact with other nodes, and how many effects it has had.
        self.has_contact, self.effects = False, 0
        #: The nodes whose synchronous sends this run serves, and the message that it must take.
        self.callers, self.offer = (), None
        #: The callers that are inside an `atomic` block.
        self.atomic_callers = ()
        #: The message in flight that the run has taken.
        self.letter = None
        self.has_acted = self.has_begun = self.has_failed = False
        self.is_initial = self.throws = self.emits_fault = self.has_left_atomic = False
        #: The situations in which it has repeated a loop outside `atomic`.
        self.iterations = frozenset()
        #: Whether the node takes this step for a component.
        self.is_shared = False
        #: Whether time waits for this step, and whether it involves a slow receiver.
        self.is_urgent = self.is_unfair = False
        #: Whether it is a step of a punctual thread, and not a plain timeout or an interrupt.
        self.is_punctual = False
        #: In the events of a late request: the sessions that have begun another transaction since.
        self.outdated_sessions = frozenset()

    def fork(self, **changes):
        copy = object.__new__(Run)
        copy.__dict__ = self.__dict__ | changes
        return copy

    def make_context(self, scope, results=None):
        locals = {local.name: local.value for local in self.locals} | (results or {})
        return Context(scope, self.state, self.node, locals, self.thread, None, True)

    def push(self, kind, code=None, data=None):
        self.stack = (*self.stack, Frame(kind, code, data))
        return self

    def pop(self):
        frame, self.stack = self.stack[-1], self.stack[:-1]
        return frame

    def enter(self, block, scope, bound=None):
        """Start a block, in which the given names are bound."""
        self.push("block", scope.locate(block), (0, len(self.locals)))
        self.locals += tuple(Local(*pair) for pair in (bound or {}).items())
        return self

    def jump(self, kind, value=None):
        return self.push("jump", None, (kind, value))

    def note(self, event):
        self.events += (event,)
        return self

    def oblige(self, *constraints):
        """Count this step for fairness constraints."""
        self.enables |= set(constraints)
        self.satisfies |= set(constraints)
        return self

    @property
    def is_atomic(self):
        return any(frame.kind == "atomic" for frame in self.stack)

    @property
    def can_pause(self):
        return self.thread is not None and not self.is_atomic

    @property
    def can_be_cut(self):
        is_exposed = self.node in self.spec.interruptible and self.node not in self.atomic_callers
        return is_exposed and not (self.is_initial or self.is_atomic or self.is_held)

    def add_cut(self, run):
        self.cuts += (run.fork(cuts=(), inner_crashes=(), stack=(), locals=()),)

    def add_inner_crash(self, run):
        self.inner_crashes += (run.fork(cuts=(), inner_crashes=(), satisfies=frozenset()),)

    def act(self):
        """Begin the step: control leaves the labels at which it was."""
        self.has_acted = True
        for position, frame in enumerate(self.stack):
            if frame.kind == "label" and frame.data.is_fresh:
                self.note(Event("label", self.node, frame.data.name))
                self.set_mark(position, is_fresh=False)
        return self

    def begin_wait(self):
        """Step on within a wait. Control stays at the labels inside the innermost `either`."""
        is_inside, self.has_acted = True, True
        for position, frame in reversed(list(enumerate(self.stack))):
            if frame.kind == "label" and frame.data.is_fresh:
                self.note(Event("label", self.node, frame.data.name))
                is_inside &= frame.data.name is not None
                self.set_mark(position, is_fresh=is_inside)
        return self

    def begin_loop(self, code):
        for position, frame in enumerate(self.stack):
            if frame.kind == "label" and frame.data.is_fresh and frame.data.name:
                self.set_mark(position, loops=frame.data.loops | {code})

    def set_mark(self, position, **changes):
        frame = self.stack[position]
        self.stack = put(self.stack, position, frame._replace(data=frame.data._replace(**changes)))
        return self

    def make_step(self):
        node = None if self.is_shared else self.node
        is_slow = self.is_unfair or (node and self.state.of(node).is_slow)
        return Step(
            None if self.has_failed else self.state,
            REQUEST if is_slow and self.kind == WORK else self.kind,
            (self.events, *self.later),
            frozenset() if is_slow or self.kind == FAULT else self.enables,
            frozenset(self.satisfies),
            frozenset() if self.has_failed else self.failures,
            self.throws,
            self.is_unfair,
            self.emits_fault,
            self.is_punctual,
            self.is_urgent,
        )


def list_labels(stack):
    """Return the labels at which a continuation is."""
    return {frame.data.name for frame in stack if frame.kind == "label" and frame.data.is_fresh}


def advance(start):
    """Return every way to complete the step. A way that blocks is left out."""
    pending, complete, seen = [start], [], set()
    while pending:
        run = pending.pop()
        if not run.stack:
            complete.append(run)
            continue
        frame = run.stack[-1]
        if frame.kind == "loop":
            key = (run.state, run.stack, run.locals, run.has_acted, run.kind, run.failures)
            key += (run.emits_fault,)
            if run.can_pause:
                if key in run.iterations:  # a loop without a step
                    complete.append(run)
                    continue
                run.iterations |= {key}
            elif key in seen:
                continue
            seen.add(key)
            if len(seen) > MOST_ITERATIONS:
                raise Unsupported("a loop within one step does not end")
        if frame.kind == "statement" and isinstance(frame.code.node, ast.Loop | ast.WhileStatement):
            run.begin_loop(frame.code)
        is_over = run.has_acted and run.can_pause
        try:
            if not is_over and (choices := faults.decide_labels(run)):
                pending += choices
            elif is_over and frame.kind == "statement" and any(list_interrupts(run, frame)):
                complete.append(
                    run
                )  # an interrupt is a step, even if the statement begins with none
            elif (run.can_pause or run.offer) and takes_step(run, frame):
                statement = frame.code.node if frame.kind == "statement" else None
                if is_over:
                    complete.append(run)
                elif isinstance(statement, ast.Either | ast.Receive) or begins_sleep(run, frame):
                    # These act by themselves.
                    pending += FRAMES[frame.kind](run, run.pop())
                elif not run.offer and begins_with_release(run):
                    pending += unwind(run.act().fork(has_acted=False, stack=run.stack[:-1]), frame)
                elif not run.offer or isinstance(statement, ast.Atomic):
                    pending += FRAMES[frame.kind](run, run.act().pop())
            else:
                pending += FRAMES[frame.kind](run, run.pop())
        except RangeError:
            complete.append(run.fork(has_failed=True, offer=None))
    return [suspend(run) for run in complete if not run.offer]


def begins_sleep(run, frame):
    """Is the frame a `sleep` whose duration needs no further call?"""
    is_sleep = frame.kind == "statement" and isinstance(frame.code.node, ast.Sleep)
    return is_sleep and len(frame.data) == len(list_calls(frame.code, run.node))


def suspend(run):
    """Store the continuation of a thread in the state."""
    if run.thread is not None and not run.has_failed:
        continuation = drop_dead_locals(run.stack, run.locals) if run.stack else None
        run.state = run.state.set_thread(run.node, run.thread, continuation)
    return run


def resume(run, thread):
    """Take the next step of a thread."""
    stack, locals = run.state.of(run.node).threads[thread]
    state = run.state.set_thread(run.node, thread, Running(stack, locals))
    return advance(run.fork(state=state, thread=thread, stack=stack, locals=locals))


def drop_dead_locals(stack, locals):
    """Forget the value of each local that the rest of the code does not mention."""
    frames, live = [], set()

    def keep_live(locals):
        return tuple(one if one.name in live else one._replace(value=None) for one in locals)

    has_reply = False
    for frame in stack:
        if frame.kind == "call":
            frame, live = frame._replace(data=keep_live(frame.data)), set()
        elif frame.kind == "block":
            live |= frame.code.later_names[frame.data[0]]
        elif frame.kind in ("statement", "loop", "for", "interruptible", "joined"):
            live |= frame.code.names
        elif frame.kind == "try":
            live |= frame.code.handler_names
        elif frame.kind == "routine":
            has_reply = frame.code in frame.code.scope.spec.replying
        live |= {SENDER} if has_reply else set()
        frames.append(frame)
    return tuple(frames), keep_live(locals)


# ---------------------------------------------------------------- what takes a step

_FREE = ast.Skip | ast.Emit | ast.Describe | ast.Loop | ast.TryStatement | ast.Labelled
_FREE |= ast.Interruptible
_JUMPS = ast.BreakStatement | ast.StopStatement | ast.ThrowStatement
#: The statements that bind or test the result of a call in its step. An `assert` takes its own.
_BINDING = ast.Let | ast.LocalVariable | ast.ReturnStatement
_TESTING = ast.IfStatement | ast.WhileStatement | ast.MatchStatement | ast.Require


def takes_step(run, frame):
    """Does working on the top frame begin a step of a thread?"""
    if frame.kind == "jump":
        frame = run.stack[-2]
    elif frame.kind == "statement":
        return is_step(run, frame.code, frame.data)
    elif frame.kind == "hook":
        return frame.code.node.when is not None
    elif frame.kind in (
        "for",
        "invoke",
        "launch",
        "joined",
    ):  # a `for` tests whether elements remain
        return True
    return frame.kind == "lock" or (frame.kind == "label" and frame.data.is_fresh)


def begins_with_release(run):
    """Is a jump at a label about to leave a lock? The release is then the step of that label."""
    if run.stack[-1].kind != "jump" or run.stack[-2].kind != "label":
        return False
    kind, value = run.stack[-1].data
    ends = {"break": ("loop", "for"), "return": ("call", "resume")}.get(kind, ())
    for frame in reversed(run.stack):
        is_caught = (kind, frame.kind) == ("throw", "try") and frame.code.find_handler(value)
        if frame.kind in ("lock", *ends) or is_caught:
            return frame.kind == "lock"
    return False


def is_step(run, code, results):
    node, calls = code.node, list_calls(code, run.node)
    if isinstance(node, ast.Receive):
        return True
    if len(results) < len(calls):
        call, procedure = calls[len(results)]
        if procedure.is_atomic:
            return bool(results) or not joins_arm(run, code)
        is_local = scopes.has_hide_line(procedure.scope)
        if not is_local and any(local.name == SENDER for local in run.locals):
            return True  # the sender is an implicit argument
        are_given_fixed = is_fixed(run, code, results, *call.arguments, is_local=is_local)
        return not (are_given_fixed and has_fixed_defaults(run, call, procedure))
    if calls and isinstance(node, ast.CallStatement) and node.call is calls[-1][0]:
        return False
    names = [local.name for local in run.locals]
    sets_local = isinstance(node, ast.Assign) and find_root(node.target) in names
    uses_result = calls and (sets_local or isinstance(node, _BINDING | _TESTING))
    if uses_result and (calls[-1][1].is_atomic or scopes.has_hide_line(calls[-1][1].scope)):
        return transactions.reads_beside(node, calls, code.scope, run.node.group)
    match node:
        case ast.Let(_, value):
            return not is_fixed(run, code, results, value)
        case ast.MatchStatement(value, arms):
            return not is_fixed(run, code, results, value, *list_compared(arms))
        case ast.IfStatement(condition):
            return bool(calls) or not is_constant(run, code, condition)
        case ast.WhileStatement(condition):
            if calls or not is_constant(run, code, condition):
                return True
            return not evaluate(condition, run.make_context(code.scope))
        case ast.ReturnStatement(None):
            return False
        case ast.ReturnStatement(value):
            return not (begins_arm(run) and is_fixed(run, code, results, value, is_local=True))
        case ast.Assign(_, _, value) if sets_local:
            return not (begins_arm(run) and is_fixed(run, code, results, value, is_local=True))
        case ast.Event(kind):
            return kind == "begin" or bool(list_labels(run.stack) - {None})
    return not (isinstance(node, _FREE | _JUMPS) or is_timeout(node))


def list_compared(arms):
    """Yield what the arms compare with, except the names of their own patterns."""
    for arm in arms:
        parts = list(walk(arm.pattern))
        own = {part.name for part in parts if isinstance(part, ast.NamePattern)}
        for part in parts:
            if isinstance(part, ast.Compared) and not scopes.list_names(part) & own:
                yield part.value


def find_root(target):
    while not isinstance(target, ast.Name):
        if isinstance(target, ast.Member) and isinstance(target.of, ast.OwnNode):
            return target.name.text
        target = next(list_children(target))
    return target.ident.text


def begins_arm(run):
    *_, outer, block, _ = (Frame(""), *run.stack)
    return (
        outer.kind == "arm" and block.data[0] == 1 and not list_calls(run.stack[-1].code, run.node)
    )


def joins_arm(run, code):
    """Does a remote call end or resend in the step that takes its reply or times out?"""
    if len(run.stack) < 3 or run.stack[-3].kind != "arm" or not declarations.is_standard(code.node):
        return False
    arm, scope = run.stack[-3].code.node, code.scope
    first_position = 2 if is_timeout(arm.body.items[0]) else 1
    if run.stack[-2].data[0] != first_position:
        return False
    heading = (arm.when, getattr(arm, "pattern", None), getattr(arm, "sender", None))
    names = scopes.list_names(heading)
    if any(isinstance(scope.find(name), scopes.Variable) for name in names):
        return False
    if isinstance(arm, ast.TimeoutArm):
        return "network" not in names
    form = scope.find(arm.pattern.message)
    return form.network == "unordered" and form.bound is None and not is_observed(form)


@cache
def is_observed(form):
    """Can a property read messages of this type through `network`?"""
    spec, uses = form.scope.spec, 0
    for part in walk(tuple(file for file in spec.files if not declarations.is_standard(file))):
        uses += isinstance(part, ast.Name) and part.ident.text == "network"
        if isinstance(part, ast.Binary) and part.op in ("in", "not in"):
            left, right = (scopes.spell(getattr(s, "function", s)) for s in (part.left, part.right))
            named = [one for one in spec.messages if f".{one.name}".endswith(f".{left}")]
            is_other = bool(named) and form not in named
            uses -= right == "network" and is_other and not excludes(part.right, form)
        uses -= excludes(part, form)
    return uses > 0


def excludes(node, form):
    """Is this a `network(from: …, to: …)` with constant nodes that never exchange such messages?"""
    if not (isinstance(node, ast.Call) and scopes.spell(node.function) == "network"):
        return False
    spec = form.scope.spec
    for end in node.arguments:
        roles = (spec.senders if end.name.text == "from" else spec.receivers)[form]
        with suppress(Unsupported):  # the nodes are not constant
            if roles and roles.isdisjoint(n.group for n in as_nodes(spec.scope.compute(end.value))):
                return True
    return False


def is_fixed(run, code, results, *nodes, is_local=False):
    """Can the values not change? With `is_local`, mutable locals may be read."""
    values = [node.value if isinstance(node, ast.NamedArgument) else node for node in nodes]
    mutable = {local.name for local in run.locals if local.type and not is_local}
    if mutable & scopes.list_names(tuple(values)):
        return False
    context = make_statement_context(run, code, results)._replace(state=None)
    try:
        for value in values:
            evaluate(value, context)
    except (Unsupported, RangeError):
        return False
    return True


def has_fixed_defaults(run, call, procedure):
    given = procedure.fields.name_arguments(call.arguments)
    defaults = [one.default for one in procedure.fields.parameters if one.name.text not in given]
    return is_fixed(run.fork(locals=()), scopes.Code(ast.Skip(), procedure.scope), (), *defaults)


def is_constant(run, code, node):
    """Does evaluating an expression read only constants, and locals that are bound to constants?"""
    if isinstance(node, ast.Binary) and node.op in ("and", "or", "implies"):
        if not is_constant(run, code, node.left):
            return False
        is_decided = evaluate(node.left, run.make_context(code.scope)) == (node.op == "or")
        return is_decided or is_constant(run, code, node.right)
    varying = {local.name for local in run.locals if not local.is_constant}
    if scopes.list_names(node) & varying:
        return False
    has_self = any(isinstance(part, ast.OwnNode | ast.OtherNodes) for part in walk(node))
    return (not has_self or is_self_evident(run)) and is_fixed(run, code, (), node)


def is_self_evident(run):
    """Does `self` count as a constant? It does in a role of one node, unless a branch begins here."""
    return run.node.group.count() == 1 and None not in list_labels(run.stack)


# ---------------------------------------------------------------- procedure calls


def list_calls(code, node):
    """Return the (call, procedure) pairs of a statement, in the order in which they run."""
    role = node and node.group
    if role not in code.calls:
        is_compound = isinstance(code.node, ast.Labelled | ast.Receive)
        code.calls[role] = [] if is_compound else list(find_calls(code.node, code.scope, role))
    return code.calls[role]


def find_calls(node, scope, role):
    for child in list_children(node):
        if not isinstance(child, ast.Block | ast.IfStatement):
            yield from find_calls(child, scope, role)
    if isinstance(node, ast.Call):
        callee = scope.resolve(node.function, role)
        if isinstance(callee, scopes.Procedure):
            yield node, callee


def make_statement_context(run, code, results):
    calls = list_calls(code, run.node)
    known = {id(call): result for (call, _), result in zip(calls, results, strict=False)}
    return run.make_context(code.scope, known)


def start_call(run, frame, call, procedure):
    context = make_statement_context(run, frame.code, frame.data)
    values = procedure.fields.evaluate(call.arguments, context)
    if procedure.body is None:
        raise Unsupported("a callback is not defined")
    if len(run.stack) > 200:
        raise Unsupported("procedures call each other without end")
    given = procedure.fields.name_arguments(call.arguments)
    are_defaults_fixed = run.can_pause and has_fixed_defaults(run, call, procedure)
    constants = [
        run.can_pause
        and (is_constant(run, frame.code, given[name]) if name in given else are_defaults_fixed)
        for name in procedure.fields.names
    ]
    run.push(*frame).push("call", procedure, run.locals)
    run.locals = tuple(local for local in run.locals if local.name == SENDER)[-1:]
    if procedure.is_atomic:
        run.push("atomic")
    run.enter(procedure.body.node, procedure.body.scope)
    parameters = zip(procedure.names, values, constants, strict=True)
    run.locals += tuple(Local(name, value, None, flag) for name, value, flag in parameters)
    return [run]


def end_call(run, frame, value=None):
    procedure, run.locals = frame.code, frame.data
    if run.state.unanswered:
        joined.record_late(run, procedure, value)
    caller = run.pop()
    has_result = procedure.result is not datatypes.ANY
    run.push(*caller._replace(data=(*caller.data, procedure.result.fit(value))))
    return faults.lose_result(run) if has_result else [run]


# ---------------------------------------------------------------- frames

#: What happens when a frame is on top of the stack. The frame has been removed.
FRAMES = Table(call=end_call)


#: The statements that an interrupt can replace, apart from assignments and calls.
_INTERRUPTED = (ast.Send | ast.Broadcast | ast.Reply | ast.Sync | ast.Atomic) | (
    ast.AwaitStatement | ast.Require | ast.Lock | ast.Receive | ast.OnCommit | ast.Sleep
)


#: The statements after which a crash is still one before the step.
_UNCOUNTED = ast.Skip | ast.Emit | ast.Describe | ast.AssertStatement


def is_indivisible(procedure):
    return procedure.is_atomic or procedure.takes_steps


def can_interrupt(run, code, results):
    calls = list_calls(code, run.node)
    if len(results) < len(calls):
        return is_indivisible(calls[len(results)][1])
    if isinstance(code.node, ast.Assign):
        return find_root(code.node.target) not in (local.name for local in run.locals)
    return isinstance(code.node, _INTERRUPTED)


def list_interrupts(run, frame):
    """Yield the runs in which the `or` block of an enclosing `try` replaces a statement."""
    locals = run.locals
    for outer in reversed(run.stack):
        if outer.kind == "atomic" or (outer.kind == "call" and is_indivisible(outer.code)):
            return
        if outer.kind == "call":
            locals = outer.data
        elif outer.kind == "interruptible" and can_interrupt(run, frame.code, frame.data):
            replaced = (
                run.fork(is_punctual=False)
                .act()
                .push("interrupted", None, run.locals)
                .push("atomic")
            )
            replaced.locals = locals[: outer.data]
            yield replaced.enter(outer.code.node, outer.code.scope)


@FRAMES("interrupted")
def throw_after_interrupt(run, frame):
    run.locals = frame.data
    return [transactions.throw(run)]


@FRAMES("statement")
def run_or_interrupt(run, frame):
    return [*list_interrupts(run, frame), *run_statement(run, frame)]


def run_statement(run, frame):
    code, results = frame.code, frame.data
    has_effect = not results or isinstance(code.node, ast.Assign | ast.Send | ast.Broadcast)
    if isinstance(code.node, ast.Skip) and run.cuts:
        has_effect = False
    if run.has_begun and has_effect and run.thread is None and run.can_be_cut:
        run.add_cut(run)
    exposure.note_reads(run, code.node)
    calls = list_calls(code, run.node)
    if len(results) < len(calls):
        return start_call(run, frame, *calls[len(results)])
    if isinstance(code.node, ast.Receive):
        return STATEMENTS[ast.Receive](run, code.node, run.make_context(code.scope), results)
    context = make_statement_context(run, code, results)
    if isinstance(code.node, ast.Sleep):
        return STATEMENTS[ast.Sleep](run, code, context, results)
    if transactions.defer(run, code, context):
        return [run]
    depth = len(run.stack)
    runs = STATEMENTS[type(code.node)](run, code.node, context)
    for one in runs:
        is_complete = len(one.stack) <= depth or one.stack[-1].kind == "jump"
        exposure.note_statement(one, code.node)
        one.has_begun |= is_complete and not isinstance(code.node, _UNCOUNTED)
    return runs


@FRAMES("block")
def run_block(run, frame):
    (index, depth), items = frame.data, frame.code.node.items
    if index == len(items):
        run.locals, run.has_begun = run.locals[:depth], True
        return [run]
    run.push("block", frame.code, (index + 1, depth))
    return [run.push("statement", frame.code.scope.locate(items[index]), ())]


@FRAMES("routine", "try", "atomic", "arm", "interruptible")
def leave(run, frame):
    return [run]


@FRAMES("label")
def leave_label(run, frame):
    return [transactions.throw(run, struck=frame.code) if frame.data.fate == "loses reply" else run]


@FRAMES("loop")
def repeat(run, frame):
    """Start the next iteration. Control is again at the labels of the loop."""
    for position, outer in enumerate(run.stack):
        if outer.kind == "label" and frame.code in outer.data.loops:
            run.set_mark(position, is_fresh=True)
    return [run.push("statement", frame.code, ())]


@FRAMES("for")
def iterate(run, frame):
    if frame.data:
        loop = frame.code.node
        run.push("for", frame.code, frame.data[1:])
        run.enter(loop.body, frame.code.scope, {loop.name.text: frame.data[0]})
    return [run]


@FRAMES("invoke")
def invoke(run, frame):
    """Run a procedure without a result atomically. The frame has the values of its arguments."""
    procedure = frame.code
    run.push("resume", None, run.locals).push("atomic")
    run.locals = ()
    bound = dict(zip(procedure.names, frame.data, strict=True))
    return [run.enter(procedure.body.node, procedure.body.scope, bound)]


@FRAMES("resume")
def restore_locals(run, frame):
    run.locals = frame.data
    return [run]


@FRAMES("hook")
def start_hook(run, frame):
    """Go on to the next of the blocks that run on one event."""
    hook, scope = frame.code.node, frame.code.scope
    if getattr(hook, "when", None) is None or evaluate(hook.when, run.make_context(scope)):
        run.push("routine", frame.code).enter(hook.body, scope)
    else:
        run.has_begun = True
    return [run]


@FRAMES("launch")
def launch_hook(run, frame):
    """Take the step that starts the thread of an `on restart`. Its guard has been tested."""
    return [run.push("routine", frame.code).enter(frame.code.node.body, frame.code.scope)]


@FRAMES("jump")
def unwind(run, jump):
    """Leave one frame because of `break`, `return`, `throw`, `stop` or the resend of a write."""
    (kind, value), frame = jump.data, run.pop()
    match frame.kind:
        case "routine":
            return [run]
        case "loop" | "for" if kind == "break":
            return [run]
        case "call" if kind == "return":
            return end_call(run, frame, value)
        case "try" if kind == "throw" and (handler := frame.code.find_handler(value)):
            if run.has_left_atomic and handler.items and isinstance(handler.items[0], ast.Event):
                run.push("label", None, Mark("", run.can_pause))  # this gives the event a step
            return [run.enter(handler, frame.code.scope)]
        case "label" if kind != "throw" and frame.data.fate == "loses reply":
            return [transactions.throw(run, struck=frame.code)]
        case "call" if kind == "resend" and not run.is_atomic:
            return restore_locals(run, frame)  # the statement below makes its call again
        case "sent" if kind == "resend":
            return joined.resend(run, frame)
        case "resume" if kind == "return":
            return restore_locals(run, frame)
        case "call" | "resume" | "interrupted":
            run.locals = frame.data
        case "block":
            run.locals = run.locals[: frame.data[1]]
        case "atomic":
            run.has_left_atomic = kind == "throw"
        case "lock":
            FRAMES["lock"](run, frame)
        case "sent":
            joined.end(run, frame, value)
    return [run.push(*jump)]
