"""Safety and reachability, and what only properties can read (properties.md)."""

from collections import defaultdict
from functools import partial

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import expressions, faults, liveness, processes, roles, scopes, timing
from tests.reference.dispatch import PROPERTIES, Table, Unsupported, walk
from tests.reference.expressions import Context, evaluate
from tests.reference.state import FAULT
from tests.reference.values import as_nodes

HOLDS, VIOLATED, UNKNOWN = "holds", "violated", "unknown"
REACHABLE, UNREACHABLE = "reachable", "unreachable"


def decide(graph):
    """Return the verdict of every property, by its name."""
    spec, verdicts, implicit = graph.spec, {}, {}
    owners = defaultdict(set)
    for code in spec.properties:
        owners[name_property(code)].add(code.scope.role)
    for code in spec.properties:
        name = name_property(code)
        if len(owners[name]) > 1 and code.scope.role:
            name = f"{code.scope.role.name}.{name}"
        found = PROPERTIES[type(code.node)](graph, code)
        if isinstance(code.node, ast.Guarantee | ast.NoAnomaly):
            implicit |= found
        elif not isinstance(code.node, ast.NoDeadlock):
            verdicts[name] = found
        else:
            implicit["no_deadlock"] = found
    if any(role.threads for role in spec.roles) or spec.finals:
        implicit["no_deadlock"] = check_deadlock(graph, None)
    for name, key in name_assertions(spec).items():
        implicit[name] = VIOLATED if key in graph.failures else HOLDS
    has_deadlines = any(role.list_routines(ast.Deadline) for role in spec.roles)
    may_cycle = has_deadlines or (spec.has_time and spec.has_instant_quorums)
    if may_cycle or any(spec.punctual.values()):
        stops = timing.can_stand_still(graph) or (may_cycle and timing.has_deadline_cycle(graph))
        implicit["time_passes"] = VIOLATED if stops else HOLDS
    implicit["no_range_error"] = VIOLATED if graph.has_range_error else HOLDS
    verdicts |= {name + "'" * (name in verdicts): verdict for name, verdict in implicit.items()}
    if graph.has_range_error:  # part of the state space may be missing
        exempt = {name_property(code) for code in spec.properties if allows_for_errors(code.node)}
        for name, verdict in verdicts.items():
            if verdict in (HOLDS, UNREACHABLE) and name not in exempt:
                verdicts[name] = UNKNOWN
    return verdicts


def allows_for_errors(node):
    """Does the check of this property find out by itself whether a range error matters?"""
    if isinstance(node, ast.Formula):
        return FORMULAS[node.kind] is check_temporal
    return isinstance(node, ast.Law | ast.Scenario | ast.LeadsTo)


def name_property(code):
    name = getattr(code.node, "name", "no_deadlock")
    return name if isinstance(name, str) else code.scope.prefix + name.text


def name_assertions(spec):
    """Map the name of each assertion to what the steps that violate it report."""
    routines = [(one, None) for one in (*spec.actions, *spec.inits)]
    routines += [(one, role) for role in spec.roles for one in role.routines]
    routines += [(one, None) for line in spec.clauses for one in faults.list_handlers(line, spec)]
    found, named = set(), {}
    for routine, role in routines:
        for body in scopes.list_reached(routine.scope.locate(routine.node.body), role)[0]:
            if not scopes.has_hide_line(body.scope):
                found.update(list_assertions(body, role))
            elif scopes.has_hide_line(routine.scope):
                place = routine.scope.instance.place
                found.update((place, span) for _, span in list_assertions(body, role))
        if isinstance(routine.node, ast.Deadline):
            named[timing.name_deadline(routine)] = timing.name_deadline(routine)
    for key in sorted(found, key=lambda pair: (pair[0] != pair[1], pair[0].start, pair[1].start)):
        name = f"assert_line_{key[0].line}"
        while name in named:
            name += "'"
        named[name] = key
    return named


