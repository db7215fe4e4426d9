"""Diagnoses violations of broadcast, commit, saga and replica guarantees."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.backends.python.machine import numbered
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.histories.naming import Breach
from dsmc.histories.observing.commitment import AtomicCommit, PerTransaction
from dsmc.histories.observing.delivery import Broadcast, PerKey
from dsmc.histories.observing.endings import unwrap_endings
from dsmc.histories.observing.replication import Converged, StrongConvergence
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated, Saga
from dsmc.histories.observing.uncommitted import UncommittedReads
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World
from dsmc.ir.history import BEGIN_SAGA
from dsmc.ir.names import SELF
from dsmc.ir.system import SAVED, Kind, Observer, Purpose, System
from dsmc.ir.types import Value
from dsmc.traces.explanation.waits import list_waits
from dsmc.traces.explanation.whereabouts import find_whereabouts
from dsmc.traces.explanation.why import decide
from dsmc.traces.record.causality import find_chain, list_hops
from dsmc.traces.record.changes import list_down
from dsmc.traces.record.code import write_statement
from dsmc.traces.record.components import is_failed_wait
from dsmc.traces.record.data import CITED, CULPRIT, AnyTrace, Diagnosis, Message, Tag, TraceData
from dsmc.traces.record.events import Entry, Story
from dsmc.traces.record.phrases import Phrase, Prose, StepRef, fill, join, quote
from dsmc.traces.wording.diagnosis.destinations import advise_on_destinations
from dsmc.traces.wording.diagnosis.observed import Observation, list_events, observe
from dsmc.traces.wording.untaken import list_refusals
from dsmc.traces.wording.waiting import explain_standstill

_COMMITS = (AtomicCommit, PerTransaction)
#: The observers that can name a wrong event, and those that can name a missing one.
_NAMING_EVENTS = (Broadcast, PerKey, *_COMMITS, AllOrCompensated, SagaOnce, StrongConvergence)
_NAMING_OMISSIONS = (Broadcast, *_COMMITS, AllOrCompensated, Converged, UncommittedReads)


def diagnose_events(
    trace: AnyTrace, observer: Observer, story: Story, entries: Sequence[Entry], *, is_at_rest: bool
) -> AnyTrace:
    """Return the trace with its anomaly: an event that is wrong, or one that never happens."""
    observation = observe(observer, story)
    entries = entries[: observation.events_seen]
    breach = _find_breach(observer, observation)
    if breach is None:
        return replace(trace, reasons=list_events(entries))
    culprit = None if observation.violating is None else entries[-1]
    pools = observer.history.map_workers()
    cited = [entry for entry in entries if _is_cited(entry, breach, pools.get(str(entry.node)))]
    tags = [_tag_entry(trace, entry, cited, culprit) for entry in entries]

    missed: list[Message] = []
    details = _list_advice(trace, observer, observation, entries)
    if breach.absent is not None:
        node, label = breach.absent
        workers = [worker for worker, pool in pools.items() if pool == node]
        if workers:
            node = culprit.node if culprit else _choose_survivor(trace, workers)
        lane = next((number for number, lane in enumerate(trace.lanes) if lane.name == node), None)
        tags.append(Tag(None, lane, label, CULPRIT))
        for entry in entries:
            if entry.method == "send" and entry.value in breach.awaited:
                missed += _find_carriers(trace, entry, None if workers else lane)
                whereabouts = find_whereabouts(trace, entry, None if workers else lane)
                trace = replace(trace, carriers=whereabouts.in_flight, buffers=whereabouts.buffers)
        details += [_describe_fate(trace, message) for message in missed]
        if observer.history.is_saga and culprit is None:
            if obstacle := describe_obstacle(trace, lane):
                breach = replace(breach, clause=Phrase(breach.clause, "; ", obstacle))
            details += explain_early_begin(trace, cited, entries)
        if is_at_rest and culprit is None:
            details += _explain_rest(trace, str(node))
    if culprit is None and not missed:
        missed = [message for message in trace.messages if message.fate == "lost"]

    events = list_events(entries)
    if observer.history.object == "saga" and observer.history.delegated:
        events = tuple(_describe_effect(trace, entry) for entry in entries)
        if culprit and culprit.method == "step":
            details += _find_timeout(trace, culprit)

    chain = []
    for entry in cited:
        if culprit or entry.method == "deliver":
            chain += _find_causes(trace, entry, entries)
    advice = advise_on_destinations(trace, breach, entries) if culprit and not pools else ""
    return replace(
        trace,
        reasons=(*events, Phrase(Prose(breach.sentence))),
        diagnosis=Diagnosis(breach.name, breach.sentence, tuple(details), breach.clause, advice),
        tags=tuple(tags),
        chain=tuple(message.number for message in chain),
        missed=tuple(message.number for message in missed),
    )


def _find_breach(observer: Observer, observation: Observation) -> Breach | None:
    """Ask an observer what is wrong with the violating event, or else what is lacking at the end."""
    checker, memory = unwrap_endings(numbered(observer).remembers, observation.memory)
    violating = observation.violating
    if violating is None:
        return checker.find_omission(memory) if isinstance(checker, _NAMING_OMISSIONS) else None
    return checker.find_breach(memory, violating) if isinstance(checker, _NAMING_EVENTS) else None


def _list_advice(
    trace: TraceData, observer: Observer, observation: Observation, entries: Sequence[Entry]
) -> list[str]:
    """Return a sentence on how to record the events, if the violation may come from that alone."""
    checker = numbered(observer).remembers
    if observation.violating is not None and isinstance(checker, AtomicCommit):
        is_repeated = len({(entry.node, entry.method) for entry in entries}) < len(entries)
        name = observer.history.name
        advice = (
            f"`{name}` holds one transaction. If these events belong to several, give each its id, as in"
            f" `{name}[t].vote(yes)`."
        )
        return [advice] if is_repeated else []
    if observation.violating is None or not isinstance(checker, AllOrCompensated):
        return []
    if observation.violating.method == "end" and any(
        is_failed_wait(trace, step) for step in trace.steps
    ):
        return []  # a saga that ends after a timeout has not left out steps on purpose
    culprit = entries[-1]
    is_own = trace.steps[culprit.step].lane == culprit.lane
    advice = checker.advise(observation.memory, observation.violating, is_own=is_own)
    return [advice] if advice else []


def _choose_survivor(trace: TraceData, workers: Sequence[str]) -> str:
    """Return the worker at which to show what its pool omits: if possible, one that never crashed."""
    crashed = {trace.lanes[lane].name for step in trace.steps for lane in step.crashed}
    return next((worker for worker in workers if worker not in crashed), workers[0])


def _tag_entry(
    trace: TraceData, entry: Entry, cited: Sequence[Entry], culprit: Entry | None
) -> Tag:
    emphasis = CITED if entry in cited else ""
    if entry is culprit:
        emphasis = CULPRIT
    return Tag(entry.step, entry.find_lane(trace), entry.label, emphasis)


def _explain_rest(trace: TraceData, node: str) -> list[str]:
    """Return lines that say why a node does nothing more at the end of a run."""
    if trace.loop is not None:
        return []  # it is stuck, but not at rest
    assert trace.execution is not None
    system = trace.execution.system
    world = make_world(system, trace.states[-1])
    refusals = list_refusals(system, world, trace.messages, trace.lanes)
    reasons = [*refusals, *explain_standstill(system, world, node)]
    lines = [Phrase("  ", reason) for reason in reasons]
    return ["No further step has to run:", *lines] if lines else []


def _describe_effect(trace: TraceData, entry: Entry) -> str:
    """An event of a saga, with the service that records it."""
    lane = trace.steps[entry.step].lane
    actor = str(entry.node) if lane is None else trace.lanes[lane].name
    if actor == str(entry.node) and not entry.thread:
        return fill("{} {}", actor, entry.phrase)
    return fill("{} {}", actor, entry.describe_in(Saga(entry.node, entry.thread).name))


def _find_timeout(trace: TraceData, late: Entry) -> tuple[str, ...]:
    """Return a sentence on the timeout by which the orchestrator gave up on a late step, if any.

    A timeout that sends the request for that step, or repeats it, does not give up.
    """
    requests = [trace.message(number) for number in trace.steps[late.step].received]
    texts = {request.text for request in requests}
    first_sent = min((request.sent for request in requests), default=late.step)
    for step in trace.steps[first_sent : late.step]:
        sends_request = any(trace.message(number).text in texts for number in step.sent)
        if step.lane == late.lane and step.sort == "timeout" and not sends_request:
            return (fill("{} had timed out in {}.", str(late.node), StepRef(step.number)),)
    return ()


def _is_cited(entry: Entry, breach: Breach, pool: str | None = None) -> bool:
    value = None if entry.method == "end" else entry.value
    return any((node, entry.method, value) in breach.cited for node in (None, entry.node, pool))


def _find_causes(trace: TraceData, entry: Entry, entries: Sequence[Entry]) -> list[Message]:
    """The path of a delivered message from its sender; for other events, the message received."""
    if entry.method != "deliver" or entry.lane is None:
        received = map(trace.message, trace.steps[entry.step].received)
        return [m for m in received if m.receiver == entry.lane and entry.method != "send"]
    sends = (e for e in entries if e.method == "send" and e.value == entry.value)
    starts = [(e.step, e.lane) for e in sends if e.lane is not None]
    return find_chain(trace, starts[0], (entry.step, entry.lane)) if starts else []


def find_inversion(trace: TraceData, entries: Sequence[Entry]) -> Iterator[Message]:
    """Yield the messages that show how a delivery in the last step violates causal order, if it does.

    Its sender had delivered some broadcasts that its receiver has not. The path leads from those to it.
    """
    deliveries = [entry for entry in entries if entry.method == "deliver"]
    for last in deliveries:
        if last.step != trace.length:
            continue
        known = {entry.value for entry in deliveries if entry.node == last.node}
        for position, send in enumerate(entries):
            if send.method != "send" or send.value != last.value:
                continue
            at_sender = [entry for entry in entries[:position] if entry.node == send.node]
            skipped = [
                entry
                for entry in at_sender
                if entry.method == "deliver" and entry.value not in known
            ]
            if skipped:
                for delivery in (*skipped, last):
                    yield from _find_causes(trace, delivery, entries)


def _find_carriers(trace: TraceData, send: Entry, lane: int | None) -> list[Message]:
    """Return the messages that should have brought a broadcast to a node, if none of them has arrived.

    If none is addressed to the node, the result is those that stopped on the way.
    """
    if send.lane is None:
        return []
    stopped: list[Message] = []
    for hop in list_hops(trace, (send.step, send.lane)):
        if carriers := [message for message in hop if message.receiver == lane]:
            has_arrived = any(message.fate == "received" for message in carriers)
            return [] if has_arrived else carriers
        if not stopped:
            stopped = [message for message in hop if message.fate != "received"]
    return stopped


def _describe_fate(trace: TraceData, message: Message) -> str:
    """Return a sentence on what became of a message that has not arrived."""
    fate = "is still in flight"
    if message.ended is not None:
        fate = fill("was {} in {}", message.fate, StepRef(message.ended))
    sender = trace.lanes[message.source].name
    receiver = trace.lanes[message.receiver].name
    template = "The {} that {} sent to {} in {} {}."
    return fill(template, message.kind, sender, receiver, StepRef(message.sent), fate)


# ---------------------------------------------------------------- sagas
# Says what a saga that can never end is waiting for, and whether it was begun too early.
#
# A history does not know which code belongs to which saga. So these sentences are about the saga's
# orchestrator, as it is at the end of the run.

#: A headline names at most this many messages, steps or statements of one sort.
_MOST_NAMED = 3


def describe_obstacle(trace: TraceData, lane: int | None) -> str:
    """Return a clause such as "Shop sends `Charge` forever, and gets no `Answer`", or "" without a node."""
    if lane is None:
        return ""
    system = _get_system(trace)
    node = trace.lanes[lane].name
    last = make_world(system, trace.states[-1])
    if all(lane in list_down(system, state) for state in _list_final_states(trace)):
        return fill("{} is down", node)

    statements = _quote_some(_list_blocked_statements(system, last, node), " and ")
    deliveries = [] if statements else _list_awaited_deliveries(trace, lane)
    awaited = _quote_some([*_list_awaited(trace, lane), *deliveries], " or ")
    if repetition := _describe_repetition(trace, lane):
        missing = fill(", and gets no {}", awaited) if awaited else ""
        return fill("{} {} forever{}", node, repetition, missing)
    if awaited:
        return fill("{} waits for {}", node, awaited)
    if statements:
        return fill("{} waits at {}", node, statements)
    return fill("{} has no step left that changes anything", node)


def _describe_repetition(trace: TraceData, lane: int) -> str:
    """Return what a node does in the loop of a run, if anything. Its messages say the most."""
    if trace.loop is None:
        return ""
    steps = [step for step in trace.steps[trace.loop + 1 :] if step.lane == lane]
    messages = [trace.message(number) for step in steps for number in step.sent]
    if kinds := [message.kind for message in messages if message.sender == lane]:
        return fill("sends {}", _quote_some(kinds, " and "))
    titles = [step.plain_title for step in steps if not step.is_branch]
    return fill("repeats {}", _quote_some(titles, " and ")) if titles else ""


def _list_awaited(trace: TraceData, lane: int) -> list[str]:
    """Return the kinds of message that a node is ready to act on at the end, but no longer gets."""
    system = _get_system(trace)
    role = next(role for role in system.roles if role.name == trace.lanes[lane].role)
    worlds = [make_world(system, state) for state in _list_final_states(trace)]
    loop = () if trace.loop is None else trace.steps[trace.loop + 1 :]
    received = {
        trace.message(number).kind for step in loop if step.lane == lane for number in step.received
    }

    awaited = []
    for action in system.actions:
        origin = action.origin
        is_handler = origin.kind is Kind.HANDLER and origin.role == role.name
        if not (is_handler and origin.receives) or origin.receives in received:
            continue
        code = (s.If(action.guard, action.body, ()),)
        if any(_may_act(code, system, world, lane - role.first) for world in worlds):
            awaited.append(origin.receives)
    return awaited


def _list_awaited_deliveries(trace: TraceData, lane: int) -> list[str]:
    """Return the events of components that a node handles but no longer gets, such as `results.deliver`."""
    assert trace.execution is not None
    loop = () if trace.loop is None else trace.execution.steps[trace.loop :]
    handled = {step.action.origin.span for step in loop}
    awaited = []
    for action in trace.execution.system.actions:
        origin = action.origin
        if origin.role != trace.lanes[lane].role or origin.receives or origin.span in handled:
            continue
        if isinstance(pattern := find_expression(origin.span), ast.Pattern):
            awaited.append(pattern.message)
    return awaited


def _may_act(code: s.Block, system: System, world: World, node: int) -> bool:
    """Return whether a node's code may change more than the network, for some message."""
    for statement in code:
        if isinstance(statement, s.Assign) and statement.place.base.name not in system.channels:
            return True
        blocks = s.blocks_of(statement)
        if isinstance(statement, s.If):
            tests = x.conjuncts(statement.condition)
            if any(decide(test, world, {SELF: node}) is False for test in tests):
                blocks = [statement.orelse]
        if any(_may_act(block, system, world, node) for block in blocks):
            return True
    return False


