"""Sending and receiving, quorums and networks (language.md, "Roles and messages")."""

from collections import defaultdict
from functools import cache
from itertools import product
from pathlib import PurePath

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import (
    datatypes,
    expressions,
    faults,
    histories,
    patterns,
    processes,
    roles,
    scopes,
    servers,
    waits,
)
from tests.reference.dispatch import STATEMENTS, Unsupported, walk
from tests.reference.expressions import evaluate
from tests.reference.processes import SENDER, Run
from tests.reference.state import FAULT, Event, Fairness, Letter
from tests.reference.values import as_node, as_nodes, make_bag, sort

MOST_NESTED_SENDS = 12

# ---------------------------------------------------------------- sending


@STATEMENTS(ast.Send)
def run_send(run, node, context):
    message, receiver = evaluate(node.message, context), as_node(evaluate(node.to, context))
    return sort_out_crashes(run, send(run, message, receiver))


@STATEMENTS(ast.Reply)
def run_reply(run, node, context):
    if SENDER not in context.locals:
        raise Unsupported("`reply` without a message")
    return sort_out_crashes(run, send(run, evaluate(node.message, context), context.locals[SENDER]))


@STATEMENTS(ast.Broadcast)
def run_broadcast(run, node, context):
    message, receivers = evaluate(node.message, context), as_nodes(evaluate(node.to, context))

    def send_unless_down(before, receiver):
        has_crashed = run.node in list_crashed(run, before)
        return [before] if has_crashed else send(before, message, receiver)

    def send_to_all(nodes):
        runs = [run.fork(has_contact=True)]
        for receiver in sort(nodes):
            runs = [after for before in runs for after in send_unless_down(before, receiver)]
        return runs

    if run.can_be_cut:
        partial = [s for s in expressions.list_subsets(receivers) if s and s != receivers]
        for cut in [cut for subset in partial for cut in send_to_all(subset) if not cut.is_held]:
            if run.node in list_crashed(run, cut):
                run.add_inner_crash(cut)
            else:
                run.add_cut(cut)
    return sort_out_crashes(run, send_to_all(receivers))


def list_crashed(before, after):
    """Return the nodes that have stopped between two moments of a step."""
    nodes = before.spec.nodes
    return [node for node in nodes if before.state.of(node).status != after.state.of(node).status]


def sort_out_crashes(before, runs):
    """Return the runs in which a node goes on after a statement that may have run synchronous handlers.

    Its crashes up to and during that statement count only if its step can end without a further crash.
    """
    undisturbed, disturbed, ended = [], [], []
    for run in runs:
        crashed = list_crashed(before, run)
        if not crashed:
            undisturbed.append(run)
        elif run.node not in crashed:
            disturbed.append(run.fork(cuts=(), inner_crashes=()))
        elif not run.is_held:
            ended.append(run)
    for run, crash in product(undisturbed, ended):
        run.add_inner_crash(crash)
    return undisturbed + disturbed


def send(run, message, receiver):
    if run.node is None:
        raise Unsupported("a message is sent outside a role")
    histories.record_send(run, receiver)
    form, state = message.form, run.state
    if "signed" in form.options and run.spec.keeps_signatures:
        state = run.state = state._replace(signatures=state.signatures | {(run.node, message)})
    letter = Letter(run.node, receiver, message, None if form.bound is None else 0)
    if form.network == "synchronous":
        return meet(run, letter)
    if not state.of(receiver).is_gone:
        run.state = state.set_network((*state.network, letter))
    return [run]