def list_assertions(body, role):
    """Yield the place in the body, and that of the `assert`, for each of its assertions."""
    for part in walk(body.node):
        if isinstance(part, ast.AssertStatement):
            yield part.span, part.span
        callee = isinstance(part, ast.Call) and body.scope.resolve(part.function, role)
        is_entry = isinstance(callee, scopes.Procedure) and not scopes.has_hide_line(body.scope)
        if is_entry and callee.body and scopes.has_hide_line(callee.body.scope):
            for inner in scopes.list_reached(callee.body, role)[0]:
                if scopes.has_hide_line(inner.scope):
                    yield from ((part.span, span) for _, span in list_assertions(inner, role))


def list_contexts(code):
    """A property in a role is one for each of its nodes."""
    role = code.scope.role
    return [Context(code.scope, node=node) for node in (role.values if role else [None])]


def list_values(graph, code, formula, situations):
    """Evaluate a formula in each (state, state before). An undefined one is false."""
    values = set()
    for state, before in situations:
        for context in list_contexts(code):
            try:
                values.add(bool(evaluate(formula, context._replace(state=state, before=before))))
            except RangeError:
                values.add(False)
    return values


def check_all(graph, code, situations):
    values = list_values(graph, code, code.node.value, situations)
    return VIOLATED if False in values else HOLDS


FORMULAS = Table()


@PROPERTIES(ast.Formula)
def check_formula(graph, code):
    return FORMULAS[code.node.kind](graph, code)


def list_judged(graph):
    """Invariants and goals ignore the states of a staggered outage."""
    return [(state, None) for state in graph.states if not state.early]


@FORMULAS("invariant")
def check_invariant(graph, code):
    return check_all(graph, code, list_judged(graph))


@FORMULAS("quiescent", "never stuck")
def check_quiescent(graph, code):
    def judge(context, state):
        try:
            return bool(evaluate(code.node.value, context._replace(state=state)))
        except RangeError:
            return False

    answers = set()
    is_never_stuck = code.node.kind == "never stuck"
    for context in list_contexts(code):
        answers |= graph.judge_at_rest(partial(judge, context), is_never_stuck=is_never_stuck)
    return VIOLATED if False in answers else UNKNOWN if None in answers else HOLDS


@FORMULAS("transition")
def check_transition(graph, code):
    pairs = {(n, target) for n, steps in enumerate(graph.steps) for _, target in steps}
    situations = [(graph.states[b], graph.states[a]) for a, b in pairs if b is not None]
    return check_all(graph, code, situations)


@FORMULAS("ltl", "eventually", "always eventually", "eventually always")
def check_temporal(graph, code):
    formula = code.node.value
    for op in () if code.node.kind == "ltl" else reversed(code.node.kind.split()):
        formula = ast.Temporal(op, formula)
    return liveness.check_each(graph, [liveness.negate(formula, c) for c in list_contexts(code)])


@PROPERTIES(ast.LeadsTo)
def check_leads_to(graph, code):
    return liveness.check_each(
        graph, liveness.negate_leads_to(graph, code.node, Context(code.scope))
    )


@PROPERTIES(ast.Witness)
def check_reachable(graph, code):
    values = list_values(graph, code, code.node.value, list_judged(graph))
    return REACHABLE if True in values else UNREACHABLE


@PROPERTIES(ast.WitnessAction)
def check_reachable_action(graph, code):
    names = code.scope.qualify(".".join(part.text for part in code.node.action.items))
    for steps in graph.steps:
        for step in (step for step, target in steps if target is not None):
            for event in step.parts[0] if step.parts else ():
                if event.kind == "action" and names & list_action_names(event.name):
                    return REACHABLE
    return UNREACHABLE


def list_action_names(action):
    role = action.scope.role
    if role is None:
        return {action.name}
    return {action.name, f"{role.name}.{action.name}"}


