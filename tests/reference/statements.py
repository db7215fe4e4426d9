"""Statements (language.md, "Variables and actions" and "Processes").

Each function gets the run, the statement and its context, and returns the runs that go on from it.
"""

from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import (
    calls,
    databases,
    datatypes,
    declarations,
    disks,
    expressions,
    faults,
    histories,
    joined,
    patterns,
    scopes,
    transactions,
)
from tests.reference.dispatch import STATEMENTS, Unsupported
from tests.reference.expressions import evaluate
from tests.reference.processes import FRAMES, Frame, Local, Mark, is_constant, list_calls
from tests.reference.state import put
from tests.reference.values import (
    Map,
    Mutex,
    Record,
    RwLock,
    Seq,
    SoleNode,
    Some,
    as_node,
    list_elements,
)

_INTEGER = datatypes.Range(-32768, 32767)


class Place(NamedTuple):
    """Something that can be assigned: a variable of a node or the name of a local, and a path in it."""

    root: Any
    node: Any
    path: tuple = ()


def find_place(target, context):
    if isinstance(target, ast.Name) and target.ident.text in context.locals:
        return Place(target.ident.text, None)
    if isinstance(found := context.resolve(target), scopes.Variable):
        return Place(found, context.node)
    match target:
        case ast.Index(of, key):
            selector = as_node(evaluate(key, context))
        case ast.Numbered(of, number):
            selector = number
        case ast.Opened(of):
            selector = 0
        case ast.Member(of, name):
            node, variable = expressions.find_on_node(evaluate(of, context), name.text, context)
            if variable is not None:
                return Place(variable, node)
            selector = name.text
        case _:
            raise Unsupported("this cannot be assigned")
    outer = find_place(of, context)
    return outer._replace(path=(*outer.path, selector))


def find_local(run, name):
    return max(i for i, local in enumerate(run.locals) if local.name == name)


def load(run, place):
    if isinstance(place.root, str):
        value = run.locals[find_local(run, place.root)].value
    else:
        value = run.state.values[place.root.find_slot(place.node)]
    for selector in place.path:
        value = select_part(value, selector)
    return value


def find_type(run, place):
    is_local = isinstance(place.root, str)
    type = run.locals[find_local(run, place.root)].type if is_local else place.root.type
    for selector in place.path:
        type = type.find_part(selector)
    return type


def select_part(owner, selector):
    if isinstance(owner, Record):
        return owner[owner.names.index(selector)]
    if isinstance(owner, Map | Seq):
        return expressions.select(owner, selector)
    return expressions.select(Seq(owner or ()), selector)


def replace_part(owner, path, value):
    if not path:
        return value
    if len(path) > 1 or owner is None:
        value = replace_part(select_part(owner, path[0]), path[1:], value)
    if isinstance(owner, Map | Seq | frozenset):
        return expressions.replace_entry(owner, path[0], value)
    position = owner.names.index(path[0]) if isinstance(owner, Record) else path[0]
    return type(owner)(put(owner, position, value))


def assign(run, place, value):
    root = place._replace(path=())
    value = find_type(run, root).fit(replace_part(load(run, root), place.path, value))
    if isinstance(place.root, str):
        position = find_local(run, place.root)
        run.locals = put(run.locals, position, run.locals[position]._replace(value=value))
    else:
        run.state = disks.write(run.state, place.root, place.node, value)
    return [run]


def is_element(value, collection, type):
    """In `x += e` and `x -= e`, is `e` one element, or a collection of them?"""
    if isinstance(type, datatypes.Collection):
        return type.element.has_shape(value)
    if isinstance(value, SoleNode) or not isinstance(value, frozenset | Seq):
        return True
    return any(isinstance(element, frozenset | Seq) for element in collection)


def narrow(element, type):
    """Return a key or element as the type of its collection stores it."""
    if isinstance(type, datatypes.MapType):
        return type.key.fit(element)
    return type.element.fit(element) if isinstance(type, datatypes.SetType) else element


def update(old, op, value, type):
    if isinstance(old, int):
        return old + value if op == "+=" else old - value
    change = expressions.add if op == "+=" else expressions.remove
    is_one = isinstance(old, Map) or is_element(value, old, type)
    for element in [value] if is_one else list_elements(value):
        old = change(old, narrow(element, type))
    return old