def meet(run, letter):
    """Run the receiver's code within the step that sends a synchronous message."""
    receiver = run.state.of(letter.receiver)
    if run.state.has_stopped_early(letter.receiver):
        return [run.fork(is_held=True)]
    if receiver.status != "up" or servers.is_cut(run, *letter[:2]):
        return [run]
    if receiver.is_paused:
        return []
    if len(run.callers) > MOST_NESTED_SENDS:
        raise Unsupported("synchronous handlers call each other without end")
    inner = Run(run.spec, run.state, letter.receiver)
    inner.callers, inner.is_initial = (*run.callers, run.node), run.is_initial
    inner.atomic_callers = run.atomic_callers + ((run.node,) if run.is_atomic else ())
    inner.has_contact = run.has_contact
    handled = list(handle(inner.fork(), letter))
    for thread, continuation in enumerate(receiver.threads):
        if continuation and not isinstance(continuation, processes.Running):
            listening = inner.fork(offer=letter, satisfies={Fairness(inner.node, thread)})
            handled += processes.resume(listening, thread)
    runs = []
    for step in roles.list_outcomes(handled):
        if step.state is None:
            raise RangeError("in the handler of a synchronous message")
        after = run.fork(state=step.state, later=run.later + step.parts)
        after.satisfies |= step.satisfies
        after.failures |= step.failures
        after.throws |= step.throws
        after.emits_fault |= step.emits_fault
        after.kind = FAULT if step.kind == FAULT else run.kind
        after.is_unfair |= receiver.is_slow or step.is_unfair
        runs.append(after)
    return runs + [run.fork(state=one.state, is_held=True) for one in handled if one.is_held]


# ---------------------------------------------------------------- arrivals


def list_arrivals(run, forms):
    """Yield (run, letter) for each message of the given types that the node can take now."""
    if run.offer:
        yield run.fork(offer=None), run.offer
        return
    network = run.state.network
    for position, letter in enumerate(network):
        if letter.receiver is not run.node or letter.message.form not in forms:
            continue
        is_behind = any(letter.shares_queue(other) for other in network[:position])
        if is_behind or letter in network[:position] or servers.is_cut(run, *letter[:2]):
            continue
        yield take(run.fork(state=run.state.splice(position), letter=letter), letter), letter
        if faults.is_duplicated_freely(run.spec, letter):
            yield make_faulty(run), letter
    for letter in faults.list_forgeries(run.spec, run.state, run.node, forms):
        yield make_faulty(run), letter


def make_faulty(run):
    """Taking a copy or a forgery is a fault, which a scenario does not call a `step`."""
    return run.fork(kind=FAULT, events=tuple(e for e in run.events if e.kind != "step"))


def take(run, letter):
    if run.thread is None:
        form = letter.message.form
        is_standard = "std" in PurePath(form.node.span.source.name).parts
        instance = form.scope.instance if is_standard else None
        run.oblige(Fairness(run.node, ("handlers", letter.sender, instance)))
    if "fair" in letter.message.form.options:
        run.oblige(Fairness(run.node, (letter.sender, letter.message), is_strong=True))
    return run


def find_form(arm, scope):
    return scope.find(arm.pattern.message)


# ---------------------------------------------------------------- patterns


def is_new_name(name, context):
    if name == "_":  # also where a parameter is called so
        return True
    is_case = isinstance(context.scope.find(name, context.role), datatypes.Form)
    return not (name[0].isupper() or is_case)


def find_sender_name(arm, context):
    """Return the name that `from` binds, or None."""
    name = arm.sender and arm.sender.name and arm.sender.name.text
    return name if name and is_new_name(name, context) else None


def list_allowed(arm, context):
    """Return the nodes that `from` allows, or None if it allows all."""
    sender, allowed = arm.sender, None
    if sender and sender.name and not find_sender_name(arm, context):
        allowed = as_nodes(evaluate(ast.Name(sender.name), context))
    if sender and sender.domain:
        domain = as_nodes(evaluate(sender.domain, context))
        allowed = domain if allowed is None else allowed & domain
    return allowed


def take_apart(pairs, context):
    return patterns.take_apart(pairs, lambda name: is_new_name(name, context), context)


