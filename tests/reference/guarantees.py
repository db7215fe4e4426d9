"""The built-in properties of histories (guarantees.md)."""

from functools import cache, partial
from itertools import combinations, product

from dsmc.frontend.syntax import ast
from dsmc.histories import check, model, objects
from dsmc.histories.budget import Budget
from dsmc.histories.isolation import levels
from dsmc.histories.isolation.reading import read_history
from dsmc.histories.verdict import Holds, Violated
from dsmc.ir.ops import RangeError
from tests.reference import availability, databases, histories, liveness, scopes
from tests.reference.dispatch import PROPERTIES, Table, Unsupported
from tests.reference.expressions import Context, evaluate
from tests.reference.liveness import always, eventually, make_test
from tests.reference.values import Some, export
from tests.support.definitions import outcomes, readiness, recovery
from tests.support.definitions.operations import OF_REGISTERS, Call, list_executions

#: For each kind of history and guarantee: a function from the recorder, a record and the variants
#: to True, False or None (unknown). Those of `AT_REST` also get the correct nodes.
ALWAYS, AT_REST = Table(), Table()


OF_EFFECTS = {"serializable_effects": "pl_3", "no_lost_effect": "no_lost_update"}
OF_RECOVERIES = (*recovery.DEFINITIONS, *OF_EFFECTS)
_GUARANTEE = ast.Guarantee | ast.NoAnomaly


def list_words(node):
    """Return the name of a guarantee and its variants."""
    word = f"no_{node.name}" if isinstance(node, ast.NoAnomaly) else node.name
    return [word, *map(scopes.spell, node.arguments[1:])]


def find_rows(code):
    """Return the second argument of `acid`, `atomicity` or `durability` of transactions, if there is one."""
    takes_rows = code.node.name in ("acid", *OF_RECOVERIES)
    if takes_rows and histories.find_recorder(code).kind == "transactions":
        return next(iter(code.node.arguments[1:]), None)
    return None


def list_stated(code):
    """Return the words of each guarantee that a declaration states."""
    if code.node.name != "acid":
        return [[code.node.name] if find_rows(code) else list_words(code.node)]
    if isinstance(histories.find_recorder(code), databases.Recorder):
        return [["serializable"]]
    return [["atomicity"], ["serializable"], ["durability"]]


@PROPERTIES(ast.Guarantee, ast.NoAnomaly)
def check_declaration(graph, code):
    verdicts = {}
    for word, *variants in list_stated(code):
        is_never_stuck = isinstance(code.node, ast.Guarantee) and code.node.is_never_stuck
        found = check_guarantee(
            graph, histories.find_recorder(code), word, variants, is_never_stuck
        )
        if word in OF_RECOVERIES and find_rows(code):
            found = add_rows_at_rest(graph, code, word, found)
        if word in recovery.DEFINITIONS and histories.find_recorder(code).kind == "transactions":
            found = add_stale_mirrors(graph, code, word, found)
        verdicts |= found
    return verdicts


def add_stale_mirrors(graph, code, word, verdicts):
    """Return the verdicts of a guarantee, given those that let a mirror lag forever."""
    recorder = histories.find_recorder(code)
    mirrors = recorder.list_mirrors()
    if not mirrors:
        return verdicts
    initial = recorder.find_initial(recorder.has_options)

    def is_stale(state, mirror):
        scope, written = histories.find_mirrored_rows(mirror.group)
        rows = evaluate(written, Context(scope, state, mirror))
        record = recorder.add_recovery(recorder.get(state), None, rows)
        return outcomes.is_stale(dict(record.logs)[None], initial, mirrors, mirror)

    def judge(state):
        if any(is_stale(state, mirror) for mirror in mirrors):
            log = dict(recorder.get(state).logs)[None]
            if not outcomes.holds(word, log, initial, has_shards=True):
                return False
        return check_transactions(recorder, recorder.get(state), word)

    if False in graph.judge_at_rest(judge, is_never_stuck=True):
        return dict.fromkeys(verdicts, "violated")
    return verdicts