@STATEMENTS(ast.Assign)
def run_assign(run, node, context):
    place = find_place(node.target, context)
    if getattr(place.root, "storage", None) == "ghost":
        context = context._replace(is_code=False)
    value = evaluate(node.value, context)
    if node.op != ":=":
        value = update(load(run, place), node.op, value, find_type(run, place))
    if isinstance(place.root, str) and faults.is_losing(run.stack[-1]):
        return [run]
    return assign(run, place, value)


@STATEMENTS(ast.CallStatement)
def run_call(run, node, context):
    call = node.call
    if id(call) in context.locals:  # a procedure, which has run
        return [run]
    if transactions.find_kind(call, context.scope):
        return transactions.run_statement(run, call, context)
    if calls.is_renumbering(call):
        return calls.renumber(run, call, context)
    if calls.is_timeout(node):
        return calls.count_timeout(run, call, context)
    if procedures := scopes.list_each(call, context.scope, context.role):
        for procedure in reversed(procedures):
            run.push("invoke", procedure, tuple(procedure.fields.evaluate(call.arguments, context)))
        return [run]
    if histories.record(run, call, context):
        return [run]
    if not (isinstance(call, ast.Call) and isinstance(call.function, ast.Member)):
        raise Unsupported("a statement that is neither a procedure call nor a method call")
    return assign(run, find_place(call.function.of, context), evaluate(call, context))


@STATEMENTS(ast.Let)
def run_let(run, node, context):
    value = evaluate(node.value, context)
    flag = run.can_pause and is_constant(run, context.scope.locate(node), node.value)
    run.locals += tuple(Local(n, v, None, flag) for n, v in patterns.unpack(node.names, value))
    return [run]


@STATEMENTS(ast.LocalVariable)
def run_local_variable(run, node, context):
    value = evaluate(node.value, context)
    if node.type:
        code = context.scope.locate(node.type)
        kind = code.fields = code.fields or context.scope.make_type(node.type)
    else:
        kind = _INTEGER if type(value) is int and abs(value) < 32768 else datatypes.ANY
    run.locals += (Local(node.name.text, kind.fit(value), kind),)
    return [run]


# ---------------------------------------------------------------- control flow


@STATEMENTS(ast.IfStatement)
def run_if(run, node, context):
    if context.scope.instance and databases.is_recording_test(node.condition):
        is_recorded = databases.find_recorder(context.scope)
        return [run.enter(node.then, context.scope) if is_recorded else run]
    branch = node.then if evaluate(node.condition, context) else node.orelse
    if isinstance(branch, ast.IfStatement):
        return [run.push("statement", context.scope.locate(branch), ())]
    return [run.enter(branch, context.scope) if branch else run]


@STATEMENTS(ast.MatchStatement)
def run_match(run, node, context):
    arm, bound = expressions.select_arm(node.arms, evaluate(node.subject, context), context)
    return [run.enter(arm.body, context.scope, bound)]


def list_choices(node, context):
    binder = ast.Binder((node.name,), node.domain, node.where)
    return tuple(inner.locals[node.name.text] for inner in expressions.bind_all([binder], context))


@STATEMENTS(ast.ForStatement)
def run_for(run, node, context):
    return FRAMES["for"](run, Frame("for", context.scope.locate(node), list_choices(node, context)))


@STATEMENTS(ast.WhileStatement, ast.Loop)
def run_loop(run, node, context):
    if isinstance(node, ast.Loop) or evaluate(node.condition, context):
        run.push("loop", context.scope.locate(node)).enter(node.body, context.scope)
    return [run]


STATEMENTS.update(
    {
        ast.Skip: lambda run, node, context: [run],
        ast.BreakStatement: lambda run, node, context: [run.jump("break")],
        ast.StopStatement: lambda run, node, context: [run.jump("stop")],
    }
)


@STATEMENTS(ast.Describe)
def run_describe(run, node, context):
    run.emits_fault |= bool(node.word) and node.word.text == "fault"
    if declarations.is_standard(node) and node.text == "resend for lack of an answer":
        return [] if run.throws else [run.jump("resend")]  # `lose reply of` ends the operation
    return [run]


@STATEMENTS(ast.ReturnStatement)
def run_return(run, node, context):
    return [run.jump("return", node.value and evaluate(node.value, context))]


@STATEMENTS(ast.ThrowStatement)
def run_throw(run, node, context):
    return [transactions.throw(run, node.error and context.scope.resolve(node.error))]


