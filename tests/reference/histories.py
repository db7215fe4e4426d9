"""What a `history` records (guarantees.md). The record is part of the state, and no code reads it."""

import re
from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import availability, databases, datatypes, guarantees, joined, scopes
from tests.reference.dispatch import Table, Unsupported, walk
from tests.reference.expressions import Context, evaluate
from tests.reference.state import Event, put
from tests.reference.values import Individual, Map, Some, as_node, as_nodes, rank

#: The guarantees on operations that are decided without a log of them.
_WITHOUT_LOG = {"linearizable", "strict_linearizable", "available", "convergent"}


def prepare(spec):
    spec.recorders = {}
    for number, code in enumerate(spec.histories):
        kind = scopes.spell(code.node.type) or code.node.type.name
        is_custom = isinstance(code.scope.find(kind), scopes.Code)
        make = Events if kind in EVENTS and not is_custom else Operations
        spec.recorders[code] = make(code, number, kind)
    for code in spec.properties:
        if isinstance(code.node, ast.Guarantee | ast.NoAnomaly):
            subject = find_subject(code)
            if subject not in spec.recorders:
                spec.recorders[subject] = databases.Recorder(subject, len(spec.recorders))


def find_subject(code):
    """Return the history that a guarantee names, or the first table of its database."""
    named = code.scope.resolve(code.node.arguments[0])
    return named.group[0] if isinstance(named, scopes.Namespace) else named


def find_recorder(code):
    """Return the recorder of the history that a guarantee names."""
    return code.scope.spec.recorders[find_subject(code)]


def record_crash(spec, state, node):
    return state._replace(
        histories=tuple(one.crash(one.get(state), node) for one in spec.recorders.values())
    )


def end_step(spec, state):
    """Flip the bits by which `available` and `convergent` note what has happened in a step."""
    return state._replace(
        histories=tuple(one.end_step(one.get(state)) for one in spec.recorders.values())
    )


def record_fault(spec, step):
    """Tell the `commit` histories if a step has a fault other than a duplicate."""
    kinds = {event.kind for part in step.parts for event in part}
    if step.state is None or "duplicate" in kinds or kinds.isdisjoint(("fault", "lose")):
        return step
    records = [
        one.get(step.state)._replace(has_fault=True)
        if one.kind == "commit"
        else one.get(step.state)
        for one in spec.recorders.values()
    ]
    return step._replace(state=step.state._replace(histories=tuple(records)))


class Recorder:
    def __init__(self, code, number, kind):
        self.code, self.number, self.kind, self.spec = code, number, kind, code.scope.spec
        self.name = f"{code.scope.prefix}{code.node.name.text}"
        arguments = getattr(code.node.type, "arguments", ())
        self.types = [code.scope.make_argument(argument) for argument in arguments]
        self.given = [code.scope.compute(code.node.start.value)] if code.node.start else []
        #: Whether an event has carried an option, which makes `none` the initial value.
        self.has_options = False
        asked = [one for one in self.spec.properties if isinstance(one.node, ast.Guarantee)]
        self.guarantees = [c.node for c in asked if c.scope.resolve(c.node.arguments[0]) is code]
        #: The names and the variants of its guarantees.
        self.asked = {one.name for one in self.guarantees} | scopes.list_names(
            tuple(self.guarantees)
        )
        self.checks_availability = "available" in self.asked

    def get(self, state):
        return state.histories[self.number]

    def update(self, run, record):
        run.state = run.state._replace(histories=put(run.state.histories, self.number, record))

    def wrap(self, value):
        """Return a value of the last type argument, or an option of it, as an option."""
        type = self.types[-1]
        is_option = value is None or isinstance(value, Some)
        self.has_options |= is_option
        type = type if isinstance(type, datatypes.Option) else datatypes.Option(type)
        return type.fit(value if is_option else Some([value]))

    def find_initial(self, has_options):
        if self.given:
            return self.wrap(self.given[0])
        default = self.types[-1].make_default(Context(self.code.scope))
        return None if has_options or default is None else Some([default])


# ---------------------------------------------------------------- operations on objects