def add_rows_at_rest(graph, code, word, of_recoveries):
    """Return the verdicts of a guarantee with rows, given that on its `recover` events."""
    recorder = histories.find_recorder(code)
    ((name, verdict),) = of_recoveries.items()
    verdicts = {f"{name}_on_recovery": verdict} if recorder.list_nodes("recover") else {}

    def judge(state):
        rows = evaluate(find_rows(code), Context(code.scope)._replace(state=state))
        record = recorder.add_recovery(recorder.get(state), None, rows)
        return check_transactions(recorder, record, word)

    at_rest = graph.judge_at_rest(judge, is_never_stuck=code.node.is_never_stuck)
    return verdicts | {name: combine_verdicts(at_rest)}


def combine_verdicts(answers):
    return "violated" if False in answers else "unknown" if None in answers else "holds"


def check_guarantee(graph, recorder, word, variants, is_never_stuck=False):
    name = "_".join([word, *variants])
    guarantees = [c for c in graph.spec.properties if isinstance(c.node, _GUARANTEE)]
    if sum([word, *variants] in list_stated(code) for code in guarantees) > 1:
        name += f"_{recorder.name}"
    is_object = isinstance(recorder, histories.Operations)
    if word == "available" and not is_object and recorder.has_requests:
        negated = availability.negate(recorder, variants, graph.states)
        return {name: liveness.check_each(graph, negated)}
    if is_liveness(recorder, word):
        negate = negate_available if word == "available" else negate_convergent
        negate = negate if is_object else negate_own_delivery
        return {name: liveness.check_each(graph, negate(recorder, variants))}
    key, parts = ("object" if is_object else recorder.kind, word), []
    decide = find_invariant(recorder, word, variants)
    if decide:
        records = {recorder.get(state) for state in graph.states}
        parts.append({decide(recorder, record, variants) for record in records})
    if key in AT_REST and (word != "atomic_commit" or "ac5" in variants):

        def judge(state):
            record = recorder.get(state)
            further = (variants,) if word == "convergent" else ()
            is_met = AT_REST[key](
                recorder, record, list_correct(recorder, state, variants), *further
            )
            # A violation of the invariant part lasts.
            return is_met and (decide(recorder, record, variants) if decide else True)

        parts.append(graph.judge_at_rest(judge, is_never_stuck=is_never_stuck))
        if recorder.kind == "saga":
            parts[-1] |= judge_each_saga(graph, recorder, variants)
    verdicts = map(combine_verdicts, parts)
    return dict(zip([name, f"{name}_at_rest"], verdicts, strict=False))


def is_liveness(recorder, word):
    if isinstance(recorder, histories.Operations):
        return word in ("available", "convergent")
    return word == "available"


def find_invariant(recorder, word, variants):
    """Return the function that decides the invariant part of a guarantee, or None if it has none."""
    is_object = isinstance(recorder, histories.Operations)
    key = ("object" if is_object else recorder.kind, word)
    if is_object and key not in ALWAYS:
        return lambda recorder, record, _: check_operations(recorder, record, word, variants)
    if isinstance(recorder, databases.Recorder):
        return lambda recorder, log, _: databases.check_log(log, word.removeprefix("no_"))
    if recorder.kind == "transactions" and key not in AT_REST:
        return lambda recorder, record, _: check_transactions(recorder, record, word)
    is_termination = set(variants) - {"recovered"} == {"ac5"}
    return None if is_termination or (key in AT_REST and key not in ALWAYS) else ALWAYS[key]


def report_misuse(recorder, record, text):
    """Raise a range error, unless the run has violated every safety guarantee on the history."""
    for code in recorder.spec.properties:
        if isinstance(code.node, _GUARANTEE) and histories.find_recorder(code) is recorder:
            for word, *variants in list_stated(code):
                if is_liveness(recorder, word):
                    continue
                decide = find_invariant(recorder, word, variants)
                if decide is None or decide(recorder, record, variants) is not False:
                    raise RangeError(text)
    return record


def report_overlap(recorder, record):
    """Report a second `begin`. If the history has only liveness guarantees, `available` rejects it."""
    report_misuse(recorder, record, "an operation is already pending")
    words = [
        list_words(code.node)[0]
        for code in recorder.spec.properties
        if isinstance(code.node, _GUARANTEE) and histories.find_recorder(code) is recorder
    ]
    if "available" in words and all(is_liveness(recorder, word) for word in words):
        raise RangeError("an operation is already pending")