@PROPERTIES(ast.Law)
def check_law(graph, code):
    try:
        choices = expressions.bind_all(code.node.binders, Context(code.scope))
        return HOLDS if all(evaluate(code.node.value, inner) for inner in choices) else VIOLATED
    except RangeError:
        return VIOLATED


@PROPERTIES(ast.NoDeadlock)
def check_deadlock(graph, code):
    spec = graph.spec
    has_threads = any(role.threads for role in spec.roles)
    for number in graph.list_stuck():
        state = graph.states[number]
        # A client that only repeats history operations counts as terminated.
        steps = (step for step, _ in graph.steps[number] if step.kind != FAULT)
        repeating = {e[1:3] for step in steps for e in step.parts[0] if e.kind == "operation"}
        is_blocked = any(
            continuation and (node, thread) not in repeating
            for node in spec.nodes
            for thread, continuation in enumerate(state.of(node).threads)
        )
        is_final = spec.finals and all(
            True in list_values(graph, f, f.node.value, [(state, None)]) for f in spec.finals
        )
        if not is_final and (is_blocked or not has_threads):
            return VIOLATED
    return HOLDS


# ---------------------------------------------------------------- processes and enabled actions


def list_processes(node, names=None):
    """Return the thread numbers of the node's processes, or of those with one of the names."""
    routines = node.group.list_routines(ast.Process)
    return [t for one in routines if names is None or one.name in names for t in one.threads]


def list_labels(state, node):
    threads = filter(None, (state.of(node).threads[t] for t in range(len(node.group.threads))))
    return {label for stack, _ in threads for label in processes.list_labels(stack) if label}


def qualify_on(node, argument, context):
    name = scopes.spell(argument)
    return context.scope.qualify(name) | node.group.scope.qualify(name)


@expressions.NODE_METHODS("at")
def is_at(node, arguments, context):
    return bool(list_labels(context.get_state(), node) & qualify_on(node, arguments[0], context))


@expressions.NODE_METHODS("finished")
def has_finished(node, arguments, context):
    own = context.get_state().of(node)
    if not arguments:  # the threads of handlers must be idle too
        return own.status == "up" and not any(own.threads)
    threads = list_processes(node, qualify_on(node, arguments[0], context))
    return own.status == "up" and not any(own.threads[thread] for thread in threads)


def find_actions(target, context):
    """Return the (node, action) pairs that the argument of `enabled` names."""
    spec, path = context.scope.spec, []
    while True:
        if name := scopes.spell(target):
            names = context.scope.qualify(".".join([name, *path]))
            nodes = [context.node] if context.scope.role else spec.nodes
            owners = [(None, spec.actions), *((node, node.group.routines) for node in nodes)]
            found = [(n, a) for n, actions in owners for a in actions if a.name in names]
            if found and (
                path or context.resolve(target) is None or not isinstance(target, ast.Member)
            ):
                return found
        if path and not isinstance(context.resolve(target), scopes.Namespace):
            owner = evaluate(target, context)
            if not isinstance(owner, expressions.View):
                return [
                    (node, action)
                    for node in as_nodes(owner)
                    for action in node.group.routines
                    if action.name in node.group.scope.qualify(".".join(path))
                ]
        if not isinstance(target, ast.Member):
            raise Unsupported("`enabled` of something that is not an action")
        target, path = target.of, [target.name.text, *path]


@expressions.FUNCTIONS("enabled")
def is_enabled(arguments, context):
    (target,), state = arguments, context.get_state()
    target, wanted = (
        (target.function, target.arguments) if isinstance(target, ast.Call) else (target, ())
    )
    unattended = list(roles.list_unattended(context.scope.spec, state))
    for node, action in find_actions(target, context):
        if node and not (roles.can_take(state, node, action) or (node, action) in unattended):
            continue
        names = [name.text for binder in action.node.binders for name in binder.names]
        for run in roles.list_action_runs(processes.Run(context.scope.spec, state, node), action):
            is_own = run.kind != FAULT and run.events
            if is_own and expressions.fits(names, run.events[0].detail, wanted, context):
                return True
    return False
