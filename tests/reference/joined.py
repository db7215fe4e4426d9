"""Events that are joined to an operation of a `Store` (reference/components.md, "Events in a store's step").

Unlike dsmc, this leaves an unanswered request in the store's own slot. When the store applies it, the rest
of the block runs on the result that the store has computed.
"""

from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import declarations, processes, scopes, transactions
from tests.reference.dispatch import walk
from tests.reference.expressions import evaluate
from tests.reference.values import Some


class Request(NamedTuple):
    effect: Any
    #: (history, session) for each transaction that has begun since the client gave up.
    begun: frozenset = frozenset()


def find_operation(node, scope, role):
    """Return the operation of a store with which an `atomic` block begins, or None."""
    first = node.body.items[:1] if isinstance(node, ast.Atomic) else ()
    for statement in first:
        for _, called in processes.find_calls(statement, scope, role):
            if called.takes_steps and declarations.is_standard(called.node):
                return called
    return None


def is_write(operation):
    return not operation.node.name.text.startswith("get")


def read(name, operation, run=None):
    """Return a constant of the operation's store, or one of its variables in a run."""
    node = ast.Name(ast.Ident(name))
    return (
        evaluate(node, run.make_context(operation.scope)) if run else operation.scope.compute(node)
    )


def list_late_parts(routine, role):
    """Yield the syntax of the code that a late request of this routine may run."""
    bodies, _ = scopes.list_reached(routine.body, role)
    for body in bodies:
        for part in walk(body.node):
            operation = find_operation(part, body.scope, role)
            if operation and is_write(operation) and read("UNKNOWN_OUTCOMES", operation):
                for inner in scopes.list_reached(body.scope.locate(part), role)[0]:
                    yield from walk(inner.node)


def begin(run, code, operation):
    """Read the variables of the block. If it has any, that is a step."""
    mentioned = transactions.list_variables(code.node, code.scope, run.node.group)
    store = operation.scope.instance
    kept = [one for one in mentioned if one.storage != "ghost" and one.scope.instance is not store]
    slots = sorted(slot for one in kept for slot in one.slots.values())
    frame = processes.Frame("joined", code, tuple((slot, run.state.values[slot]) for slot in slots))
    return [run.push(*frame)] if slots else send(run, frame)


def send(run, frame):
    code = frame.code
    locals = tuple(local for local in run.locals if local.name in code.names)
    effect = transactions.Effect(code, run.node, run.thread, locals, frame.data)
    present = tuple((slot, run.state.values[slot]) for slot, _ in frame.data)
    run.state = transactions.recall(run.state, effect)
    run.push("sent", effect, present).push("atomic")
    return [run.enter(code.node.body, code.scope)]


def end(run, frame, error=None, is_resent=False):
    """Leave the block. If a write has no answer, its events wait with the request."""
    effect = frame.code
    run.state = transactions.recall(run.state, effect._replace(values=frame.data))
    operation = find_operation(effect.code.node, effect.code.scope, run.node.group)
    if (is_resent or error is operation.scope.find("unknown_outcome")) and is_write(operation):
        key = operation.scope.instance, read("unknown_outcomes", operation, run) - 1
        run.state = run.state._replace(unanswered=run.state.unanswered | {(key, Request(effect))})
    return [run]


def resend(run, frame):
    """Leave the block, and let the next step send it again with the values that it has read."""
    end(run, frame, is_resent=True)
    return [run.push("joined", frame.code.code, frame.code.values)]


def note_begin(run, history, session):
    pairs = run.state.unanswered
    pairs = ((key, one._replace(begun=one.begun | {(history, session)})) for key, one in pairs)
    run.state = run.state._replace(unanswered=frozenset(pairs))


def check_session(run, history, session):
    if (history, session) in run.outdated_sessions:
        raise RangeError("a late event would belong to a later transaction")


def record_late(run, applied, result):
    """Run the rest of a block, if the call that has just returned has applied its request."""
    callers = [frame.code for frame in run.stack if frame.kind == "call"]
    is_late = callers and callers[-1].node.name.text == "run_unanswered"
    if not (is_late and applied.node.name.text.startswith("apply_")):
        return
    locals = {local.name: local.value for local in run.locals}
    waiting = dict(run.state.unanswered)
    request = waiting.pop((applied.scope.instance, locals["slot"]), None)
    if request is None:
        return
    run.state = run.state._replace(unanswered=frozenset(waiting.items()))

    effect, code = request.effect, request.effect.code
    operation = find_operation(code.node, code.scope, effect.node.group)
    if operation.node.name.text in ("put_if_version", "put_fenced"):
        call = ast.Call(ast.Name(ast.Ident("version_of")), (ast.Name(ast.Ident("key")),))
        result = Some([evaluate(call, run.make_context(applied.scope))]) if result else None

    block = run.fork(node=effect.node, thread=effect.thread, stack=(), locals=effect.locals)
    block.outdated_sessions = request.begun
    block.push("atomic").push("block", code.scope.locate(code.node.body), (1, 0))
    block.push("statement", code.scope.locate(code.node.body.items[0]), (result,))
    transactions.finish_block(run, block, effect)