def match(arm, sender, message, context):
    """Return the names that a pattern and its `from` bind, or None if the message does not match.

    The names are in the order of the first alternative, whichever one matches.
    """
    for arguments in patterns.list_alternatives(arm.pattern.arguments):
        if (bound := match_plain(arm, arguments, sender, message, context)) is not None:
            if arguments == arm.pattern.arguments:
                return bound
            names = (p.ident.text for p in walk(arm.pattern) if isinstance(p, ast.Name))
            return {name: bound[name] for name in names if name in bound} | bound
    return None


def match_plain(arm, arguments, sender, message, context):
    form = find_form(arm, context.scope)
    if message.form is not form:
        return None
    name = find_sender_name(arm, context)
    given = form.fields.name_arguments(arguments).items()
    pairs = [(argument, message[1 + form.fields.names.index(field)]) for field, argument in given]
    parts = take_apart(pairs, context)
    if parts is None:
        return None
    fields, compared = {}, []
    for argument, value in parts:
        text = argument.ident.text if isinstance(argument, ast.Name) else None
        if text and text != name and text not in fields and is_new_name(text, context):
            fields |= {} if text == "_" else {text: value}
        else:
            compared.append((argument, value))
    allowed = list_allowed(arm, context.bind(fields))
    if allowed is not None and sender not in allowed:
        return None
    bound = ({name: sender} if name else {}) | fields
    inner = context.bind(bound)
    is_equal = all(patterns.is_equal(argument, value, inner) for argument, value in compared)
    return bound | {SENDER: sender} if is_equal else None


def passes(guard, context, bound):
    return guard is None or evaluate(guard, context.bind(bound))


def note_receipt(run, letter):
    return run.note(Event("on", run.node, letter.message, letter.sender))


# ---------------------------------------------------------------- handlers


def handle(run, letter):
    """Yield the runs in which a handler or a quorum handler takes a message that has arrived."""
    note_receipt(run, letter).has_begun = True  # a crash from now on loses the message
    role, form = run.node.group, letter.message.form
    quorums = [one for one in role.list_routines(ast.QuorumHandler) if listens(one, form)]
    is_counted = "counted" in form.options
    try:
        if is_counted:
            counting = [after for quorum in quorums if (after := collect(run, quorum, letter))]
        else:
            for quorum in quorums:
                if after := collect(run.fork(), quorum, letter):
                    is_new = after.state != run.state  # a repeat completes nothing
                    is_complete = is_new and any(list_held_quorums(after, quorum, letter))
                    yield from fire_quorum(after, quorum, letter) if is_complete else [after]
    except RangeError:
        yield run.fork(has_failed=True)
        return
    accepted, is_busy = [], False
    for handler in role.list_routines(ast.Handler):
        context = run.make_context(handler.scope)
        try:
            bound = match(handler.node, letter.sender, letter.message, context)
            if bound is None:
                continue
            if passes(handler.node.when, context, bound):
                accepted += roles.start_routine(run.fork(), handler, bound)
                is_busy |= bool(handler.threads) and not roles.list_idle(run, handler)
            else:
                for mutant in faults.list_mutants(run, form.name):
                    yield from roles.start_routine(mutant, handler, bound)
        except RangeError:  # another handler may still take the message
            accepted.append(run.fork(has_failed=True))
    yield from accepted
    if is_counted and counting and not is_busy and all(one.kind != run.kind for one in accepted):
        yield run


def listens(routine, form):
    return find_form(routine.node, routine.scope) is form


def collect(run, quorum, letter):
    """Add a message to those of a quorum handler. Return the run, or None if it is not taken."""
    held = run.state.of(run.node).collected
    held = add_to_quorum(held, quorum, quorum.node, letter, run.make_context(quorum.scope))
    if held is None:
        return None
    run.state = run.state.change(run.node, collected=held)
    return run


# ---------------------------------------------------------------- quorums