class Call(NamedTuple):
    name: str
    arguments: tuple


class Attempt(NamedTuple):
    """One way to linearize the operations so far."""

    has_options: bool
    value: Any
    #: (client, result) for each pending operation that has taken effect.
    done: frozenset = frozenset()
    #: The calls of unknown outcome that have not.
    loose: tuple = ()
    #: Whether such calls are dropped instead.
    is_strict: bool = False


class OperationRecord(NamedTuple):
    attempts: frozenset
    #: (client, call) pairs. A client is a (node, thread) pair.
    pending: frozenset = frozenset()
    #: (session, entries) pairs, where an entry is (call, how it ended, result).
    log: frozenset = frozenset()
    #: The nodes that have crashed, once for each crash.
    crashes: tuple = ()
    #: The clients that have ended an operation without a response since their last crash.
    denied: frozenset = frozenset()
    #: The clients that have begun an operation during another one since their last crash.
    overlapped: frozenset = frozenset()
    #: (node, receiver) for each node that a client has sent to.
    contacts: frozenset = frozenset()
    #: The last read of each key; a bit that flips in each step with an update, and one if reads differ.
    reads: Map = Map()
    updates: bool = False
    changes: bool = False
    #: The clients that have had a response and begun anew in an odd number of steps.
    odd: frozenset = frozenset()
    #: What has happened in the current step, in which each bit flips only once.
    has_updated: bool = False
    has_changed: bool = False
    answered: frozenset = frozenset()
    #: For `real_time`: (client, its crashes, call, `begin` or how it ended, result), in order.
    timeline: tuple = ()


#: The built-in objects: from a value and arguments to the possible (value, result) pairs.
OBJECTS = Table(
    {
        ("register", "write"): lambda old, new: [(new, None)],
        ("register", "read"): lambda old: [(old, old)],
        ("cas_register", "write"): lambda old, new: [(new, None)],
        ("cas_register", "read"): lambda old: [(old, old)],
        ("cas_register", "cas"): lambda old, seen, new: [
            (new, True) if old == seen else (old, False)
        ],
        ("kv", "put"): lambda old, key, new: [(old.put(key, new), None)],
        ("kv", "get"): lambda old, key: [(old, old.look_up(key))],
        ("counter", "add"): lambda old, amount: [(old + amount, None)],
        ("counter", "read"): lambda old: [(old, old)],
        ("queue", "enqueue"): lambda old, new: [((*old, new), None)],
        ("queue", "dequeue"): lambda old: [(old[1:], Some(old[:1]) if old else None)],
        ("set", "add"): lambda old, new: [(old | {new}, None)],
        ("set", "remove"): lambda old, gone: [(old - {gone}, None)],
        ("set", "contains"): lambda old, element: [(old, element in old)],
        ("set", "read"): lambda old: [(old, old)],
        ("lock", "acquire"): lambda is_held: [] if is_held else [(True, None)],
        ("lock", "release"): lambda is_held: [(False, None)] if is_held else [],
    }
)
_REGISTERS = ("register", "cas_register", "kv")