def list_correct(recorder, state, variants):
    is_forgiven = "recovered" in variants or recorder.kind == "replicas"
    crashed = frozenset() if is_forgiven else recorder.get(state).crashed
    is_up = {node for node in recorder.spec.nodes if state.of(node).status == "up"}
    return (is_up - crashed) | {None}  # the code outside the roles never crashes


def read_verdict(verdict):
    return True if isinstance(verdict, Holds) else False if isinstance(verdict, Violated) else None


# ---------------------------------------------------------------- consistency and availability


@ALWAYS(("object", "linearizable"))
def is_linearizable(recorder, record, variants, is_strict=False):
    attempts = [attempt for attempt in record.attempts if attempt.is_strict == is_strict]
    return any(attempt.has_options == recorder.has_options for attempt in attempts)


@ALWAYS(("object", "strict_linearizable"))
def is_strictly_linearizable(recorder, record, variants):
    return is_linearizable(recorder, record, variants, is_strict=True)


def list_sessions(record, variants):
    """Return the entries of each session. A pending operation has an unknown outcome."""
    for client, call in record.pending:
        record = record._replace(log=histories.extend_log(record, client, (call, "unknown", None)))
    sessions = {}
    for (client, life), entries in sorted(record.log, key=lambda item: item[0][1]):
        session = client if "recovered" in variants else (client, life)
        sessions.setdefault(session, []).extend(e for e in entries if e[1] != "refused")
    return list(map(tuple, sessions.values()))


@ALWAYS(("object", "sequential"))
def is_sequential(recorder, record, variants):
    @cache
    def can_finish(value, sessions):
        for number, entries in enumerate(sessions):
            if not entries:
                continue
            (call, how, result), others = entries[0], sessions[:number] + sessions[number + 1 :]
            for after, actual in recorder.apply(value, call):
                if (how != "end" or actual == result) and can_finish(after, (*others, entries[1:])):
                    return True
            is_holding_back = how == "unknown" and len(entries) > 1  # it may take effect later
            if is_holding_back and can_finish(value, (*others, entries[:1], entries[1:])):
                return True
        return all(how != "end" for entries in sessions for _, how, _ in entries)

    return can_finish(
        recorder.make_object(recorder.has_options), tuple(list_sessions(record, variants))
    )


def check_operations(recorder, record, word, variants):
    """Decide a causal model or a session guarantee with the checker for recorded histories."""
    is_register = recorder.kind in ("register", "cas_register", "kv")
    if not is_register and recorder.kind != "counter":
        raise Unsupported(f"{word} of a {recorder.kind}")
    if "real_time" in variants:
        return check_in_real_time(recorder, record, word, variants)
    operations = []
    for session, entries in enumerate(list_sessions(record, variants)):
        for position, (call, how, result) in enumerate(entries):
            arguments, key = [export(one) for one in call.arguments], None
            if recorder.kind == "kv":
                key = arguments.pop(0)
            name = {"put": "write", "get": "read"}.get(call.name, call.name)
            argument = tuple(arguments) if len(arguments) > 1 else next(iter(arguments), None)
            outcome = (model.PENDING, model.Status.INFO, 2 * position, None)
            if how == "end":
                outcome = (export(result), model.Status.OK, 2 * position, 2 * position + 1)
            operations.append(
                model.Operation(len(operations), session, key, name, argument, *outcome)
            )
    history = model.Operations(tuple(sorted(operations, key=lambda one: one.invoked)))
    if is_register:
        make = objects.cas_register if recorder.kind == "cas_register" else objects.register
        specification = make(export(recorder.find_initial(recorder.has_options)))
    else:
        specification = objects.counter(recorder.make_object(False))
    return read_verdict(check.alone(history, word, specification, Budget()).verdict)


def check_in_real_time(recorder, record, word, variants):
    """Decide a session guarantee with `real_time` by its definition."""
    calls, pending = [], {}
    for time, (client, life, call, how, result) in enumerate(record.timeline):
        if how == "begin":
            arguments = [export(argument) for argument in call.arguments]
            key = arguments.pop(0) if recorder.kind == "kv" else None
            method = {"put": "write", "get": "read"}.get(call.name, call.name)
            if method not in ("read", "write"):
                return None
            session = client if "recovered" in variants else (client, life)
            pending[client] = len(calls)
            calls.append(Call(session, key, method, next(iter(arguments), None), time))
        elif how != "unknown":
            number, status = pending[client], "ok" if how == "end" else "fail"
            calls[number] = calls[number]._replace(status=status, result=export(result), end=time)

    executions = list_executions(calls, export(recorder.find_initial(recorder.has_options)))
    return any(OF_REGISTERS[word](execution, is_timed=True) for execution in executions)


