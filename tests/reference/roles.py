"""Initial states, and the steps of actions and nodes (language.md, "Roles and messages").

Handlers that wait are described in components.md.
"""

from collections import defaultdict
from itertools import count

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import (
    calls,
    declarations,
    disks,
    exposure,
    expressions,
    faults,
    histories,
    messages,
    scopes,
    timing,
)
from tests.reference.dispatch import Unsupported, walk
from tests.reference.expressions import UNSET, Context, ReadsState, evaluate
from tests.reference.processes import Frame, Mark, Run, Running, advance, resume
from tests.reference.state import REQUEST, WORK, Event, Fairness, NodeState, State
from tests.reference.values import list_elements

_BLOCKING = ast.AwaitStatement | ast.Lock | ast.Receive | ast.Sleep

# ---------------------------------------------------------------- what the text says


def prepare(spec):
    """Work out everything about a spec that does not depend on the state."""
    spec.senders, spec.replying, spec.misconfigured = defaultdict(set), set(), set()
    spec.limits_timeouts = False
    spec.receivers, slots = defaultdict(set), count()
    for variable in spec.variables:
        variable.slots[None] = next(slots)
    for role in spec.roles:
        for variable in role.variables:
            variable.slots = {node: next(slots) for node in role.values}
            if variable.storage == "buffered":
                variable.durable_slots = {node: next(slots) for node in role.values}
        starts = role.list_hooks("start")
        last = starts if len(starts) > 1 else []  # their shared thread has the last number
        for routine in sorted(role.routines, key=last.__contains__):
            prepare_routine(spec, role, routine)
    spec.slot_count = next(slots)
    histories.prepare(spec)
    faults.prepare(spec)
    exposure.prepare(spec)
    timing.prepare(spec)
    return spec


def prepare_routine(spec, role, routine):
    bodies, procedures = scopes.list_reached(routine.body, role)
    routine.parts = [part for body in bodies for part in walk(body.node)]
    for body in bodies:
        for part in walk(body.node):
            if isinstance(part, ast.Send | ast.Broadcast | ast.Reply):
                for form in messages.list_sent_forms(part, body, role):
                    spec.senders[form].add(role)
            elif isinstance(part, ast.MessageArm | ast.Collect):
                spec.receivers[messages.find_form(part, body.scope)].add(role)
            elif calls.is_timeout(part):
                spec.limits_timeouts |= calls.has_budget(part, body.scope)
    if isinstance(routine.node, ast.Handler | ast.QuorumHandler):
        spec.receivers[messages.find_form(routine.node, routine.scope)].add(role)
    if any(isinstance(part, ast.Reply) for part in routine.parts):
        spec.replying.add(routine.scope.locate(routine.node))
    hooks = role.list_hooks("start")
    if routine in hooks and any(hook.threads for hook in hooks):  # they share a thread
        return
    for number in range(count_threads(routine, procedures)):
        routine.threads.append(len(role.threads))
        role.threads.append((routine, number))


def count_threads(routine, procedures):
    """Return the number of threads that run a routine, or 0 if it is one step."""
    node, scope = routine.node, routine.scope
    if isinstance(node, ast.Process):
        return scope.compute(node.count) if node.count else 1
    for procedure in procedures:
        if procedure.threads:
            return procedure.threads.scope.compute(procedure.threads.node)
    blocks = any(isinstance(part, _BLOCKING) for part in routine.parts)
    waits = blocks or any(procedure.takes_steps for procedure in procedures)
    written = getattr(node, "threads", None)
    if written is None:
        return int(waits)
    is_named = declarations.is_standard(node) and isinstance(written, ast.Name)
    is_default = is_named and not scope.resolve(written).is_set
    return scope.compute(written) if waits or not is_default else 0


# ---------------------------------------------------------------- initial states


def initialise(state, places):
    """Yield the states in which the (variable, node) pairs have their initial values."""
    if not places:
        yield state
        return
    for place in places:  # an initialiser may read other variables, in any order
        variable, node = place
        try:
            values = list_initial_values(variable, Context(variable.scope, state, node))
        except ReadsState:
            continue
        for value in values:
            after = disks.sync(state.store(variable.find_slot(node), value), variable, node)
            yield from initialise(after, [other for other in places if other != place])
        return
    raise Unsupported("cyclic initialisers")


def list_initial_values(variable, context):
    match getattr(variable.node, "start", None):
        case ast.StartsAs(value):
            return [variable.type.fit(evaluate(value, context))]
        case ast.StartsIn(domain):
            return [variable.type.fit(one) for one in list_elements(evaluate(domain, context))]
    return [variable.type.make_default(context)]