def split_fields(arm, bound, context):
    """Return the bound fields in which a quorum must agree, with their names, and the other values."""
    used, skipped = list_used_names(arm), (find_sender_name(arm, context), SENDER)
    fields = [(name, value) for name, value in bound.items() if name not in skipped]
    agreed = tuple(field for field in fields if field[0] in used)
    return agreed, tuple(value for name, value in fields if name not in used)


@cache
def list_used_names(arm):
    return scopes.list_free_names((arm.when, arm.body))


def find_agreement(arm, sender, message, context):
    """Return the values for which a message counts, or None if it does not match."""
    bound = match(arm, sender, message, context)
    return None if bound is None else split_fields(arm, bound, context)[0]


def add_to_quorum(held, key, arm, letter, context):
    """Return the collected messages after an arrival, or None if the message stays in flight."""
    agreed = find_agreement(arm, letter.sender, letter.message, context)
    if agreed is None:
        return None
    own = {
        one: find_agreement(arm, *one[1:], context)
        for one in held
        if one[:2] == (key, letter.sender)
    }
    if agreed in own.values():
        form = letter.message.form
        return held if form.network != "unordered" or "counted" in form.options else None
    stale = {one for one, values in own.items() if values is None}
    return held - stale | {(key, letter.sender, letter.message)}


def count_needed(arm, context):
    """Return the number of senders that complete a quorum."""
    word = "all" if arm.count.is_all else scopes.spell(arm.count.number) or "quorum"
    if arm.count.number and (word != "majority" or context.scope.find(word)):
        return evaluate(arm.count.number, context)
    nodes = list_allowed(arm, context)
    senders = context.scope.spec.senders[find_form(arm, context.scope)]
    if nodes is None or word == "quorum":
        groups = {node.group for node in nodes} if nodes else senders
        if arm.sender and isinstance(arm.sender.domain, ast.OtherNodes):
            groups = {context.role}
        nodes = [node for group in groups for node in group.values]
    return len(nodes) if word == "all" else len(nodes) // 2 + 1


def list_quorums(held, key, arm, context, letter=None):
    """Yield (agreed values, names for the body) for each complete quorum whose guard is true.

    If a letter has just arrived, only a quorum for which it counts is meant.
    """
    groups = defaultdict(list)
    for owner, sender, message in held:
        bound = match(arm, sender, message, context) if owner == key else None
        if bound is not None:
            agreed, rest = split_fields(arm, bound, context)
            groups[agreed].append(sender if not rest else rest[0] if len(rest) == 1 else rest)
    needed = count_needed(arm, context)
    for agreed in list_agreements(arm, context) if needed <= 0 else ():
        groups.setdefault(agreed, [])
    for agreed, acks in groups.items():
        if letter and agreed != find_agreement(arm, letter.sender, letter.message, context):
            continue
        bound = dict(agreed) | ({arm.bound.text: make_bag(acks)} if arm.bound else {})
        if len(acks) >= needed and passes(arm.when, context, bound):
            yield agreed, bound


def list_agreements(arm, context):
    """Return the values in which the messages of an empty quorum agree: any at all."""
    fields, used = find_form(arm, context.scope).fields, list_used_names(arm) - {"_"}
    used = {name for name in used if is_new_name(name, context)}
    values = {}
    for field, argument in fields.name_arguments(arm.pattern.arguments).items():
        if not patterns.has_open_name(argument, used.__contains__, context):
            continue
        for whole in fields.types[fields.names.index(field)].values:
            for part, value in take_apart([(argument, whole)], context) or ():
                if scopes.spell(part) in used:
                    values.setdefault(scopes.spell(part), {})[value] = None
    return [tuple(zip(values, choice, strict=True)) for choice in product(*values.values())]


def list_held_quorums(run, quorum, letter):
    held, context = run.state.of(run.node).collected, run.make_context(quorum.scope)
    return list_quorums(held, quorum, quorum.node, context, letter)


