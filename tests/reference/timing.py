"""Timers, deadlines, bounded delay, clocks and failure detectors (faults.md, "Time")."""

from math import inf

import networkx as nx

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import expressions, faults, messages, processes, roles, scopes, waits
from tests.reference.dispatch import Unsupported, list_children, walk
from tests.reference.expressions import evaluate
from tests.reference.state import WORK, Event, Fairness, make_fair_step, make_fault_step
from tests.reference.values import Map, Some, as_node

DETECTORS = ("perfect", "eventually perfect", "unreliable")


def prepare(spec):
    places = [(variable, node) for node in spec.nodes for variable in node.group.variables]
    spec.timers = [place for place in places if isinstance(place[0].node, ast.Timer)]
    spec.timers += [(variable, None) for variable in spec.variables if is_shared_timer(variable)]
    spec.clocks = [place for place in places if place[0].is_clock]
    declared = {v.scope.compute(v.node.drift) if v.node.drift else 0 for v, _ in spec.clocks}
    allowed = [inf if c.limit is None else c.limit for c in faults.list_clauses(spec, "drift")]
    if allowed and len(declared) > 1:
        raise Unsupported("the fault `drift` beside clocks that are declared with different drifts")
    spec.drift = max(*declared, *allowed, 0) if spec.clocks else 0
    spec.declared_drift = max(declared, default=0)
    #: Whether only the fault makes clocks drift. They may then still tick together.
    spec.keeps_common_tick = not any(declared)
    spec.monitors = [node for node in spec.nodes if has_detector(spec, node.group)]
    spec.punctual = {role: list_punctual(role) for role in spec.roles}
    parts = (part for role in spec.roles for routine in role.routines for part in routine.parts)
    can_wait = any(isinstance(part, ast.Sleep) or getattr(part, "after", None) for part in parts)
    spec.has_time = bool(
        spec.timers or spec.clocks or can_wait or any(m.bound is not None for m in spec.messages)
    )
    quorums = [one for role in spec.roles for one in role.list_routines(ast.QuorumHandler)]
    forms = (messages.find_form(quorum.node, quorum.scope) for quorum in quorums)
    spec.has_instant_quorums = any(form.network == "synchronous" for form in forms)
    spec.time_waits = (
        any(role.list_routines(ast.Deadline) for role in spec.roles)
        or any(spec.punctual.values())
        or any(form.bound is not None for form in spec.messages)
        or spec.has_instant_quorums
    )
    if spec.detector not in DETECTORS:
        raise Unsupported(f"the detector {spec.detector}")


def is_shared_timer(variable):
    """A `shared timer` whose only time is 0 does not count."""
    if not isinstance(variable.node, ast.Timer):
        return False
    ranges = [part for part in walk(variable.node.type) if isinstance(part, ast.RangeType)]
    return not ranges or variable.scope.compute(ranges[-1].high) > 0


def list_steps(spec, state, runs):
    """Yield the steps of time and of the detectors. `runs` are the steps that the nodes can take."""
    if spec.has_time:
        waiting = {node for node in spec.nodes if holds_time(spec, state, node, runs)}
        yield from (list_drifting_ticks if spec.drift else list_ticks)(spec, state, waiting)
    for node in spec.monitors:
        if state.of(node).status == "up":
            yield from list_detector_steps(spec, state, node)


# ---------------------------------------------------------------- what time waits for


def name_deadline(deadline):
    return f"deadline_{deadline.name}"


def check_deadline(run, action, context):
    """A deadline must make its own guard false, or take its arguments out of their domains."""
    is_checked = isinstance(action.node, ast.Deadline) and not run.has_failed
    run.is_urgent |= is_checked
    if is_checked and _is_enabled(action.node, context._replace(state=run.state)):
        run.failures |= {name_deadline(action)}
    return run


def _is_enabled(deadline, context):
    """Is a deadline enabled with the arguments that a context binds?"""
    binders = deadline.binders
    choices = (expressions.list_bound(binders, c) for c in expressions.bind_all(binders, context))
    return expressions.list_bound(binders, context) in choices and evaluate(deadline.when, context)