class Operations(Recorder):
    def __init__(self, code, number, kind):
        super().__init__(code, number, kind)
        self.custom = code.scope.find(kind)
        if self.custom:
            self.scope = self.custom.scope.bind_parameters(
                self.custom.node.type_parameters, self.types
            )
            members = {member.name.text: member for member in self.custom.node.members}
            self.operations = {n: m for n, m in members.items() if isinstance(m, ast.Operation)}
            (self.variable,) = (m for m in members.values() if isinstance(m, ast.Variable))
            self.state_type = self.scope.make_type(self.variable.type)
        self.keeps_log = any(one.name not in _WITHOUT_LOG for one in self.guarantees)
        attempts = {
            Attempt(has_options, self.make_object(has_options), is_strict=name != "linearizable")
            for name in self.asked & {"linearizable", "strict_linearizable"}
            for has_options in (False, True)
        }
        self.start = OperationRecord(frozenset(attempts))

    def make_object(self, has_options):
        if self.custom:
            start, context = self.variable.start, Context(self.scope)
            own = evaluate(start.value, context) if start else self.state_type.make_default(context)
            return self.state_type.fit(self.given[0] if self.given else own)
        if self.kind == "kv":
            return Map((key, self.find_initial(has_options)) for key in self.types[0].values)
        if self.kind in _REGISTERS:
            return self.find_initial(has_options)
        empty = {"counter": 0, "queue": (), "set": frozenset(), "lock": False}[self.kind]
        return type(empty)(self.given[0]) if self.given else empty

    def apply(self, value, call):
        """Return the (value, result) pairs to which a call may lead."""
        if not self.custom:
            return OBJECTS[self.kind, call.name](value, *call.arguments)
        operation = self.operations[call.name]
        bound = dict(zip((p.name.text for p in operation.parameters), call.arguments, strict=True))
        context = Context(self.scope, locals=bound | {self.variable.name.text: value})
        answer, outcomes = operation.answer, []
        for result in self.scope.make_type(answer.type).values if answer else [None]:
            inner = context.bind({answer.name.text: result} if answer else {})
            if operation.when is None or evaluate(operation.when, inner):
                outcomes.append((self.state_type.fit(evaluate(operation.after, inner)), result))
        return outcomes

    def make_call(self, name, arguments, context):
        if self.custom:
            fields = scopes.Fields(self.operations[name].parameters, self.scope)
            return Call(name, tuple(fields.evaluate(arguments, context)))
        values = [evaluate(a.value if is_named(a) else a, context) for a in arguments]
        keys = [self.types[0].fit(values.pop(0))] if self.kind == "kv" else []
        fit = self.wrap if self.kind in _REGISTERS else (self.types or [datatypes.ANY])[0].fit
        return Call(name, (*keys, *map(fit, values)))

    def make_result(self, name, value):
        if self.custom:
            type = self.scope.make_type(self.operations[name].answer.type)
            needs_some = isinstance(type, datatypes.Option) and not type.has_shape(value)
            return type.fit(Some([value]) if needs_some else value)
        if self.kind == "queue" and not datatypes.Option(self.types[0]).has_shape(value):
            return Some([value])
        return self.wrap(value) if self.kind in _REGISTERS and name != "cas" else value

    def list_attempts(self, record):
        """Return the attempts in which any further pending calls have taken effect."""
        found = list(record.attempts)
        seen = set(found)
        for attempt in found:
            after = [
                attempt._replace(value=value, done=attempt.done | {(client, result)})
                for client, call in record.pending
                if client not in dict(attempt.done)
                for value, result in self.apply(attempt.value, call)
            ]
            after += [
                attempt._replace(value=value, loose=attempt.loose[:i] + attempt.loose[i + 1 :])
                for i, call in enumerate(attempt.loose)
                for value, _ in self.apply(attempt.value, call)
            ]
            found += set(after) - seen
            seen.update(after)
        return found

    def extend_timeline(self, record, client, call, how, result=None):
        if "real_time" not in self.asked:
            return record
        event = (client, record.crashes.count(client[0]), call, how, result)
        return record._replace(timeline=(*record.timeline, event))

    def close(self, record, client, how, result=None):
        """End the pending operation of a client with `end`, `refused` or `unknown`."""
        call, attempts = dict(record.pending)[client], set()
        for attempt in self.list_attempts(record):
            done = dict(attempt.done)
            has_effect, actual = client in done, done.pop(client, None)
            attempt = attempt._replace(done=frozenset(done.items()))
            if how == "unknown" and not has_effect and not attempt.is_strict:
                attempts.add(
                    attempt._replace(loose=tuple(sorted((*attempt.loose, call), key=repr)))
                )
            elif how == "unknown" or (has_effect == (how == "end") and actual == result):
                attempts.add(attempt)
        record = record._replace(
            attempts=frozenset(attempts), pending=record.pending - {(client, call)}
        )
        record = self.extend_timeline(record, client, call, how, result)
        if self.keeps_log:
            record = record._replace(log=extend_log(record, client, (call, how, result)))
        if "available" in self.asked and how != "end":
            record = record._replace(denied=record.denied | {client})
        if "available" in self.asked:
            record = record._replace(answered=record.answered | {client})
        if "convergent" in self.asked and how == "end":
            record = self.follow_reads(record, call, result)
        return record

    def is_read(self, name):
        if not self.custom:
            return name in ("read", "get", "contains")
        after = self.operations[name].after
        return isinstance(after, ast.Name) and after.ident.text == self.variable.name.text

    def follow_reads(self, record, call, result):
        """A read of a set answers `contains` for every element."""
        if not self.is_read(call.name):
            return record._replace(has_updated=True)
        method = list(self.operations).index(call.name) if self.custom else 0
        answers = {(method, call.arguments): result}
        if not self.custom and (self.kind, call.name) == ("set", "read"):
            answers = {(method, (e,)): e in result for e in self.types[0].values}
        reads, differs = record.reads, False
        for key, answer in answers.items():
            differs |= dict(reads).get(key, answer) != answer
            reads = reads.put(key, answer)
        return record._replace(reads=reads, has_changed=record.has_changed or differs)

    def end_step(self, record):
        renewed = record.answered.intersection(dict(record.pending))
        return record._replace(
            updates=record.updates != record.has_updated,
            changes=record.changes != record.has_changed,
            odd=record.odd ^ renewed,
            has_updated=False,
            has_changed=False,
            answered=frozenset(),
        )

    def crash(self, record, node):
        for client, _ in sorted(record.pending, key=lambda pair: rank(pair[0])):
            if client[0] is node:
                record = self.close(record, client, "unknown")
        has_session = (node, record.crashes.count(node)) in {(c[0], n) for (c, n), _ in record.log}
        return record._replace(
            crashes=tuple(sorted((*record.crashes, *[node] * has_session), key=rank)),
            denied=frozenset(client for client in record.denied if client[0] is not node),
            overlapped=frozenset(client for client in record.overlapped if client[0] is not node),
        )