def is_entitled(recorder, state, node, variants, clients):
    """Must a node of one of the roles `clients` get a response in a state? Top-level code always must."""
    if node is None:
        return True
    nodes = recorder.spec.nodes
    if state.of(node).status != "up":
        return False
    reached = {
        other
        for other in nodes
        if state.of(other).status == "up" and not {(node, other), (other, node)} & state.cut
    }
    if "majority" in variants:
        servers = {n for n in nodes if n.group not in clients} or set(node.group.values)
        return 2 * len(reached & servers) > len(servers)
    contacts = recorder.get(state).contacts
    return all(other in reached for own, other in contacts if own is node) or not variants


def negate_available(recorder, variants):
    """Some client stays without a response for ever, although it is entitled to one."""
    spec = recorder.spec
    clients = {
        role
        for role in spec.roles
        for routine in role.routines
        if any(isinstance(part, ast.Event) and part.kind == "begin" for part in routine.parts)
    }

    def is_waiting(state, client, is_odd):
        record, node = recorder.get(state), client[0]
        is_same = client in dict(record.pending) and (client in record.odd) == is_odd
        is_unanswered = is_same or client in record.denied | record.overlapped
        return is_unanswered and is_entitled(recorder, state, node, variants, clients)

    threads = [
        (node, thread)
        for node in spec.nodes
        if node.group in clients
        for thread in range(max(1, len(node.group.threads)))
    ]
    return [
        eventually(always(make_test(partial(is_waiting, client=client, is_odd=bit), True)))
        for client in (*threads, (None, 0))  # the last is the code outside the roles
        for bit in (False, True)
    ]


def negate_convergent(recorder, variants):
    """Updates stop, and reads differ again and again."""

    def test(field, wanted):
        return make_test(lambda state: getattr(recorder.get(state), field), wanted)

    flips = [always(eventually(test("changes", wanted))) for wanted in (True, False)]
    return [("and", eventually(always(test("updates", bit))), *flips) for bit in (True, False)]


# ---------------------------------------------------------------- broadcast


def negate_own_delivery(recorder, variants):
    """Some node stays up, and never delivers all that it has sent to itself."""

    def is_waiting(state, node):
        undelivered = recorder.get(state).undelivered
        is_up = node is None or state.of(node).status == "up"  # None is the code outside the roles
        return is_up and any(own is node for own, _ in undelivered)

    return [
        eventually(always(make_test(lambda state, n=node: is_waiting(state, n), True)))
        for node in (*recorder.spec.nodes, None)
    ]


def list_events(record, name):
    """Map each owner of a log to the arguments of its events of one name, in order."""
    names = (name, "peer delivers") if name == "deliver" else (name,)
    return {owner: [e[1] for e in events if e[0] in names] for owner, events in record.logs}


def is_addressed(record, message, node):
    return node in dict(record.destinations).get(message, [node])


def split_by_key(record, variants):
    """Return the records on which an order must hold: one for each key, or the whole."""
    if "per_key" not in variants:
        return [record]
    keys = {message[0] for _, events in record.logs for _, message in events}
    return [
        record._replace(logs=[(n, [e for e in log if e[1][0] == key]) for n, log in record.logs])
        for key in keys
    ]


def close_transitively(pairs):
    while more := {(a, d) for a, b in pairs for c, d in pairs if b == c} - pairs:
        pairs = pairs | more
    return pairs


def keeps_order(record, kinds):
    """Is each message delivered after those with which its sender had events of these kinds?"""
    pairs = {
        (a, b)
        for _, events in record.logs
        for (kind, a), (name, b) in combinations(events, 2)
        if kind in kinds and name == "send"
    }
    return all(
        a in delivered[: delivered.index(b) + 1]
        for a, b in close_transitively(pairs)
        for node, delivered in list_events(record, "deliver").items()
        if b in delivered and (node, b) not in record.early and is_addressed(record, a, node)
    )


