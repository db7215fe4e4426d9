"""`renumber` and `count_timeout`, the statements of `RemoteCall` (design/remote-calls.md)."""

from dsmc.frontend.syntax import ast
from tests.reference import declarations, scopes
from tests.reference.expressions import evaluate
from tests.reference.state import FAULT


def is_renumbering(call):
    is_call = isinstance(call, ast.Call) and declarations.is_standard(call)
    return is_call and scopes.spell(call.function) == "renumber"


def renumber(run, call, context):
    """Give the number 0 to the requests, replies and handlers of the node's call with some number."""
    request, reply = (context.scope.find(scopes.spell(name)) for name in call.arguments[:2])
    number, state = evaluate(call.arguments[2], context), run.state

    def change(letter):
        message = letter.message
        client = {request: letter.sender, reply: letter.receiver}.get(message.form)
        if client is not run.node or message[1] != number:
            return letter
        return letter._replace(message=type(message)((message[0], 0, *message[2:])))

    for server in run.spec.nodes:
        for handler in server.group.list_routines(ast.Handler):
            if handler.scope.find(handler.node.pattern.message) is request:
                for thread in handler.threads:
                    changed = _change_thread(
                        state.of(server).threads[thread], handler.node, run.node, number
                    )
                    state = state.set_thread(server, thread, changed)
    run.state = state.set_network(map(change, state.network))
    return [run]


def _change_thread(continuation, handler, client, number):
    """The handler's own locals are those that its outermost call has saved, or else the current ones."""
    if continuation is None:
        return None
    names = handler.sender.name.text, scopes.spell(handler.pattern.arguments[0])

    def change(locals):
        values = {local.name: local.value for local in locals}
        if tuple(map(values.get, names)) != (client, number):
            return locals
        return tuple(one._replace(value=0) if one.name == names[1] else one for one in locals)

    stack, locals = continuation
    for position, frame in enumerate(stack):
        if frame.kind == "call":
            saved = frame._replace(data=change(frame.data))
            return (*stack[:position], saved, *stack[position + 1 :]), locals
    return stack, change(locals)


def is_timeout(statement):
    call = getattr(statement, "call", None)
    is_call = isinstance(call, ast.Call) and declarations.is_standard(call)
    return is_call and scopes.spell(call.function) == "count_timeout"


def has_budget(timeout, scope):
    return scope.compute(timeout.call.arguments[2]) >= 0


def note_fault(spec, step):
    """Record in the next state that a fault has occurred, if a budget of timeouts depends on that."""
    if spec.limits_timeouts and step.kind == FAULT and step.state:
        return step._replace(state=step.state._replace(has_had_fault=True))
    return step


def count_timeout(run, call, context):
    """Spend the budget if the call is only slow. Without any left, the step is impossible."""
    from tests.reference import slow_calls  # it runs threads, whose modules import this one

    budget = evaluate(call.arguments[2], context)
    own_call = slow_calls.read_call(run.node, context.scope, context.locals)
    if budget < 0 or not slow_calls.Waits(run.spec, run.origin).is_only_slow(own_call):
        return [run]
    spent, name = run.state.slow_timeouts, own_call.request.name
    if spent.count(name) == budget:
        return []
    run.state = run.state._replace(slow_timeouts=tuple(sorted((*spent, name))))
    return [run]


def is_handling(continuation, handler, client, number):
    """A thread handles a call if renumbering would change it."""
    return _change_thread(continuation, handler.node, client, number) != continuation