def is_named(argument):
    return isinstance(argument, ast.NamedArgument)


def extend_log(record, client, entry):
    """A restarted client is a new session."""
    log, session = dict(record.log), (client, record.crashes.count(client[0]))
    return frozenset((log | {session: (*log.get(session, ()), entry)}).items())


def record_operation(run, node, context):
    """Run `begin`, `end`, `refused` or `unknown`."""
    *path, name = (item.text for item in node.path.items)
    recorder = run.spec.recorders[context.scope.find(".".join(path), context.role)]
    record, client = recorder.get(run.state), (run.node, run.thread or 0)
    pending, context = dict(record.pending).get(client), context._replace(is_code=False)
    run.note(Event("operation", *client))
    if node.kind == "begin" and pending:
        guarantees.report_overlap(recorder, record)
        recorder.update(run, record._replace(overlapped=record.overlapped | {client}))
    elif node.kind == "begin":
        call = recorder.make_call(name, node.arguments, context)
        record = recorder.extend_timeline(record, client, call, "begin")
        recorder.update(run, record._replace(pending=record.pending | {(client, call)}))
    elif node.kind in ("end", "refused", "unknown") and pending and pending.name == name:
        result = node.result and recorder.make_result(name, evaluate(node.result, context))
        recorder.update(run, recorder.close(record, client, node.kind, result))
    else:
        guarantees.report_misuse(recorder, record, "no such operation is pending")


def record_send(run, receiver):
    for recorder in run.spec.recorders.values():
        if "sticky" in recorder.asked:
            record = recorder.get(run.state)
            recorder.update(run, record._replace(contacts=record.contacts | {(run.node, receiver)}))


# ---------------------------------------------------------------- single events

#: The events of each kind of history.
EVENTS = {
    "broadcast": ("send", "deliver"),
    "commit": ("vote", "decide"),
    "saga": ("begin", "step", "compensate", "cancel", "end"),
    "replicas": ("request", "apply", "show", "forget"),
    "transactions": (
        "begin",
        "read",
        "read_where",
        "write",
        "commit",
        "abort",
        "cancel",
        "refuse",
        "recover",
        "ready",
        "unknown",
    ),
}


