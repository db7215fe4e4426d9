"""Transactions of components (reference/components.md, "Transactions").

The state has the instance, key and undo procedure of each thread's open transaction, and the effects that
each key has deferred. An effect is a statement with the locals and variables that it saw.
"""

import re
from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import databases, histories, processes, scopes
from tests.reference.dispatch import STATEMENTS, Unsupported, list_children, walk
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
    if kind.startswith("record_"):
        databases.record(run, kind.removeprefix("record_"), call, context)
        return [run]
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
        (replay_block if isinstance(effect.code.node, ast.OnCommit) else replay)(run, effect)
    return [run]


# ---------------------------------------------------------------- exceptions


def list_kinds(node, scope, role, instance):
    """Return the kinds of an instance's `transaction` statements that some code may run."""
    bodies, _ = scopes.list_reached(scope.locate(node), role)
    own = (body for body in bodies if body.scope.instance in instance.group)
    return {find_kind(part, body.scope) for body in own for part in walk(body.node)} - {None}


def is_operation(node, scope, role, instance):
    """Is a statement itself one of the instance's, and not merely code of the user that contains one?"""
    if isinstance(node, ast.Labelled):
        return is_operation(node.statement, scope, role, instance)
    if isinstance(node, ast.Atomic):
        return any(is_operation(one, scope, role, instance) for one in node.body.items)
    declares = scope.instance in instance.group and any(find_kind(p, scope) for p in walk(node))
    called = (procedure for _, procedure in processes.find_calls(node, scope, role))
    own = [p for p in called if p.scope.instance in instance.group]
    is_own = any(not isinstance(procedure.node, ast.Callback) for procedure in own)
    return declares or (is_own and bool(list_kinds(node, scope, role, instance)))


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
            or (struck and is_operation(struck.node, struck.scope, *where))
        ):
            run.push("invoke", one.undo, ())
    return run


# ---------------------------------------------------------------- deferred effects


def list_variables(node, scope, role):
    """Return the variables that some code mentions, also in its functions and procedures."""
    bodies, variables = [scope.locate(node)], set()
    for body in bodies:
        for part in walk(body.node):
            found = body.scope.resolve(part, role)
            if found is None and isinstance(part, ast.Member):  # `self.x`, or a method
                found = body.scope.find(part.name.text, role)
            if isinstance(found, scopes.Variable) and found.role in (None, role):
                variables.add(found)
            called = [found.body] if isinstance(found, scopes.Procedure) else []
            called = found if isinstance(found, scopes.Functions) else called
            bodies += [code for code in called if code and code not in bodies]
    return variables


def reads_beside(node, calls, scope, role):
    """Does a statement read a variable outside its blocks and its procedure calls?"""
    if isinstance(node, ast.Block) or any(node is call for call, _ in calls):
        return False
    if isinstance(node, ast.IfStatement):
        return reads_beside(node.condition, calls, scope, role)
    if any(part is call for part in walk(node) for call, _ in calls):
        return any(reads_beside(part, calls, scope, role) for part in list_children(node))
    return not isinstance(node, ast.StatementArm) and bool(list_variables(node, scope, role))


def find_ghost(node, scope, role):
    """Return the ghost that a statement updates, or None."""
    target = getattr(node, "target", None) or getattr(getattr(node, "call", None), "function", None)
    found = (scope.resolve(part, role) for part in walk(target))
    first = next((one for one in found if isinstance(one, scopes.Variable)), None)
    return first if first and first.storage == "ghost" else None


def find_event(node, context):
    """Return the recorder and the name of an event. For another statement, the recorder is false."""
    event = isinstance(node, ast.CallStatement) and histories.split_event(node.call)
    found = event and context.resolve(event[0])
    recorder = isinstance(found, scopes.Code) and context.scope.spec.recorders.get(found)
    return recorder, recorder and event[2]


def is_event(node, context):
    recorder, name = find_event(node, context)
    return recorder and (recorder.kind == "saga" or name == "deliver")


def list_waiting_deliveries(run, recorder, effects):
    """Return the messages that the node would deliver if a transaction with these effects committed now."""
    trial = run.fork()
    for effect in effects:
        (replay_block if isinstance(effect.code.node, ast.OnCommit) else replay)(trial, effect)
    before, after = (dict(recorder.get(r.state).logs).get(run.node, ()) for r in (run, trial))
    return [message for name, message in after[len(before) :] if name == "deliver"]


