"""Faults of nodes, messages, links and statements (faults.md). Time is in `timing.py`."""

from dsmc.frontend.syntax import ast
from dsmc.ir import faults as table
from dsmc.ir.ops import RangeError
from tests.reference import (
    datatypes,
    disks,
    expressions,
    histories,
    processes,
    roles,
    scopes,
    servers,
    transactions,
)
from tests.reference.dispatch import FAULTS, STATEMENTS, Unsupported, list_children, walk
from tests.reference.expressions import UNSET, Context, evaluate
from tests.reference.state import (
    FAULT,
    WORK,
    Event,
    Fairness,
    Letter,
    NodeState,
    Step,
    make_fair_step,
    make_fault_step,
    put,
)
from tests.reference.values import as_node, as_nodes, list_elements

MODIFIERS = (
    "between steps",
    "with torn writes",
    "without torn writes",
    "together",
    "separately",
    "servers",
    "asymmetric",
    "heals",
    "forging",
    "replaying",
    "from start",
)


class Clause:
    """One line of a `faults` block."""

    def __init__(self, node, scope, number):
        self.scope, self.number, self.when = scope, number, node.when
        self.limit = self.over = self.domain = self.groups = None
        words = []
        for part in node.parts:
            match part:
                case ast.Word(text):
                    words += [] if text == "," else [part]
                case ast.AtMost(limit):
                    self.limit = scope.compute(limit)
                case ast.Over(value):
                    self.over = scope.compute(value)
                case ast.Within(domain):
                    self.domain = list_elements(scope.compute(domain))
                case ast.Groups():
                    self.groups = list_groups(part, scope)
        self.kind = take_phrase(words, sorted(FAULTS, key=len, reverse=True))
        self.modifiers, self.targets = set(), []
        while words:
            if modifier := take_phrase(words, MODIFIERS):
                self.modifiers.add(modifier)
            else:
                self.targets.append(words.pop(0))
        stops = self.kind in ("crash", "restart", "outage", "cascade")
        self.tears = stops and "without torn writes" not in self.modifiers
        if self.kind is None:
            raise Unsupported("an unknown fault")
        self.names = {name for word in self.targets for name in scope.qualify(word.text)}
        takes_nodes = table.FAULTS[self.kind].takes is table.Takes.ROLE and self.targets
        self.nodes = self.list_nodes() if takes_nodes else scope.spec.nodes

    def list_nodes(self):
        found = []
        for word in self.targets:
            nodes = self.scope.find(word.text).values
            found += [nodes[word.node.value - 1]] if word.node else nodes
        return found

    def list_struck(self, role):
        """Return the nodes that an outage stops if it strikes this role."""
        return [node for node in self.nodes if node.group is role or "together" in self.modifiers]

    def covers(self, letter):
        return not self.targets or letter.message.form.name in self.names

    def holds(self, state, node=None, letter=None):
        """Evaluate the condition of the fault, for the node or message that it strikes."""
        if self.when is None:
            return True
        scope, bound = self.scope, {}
        if node:
            scope = scopes.Scope(scope.spec, scope, names=node.group.scope.names)
        if letter:
            bound = {"from": letter.sender, "to": letter.receiver}
            if self.targets:
                bound |= zip(letter.message.form.fields.names, letter.message[1:], strict=True)
        return evaluate(self.when, Context(scope, state, node, bound))

    def reads_volatile(self, node):
        names = scopes.list_names(self.when)
        names |= {part.name.text for part in walk(self.when) if isinstance(part, ast.Member)}
        return any(v.name in names and is_volatile(v) for v in node.group.variables)

    def holds_for_faulty(self, state, node):
        """The same for `slow` and `omit`, which also strike a node that is down."""
        is_unknown = state.of(node).status != "up" and self.reads_volatile(node)
        return not is_unknown and self.holds(state, node)

    def spend(self, state):
        """Return the state with one more fault counted, or None if the budget is used up."""
        if self.limit is None:
            return state
        spent = state.spent[self.number]
        if spent >= self.limit:
            return None
        return state._replace(spent=put(state.spent, self.number, spent + 1))

    def strike(self, state, node=None, letter=None):
        """Return the state with the fault counted if it can occur now, or else None."""
        after = self.spend(state)
        return after if after and self.holds(state, node, letter) else None


def take_phrase(words, phrases):
    """Remove the first of the phrases with which the words begin, and return it."""
    for phrase in phrases:
        length = len(phrase.split())
        if [word.text for word in words[:length]] == phrase.split():
            del words[:length]
            return phrase
    return None