def has_total_order(record, variants):
    sequences = (dict.fromkeys(one) for one in list_events(record, "deliver").values())
    pairs = {pair for one in sequences for pair in combinations(one, 2)}
    pairs = close_transitively(pairs) if "global" in variants else pairs
    return all((b, a) not in pairs for a, b in pairs)


def has_prefix_order(record):
    for pair in combinations(list_events(record, "deliver").items(), 2):
        a, b = (
            [m for m in own if all(m in got or is_addressed(record, m, n) for n, got in pair)]
            for _, own in pair
        )
        if a[: len(b)] != b[: len(a)]:
            return False
    return True


@ALWAYS(("broadcast", "fifo_order"))
def is_fifo(recorder, record, variants):
    return all(keeps_order(one, ["send"]) for one in split_by_key(record, variants))


@ALWAYS(("broadcast", "causal_order"))
def is_causal(recorder, record, variants):
    return all(
        keeps_order(one, ["send", "deliver", "handle"]) for one in split_by_key(record, variants)
    )


@ALWAYS(("broadcast", "total_order"))
def is_totally_ordered(recorder, record, variants):
    return all(has_total_order(one, variants) for one in split_by_key(record, variants))


@ALWAYS(("broadcast", "uniform_total_order"))
def is_uniformly_ordered(recorder, record, variants):
    records = split_by_key(record, variants)
    return all(has_prefix_order(one) and has_total_order(one, variants) for one in records)


@ALWAYS(("broadcast", "no_duplication"))
def has_no_duplication(recorder, record, variants):
    return all(len(set(one)) == len(one) for one in list_events(record, "deliver").values())


@ALWAYS(("broadcast", "no_creation"))
def has_no_creation(recorder, record, variants):
    return not record.has_creation


@ALWAYS(("broadcast", "exactly_once"))
def is_at_most_once(*arguments):
    return has_no_duplication(*arguments) and has_no_creation(*arguments)


@AT_REST(("broadcast", "reliable"))
def is_reliable(recorder, record, correct, is_uniform=False):
    owed = {
        message
        for node, events in record.logs
        for name, message in events
        if (node in correct and name != "handle") or (is_uniform and name == "deliver")
    }
    delivered = list_events(record, "deliver")
    return all(
        message in delivered.get(node, ())
        for message in owed
        for node in dict(record.destinations).get(message, recorder.list_nodes("deliver"))
        if node in correct
    )


@AT_REST(("broadcast", "uniform"), ("broadcast", "exactly_once"))
def is_uniform(recorder, record, correct):
    return is_reliable(recorder, record, correct, is_uniform=True)


# ---------------------------------------------------------------- commit, replicas and sagas


def is_unanimous(recorder, record):
    votes = list_events(record, "vote")
    return all(set(votes.get(node, ())) == {True} for node in recorder.types[0].values)


def for_each_transaction(rule):
    """Apply a rule of one transaction to each of those that a history with ids has, with all failures."""

    def judge(recorder, record, more):
        if not (recorder.has_indices or record.by_id):
            return rule(recorder, record, more)
        failures = {"crashed": record.crashed, "has_fault": record.has_fault}
        return all(rule(recorder, own._replace(**failures), more) for _, own in record.by_id)

    return judge


@ALWAYS(("commit", "atomic_commit"))
@for_each_transaction
def is_atomic_commit(recorder, record, variants):
    votes, decisions = list_events(record, "vote"), list_events(record, "decide")
    made = set().union(*decisions.values())
    is_excused = record.crashed or record.has_fault or any(False in own for own in votes.values())
    rules = {
        "ac1": all(len({*a, *b}) < 2 for a, b in combinations(filter(None, decisions.values()), 2)),
        "ac2": not record.has_early_commit,
        "ac3": False not in made or not is_unanimous(recorder, record) or is_excused,
        "ac4": all(len(set(own)) < 2 for own in decisions.values()),
    }
    return all(rules[name] for name in [v for v in variants if v in rules] or rules)


@ALWAYS(("commit", "atomicity"))
def is_atomic_decision(recorder, record, variants):
    return is_atomic_commit(recorder, record, ("ac1", "ac2", "ac4"))


def has_decided(recorder, record, correct):
    decisions = list_events(record, "decide")
    return all(decisions.get(node) for node in recorder.types[0].values if node in correct)


AT_REST(("commit", "atomic_commit"))(for_each_transaction(has_decided))


