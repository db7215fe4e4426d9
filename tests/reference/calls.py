"""`renumber` and `count_timeout`, the statements of `RemoteCall` (design/remote-calls.md)."""

from dsmc.frontend.syntax import ast
from tests.reference import declarations, scopes
from tests.reference.dispatch import Unsupported, walk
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


def is_timeout(statement):
    call = getattr(statement, "call", None)
    is_call = isinstance(call, ast.Call) and declarations.is_standard(call)
    return is_call and scopes.spell(call.function) == "count_timeout"


def count_timeout(run, call, context):
    """Spend the budget if the call is only slow. Without any left, the step is impossible."""
    number, budget = (evaluate(argument, context) for argument in call.arguments[1:])
    request, reply = map(context.scope.find, ("Call", "Reply"))
    if budget < 0 or not _is_only_slow(run, request, reply, number):
        return [run]
    spent = run.state.slow_timeouts
    if spent.count(request.name) == budget:
        return []
    run.state = run.state._replace(slow_timeouts=tuple(sorted((*spent, request.name))))
    return [run]


def _is_only_slow(run, request, reply, number):
    client, state = run.node, run.state
    servers = set(_list_handling_servers(run, request, number))
    for sender, receiver, message, _ in state.network:
        if message.form is request and (sender, message[1]) == (client, number):
            servers.add(receiver)
        is_answer = message.form is reply and (receiver, message[1]) == (client, number)
        if is_answer and (sender, client) not in state.cut:
            return True

    requests = [form for form in run.spec.messages if form.name.endswith(".Call")]
    for server in servers:
        if any(server.group in run.spec.senders[form] for form in requests):
            raise Unsupported("`SLOW_TIMEOUTS` for a server that makes remote calls")
        if run.spec.fault_blocks and _may_wait(server.group):
            raise Unsupported("`SLOW_TIMEOUTS` under faults, for a server that waits")
        is_linked = state.cut.isdisjoint({(client, server), (server, client)})
        if is_linked and state.of(server).is_running and not state.of(server).is_slow:
            return True
    return False


def _may_wait(role):
    waits = (
        ast.Receive | ast.AwaitStatement | ast.Require | ast.Lock | ast.WhileStatement | ast.Sleep
    )
    return any(isinstance(node, waits) for node in walk(role.node))


def _list_handling_servers(run, request, number):
    """A thread handles the call if renumbering would change it."""
    for server in run.spec.nodes:
        for handler in server.group.list_routines(ast.Handler):
            if handler.scope.find(handler.node.pattern.message) is request:
                for thread in handler.threads:
                    continuation = run.state.of(server).threads[thread]
                    if _change_thread(continuation, handler.node, run.node, number) != continuation:
                        yield server