def list_groups(groups, scope):
    def find_nodes(item):
        value = as_node(scope.compute(item))
        return [scope.spec.nodes[value - 1]] if isinstance(value, int) else as_nodes(value)

    return [{node for item in group.items for node in find_nodes(item)} for group in groups.items]


def prepare(spec):
    lines = [(line, block.scope) for block in spec.fault_blocks for line in block.node.clauses]
    spec.clauses = [Clause(line, scope, number) for number, (line, scope) in enumerate(lines)]
    spec.interruptible = {
        node
        for clause in list_clauses(spec, "crash", "restart", "outage")
        if "between steps" not in clause.modifiers
        for node in clause.nodes
    }
    for clause in spec.clauses:
        for node in clause.nodes if clause.tears else ():
            for variable in node.group.variables:
                variable.may_tear = True
    for clause in list_clauses(spec, "misconfigure"):
        spec.misconfigured |= {clause.scope.find(word.text) for word in clause.targets}
    is_replayed = any("replaying" in clause.modifiers for clause in spec.clauses)
    spec.keeps_signatures = is_replayed or any("signed" in scopes.list_names(f) for f in spec.files)


def list_clauses(spec, *kinds):
    return [clause for clause in spec.clauses if clause.kind in kinds]


def list_steps(spec, state):
    """Yield the faults that are steps of their own, and the recoveries from faults."""
    for clause in spec.clauses:
        try:
            yield from FAULTS[clause.kind](clause, spec, state)
            yield from strike_components(clause, spec, state)
        except RangeError:
            yield Step(None, FAULT)
    for position, letter in enumerate(state.network):
        if "lossy" in letter.message.form.options:
            yield make_fault_step(state.splice(position), *describe("lose", letter))
    for node in spec.nodes:
        if state.of(node).status == "down" and not state.has_stopped_early(node):
            yield from roles.list_outcomes(recover(spec, state, node))
        if state.of(node).is_paused:
            resumed = state.change(node, is_paused=False)
            yield make_fair_step(resumed, Event("resume", node), Fairness(node, "resume"))
    if state.heals:
        healed = state._replace(cut=frozenset(), heals=False)
        yield make_fair_step(healed, Event("heal"), Fairness(None, "heal"))


def list_handlers(clause, spec):
    """Return the `shared on` of each instance that a line names, or of all if it has no target."""
    handlers = [one for one in spec.fault_handlers if one.node.fault.text == clause.kind]
    if clause.kind == "duplicate" and clause.limit is None:
        repeats = [one for one in spec.fault_handlers if one.node.fault.text == "repeat"]
        by_instance = {one.scope.instance: one for one in (*handlers, *repeats)}
        handlers = list(by_instance.values())
    if handlers and clause.targets:
        named = [clause.scope.find(word.text) for word in clause.targets]
        return [one for one in handlers if one.scope.instance in named]
    return handlers and ([] if scopes.list_names(clause.when) & {"from", "to"} else handlers)


def strike_components(clause, spec, state):
    for handler in list_handlers(clause, spec):
        if spent := clause.strike(state):
            run = processes.Run(spec, spent).fork(kind=FAULT)
            run.note(Event(clause.kind, None, handler.scope.instance))
            yield from make_steps(roles.begin(run, handler, None, {}))


@FAULTS("fail", "lose reply of", "mutate", "drift")
def list_no_steps(clause, spec, state):
    """These strike within other steps: see `decide_labels`, `list_mutants` and `timing.py`."""
    return ()


# ---------------------------------------------------------------- storage classes


def is_volatile(variable):
    return variable.storage not in ("stable", "buffered", "ghost")  # "var" or "volatile"


def lose_memory(state, node, tears):
    """Yield the states in which a node's variables are as a crash leaves them."""
    states = [state]
    for variable in node.group.variables:
        slot = variable.slots[node]
        if variable.storage == "buffered":
            disk = state.values[variable.durable_slots[node]]
            survivors = disks.list_survivors(disk, variable.type, tears)
            states = [
                disks.sync(s.store(slot, v), variable, node) for s in states for v in survivors
            ]
        elif is_volatile(variable):
            states = [one.store(slot, UNSET) for one in states]
    places = [(variable, node) for variable in node.group.variables if is_volatile(variable)]
    return [after for one in states for after in roles.initialise(one, places)]


# ---------------------------------------------------------------- crashes

_STATUS = {"crash": "crashed", "cascade": "crashed", "byzantine": "byzantine"}