@AT_REST(("commit", "no_blocking"))
@for_each_transaction
def is_unblocked(recorder, record, correct):
    votes = list_events(record, "vote")
    return has_decided(recorder, record, {node for node in correct if True in votes.get(node, ())})


@ALWAYS(("replicas", "strong_convergence"))
def converges_strongly(recorder, record, variants):
    shown = {}
    for _, events in record.logs:
        applied = frozenset()
        for name, *value in events:
            if name == "show" and shown.setdefault(applied, value) != value:
                return False
            applied = frozenset() if name == "forget" else applied | set(value * (name == "apply"))
    return True


@AT_REST(("replicas", "convergent"))
def converges(recorder, record, correct, variants=()):
    logs, values = dict(record.logs), set()
    for node in set(recorder.list_nodes("show")) & correct:
        marks = [event for event in logs.get(node, ()) if event[0] in ("show", "crash")]
        if marks and not ("recovered" in variants and marks[-1] == ("crash",)):
            values.update(marks[-1][1:])  # a restarted replica counts from its next `show`
        elif any(list_events(record, "apply").values()):
            values.add(("nothing yet", node if "recovered" in variants else None))
        else:
            values.add(recorder.types[1].make_default(Context(recorder.code.scope)))
    return len(values) < 2


def replay_saga(recorder, events, variants):
    """Return (is legal, steps in effect, has ended) for one saga."""
    active, compensated, has_ended, is_legal = [], set(), False, True
    for name, *step in events:
        if name == "begin":
            continue
        if name == "step":
            is_legal &= not has_ended and step[0] not in (*active, *compensated)
            active += step
        elif name == "end" and step:
            has_ended = True
            needed = step[1] if len(step) > 1 else recorder.types[0].values
            is_legal &= set(needed) <= set(active) if step[0] else not active
        elif name == "end":
            has_ended = True
            is_complete = set(active) == set(recorder.types[0].values)
            is_legal &= not active or (not compensated and is_complete)
        else:
            is_undoing = step[0] in active if recorder.states_outcomes else active
            is_legal &= not (has_ended and is_undoing)  # nothing is compensated after success
            compensated.update(step)
            if step[0] in active:
                is_legal &= "any_order" in variants or active[-1] == step[0]
                active.remove(step[0])
    return is_legal, active, has_ended


@ALWAYS(("saga", "all_or_compensated"))
def is_legal_saga(recorder, record, variants):
    return all(replay_saga(recorder, events, variants)[0] for _, events in record.logs)


@ALWAYS(("saga", "exactly_once"))
def has_single_effects(recorder, record, variants):
    for _, events in record.logs:
        for position, (name, *step) in enumerate(events):
            earlier = [other for other, *its in events[:position] if its == step and other != "end"]
            if name == "step" and "step" in earlier:
                return False
            if name == "compensate" and earlier[-1:] != ["step"]:
                return False
    return True


@AT_REST(("saga", "all_or_compensated"))
def is_settled_saga(recorder, record, correct):
    sagas = [replay_saga(recorder, events, ()) for _, events in record.logs]
    return all(not active or has_ended for _, active, has_ended in sagas)


def judge_each_saga(graph, recorder, variants):
    """Return for each saga whether work can always lead it to its end, once it has begun."""

    def is_over(owner, state):
        record = recorder.get(state)
        events = dict(record.logs).get(owner, ())
        _, active, has_ended = replay_saga(recorder, events, ())
        is_owed = active or ("begin",) in events
        return (has_ended or not is_owed) and is_legal_saga(recorder, record, variants)

    answers = set()
    for owner in {owner for state in graph.states for owner, _ in recorder.get(state).logs}:
        answers |= graph.judge_at_rest(partial(is_over, owner), is_never_stuck=True)
    return answers


# ---------------------------------------------------------------- transactions


def omit_recoveries(log):
    return tuple(
        event for event in log if event[1] not in ("recover", "interrupt", "abandon", "ready")
    )