@STATEMENTS(ast.TryStatement)
def run_try(run, node, context):
    return [run.push("try", context.scope.locate(node)).enter(node.body, context.scope)]


@STATEMENTS(ast.Interruptible)
def run_interruptible(run, node, context):
    run.push("interruptible", context.scope.locate(node.interrupt), len(run.locals))
    return [run.enter(node.body, context.scope)]


@STATEMENTS(ast.Atomic, ast.OnCommit)
def run_atomic(run, node, context):
    if operation := joined.find_operation(node, context.scope, context.role):
        return joined.begin(run, context.scope.locate(node), operation)
    return [run.push("atomic").enter(node.body, context.scope)]


FRAMES.update(joined=joined.send, sent=joined.end)


@STATEMENTS(ast.Labelled)
def run_labelled(run, node, context):
    name = context.scope.prefix + node.label
    is_target = (run.thread is not None or not run.is_initial) and faults.list_label_clauses(
        run.spec, name
    )
    mark = Mark(name, run.can_pause, None if is_target else "runs")
    run.push("label", context.scope.locate(node), mark)
    return [run.push("statement", context.scope.locate(node.statement), ())]


# ---------------------------------------------------------------- choice and blocking


@STATEMENTS(ast.Either)
def run_either(run, node, context):
    mark = Mark(None, run.can_pause)
    return [
        run.fork().push("label", None, mark).enter(branch, context.scope)
        for branch in node.branches
    ]


@STATEMENTS(ast.Pick)
def run_pick(run, node, context):
    choices = list_choices(node, context)
    return [run.fork(locals=(*run.locals, Local(node.name.text, value))) for value in choices]


@STATEMENTS(ast.Require, ast.AwaitStatement)
def run_require(run, node, context):
    return [run] if evaluate(node.condition, context) else []


@STATEMENTS(ast.AssertStatement)
def run_assert(run, node, context):
    """An assertion of a component with a `hide` line is a property for each call by the user.

    In the component's own steps, it is one for the `use`.
    """
    if not evaluate(node.condition, context._replace(is_code=False)):
        callers = [frame for frame in run.stack if frame.kind == "statement"]
        callers = [frame for frame in callers if not scopes.has_hide_line(frame.code.scope)]
        place = node.span
        if callers and scopes.has_hide_line(context.scope):
            place = list_calls(callers[-1].code, run.node)[len(callers[-1].data)][0].span
        elif scopes.has_hide_line(context.scope):
            place = context.scope.instance.place
        run.failures |= {(place, node.span)}
    return [run]


@STATEMENTS(ast.Emit)
def run_emit(run, node, context):
    *outer, name = node.event.text.split(".")
    context.scope.find(".".join([*outer, f"event {name}"])).evaluate(node.arguments, context)
    return [run]


@STATEMENTS(ast.Sync)
def run_sync(run, node, context):
    if node.name:
        variables = [context.scope.find(node.name.text)]
    else:
        prefix = context.scope.prefix if context.scope.instance else ""
        variables = [v for v in context.role.variables if v.scope.prefix.startswith(prefix)]
    for variable in variables:
        run.state = disks.sync(run.state, variable, run.node)
    return [run]


@STATEMENTS(ast.Event)
def run_event(run, node, context):
    histories.record_operation(run, node, context)
    return [run]


# ---------------------------------------------------------------- locks


@STATEMENTS(ast.Lock)
def run_lock(run, node, context):
    place = find_place(node.mutex, context)
    lock, me = load(run, place), (run.node, run.thread or 0)
    if lock[0] is not None or (isinstance(lock, RwLock) and lock[1] and not node.shared):
        return []
    if node.shared:
        assign(run, place, RwLock([None, lock[1] | {me}]))
    else:
        assign(run, place, replace_part(lock, lock.names[:1], Some([me])))
    return [run.push("lock", None, (place, node.shared)).enter(node.body, context.scope)]


@FRAMES("lock")
def release(run, frame):
    place, is_shared = frame.data
    lock = load(run, place)
    if isinstance(lock, Mutex):
        return assign(run, place, Mutex([None]))
    if is_shared and frame in run.stack:  # an outer block still holds it
        return [run]
    if is_shared:
        return assign(run, place, RwLock([lock[0], lock[1] - {(run.node, run.thread or 0)}]))
    return assign(run, place, RwLock([None, lock[1]]))