def list_stop_events(node, kind):
    events = (Event("crash", node), Event(kind, node), Event("fault", node))
    return events[::2] if kind == "restart" else events  # a scenario's `restart` is the recovery


def stop(run, node, kind, has_hook=True, tears=False):
    """Return the runs in which a node goes down, as the last part of a step."""
    hooks = node.group.list_hooks("crash") if has_hook else []
    inner = processes.Run(run.spec, run.state, node).fork(atomic_callers=(node,))
    runs = []
    for hooked in roles.run_hooks(inner, hooks):
        events = list_stop_events(node, kind)
        after = run.fork(kind=FAULT, later=(*run.later, events), has_failed=hooked.has_failed)
        after.failures |= hooked.failures
        if hooked.has_failed:
            runs.append(after)
            continue
        state, old = histories.record_crash(run.spec, hooked.state, node), run.state.of(node)
        state = transactions.crash(state, node)
        new = NodeState(_STATUS.get(kind, "down"), old.has_started, (None,) * len(old.threads))
        new = new._replace(
            is_slow=old.is_slow, is_stabilised=old.is_stabilised, settings=old.settings
        )
        state = state._replace(nodes=put(state.nodes, node.position, new))
        if new.is_gone:
            state = state.set_network(one for one in state.network if one.receiver is not node)
        if kind == "byzantine":  # it can send them again at any time
            state = state.set_network(one for one in state.network if one.sender is not node)
        runs += [after.fork(state=one) for one in lose_memory(state, node, tears)]
    return runs


def make_steps(runs):
    for run in runs:
        step = run.make_step()
        yield step._replace(parts=tuple(filter(None, step.parts)))


@FAULTS("crash", "restart", "cascade")
def list_crashes(clause, spec, state):
    for node in clause.nodes:
        load = sum(letter.receiver is node for letter in state.network)
        if state.of(node).status == "up" and (clause.over is None or load > clause.over):
            yield from crash(clause, processes.Run(spec, state), node)


def crash(clause, run, node):
    if state := clause.strike(run.state, node):
        yield from make_steps(stop(run.fork(state=state), node, clause.kind, tears=clause.tears))


def interrupt(cut, is_exposed):
    """Yield the steps in which a crash ends a run at this point. No fairness counts them."""
    cut = cut.fork(satisfies=frozenset())
    for clause in list_clauses(cut.spec, "crash", "restart", "outage"):
        if cut.node not in clause.nodes or "between steps" in clause.modifiers:
            continue
        try:
            if clause.kind != "outage":
                yield from crash(clause, cut, cut.node)
            elif all(caller.group is not cut.node.group for caller in cut.atomic_callers):
                yield from interrupt_others(clause, cut, {cut.node, *cut.callers})
                yield from stop_early(clause, cut, is_exposed)
        except RangeError:
            yield Step(None, FAULT)


def list_early(clause, state, role):
    """Return the entries of `State.early` for the outage that strikes a role."""
    return state.early & {(clause, node) for node in clause.list_struck(role)}


def stop_early(clause, cut, is_exposed):
    """An outage may stop an interrupted node before the others."""
    state, node = cut.state, cut.node
    if not list_early(clause, state, node.group):
        can_begin = is_exposed and len(clause.list_struck(node.group)) > 1
        state = clause.strike(state, node) if can_begin else None
    if state:
        for one in {node, *cut.callers}.intersection(clause.list_struck(node.group)):
            state = state._replace(early=state.early | {(clause, one)})
            state = state.change(one, status="down", threads=(None,) * len(state.of(one).threads))
        later = (*cut.later, list_stop_events(node, "outage"))
        yield from make_steps([cut.fork(state=state, kind=FAULT, later=later)])


def end_outage(clause, spec, state, role):
    """Yield the steps in which all nodes crash, including the early ones. One of them must occur."""
    if early := list_early(clause, state, role):
        told = set()
        for _, node in early:
            state = state.change(node, status="up")
            told.update(list_stop_events(node, "outage"))
        run = processes.Run(spec, state._replace(early=state.early - early))
        fairness = frozenset([Fairness(None, (clause, clause.list_struck(role)[0]))])
        for step in stop_all(clause, run, role):
            parts = (tuple(event for event in part if event not in told) for part in step.parts)
            step = step._replace(parts=tuple(filter(None, parts)))
            yield step._replace(kind=WORK, enables=fairness, satisfies=fairness)