def _list_blocked_statements(system: System, world: World, node: str) -> list[str]:
    waits = (wait for wait in list_waits(system, world) if wait.who.node == node)
    return [write_statement(attempt.action.origin) for wait in waits for attempt in wait.attempts]


def explain_early_begin(
    trace: TraceData, cited: Sequence[Entry], entries: Sequence[Entry]
) -> list[str]:
    """Return where to record a cited `begin`, if its node then crashed while nothing was saved yet."""
    ended = {(entry.node, entry.thread) for entry in entries if entry.method == "end"}
    begins = (entry for entry in cited if entry.method == BEGIN_SAGA)
    begin = next((entry for entry in begins if (entry.node, entry.thread) not in ended), None)
    if begin is None:
        return []
    lane = trace.steps[begin.step].lane
    crash = next((step for step in trace.steps[begin.step :] if lane in step.crashed), None)
    if lane is None or crash is None or begin.step == 0:
        return []

    # Any earlier write may be the one that saved the saga, even one by another node.
    variables = Purpose.DECLARED.select(_get_system(trace).variables).values()
    saved = [variable.name for variable in variables if variable.storage in SAVED]
    first, *later = trace.states[: crash.number + 1]
    if any(state[name] != first[name] for state in later for name in saved):
        return []

    template = (
        "{} crashed in {}, after `begin` but before it had saved anything."
        " Record `begin` in the `atomic` or the transaction that first saves the saga."
    )
    return [fill(template, trace.lanes[lane].name, StepRef(crash.number))]


def _list_final_states(trace: TraceData) -> Sequence[dict[str, Value]]:
    """Return the states of the loop, or else the last one."""
    return trace.states[-1 if trace.loop is None else trace.loop :]


def _get_system(trace: TraceData) -> System:
    assert trace.execution is not None
    return trace.execution.system


def _quote_some(texts: Iterable[str], conjunction: str) -> str:
    distinct = list(dict.fromkeys(texts))
    named: list[str] = [quote(text) for text in distinct[:_MOST_NAMED]]
    if len(distinct) > _MOST_NAMED:
        named.append("others")
    return join(conjunction, named)