def is_due(letter):
    return letter.age is not None and letter.age >= letter.message.form.bound


def is_awaited(state, letter):
    """Is a message due, or at the head of a queue that holds one that is?"""
    queue = (one for one in state.network if letter and (one == letter or one.shares_queue(letter)))
    return any(map(is_due, queue))


def is_overdue(spec, state, node):
    """Is the guard of one of the node's deadlines undefined, or true while its body needs no fault?"""
    for deadline in node.group.list_routines(ast.Deadline):
        context = processes.Run(spec, state, node).make_context(deadline.scope)
        try:
            choices = expressions.bind_all(deadline.node.binders, context)
            is_enabled = any(evaluate(deadline.node.when, inner) for inner in choices)
            if is_enabled and not emits_fault(deadline.parts):  # otherwise its runs tell
                return True
        except RangeError:
            return True
    return False


def is_prompt(run):
    """Is it a step of a punctual thread that needs no fault and no slow receiver?"""
    return run.is_punctual and not (run.emits_fault or run.is_unfair)


def holds_time(spec, state, node, runs):
    """Must the node take a step before the next tick?"""
    own = state.of(node)
    if not own.is_running or own.is_slow:
        return False
    if any(run.node is node and is_prompt(run) for run in runs):
        return True
    if not own.has_started:
        parts = [part for hook in node.group.list_hooks("start") for part in hook.parts]
        if any(can_block(hook) for hook in node.group.list_hooks("start")):
            return False
        if awaits_start(spec, state, node, parts):
            return True
        runs = roles.list_node_runs(spec, state.change(node, has_started=True), node)
    is_pressed = any(
        run.is_urgent or is_awaited(state, run.letter)
        for run in runs
        if run.node is node and run.kind == WORK and not run.emits_fault
    )
    return is_pressed or is_overdue(spec, state, node)


def emits_fault(parts):
    return any(isinstance(p, ast.Describe) and p.word and p.word.text == "fault" for p in parts)


def needs_fault(node):
    """May some code have to emit a fault? It need not in an `either` with another branch."""
    if isinstance(node, ast.Either):
        return all(map(needs_fault, list_children(node)))
    return emits_fault([node]) or any(map(needs_fault, list_children(node)))


def can_block(routine):
    waits = any(isinstance(p, ast.Require | ast.Pick) for p in routine.parts)
    choices = (p for p in routine.parts if isinstance(p, ast.Either) and not needs_fault(p))
    optional = {id(part) for choice in choices for part in walk(choice)}
    forced = (part for part in routine.parts if id(part) not in optional)
    return routine.threads or waits or emits_fault(forced)


def awaits_start(spec, state, node, parts):
    """Is a message due for a handler whose guard reads a variable that `on start` assigns?"""
    assigned = {processes.find_root(part.target) for part in parts if isinstance(part, ast.Assign)}
    for handler in node.group.list_routines(ast.Handler):
        form = messages.find_form(handler.node, handler.scope)
        tested = (handler.node.when, handler.node.pattern, handler.node.sender)
        if scopes.list_names(tested) & assigned and not emits_fault(handler.node.body.items):
            arrivals = messages.list_arrivals(processes.Run(spec, state, node), {form})
            if any(is_awaited(state, run.letter) for run, _ in arrivals):
                return True
    return False


def can_stand_still(graph):
    """Is a step of a punctual thread on a cycle of steps that time waits for?"""
    awaited = [
        [
            (step, target)
            for step, target in steps
            if target is not None and step.kind == WORK and (step.is_punctual or step.is_urgent)
        ]
        for steps in graph.steps
    ]
    edges = nx.DiGraph((n, to) for n, steps in enumerate(awaited) for _, to in steps)
    return any(
        step.is_punctual and target in component
        for component in nx.strongly_connected_components(edges)
        for number in component
        for step, target in awaited[number]
    )