def interrupt_others(clause, cut, interrupted):
    """An outage may find further nodes in the middle of a step."""
    if clause.spend(cut.state) is None:
        return
    yield from cut_power(clause, cut, cut.node.group)
    for node in clause.list_struck(cut.node.group):
        if node not in interrupted:
            runs = roles.list_node_runs(cut.spec, cut.state, node)
            for other in {one.state: one for run in runs for one in run.cuts}.values():
                both = cut.fork(state=other.state, later=(*cut.later, other.events, *other.later))
                yield from interrupt_others(clause, both, interrupted | {node})


@FAULTS("outage")
def list_outages(clause, spec, state):
    for role in dict.fromkeys(node.group for node in clause.nodes):
        yield from cut_power(clause, processes.Run(spec, state), role)
        yield from end_outage(clause, spec, state, role)


def cut_power(clause, run, role):
    nodes = [n for n in clause.list_struck(role) if run.state.of(n).status == "up"]
    state = clause.spend(run.state)
    if state and any(clause.holds(run.state, node) for node in nodes):
        yield from stop_all(clause, run.fork(state=state), role)


def stop_all(clause, run, role):
    runs, known = [run], len(run.later)
    for node in clause.list_struck(role):
        if run.state.of(node).status == "up":
            runs = roles.extend(
                runs, lambda one, node=node: stop(one, node, "outage", tears=clause.tears)
            )
    for one in runs:
        one.later = (*one.later[:known], sum(one.later[known:], ()))
    yield from make_steps(runs)


def recover(spec, state, node):
    state = state.change(node, status="up")
    if spec.detector == "perfect":
        for other in spec.nodes:
            state = state.change(other, suspects=state.of(other).suspects - {node})
    run = processes.Run(spec, state, node)
    run.note(Event("restart", node)).oblige(Fairness(node, "restart"))
    runs = [run]
    for hook in node.group.list_hooks("restart"):
        runs = roles.extend(runs, lambda one, hook=hook: roles.run_restart_hook(one, hook))
    return roles.extend(runs, roles.start_processes)


# ---------------------------------------------------------------- other faults of nodes


def make_node_fault(state, kind, node):
    return make_fault_step(state, Event(kind, node), Event("fault", node))


@FAULTS("slow")
def list_slowdowns(clause, spec, state):
    for node in clause.nodes:
        own, after = state.of(node), clause.spend(state)
        if after and not own.is_slow and not own.is_gone and clause.holds_for_faulty(state, node):
            yield make_node_fault(after.change(node, is_slow=True), "slow", node)


@FAULTS("pause")
def list_pauses(clause, spec, state):
    for node in clause.nodes:
        if state.of(node).is_running and (after := clause.strike(state, node)):
            yield make_node_fault(after.change(node, is_paused=True), "pause", node)


@FAULTS("misconfigure")
def list_misconfigurations(clause, spec, state):
    for word in clause.targets:
        constant = clause.scope.find(word.text)
        for node in spec.nodes:
            settings = dict(state.of(node).settings)
            current = settings.pop(constant, constant.value)
            if after := clause.strike(state, node):
                for value in set(clause.domain) - {current}:
                    changed = settings | ({} if value == constant.value else {constant: value})
                    changed = after.change(node, settings=frozenset(changed.items()))
                    yield make_node_fault(changed, "misconfigure", node)


def list_mutants(run, name):
    """Yield the runs in which the action or handler of this name ignores its guard."""
    for clause in list_clauses(run.spec, "mutate"):
        is_named = name in clause.names or name in (word.text for word in clause.targets)
        if is_named and (state := clause.strike(run.state, run.node)):
            mutant = run.fork(state=state, kind=FAULT, satisfies=frozenset())
            yield mutant.note(Event("fault", run.node))


@FAULTS("omit send", "omit receive")
def list_omissions(clause, spec, state):
    for position, letter in enumerate(state.network):
        node = letter.sender if clause.kind == "omit send" else letter.receiver
        if node not in clause.nodes:
            continue
        after = state
        if clause.limit is not None and (clause, node) not in state.omitting:
            after = clause.spend(state._replace(omitting=state.omitting | {(clause, node)}))
        if after and clause.holds_for_faulty(state, node):
            events = (*describe("lose", letter), Event("fault", node))
            yield make_fault_step(after.splice(position), *events)


# ---------------------------------------------------------------- Byzantine nodes


@FAULTS("byzantine")
def list_betrayals(clause, spec, state):
    for node in () if "from start" in clause.modifiers else clause.nodes:
        if state.of(node).status == "up" and (after := clause.strike(state, node)):
            for has_hook in (True, False):
                yield from make_steps(stop(processes.Run(spec, after), node, "byzantine", has_hook))


