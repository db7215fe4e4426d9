"""`renumber`, by which `RemoteCall` reuses a number (design/components.md, "Standard components")."""

from dsmc.frontend.syntax import ast
from tests.reference import declarations, scopes
from tests.reference.expressions import evaluate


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