class EventRecord(NamedTuple):
    #: (owner, events) pairs, where an event is (name, argument, …). The owner is a node or a saga.
    #: Transactions have one log, in which each event begins with its session.
    logs: frozenset = frozenset()
    crashed: frozenset = frozenset()
    #: Whether a message has been delivered before it was sent to the node.
    has_creation: bool = False
    #: (message, nodes) for each message that was sent with destinations.
    destinations: frozenset = frozenset()
    #: (node, message) for each delivery that preceded its `send`.
    early: frozenset = frozenset()
    #: (node, message) for each message that a node has sent to itself and not yet delivered.
    undelivered: frozenset = frozenset()
    has_fault: bool = False
    #: Whether a node has committed while the votes were not unanimous.
    has_early_commit: bool = False
    #: The sessions whose open transaction has an unknown outcome.
    unknown: frozenset = frozenset()
    #: For `available` of transactions and replicas; see `OperationRecord` for `contacts`.
    requests: Any = None
    contacts: frozenset = frozenset()
    #: (id, record) for each transaction of a commit history with ids.
    by_id: frozenset = frozenset()

    def add(self, owner, event):
        logs = dict(self.logs)
        logs[owner] = (*logs.get(owner, ()), event)
        return self._replace(logs=frozenset(logs.items()))


def split_event(call):
    """Return the history, index, name and arguments of `h[i].name(x)`, or None for another form."""
    callee, arguments = (
        (call.function, call.arguments) if isinstance(call, ast.Call) else (call, ())
    )
    if not isinstance(callee, ast.Member):
        return None
    history, index = (
        (callee.of.of, callee.of.key) if isinstance(callee.of, ast.Index) else (callee.of, None)
    )
    if callee.name.text == "deliver" and isinstance(index, ast.OwnNode):
        index = None  # it only says that the node is a receiver of its own
    return history, index, callee.name.text, arguments