def choose_traitors(run):
    """Return the runs in which any allowed nodes are Byzantine from the start."""
    states = [run.state]
    for clause in list_clauses(run.spec, "byzantine"):
        for node in clause.nodes if "from start" in clause.modifiers else ():
            if clause.holds(run.state, node):
                honest = [clause.spend(one) for one in states if one.of(node).status == "up"]
                states += [
                    histories.record_crash(run.spec, one.change(node, status="byzantine"), node)
                    for one in honest
                    if one
                ]
    return [run.fork(state=state) for state in states]


def list_forgeries(spec, state, receiver, forms):
    """Return the messages of these types that Byzantine nodes can make a node receive."""
    letters = set()
    for clause in list_clauses(spec, "byzantine"):
        for traitor in clause.nodes:
            if state.of(traitor).status != "byzantine" or (traitor, receiver) in state.cut:
                continue
            for form in forms:
                writers = spec.senders[form] or spec.roles
                is_forged = "forging" in clause.modifiers and "signed" not in form.options
                senders = spec.nodes if is_forged else [traitor]
                letters |= {(s, m) for s in senders if s.group in writers for m in form.values}
            if "replaying" in clause.modifiers:
                letters |= {(signer, m) for signer, m in state.signatures if m.form in forms}
    return [Letter(sender, receiver, message) for sender, message in letters]


@expressions.FUNCTIONS("signed")
def verify_signatures(arguments, context):
    message, nodes = (evaluate(argument, context) for argument in arguments)
    state = context.get_state()
    return all(
        (node, message) in state.signatures or state.of(node).status == "byzantine"
        for node in as_nodes(nodes)
    )


# ---------------------------------------------------------------- message faults


def describe(kind, letter):
    return Event(kind, letter.receiver, letter.message, letter.sender), Event(
        "fault", letter.receiver
    )


def strike_messages(kind):
    """Register a fault whose function yields the states after it has struck one message."""

    def register(change):
        @FAULTS(kind)
        def list_steps(clause, spec, state):
            for position, letter in enumerate(state.network):
                if clause.covers(letter) and (spent := clause.strike(state, letter=letter)):
                    for after in change(clause, spent, position, letter):
                        yield make_fault_step(after, *describe(kind, letter))

        return change

    return register


@strike_messages("lose")
def lose(clause, state, position, letter):
    yield state.splice(position)


@strike_messages("duplicate")
def duplicate(clause, state, position, letter):
    """Without a budget, the copy is made when it is received: see `is_duplicated_freely`.

    `SLOW_TIMEOUTS` notices that fault as soon as the message is in flight.
    """
    if clause.limit is not None:
        yield state.splice(position, letter, letter)
    elif clause.scope.spec.limits_timeouts and not state.has_had_fault:
        yield state


def is_duplicated_freely(spec, letter):
    clauses = list_clauses(spec, "duplicate")
    return any(clause.limit is None and clause.covers(letter) for clause in clauses)


@strike_messages("reorder")
def reorder(clause, state, position, letter):
    rest = [*state.network[:position], *state.network[position + 1 :]]
    if any(letter.shares_queue(earlier) for earlier in rest[:position]):
        yield state.set_network([letter, *rest])
        if clause.limit is not None and is_duplicated_freely(clause.scope.spec, letter):
            yield state.set_network([letter, *state.network])  # a copy overtakes


@strike_messages("delay")
def delay(clause, state, position, letter):
    if letter.age is not None:
        yield state.splice(position, letter._replace(age=None))


@strike_messages("corrupt")
def corrupt(clause, state, position, letter):
    form = letter.message.form
    if "signed" in form.options:
        yield state.splice(position)
        return
    for message in form.values:
        if message != letter.message:
            altered = letter._replace(message=message)
            yield state.splice(position, altered)
            if is_duplicated_freely(
                clause.scope.spec, letter
            ):  # it may strike any of several copies
                yield state.splice(position, altered, letter)
                yield state.splice(position, letter, altered)
                if letter.is_queued:
                    yield state.splice(position, letter, altered, letter)


# ---------------------------------------------------------------- partitions


def separate(groups, is_one_way=False):
    return frozenset(
        (a, b)
        for i, first in enumerate(groups)
        for j, second in enumerate(groups)
        if i < j or (i > j and not is_one_way)
        for a in first
        for b in second
        if a is not b
    )