def fire_quorum(run, quorum, letter=None):
    """Yield the runs of a quorum handler. It keeps the messages that count for other values."""
    held = run.state.of(run.node).collected
    context = run.make_context(quorum.scope)
    form = find_form(quorum.node, quorum.scope)
    for agreed, bound in list_held_quorums(run, quorum, letter):
        own = {one for one in held if one[0] is quorum}
        rest = held - {
            o for o in own if find_agreement(quorum.node, *o[1:], context) in (agreed, None)
        }
        after = run.fork(state=run.state.change(run.node, collected=rest))
        if letter is None:
            is_timely = form.bound is not None or form.network == "synchronous"
            after.is_urgent = is_timely and rest != held
            after.note(Event("quorum", run.node, form)).oblige(Fairness(run.node, (quorum, agreed)))
        yield from roles.start_routine(after, quorum, bound)


# ---------------------------------------------------------------- receive


@STATEMENTS(ast.Receive)
def run_receive(run, node, context, collected):
    """`collected` is empty, or holds the messages that the quorum arms have collected."""
    held, scope, runs = collected[0] if collected else frozenset(), context.scope, []

    code = scope.locate(node)
    left = waits.get_countdown(run, code)
    if left is None and (durations := waits.list_durations(run, code)):
        return waits.start_countdown(run, code, durations, context)

    def choose(run, arm, bound):
        if left is not None:
            run.pop()
        runs.append(run.act().push("arm", scope.locate(arm)).enter(arm.body, scope, bound))

    for number, arm in enumerate(node.arms):
        if isinstance(arm, ast.TimeoutArm):
            has_expired = not arm.after or (left or {}).get(number) == 0
            if not run.offer and has_expired and passes(arm.when, context, {}):
                choose(run.fork(is_punctual=run.is_punctual and bool(arm.after)), arm, {})
            continue
        for after, letter in list_arrivals(run, {find_form(arm, scope)}):
            note_receipt(after, letter)
            after.is_punctual &= bool(run.offer)  # a message has a delay of its own
            if after.can_be_cut:  # a crash loses the message
                after.add_cut(after)
            if isinstance(arm, ast.MessageArm):
                bound = match(arm, letter.sender, letter.message, context)
                if bound is not None and passes(arm.when, context, bound):
                    choose(after, arm, bound)
            elif (more := add_to_quorum(held, number, arm, letter, context)) is not None:
                quorums = list_quorums(more, number, arm, context, letter)
                complete = list(quorums) if more != held else []
                for _, bound in complete:
                    choose(after.fork(), arm, bound)
                if not complete:
                    runs.append(wait_for_more(after, scope.locate(node), more))
        if isinstance(arm, ast.Collect) and not run.offer:
            for _, bound in list_quorums(held, number, arm, context):
                choose(run.fork(), arm, bound)
    return runs


def wait_for_more(run, code, held):
    """Stay at a `receive`, and at its labels."""
    if not run.can_pause:
        raise Unsupported("a quorum inside `atomic`")
    return run.begin_wait().push("statement", code, (held,))


# ---------------------------------------------------------------- who sends what


def list_sent_forms(statement, body, role):
    """Return the message types that a `send`, `broadcast` or `reply` in a body may send."""
    scope = body.scope

    def list_forms(node, depth=0):
        found = scope.resolve(node.function if isinstance(node, ast.Call) else node, role)
        if isinstance(found, scopes.Message):
            return {found}
        if isinstance(node, ast.Conditional):
            return list_forms(node.yes) | list_forms(node.no)
        if isinstance(node, ast.MatchValue):
            return {form for arm in node.arms for form in list_forms(arm.value)}
        lets = [
            part.value
            for part in walk(body.node)
            if isinstance(part, ast.Let) and patterns.list_names(part.names) == [scopes.spell(node)]
        ]
        if lets and depth < 8:
            return {form for value in lets for form in list_forms(value, depth + 1)}
        return set(scope.spec.messages)

    return list_forms(statement.message)