class Events(Recorder):
    def __init__(self, code, number, kind):
        super().__init__(code, number, kind)
        self.has_requests = self.checks_availability and kind in ("transactions", "replicas")
        self.start = EventRecord(requests=availability.Requests() if self.has_requests else None)
        events = [
            (role, *event[1:])
            for role in self.spec.roles
            for routine in role.routines
            for part in routine.parts
            if isinstance(part, ast.CallStatement) and (event := split_event(part.call))
            if (scopes.spell(event[0]) or "").rpartition(".")[2] == code.node.name.text
        ]
        #: (role, event, whether it has an index) for each event in the code of a role.
        self.written = {(role, name, index is not None) for role, index, name, _ in events}
        #: The events in the actions outside the roles.
        self.top_level = {
            event[2]
            for action in self.spec.actions
            for part in walk(action.node)
            if isinstance(part, ast.CallStatement) and (event := split_event(part.call))
            if scopes.spell(event[0]) == code.node.name.text
        }
        stated = (one.node for one in self.spec.properties if isinstance(one.node, ast.Guarantee))
        self.counts_deliveries = any(one.name == "uniform_total_order" for one in stated)
        self.has_indices = any(has_index for _, _, has_index in self.written)
        self.has_indices |= kind == "transactions" and self.has_late_events()
        self.pools = {role for role, *event in self.written if event == ["deliver", True]}
        self.states_outcomes = any(name == "end" and arguments for *_, name, arguments in events)

    def has_late_events(self):
        """Return whether a store may record an event after its client has given up."""
        for role in self.spec.roles:
            for routine in role.routines:
                for part in joined.list_late_parts(routine, role):
                    event = isinstance(part, ast.CallStatement) and split_event(part.call)
                    if event and scopes.spell(event[0]) == self.code.node.name.text:
                        return True
        return False

    def list_peers(self, node):
        """Return the nodes that count as the same receiver as a node."""
        return node.group.values if node is not None and node.group in self.pools else [node]

    def list_nodes(self, event):
        """Return the nodes of the roles whose code contains an event. None is the top-level code."""
        roles = {role for role, name, _ in self.written if name == event}
        nodes = [node for node in self.spec.nodes if node.group in roles]
        return [*nodes, None] if event in self.top_level & {"deliver", "show"} else nodes

    def end_step(self, record):
        return record._replace(requests=record.requests and record.requests.end_step())

    def crash(self, record, node):
        undelivered = frozenset(pair for pair in record.undelivered if pair[0] is not node)
        record = record._replace(crashed=record.crashed | {node}, undelivered=undelivered)
        record = record._replace(requests=record.requests and record.requests.crash(node))
        if self.kind == "replicas" and dict(record.logs).get(node, [()])[-1] != ("crash",):
            return record.add(node, ("crash",))
        if self.kind == "transactions":
            name = "interrupt" if self.has_indices else "crash"
            for session in sorted(list_open_sessions(record), key=rank):
                if session[0] is node and map_last_events(record)[session] != name:
                    record = record.add(None, (session, name))
        return record

    def add_recovery(self, record, store, rows):
        rows = tuple((self.types[0].fit(key), self.wrap(value)) for key, value in rows)
        event = ((store, 0), "recover", rows)
        is_repeated = dict(record.logs).get(None, ())[-1:] == (event,)
        return record if is_repeated else record.add(None, event)

    def list_mirrors(self):
        """Return the stores that recover a whole map, which one of their handlers or processes assigns."""
        own = [code for code in self.spec.properties if isinstance(code.node, ast.Guarantee)]
        stated = {code.node.name for code in own if find_recorder(code) is self}
        if "durability" in stated and stated.isdisjoint(("atomicity", "acid")):
            return []
        if self.spec.constraints:
            return []
        stores = self.list_nodes("recover")
        return [store for store in stores if len(stores) > 1 and find_mirrored_rows(store.group)]

    def add_to_transaction(self, record, owner, name, values):
        if name == "ready":
            values = [frozenset(map(self.types[0].fit, keys)) for keys in values]
        elif values:
            values[:2] = self.types[0].fit(values[0]), self.wrap(values[1])
        last, is_open = map_last_events(record).get(owner), owner in list_open_sessions(record)

        if self.has_indices and last == "abort" and name not in ("begin", "commit"):
            return record.add(None, (owner, "late write", *values)) if name == "write" else record
        if self.has_indices and (last, name) == ("commit", "unknown"):
            return record
        if owner in record.unknown and name in ("begin", "commit", "abort"):
            record = record._replace(unknown=record.unknown - {owner})
            if name == "begin" and is_open:
                return record.add(None, (owner, "abandon")).add(None, (owner, name))
        if name in ("commit", "abort") and (decided := find_interrupted(record, owner)):
            return record.add(None, (decided, name))
        if (name == "begin") == is_open or (owner in record.unknown and not self.has_indices):
            return guarantees.report_misuse(self, record, "the event is out of turn")
        if name == "unknown":
            return record._replace(unknown=record.unknown | {owner})
        return record.add(None, (owner, name, *values))

    def add(self, run, index, name, values, to=None):
        record = self.get(run.state)
        if self.kind != "commit" or index is None:
            return self.extend(record, run, index, name, values, to)
        by_id = dict(record.by_id)
        by_id[index] = self.extend(by_id.get(index, EventRecord()), run, None, name, values)
        return record._replace(by_id=frozenset(by_id.items()))

    def extend(self, record, run, index, name, values, to=None):
        owner = (run.node, run.thread or 0)
        if name == "recover":
            return self.add_recovery(record, run.node, values[0])
        if index is not None:
            owner = (index, 0) if isinstance(index, Individual) else index
        if self.has_requests:
            record = record._replace(requests=availability.record_event(run, self, owner, name))
        if name == "request":
            return record
        if self.kind == "transactions":
            joined.check_session(run, self.number, owner)
            if name == "begin":
                joined.note_begin(run, self.number, owner)
            name = "abort" if name in ("cancel", "refuse") else name
            return self.add_to_transaction(record, owner, name, values)
        if self.kind == "broadcast" and len(self.types) == 2:
            values = [
                tuple(type.fit(value) for type, value in zip(self.types, values, strict=True))
            ]
        elif values and self.types and self.kind != "commit" and name != "end":
            values = [self.types[name == "show"].fit(values[0])]
        event = (name, *values)
        owner = owner if self.kind == "saga" and self.has_indices else run.node
        log = dict(record.logs).get(owner, ())
        if name == "begin" and any(earlier[0] in ("begin", "end") for earlier in log):
            return record
        if to is not None:
            to = frozenset(peer for node in to for peer in self.list_peers(node))
        if name == "send" and owner in (self.list_nodes("deliver") if to is None else to):
            record = record._replace(undelivered=record.undelivered | {(owner, *values)})
        if name == "deliver":
            deliveries = {(peer, *values) for peer in self.list_peers(owner)}
            record = record._replace(undelivered=record.undelivered - deliveries)
        is_sent = any(("send", *values) in other for _, other in record.logs)
        if name == "send" and is_sent:
            return guarantees.report_misuse(self, record, "the message has been sent before")
        if to is not None:
            record = record._replace(destinations=record.destinations | {(values[0], to)})
        if name == "deliver" and not (is_sent and guarantees.is_addressed(record, *values, owner)):
            record = record._replace(has_creation=True)
        if name == "deliver" and not is_sent:
            record = record._replace(early=record.early | deliveries)
        if event == ("decide", True) and not guarantees.is_unanimous(self, record):
            record = record._replace(has_early_commit=True)
        # A third repetition in a row tells no guarantee anything new, unless deliveries are counted.
        is_counted = name == "deliver" and self.counts_deliveries
        is_stale = not is_counted and (
            log[-2:] == (event, event) or (name in ("deliver", "vote") and log.count(event) > 1)
        )
        if is_stale:
            return record
        for peer in self.list_peers(owner) if name == "deliver" else ():
            if peer is not owner:
                record = record.add(peer, ("peer delivers", *values))
        return record.add(owner, event)