def has_isolated_effects(log, initial, word):
    """At each recovery, commit each set of transactions that explains it, and check their isolation."""
    for time, (_, name, *values) in enumerate(log):
        if name != "recover":
            continue
        before = omit_recoveries(log[:time])
        past = recovery.Past(before, initial)
        # Each transaction gets a session of its own, so that any of them can still commit.
        apart = [
            (tx, *event[1:]) for tx, event in zip(outcomes.find_owners(before), before, strict=True)
        ]
        verdicts = []
        for chosen in past.list_explanations(dict(values[0])):
            if past.committed <= chosen:
                commits = [(tx, "commit") for tx in chosen - past.committed]
                verdicts.append(check_log((*apart, *commits), initial, OF_EFFECTS[word]))
        if verdicts and not any(verdicts):
            return False
    return True


def check_transactions(recorder, record, word):
    """Decide a level or an anomaly after every event, and the others at each recovery."""
    log, initial = dict(record.logs).get(None, ()), recorder.find_initial(recorder.has_options)
    if word in recovery.DEFINITIONS:
        has_shards = len(recorder.list_nodes("recover")) > 1
        if (
            word == "atomicity"
            and recorder.list_nodes("ready")
            and not readiness.holds(log, initial)
        ):
            return False
        log = outcomes.omit_lagging(log, initial, recorder.list_mirrors())
        return outcomes.holds(word, log, initial, has_shards=has_shards)
    log = tuple((session, name.removeprefix("late "), *values) for session, name, *values in log)
    if word in OF_EFFECTS:
        return has_isolated_effects(log, initial, word)
    log = omit_recoveries(log)
    ends = [end for end in range(1, len(log) + 1) if any(e[1] == "commit" for e in log[:end])]
    verdicts = {check_log(log[:end], initial, word) for end in ends}
    return False if False in verdicts else None if None in verdicts else True


@AT_REST(("transactions", "no_uncommitted_read"))
def reads_only_committed(recorder, record, correct):
    log = dict(record.logs).get(None, ())
    initial = recorder.find_initial(recorder.has_options)
    written = set()
    for time, (session, name, *values) in enumerate(log):
        later = (event[1] for event in log[time:] if event[0] == session)
        outcome = next((end for end in later if end in ("begin", "commit", "abort")), None)
        if outcome != "commit" or name not in ("write", "read", "read_where"):
            continue
        key, value = values[:2]
        if name == "write":
            written.add((key, value))
        elif value != initial and (key, value) not in written:
            return False
    return True


@cache
def check_log(log, initial, word):
    """A write is identified by its position. A read may have seen any earlier write of its value."""
    sources = {
        time: [None] * (event[3] == initial)
        + [t for t, other in enumerate(log[:time]) if other[1:] == ("write", *event[2:4])]
        or [-1]
        for time, event in enumerate(log)
        if event[1] in ("read", "read_where")
    }
    verdicts = set()
    for choice in product(*sources.values()):
        history = make_transactions(log, initial, dict(zip(sources, choice, strict=True)))
        verdicts.add(
            read_verdict(levels.named(read_history(history), word.removeprefix("no_"), None))
        )
        if True in verdicts:
            return True
    return None if None in verdicts else False


def make_transactions(log, initial, sources):
    statuses = {"commit": model.Status.OK, "abort": model.Status.FAIL}
    found, current, versions, crashes = [], {}, {}, {}
    for time, (session, name, *values) in enumerate(log):
        key = export(values[0]) if values else None
        if name == "begin":
            current[session] = [
                len(found),
                (export(session), crashes.get(session)),
                [],
                model.Status.INFO,
                time,
                None,
            ]
            found.append(current[session])
        elif name == "crash":
            crashes[session] = time
        elif name in statuses:
            current[session][3], current[session][5] = statuses[name], time
        elif name == "write":
            versions[key] = (*versions.get(key, ()), time)
            current[session][2].append(model.Write(key, time, time))
        elif name == "read":
            current[session][2].append(model.Read(key, sources[time], sources[time]))
        else:
            wanted = {v if v is None or isinstance(v, Some) else Some([v]) for v in values[2]}
            written = {t: e[3] for t, e in enumerate(log) if e[1:3] == ("write", values[0])}
            matching = {(key, t) for t, v in (written | {None: initial}).items() if v in wanted}
            seen = ((key, sources[time]),)
            seen, passed = (seen, ()) if values[1] in wanted else ((), seen)
            current[session][2].append(model.ReadWhere(time, seen, frozenset(matching), passed))
    transactions = (model.Transaction(i, s, tuple(a), *rest) for i, s, a, *rest in found)
    return model.Transactions(tuple(transactions), tuple(versions.items()))
