"""Transactions of components (design/components.md, "Transactions").

The state has the instance, key and undo procedure of each thread's open transaction, and the effects that
each key has deferred. An effect is a statement with the locals and variables that it saw.
"""

from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import histories, scopes
from tests.reference.dispatch import STATEMENTS, Unsupported, walk
from tests.reference.expressions import Context, evaluate


class Open(NamedTuple):
    node: Any
    thread: int
    instance: Any
    key: Any
    undo: Any


class Effect(NamedTuple):
    code: Any
    node: Any
    thread: int
    locals: tuple
    #: (slot, value) for each other variable that it mentions.
    values: tuple


def find_kind(node, scope):
    """Return the `KIND` of a call `transaction.KIND(…)` in a component, or None."""
    name = isinstance(node, ast.Call) and scopes.spell(node.function)
    if (
        name
        and name.startswith("transaction.")
        and scope.instance
        and not scope.find("transaction")
    ):
        return name.removeprefix("transaction.")
    return None


def list_open(run):
    return [one for one in run.state.open if (one.node, one.thread) == (run.node, run.thread)]


def crash(state, node):
    return state._replace(open=frozenset(one for one in state.open if one.node is not node))


def run_statement(run, call, context):
    kind, instance = find_kind(call, context.scope), context.scope.instance.group[0]
    key = call.arguments and evaluate(call.arguments[0], context)
    if kind == "expect":
        return [run]
    now = run.state.open - {one for one in list_open(run) if one.instance is instance}
    if kind == "begin":
        now |= {Open(run.node, run.thread, instance, key, context.resolve(call.arguments[1]))}
    logs = dict(run.state.deferred)
    effects = logs.pop((instance, key), ()) if kind in ("commit", "abort") else ()
    run.state = run.state._replace(open=now, deferred=frozenset(logs.items()))
    for effect in effects if kind == "commit" else ():
        replay(run, effect)
    return [run]


# ---------------------------------------------------------------- exceptions


def list_kinds(node, scope, role, instance):
    """Return the kinds of an instance's `transaction` statements that some code may run."""
    bodies, _ = scopes.list_reached(scope.locate(node), role)
    own = (body for body in bodies if body.scope.instance in instance.group)
    return {find_kind(part, body.scope) for body in own for part in walk(body.node)} - {None}


def throw(run, error=None, struck=None):
    """Start an exception, which a fault may have caused at the statement `struck`."""
    frames = (frame.code for frame in reversed(run.stack) if frame.kind == "try")
    tried = next((code for code in frames if code.find_handler(error)), None)
    run.jump("throw", error)
    for one in list_open(run):
        where = run.node.group, one.instance
        if (
            tried is None
            or "begin" in list_kinds(tried.node.body, tried.scope, *where)
            or (struck and list_kinds(struck.node, struck.scope, *where))
        ):
            run.push("invoke", one.undo, ())
    return run


# ---------------------------------------------------------------- deferred effects


def list_variables(node, scope, role):
    found = (scope.resolve(part, role) for part in walk(node))
    return {one for one in found if isinstance(one, scopes.Variable)}


def find_ghost(node, scope, role):
    """Return the ghost that a statement updates, or None."""
    target = getattr(node, "target", None) or getattr(getattr(node, "call", None), "function", None)
    found = (scope.resolve(part, role) for part in walk(target))
    first = next((one for one in found if isinstance(one, scopes.Variable)), None)
    return first if first and first.storage == "ghost" else None


def is_event(node, context):
    event = isinstance(node, ast.CallStatement) and histories.split_event(node.call)
    found = event and context.resolve(event[0])
    recorder = isinstance(found, scopes.Code) and context.scope.spec.recorders.get(found)
    return recorder and (recorder.kind == "saga" or event[2] == "deliver")


def defer(run, code, context):
    """Add a statement to the open transaction if it is an effect that waits. Return whether it is."""
    if not run.can_pause or not (transactions := list_open(run)):
        return False
    node, role = code.node, run.node.group
    ghost = find_ghost(node, code.scope, role)
    if not ghost and not is_event(node, context):
        return False
    if len(transactions) > 1:
        raise Unsupported("an effect inside two transactions")
    if ghost and count_mentions(ghost, role.threads[run.thread][0], role) > 1:
        raise Unsupported("a ghost that a transaction may also read or reset")
    slots = sorted(
        one.find_slot(run.node) for one in list_variables(node, code.scope, role) - {ghost}
    )
    values = tuple((slot, run.state.values[slot]) for slot in slots)
    names = (name for name in context.locals if name in code.names or not isinstance(name, str))
    effect = Effect(
        code, run.node, run.thread, tuple((n, context.locals[n]) for n in names), values
    )
    logs, key = dict(run.state.deferred), (transactions[0].instance, transactions[0].key)
    logs[key] = (*logs.get(key, ()), effect)
    run.state = run.state._replace(deferred=frozenset(logs.items()))
    return True


def count_mentions(ghost, routine, role):
    bodies, _ = scopes.list_reached(routine.body, role)
    return sum(
        body.scope.resolve(part, role) is ghost for body in bodies for part in walk(body.node)
    )


def replay(run, effect):
    seen = run.state
    for slot, value in effect.values:
        seen = seen.store(slot, value)
    context = Context(
        effect.code.scope, seen, effect.node, dict(effect.locals), effect.thread, None, True
    )
    author = run.fork(node=effect.node, thread=effect.thread)
    (done,) = STATEMENTS[type(effect.code.node)](author, effect.code.node, context)
    run.state = done.state