def is_noticed_early(run, thread, context):
    """Does a thread's code, between its `begin` and its last `commit`, do more than change rows?"""
    routine = run.node.group.threads[thread][0]
    parts = [part for part in routine.parts if part.span.source == routine.node.span.source]
    calls = [part for part in parts if isinstance(part, ast.CallStatement)]
    bounds = [call.span.start for call in calls if re.search(r"\.(begin|commit)\(", call.span.text)]
    inside = [
        part for part in parts if min(bounds, default=0) < part.span.start < max(bounds, default=0)
    ]
    if not inside or any(isinstance(part, ast.Assign) for part in inside):
        raise Unsupported("a send after a delivery, in a transaction with other effects")
    databases = set(re.findall(r"(\w+)\.(?:begin|read|write)\(", routine.node.span.text))
    if len(databases) > 1 or re.search(r"\b(lock|try|rollback)\b", routine.node.span.text):
        raise Unsupported("a send after a delivery, beside a rollback, a lock or another database")
    at_once = [inner for part in inside if isinstance(part, ast.Atomic) for inner in walk(part)]
    records_at_once = any(find_event(part, context)[1] in ("send", "deliver") for part in at_once)
    return records_at_once or any(
        isinstance(part, ast.Send | ast.Broadcast | ast.Reply) for part in inside
    )


def is_waiting_answer(run, node, context):
    """Does a `send` wait behind a delivery? Deliveries that others can notice become its causes instead."""
    recorder, name = find_event(node, context)
    if name != "send":
        return False
    own = {(one.instance, one.key) for one in list_open(run)}
    waits = False
    for (instance, key), effects in run.state.deferred:
        if not (causes := list_waiting_deliveries(run, recorder, effects)):
            continue
        if not is_noticed_early(run, effects[0].thread, context):
            waits |= (instance, key) in own
            continue
        for message in causes:
            recorder.update(run, recorder.get(run.state).add(run.node, ("handle", message)))
    return waits


def defer(run, code, context):
    """Add a statement to the open transaction if it is an effect that waits. Return whether it is."""
    is_answer = bool(run.state.deferred) and is_waiting_answer(run, code.node, context)
    if not (transactions := list_open(run)):
        return False
    if not run.can_pause:
        return False
    node, role = code.node, run.node.group
    ghost, is_block = find_ghost(node, code.scope, role), isinstance(node, ast.OnCommit)
    if is_block and node.instance:
        named = code.scope.find(node.instance.text, role).group[0]
        transactions = [one for one in transactions if one.instance is named]
    if not transactions or not (is_block or ghost or is_answer or is_event(node, context)):
        return False
    if len(transactions) > 1:
        raise Unsupported("an effect inside two transactions")
    if ghost and count_mentions(ghost, role.threads[run.thread][0], role) > 1:
        raise Unsupported("a ghost that a transaction may also read or reset")
    mentioned = list_variables(node, code.scope, role) - {ghost}
    kept = (one for one in mentioned if not (is_block and one.storage == "ghost"))
    slots = sorted(slot for one in kept for slot in one.slots.values())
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


def recall(state, effect):
    for slot, value in effect.values:
        state = state.store(slot, value)
    return state


def replay(run, effect):
    seen = recall(run.state, effect)
    context = Context(
        effect.code.scope, seen, effect.node, dict(effect.locals), effect.thread, None, True
    )
    author = run.fork(node=effect.node, thread=effect.thread)
    (done,) = STATEMENTS[type(effect.code.node)](author, effect.code.node, context)
    run.state = done.state


def replay_block(run, effect):
    """Run an `on commit` block with the values that it saw, and keep what it does to the ghosts."""
    locals = tuple(processes.Local(*pair) for pair in effect.locals)
    block = run.fork(node=effect.node, thread=effect.thread, stack=(), locals=locals)
    block.push("atomic").enter(effect.code.node.body, effect.code.scope)
    finish_block(run, block, effect)


def finish_block(run, block, effect):
    """Complete the fork `block` of a run, with the values that its effect saw."""
    block.state = recall(run.state, effect)
    while block.stack:
        frame = block.pop()
        (block,) = processes.FRAMES[frame.kind](block, frame)
    for slot, _ in effect.values:
        block.state = block.state.store(slot, run.state.values[slot])
    run.state, run.failures = block.state, block.failures