def has_deadline_cycle(graph):
    """Is there a cycle of deadlines that make their guards false, and of quorums that time waits for?"""
    edges = nx.DiGraph()
    for source, steps in enumerate(graph.steps):
        for step, target in steps:
            stays_enabled = any(str(failure).startswith("deadline_") for failure in step.failures)
            if target is not None and step.kind == WORK and step.is_urgent and not stays_enabled:
                edges.add_edge(source, target)
    return not nx.is_directed_acyclic_graph(edges)


# ---------------------------------------------------------------- ticks


def count_down(value):
    if isinstance(value, Map):
        return Map((key, count_down(one)) for key, one in value)
    if isinstance(value, Some):
        return Some([count_down(value[0])])
    return value and value - 1


def run_timers(spec, state, nodes, has_real_time):
    """Subtract a tick from the timers of some nodes, and from ghost and shared timers if real time passes."""
    for timer, node in spec.timers:
        if node is None or timer.storage == "ghost":
            is_running = has_real_time
        else:
            is_frozen = faults.is_volatile(timer) and state.of(node).status != "up"
            is_running = node in nodes and not is_frozen
        if is_running:
            state = state.store(timer.slots[node], count_down(state.values[timer.slots[node]]))
    for node in nodes:
        state = waits.count_down(state, node)
    return state


def advance_clock(state, clock, node):
    return state.store(clock.slots[node], min(state.values[clock.slots[node]] + 1, clock.type.high))


def list_ticks(spec, state, waiting):
    """Yield the tick of all timers and clocks, and the faults in which timers gain or miss a tick."""
    owners = {node for timer, node in spec.timers if node and timer.storage != "ghost"}
    owners |= {node for node in spec.nodes if waits.count_down(state, node) != state}
    drifts = faults.list_clauses(spec, "drift")
    for clause in drifts:
        for node in owners - waiting if clause.spend(state) else ():
            gained = run_timers(spec, clause.spend(state), {node}, False)
            if (gained.values, gained.nodes) != (state.values, state.nodes):
                yield faults.make_node_fault(gained, "drift", node)
    if waiting:
        return
    later = state.set_network(
        letter if letter.age is None or is_due(letter) else letter._replace(age=letter.age + 1)
        for letter in state.network
    )
    for clock, node in spec.clocks:
        later = advance_clock(later, clock, node)
    ticked = run_timers(spec, later, owners, True)
    if ticked != state:
        yield make_fair_step(ticked, Event("tick"), Fairness(None, "time", spec.time_waits))
    running = {n for n in owners if run_timers(spec, state, {n}, False) != state}
    for clause in drifts:
        for late in filter(None, expressions.list_subsets(running)):
            after = later
            for _ in late:
                after = after and clause.spend(after)
            if after:
                events = [Event(kind, node) for node in late for kind in ("drift", "fault")]
                yield make_fault_step(run_timers(spec, after, owners - late, True), *events)


def list_drifting_ticks(spec, state, waiting):
    """Yield the tick of each clock that stays close enough to the others, and perhaps that of all."""
    if spec.keeps_common_tick:
        yield from list_ticks(spec, state, waiting)
    declared = list_near_clocks(spec, state, spec.declared_drift)
    for clock, node in dict.fromkeys(list_near_clocks(spec, state, spec.drift) + declared):
        if node not in waiting:
            after = advance_clock(state, clock, node)
            step = make_fair_step(
                after, Event("tick", node), Fairness(None, (clock, node), spec.time_waits)
            )
            if (clock, node) not in declared:  # no run needs the fault
                step = step._replace(enables=frozenset(), satisfies=frozenset())
            yield step._replace(parts=((Event("tick", node), Event("drift", node)),))