def list_initial_runs(spec):
    """Return a complete run for each initial state."""
    nodes = tuple(
        NodeState("up", not node.group.list_hooks("start"), (None,) * len(node.group.threads))
        for node in spec.nodes
    )
    histories = tuple(history.start for history in spec.recorders.values())
    blank = State((UNSET,) * spec.slot_count, nodes, (0,) * len(spec.clauses), histories)
    places = [(variable, None) for variable in spec.variables]
    places += [(variable, node) for node in spec.nodes for variable in node.group.variables]
    runs = [Run(spec, state).fork(is_initial=True) for state in initialise(blank, places)]
    for init in spec.inits:
        runs = extend(runs, lambda run, init=init: begin(run, init, None, {}))
    runs = extend(runs, faults.choose_traitors)
    for node in spec.nodes:
        runs = extend(runs, lambda run, node=node: start_node(run.fork(node=node)))
    return runs


def extend(runs, function):
    """Continue each run that has no range error."""
    return [after for run in runs for after in ([run] if run.has_failed else function(run))]


def start_node(run):
    if run.state.of(run.node).status != "up":
        return [run]
    runs = run_hooks(run, run.node.group.list_routines(ast.StartCode))
    return extend(runs, start_processes)


def start_processes(run):
    """Bring each process of the node to its first step."""
    runs = [run]
    for thread, (routine, number) in enumerate(run.node.group.threads):
        if isinstance(process := routine.node, ast.Process):
            bound = {process.name.text: number} if process.count else {}
            runs = extend(runs, lambda one, a=(routine, thread, bound): begin(one.fork(), *a))
    return runs


def begin(run, routine, thread, bound, has_acted=True):
    """Run the body of a routine, on the given thread or as one step."""
    run.thread, run.has_acted, run.stack, run.locals = thread, has_acted, (), ()
    run.push("routine", routine.scope.locate(routine.node))
    exposure.note_reads(run, routine.node)
    if thread is not None:
        run.state = run.state.set_thread(run.node, thread, Running())
        run.push("label", None, Mark(None, not has_acted))
    runs = advance(run.enter(routine.node.body, routine.scope, bound))
    return [one.fork(thread=None, stack=(), locals=()) for one in runs]


# ---------------------------------------------------------------- steps


def list_idle(run, routine):
    return [one for one in routine.threads if run.state.of(run.node).threads[one] is None]


def start_routine(run, routine, bound):
    """Return the runs of a routine whose message has been taken and whose guard is true."""
    if not routine.threads:
        return begin(run, routine, None, bound)
    if run.has_begun and run.can_be_cut:  # a crash loses the message
        run.add_cut(run)
    node = routine.node
    has_trigger = not isinstance(node, ast.Timeout) or bool(node.when or node.binders)
    return [
        after
        for thread in list_idle(run, routine)
        for after in begin(run.fork(), routine, thread, bound, has_trigger)
    ]


def run_hooks(run, hooks):
    """Run the hooks of one event in one step. If one waits, only start the thread that runs them."""
    codes = [hook.scope.locate(hook.node) for hook in reversed(hooks)]
    thread = next((hook.threads[0] for hook in hooks if hook.threads), None)
    stack = tuple(Frame("hook", code) for code in codes)
    runs = advance(run.fork(thread=thread, has_acted=True, stack=stack, locals=()))
    return [one.fork(thread=None, stack=(), locals=()) for one in runs]


def run_restart_hook(run, hook):
    """The guard is tested in the restart step, even if the body runs as a thread."""
    try:
        if not messages.passes(hook.node.when, run.make_context(hook.scope), {}):
            return [run]
    except RangeError:
        return [run.fork(has_failed=True)]
    if not hook.threads:
        return begin(run.fork(), hook, None, {})
    stack = (Frame("launch", hook.scope.locate(hook.node)),)
    runs = advance(run.fork(thread=hook.threads[0], has_acted=True, stack=stack, locals=()))
    return [one.fork(thread=None, stack=(), locals=()) for one in runs]


def list_action_runs(run, action):
    """Yield the runs of an action, timeout or deadline, for every choice of its parameters."""
    node = action.node
    try:
        choices = list(expressions.bind_all(node.binders, run.make_context(action.scope)))
    except RangeError:
        yield run.fork(has_failed=True)
        return
    of_server = name_server_step(action, run.node)
    owner, subject = (None, of_server) if of_server else (run.node, action)
    for context in choices:
        arguments = expressions.list_bound(node.binders, context)
        one = run.fork(is_shared=node.is_shared).note(Event("action", run.node, action, arguments))
        if isinstance(node, ast.Timeout):
            one.oblige(Fairness(owner, subject))
        elif node.fairness in ("fair", "strong fair"):
            one.oblige(Fairness(owner, (subject, arguments), node.fairness == "strong fair"))
        else:
            one.kind = REQUEST
        try:
            is_enabled = messages.passes(node.when, context, {})
            for start in [one] if is_enabled else faults.list_mutants(one, action.name):
                for after in start_routine(start, action, context.locals):
                    yield timing.check_deadline(after, action, context)
        except RangeError:
            yield one.fork(has_failed=True)