@FAULTS("partition", "flap")
def list_partitions(clause, spec, state):
    after = clause.strike(state)
    if after is None or (clause.kind == "flap" and state.cut):
        return
    nodes = frozenset(spec.nodes)
    halves = [[half, nodes - half] for half in expressions.list_subsets(nodes)]
    if "servers" in clause.modifiers:
        halves = servers.list_splits(spec)
    heals = clause.kind == "flap" or "heals" in clause.modifiers
    for groups in [clause.groups] if clause.groups else halves:
        cut = separate(groups, "asymmetric" in clause.modifiers)
        if cut and (cut, heals) != (state.cut, state.heals):
            events = [Event("fault", receiver) for receiver in {receiver for _, receiver in cut}]
            partition = Event("partition", None, cut)
            yield make_fault_step(after._replace(cut=cut, heals=heals), partition, *events)


# ---------------------------------------------------------------- failing statements


def list_label_clauses(spec, label):
    return [one for one in list_clauses(spec, "fail", "lose reply of") if label in one.names]


def decide_labels(run):
    """If a labelled statement is about to start, return the runs with and without its faults."""
    for position, frame in enumerate(run.stack):
        if frame.kind == "label" and frame.data.fate is None:
            runs = [run.fork().set_mark(position, fate="runs")]
            for clause in list_label_clauses(run.spec, frame.data.name):
                if (state := clause.strike(run.state, run.node)) is None:
                    continue
                struck = run.fork(state=state, kind=FAULT, throws=True).note(
                    Event("fault", run.node)
                )
                if clause.kind != "fail":
                    runs.append(lose_reply(struck, position))
                elif not run.offer:
                    runs.append(throw_from(struck.act(), position))
            return runs
    return []


def lose_reply(run, position):
    """Doom a labelled statement. If it has several steps, this is one before them."""
    code = run.stack[position].code
    if run.can_pause and not run.offer and count_steps(code.node.statement, code.scope, run) > 1:
        run.has_acted = True
        for label in processes.list_labels(run.stack):
            run.note(Event("label", run.node, label))
    return run.set_mark(position, fate="loses reply")


def count_steps(node, scope, run):
    """Count the statements that a thread runs one by one, and the labels between them."""
    if isinstance(node, ast.Atomic | ast.OnCommit):
        return 1
    callee = isinstance(node, ast.Call) and scope.resolve(node.function, run.node.group)
    if isinstance(callee, scopes.Procedure) and callee.body:
        return 1 if callee.is_atomic else count_steps(callee.body.node, callee.body.scope, run)
    inner = sum(count_steps(child, scope, run) for child in list_children(node))
    if isinstance(node, ast.CallStatement):
        return max(inner, 1)
    return inner + (type(node) in STATEMENTS)


def throw_from(run, position, struck=None):
    """Throw from the labelled statement at a position of the stack, whatever it has started."""
    for frame in reversed(run.stack[position:]):
        if frame.kind == "call":
            run.locals = frame.data
    struck, run.stack = struck or run.stack[position].code, run.stack[:position]
    return transactions.throw(run, struck=struck)


def is_losing(frame):
    return frame.kind == "label" and frame.data.fate == "loses reply"


def lose_result(run):
    """A call has returned to the statement on top. Return the runs that keep and lose its result."""
    *outer, caller = run.stack
    is_last = len(caller.data) == len(processes.list_calls(caller.code, run.node))
    for position in reversed(range(len(outer))):
        frame = outer[position]
        is_joined = frame.kind == "atomic" and len(outer[position + 1].code.node.items) > 1
        if frame.kind == "call" or is_joined:
            break
        if is_losing(frame):
            call, _ = processes.list_calls(caller.code, run.node)[len(caller.data) - 1]
            alone = scopes.Code(ast.Call(call.function, ()), caller.code.scope)
            lost = throw_from(run.fork(), position, alone)
            is_direct = all(one.kind == "label" for one in outer[position:])
            is_final = is_last and is_direct and not has_inner_result(caller.code, run.node)
            return [lost] if is_final else [run, lost]
    return [run]


def has_inner_result(code, node):
    """Does a block of the statement call a procedure that returns a value?"""
    blocks = tuple(part for part in walk(code.node) if isinstance(part, ast.Block))
    calls = (part for part in walk(blocks) if isinstance(part, ast.Call))
    callees = (code.scope.resolve(call.function, node and node.group) for call in calls)
    return any(isinstance(p, scopes.Procedure) and p.result is not datatypes.ANY for p in callees)