def find_mirrored_rows(role):
    """Return the scope and the argument of a `recover` whose rows a copy can still change."""
    recovered, assigned = {}, set()
    for routine in role.routines:
        receives = isinstance(routine.node, ast.Handler | ast.Process)
        for part in routine.parts:
            if isinstance(part, ast.Assign) and receives:
                assigned.add(re.match(r"\w*", part.span.text)[0])
            elif isinstance(part, ast.CallStatement) and (event := split_event(part.call)):
                _, _, name, arguments = event
                recovered |= {
                    scopes.spell(rows): (routine.scope, rows)
                    for rows in arguments
                    if name == "recover"
                }
    if len(recovered) > 1:
        return None
    return next((recovered[name] for name in recovered if name in assigned), None)


def map_last_events(record):
    log = dict(record.logs).get(None, ())
    return {session: name for session, name, *_ in log if name not in ("recover", "late write")}


def find_interrupted(record, session):
    """Return the session whose transaction a restarted node ends with an event of `session`, if any."""
    if session in list_open_sessions(record):
        return None
    crashed = [other for other, name in map_last_events(record).items() if name == "crash"]
    if session in crashed:
        return session
    of_node = [other for other in crashed if other[0] is session[0]]
    return of_node[0] if len(of_node) == 1 else None


def list_open_sessions(record):
    last = map_last_events(record)
    return {session for session, name in last.items() if name not in ("commit", "abort", "crash")}


def record(run, call, context):
    """Run a statement that is an event of a history. Return whether it is one."""
    history, index, name, arguments = split_event(call) or (None,) * 4
    found = history and context.resolve(history)
    recorder = run.spec.recorders.get(found) if isinstance(found, scopes.Code) else None
    if recorder is None:
        return False
    if name not in EVENTS.get(recorder.kind, ()):
        raise Unsupported(f"the event {name}")
    context = context._replace(is_code=False)
    values = [evaluate(one.value if is_named(one) else one, context) for one in arguments]
    index = as_node(evaluate(index, context)) if index and name != "deliver" else None
    to = None
    if name == "send" and is_named(arguments[-1]):
        nodes = values.pop()
        to = frozenset([nodes] if isinstance(nodes, Individual) else as_nodes(nodes))
    recorder.update(run, recorder.add(run, index, name, values, to))
    return True