def list_node_runs(spec, state, node):
    """Yield the complete runs of every step that a node can take."""
    run, role, own = Run(spec, state, node), node.group, state.of(node)
    if own.status == "up" and own.has_started and own.is_paused:
        for action in list_shared(role):
            yield from list_action_runs(run, action)
    if not own.is_running:
        return
    if not own.has_started:
        run.state = state.change(node, has_started=True)
        routines = (role.threads[thread][0].node for thread in spec.punctual[role])
        run.is_punctual = any(isinstance(one, ast.Process | ast.Hook) for one in routines)
        run.note(Event("start", node)).oblige(Fairness(node, "start"))
        yield from run_hooks(run, role.list_hooks("start"))
        return
    request, run = run, run.fork().note(Event("step", node))
    for action in role.list_routines(ast.Action, ast.Timeout):
        yield from list_action_runs(
            run if isinstance(action.node, ast.Timeout) else request, action
        )
    handlers = role.list_routines(ast.Handler, ast.QuorumHandler)
    forms = {messages.find_form(handler.node, handler.scope) for handler in handlers}
    for arrival, letter in messages.list_arrivals(run, forms):
        yield from messages.handle(arrival, letter)
    for quorum in role.list_routines(ast.QuorumHandler):
        try:
            yield from messages.fire_quorum(run, quorum)
        except RangeError:
            yield run.fork(has_failed=True)
    for thread, continuation in enumerate(own.threads):
        if continuation:
            one = run.fork(is_punctual=thread in spec.punctual[role])
            yield from resume(one.oblige(Fairness(node, thread)), thread)


def list_shared(role):
    return [one for one in role.list_routines(ast.Action, ast.Timeout) if one.node.is_shared]


def list_effective_parts(action, role):
    """Return the syntax that an action may run or evaluate, except its log lines."""
    parts, codes = [], [action.scope.locate(action.node)]
    for code in codes:
        lines = (one for one in walk(code.node) if isinstance(one, ast.Emit | ast.Describe))
        logged = {id(part) for line in lines for part in walk(line)}
        for part in (one for one in walk(code.node) if id(one) not in logged):
            parts.append(part)
            callee = isinstance(part, ast.Call) and code.scope.resolve(part.function, role)
            if isinstance(callee, scopes.Functions):
                codes += [one for one in callee if one not in codes]
            elif isinstance(callee, scopes.Procedure) and callee.body and callee.body not in codes:
                codes.append(callee.body)
    return parts


def name_server_step(action, node):
    """Identify a shared step that needs no node, and return None for any other.

    A role that runs its own code for a callback has a step of its own.
    """
    if not action.node.is_shared:
        return None
    if node.group not in action.server_steps:
        action.server_steps[node.group] = compute_server_step(action, node.group)
    return action.server_steps[node.group]


def compute_server_step(action, role):
    own = {one.node.name.text for one in role.variables}
    parts = list_effective_parts(action, role)
    if any(
        isinstance(part, ast.OwnNode | ast.OtherNodes | ast.Send | ast.Broadcast)
        or (isinstance(part, ast.Name) and part.ident.text in own)
        for part in parts
    ):
        return None
    return action.name, frozenset(p.span for p in parts if not isinstance(p, ast.Block | ast.Skip))


def list_unattended(spec, state):
    """Yield (node, action) for the shared steps that no node is there to take (reference/components.md)."""
    hosts = defaultdict(list)
    for node in spec.nodes:
        for action in list_shared(node.group):
            if name := name_server_step(action, node):
                hosts[name].append((node, action))
    for pairs in hosts.values():
        if not any(can_take(state, node, action) for node, action in pairs):
            yield from pairs


def can_take(state, node, action):
    """Is the node able to take the action? A pause does not stop a shared one."""
    own = state.of(node)
    is_able = own.status == "up" if action.node.is_shared else own.is_running
    return is_able and own.has_started


def list_outcomes(runs):
    """Yield the step of each complete run, and the steps in which a crash interrupts it."""
    for run in runs:
        if not run.is_held:
            yield run.make_step()
        yield from (ended.make_step() for ended in run.inner_crashes)
        for cut in () if run.is_shared else run.cuts:
            yield from faults.interrupt(cut, exposure.is_exposed(cut, run))


def _end_step(spec, step):
    return step._replace(state=step.state and histories.end_step(spec, step.state))


def list_steps(spec, state):
    """Return every step from a state."""
    runs = [run for node in spec.nodes for run in list_node_runs(spec, state, node)]
    for action in spec.actions:
        runs += list_action_runs(Run(spec, state), action)
    for node, action in list_unattended(spec, state):
        runs += list_action_runs(Run(spec, state, node), action)
    steps = [*list_outcomes(runs), *faults.list_steps(spec, state)]
    if not state.early:
        steps += timing.list_steps(spec, state, [run for run in runs if run.kind == WORK])
    steps = [_end_step(spec, step) for step in steps]
    steps = [histories.record_fault(spec, step).classify() for step in steps]
    return list(dict.fromkeys(calls.note_fault(spec, step) for step in steps))