def list_near_clocks(spec, state, drift):
    """Return the clocks that can tick alone under a limit on the drift, each with its node."""
    times = {(clock, node): state.values[clock.slots[node]] for clock, node in spec.clocks}
    moving = {place: time for place, time in times.items() if time < place[0].type.high}
    starts = {clock: min(max(0, clock.type.low), clock.type.high) for clock, _ in spec.clocks}
    if max(starts.values()) - min(starts.values()) > drift:  # only their ticks are compared
        moving = {(clock, node): time - starts[clock] for (clock, node), time in moving.items()}
    return [place for place, time in moving.items() if time + 1 - min(moving.values()) <= drift]


# ---------------------------------------------------------------- failure detectors


def has_detector(spec, role):
    """Does the role's code ask for its suspicions, or may a property do so?"""
    own = [role.node, *(routine.node for routine in role.routines)]
    own += [
        part for routine in role.routines for part in routine.parts if isinstance(part, ast.Call)
    ]
    own += [one.node for routine in role.routines for one in list_functions(routine.scope)]
    calls = (part for part in walk(tuple(own)) if isinstance(part, ast.Call))
    is_asked = any(scopes.spell(call.function) == "suspects" for call in calls)
    is_asked &= not isinstance(role.scope.find("suspects"), scopes.Functions)
    return is_asked or any(may_ask(file, role) for file in spec.files)


def list_functions(scope):
    return [
        code for one in scope.names.values() if isinstance(one, scopes.Functions) for code in one
    ]


def may_ask(file, role):
    """Is there a `q.suspects(…)` in which `q` may be a node of the role?"""
    others = {other.node.name.text for other in role.scope.spec.roles if other is not role}
    for item in file.items:
        for part in (call.function for call in walk(item) if isinstance(call, ast.Call)):
            if isinstance(part, ast.Member) and part.name.text == "suspects":
                names = scopes.list_names(part.of)
                for binder in walk(item):
                    if isinstance(binder, ast.Binder) and {n.text for n in binder.names} & names:
                        names |= scopes.list_names(binder.domain)
                if isinstance(part.of, ast.OwnNode) and isinstance(item, ast.Role):
                    names = {item.name.text}
                if not names & others or role.node.name.text in names:
                    return True
    return False


@expressions.NODE_METHODS("suspects")
def read_suspicion(node, arguments, context):
    if node not in context.scope.spec.monitors:
        raise Unsupported(
            "`suspects` in a function or procedure that the role's text does not show"
        )
    return as_node(evaluate(arguments[0], context)) in context.get_state().of(node).suspects


expressions.FUNCTIONS["suspects"] = lambda args, context: read_suspicion(
    context.node, args, context
)


def list_detector_steps(spec, state, node):
    """Until it stabilises, a detector may trust a node that is down, and suspect one that is up."""
    own = state.of(node)
    is_early = spec.detector != "perfect" and not own.is_stabilised
    if is_early:
        after = state.change(node, is_stabilised=True)
        yield make_fair_step(after, Event("stabilise", node), Fairness(None, ("stabilise", node)))
    for other in spec.nodes:
        if other is node:
            continue
        status, is_suspected = state.of(other).status, other in own.suspects
        after = state.change(node, suspects=own.suspects ^ {other})
        event = Event("trust" if is_suspected else "suspect", node, other)
        if is_early or status == "byzantine" or (spec.detector == "unreliable" and status == "up"):
            yield make_fault_step(after, event)
        elif is_suspected == (status == "up"):
            yield make_fair_step(after, event, Fairness(node, ("suspects", other)))


def list_punctual(role):
    """Return the numbers of a role's punctual threads. The `on start` hooks share one thread."""
    starts = role.list_hooks("start")
    return {
        number
        for number, (routine, _) in enumerate(role.threads)
        if is_punctual(starts if routine in starts else [routine], role)
    }


def is_punctual(routines, role):
    """Is the thread of some routines punctual? The handlers of their callbacks may declare it too."""
    called = (p for one in routines for p in scopes.list_reached(one.body, role)[1])
    declarers = (*(one.node for one in routines), *called)
    declared = [one.is_punctual for code in declarers for one in code.punctuality]
    return bool(declared) and all(declared)
