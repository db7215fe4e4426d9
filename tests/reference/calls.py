"""`renumber` and `count_timeout`, the statements of `RemoteCall` (design/remote-calls.md)."""

from dsmc.frontend.syntax import ast
from tests.reference import declarations, scopes
from tests.reference.dispatch import Unsupported
from tests.reference.expressions import evaluate
from tests.reference.state import FAULT, WORK

_WAITS = ast.Receive | ast.AwaitStatement | ast.Require | ast.Lock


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
        is_linked = state.cut.isdisjoint({(client, server), (server, client)})
        is_running = state.of(server).is_running and not state.of(server).is_slow
        if is_linked and is_running and _can_go_on(run, server, request):
            return True
    return False


def _can_go_on(run, server, request):
    """Is the next step of a call enabled at its server? Before the first fault, it need not be."""
    from tests.reference import processes, roles  # they import this module

    state = run.state
    has_traitor = any(node.status == "byzantine" for node in state.nodes)
    if not (state.has_had_fault or has_traitor):
        return True
    if not state.of(server).has_started:
        return _has_work(roles.list_node_runs(run.spec, state, server))

    (handler,) = _list_handlers(server, request)
    own_parts = [part for part in handler.parts if not declarations.is_standard(part)]
    waits = [part for part in own_parts if isinstance(part, _WAITS)]
    busy = [thread for thread in handler.threads if state.of(server).threads[thread]]
    if any(isinstance(part, ast.Sleep | ast.TimeoutArm) for part in own_parts):
        raise Unsupported("`SLOW_TIMEOUTS` after a fault, for a `serve` that waits for some time")
    if not handler.threads:
        return not waits
    if any(isinstance(part, ast.WhileStatement | ast.Loop) for part in own_parts):
        return not busy

    # A run at a `receive` counts as waiting, so it is tried without any message in flight.
    alone = processes.Run(run.spec, state.set_network(()), server)
    can_step = [_has_work(processes.resume(alone.fork(), thread)) for thread in busy]
    if waits and all(_is_private_lock(wait, handler, server) for wait in waits):
        return any(can_step) or not busy
    return all(can_step)


def _has_work(runs):
    return any(run.make_step().classify().kind == WORK for run in runs)


def _is_private_lock(wait, handler, server):
    """Does a statement take a mutex of the node that only `serve` takes?"""
    if not isinstance(wait, ast.Lock):
        return False
    name = scopes.spell(wait.mutex)
    others = [routine for routine in server.group.routines if routine is not handler]
    locks = (part for routine in others for part in routine.parts if isinstance(part, ast.Lock))
    is_of_node = any(variable.node.name.text == name for variable in server.group.variables)
    return is_of_node and all(scopes.spell(lock.mutex) != name for lock in locks)


def _list_handlers(server, request):
    handlers = server.group.list_routines(ast.Handler)
    return [one for one in handlers if one.scope.find(one.node.pattern.message) is request]


def _list_handling_servers(run, request, number):
    """A thread handles the call if renumbering would change it."""
    for server in run.spec.nodes:
        for handler in _list_handlers(server, request):
            for thread in handler.threads:
                continuation = run.state.of(server).threads[thread]
                if _change_thread(continuation, handler.node, run.node, number) != continuation:
                    yield server
