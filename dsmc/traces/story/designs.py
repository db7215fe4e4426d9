"""Rewrites a run through components as its designer would draw it. The brief level shows the result.

* An item of a queue or topic becomes a message from its publisher to its consumer. The queue has no lane.
* A transaction with which nothing interleaves keeps one call, `begin … commit`.
* The tables of one database share a lane.

Steps and messages keep their numbers. A call that is replaced becomes `unrelated`, so no picture draws it,
and the new messages come after all others.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from dsmc.base.frozen import cache_on_node, replace
from dsmc.ir.descriptions import Sense
from dsmc.traces.record.components import describe_operations, is_operation
from dsmc.traces.record.data import Change, Lane, Message, Step, TraceData
from dsmc.traces.record.findings import Overtaking
from dsmc.traces.record.items import RECEIPTS, Item, list_items, list_overtakings
from dsmc.traces.record.marks import list_marks
from dsmc.traces.record.phrases import Instance, Name, Phrase, fill, join
from dsmc.traces.record.threads import find_node
from dsmc.traces.record.transactions import Uninterrupted, find_uninterrupted
from dsmc.traces.selection.picture import find_marked
from dsmc.traces.wording.components import label_operations, write_plainly
from dsmc.traces.wording.values import abbreviate

#: The characters on the arrow of a call. A longer description also gets a label beside the lane.
_LONGEST_LABEL = 30


@cache_on_node
def condense(trace: TraceData) -> TraceData:
    """Return the trace of the design."""
    transactions = find_uninterrupted(trace)
    databases = _group_tables(trace)
    trace = _label_calls(trace, {table for tables in databases for table in tables})
    for transaction in transactions:
        trace = _fold_calls(trace, transaction)
    trace = trace.with_steps(_retitle(step) for step in trace.recorded if step.operations)
    for tables in databases:
        trace = _join_tables(trace, tables)

    items = list_items(trace)
    return _send_items(_remove_queues(trace, {item.queue for item in items}), items)


def _number_components(trace: TraceData) -> dict[str, int]:
    """Return the lane of each component that has one."""
    return {lane.name: number for number, lane in enumerate(trace.lanes) if not lane.role}


def _hide_calls(trace: TraceData, hidden: Collection[int]) -> TraceData:
    senders = {trace.message(number).sent for number in hidden}
    steps = []
    for step in map(trace.steps.__getitem__, senders):
        steps.append(replace(step, sent=tuple(n for n in step.sent if n not in hidden)))
    return replace(trace.with_steps(steps), unrelated=(*trace.unrelated, *hidden))


def _move_state(trace: TraceData, owners: Mapping[int, int | None]) -> TraceData:
    """Give the variables of some lanes to new owners. Their names then begin with that of the old lane."""

    def move(changes: Sequence[Change]) -> tuple[Change, ...]:
        moved = list(changes)
        for position, change in enumerate(changes):
            if change.owner is not None and change.owner in owners and change.place:
                name = f"{trace.lanes[change.owner].name}.{change.place.name}"
                place = change.place._replace(name=name)
                moved[position] = replace(change, name=Phrase(place), owner=owners[change.owner])
        return tuple(moved)

    steps = [
        replace(
            step,
            changes=move(step.changes),
            incidental=move(step.incidental),
            reads=move(step.reads),
            cited=move(step.cited),
        )
        for step in trace.recorded
    ]
    return replace(trace.with_steps(steps), relevant=move(trace.relevant))


# ---------------------------------------------------------------- calls and transactions


def _label_calls(trace: TraceData, tables: Collection[int]) -> TraceData:
    """Give the calls longer labels. Those of `tables`, which share a lane, name their table."""
    messages = list(trace.messages)
    for message in trace.messages:
        if not is_operation(trace, message):
            continue
        lane = message.sender if trace.lanes[message.receiver].role else message.receiver
        instance = trace.lanes[lane].name
        operations = trace.steps[message.sent].operations
        own = [op for op in operations if op.instance == instance and not op.is_bookkeeping]
        is_of_table = lane in tables and own[0].sense not in (
            Sense.BEGIN,
            Sense.COMMIT,
            Sense.ROLLBACK,
        )
        table = Instance(instance) if is_of_table else ""
        label = Phrase(table, label_operations(own, _LONGEST_LABEL - len(str(table))))
        messages[message.number] = replace(message, label=label)
    return replace(trace, messages=tuple(messages))


def _retitle(step: Step) -> Step:
    """Say in words whether the writes of a step have had an effect."""
    operations = tuple(replace(op, text=write_plainly(op)) for op in step.operations)
    is_titled_by_them = step.plain_title == describe_operations(step.operations)
    title = describe_operations(operations) if is_titled_by_them else step.title
    return replace(step, title=title, operations=operations)


def _fold_calls(trace: TraceData, transaction: Uninterrupted) -> TraceData:
    """Let the last call of a transaction stand for all, and silence the steps that this implies."""
    steps = [trace.steps[number] for number in transaction.steps]
    first = steps[0]
    database = first.operations[0].description.group
    tables = {
        op.instance for step in steps for op in step.operations if op.description.group == database
    }
    sent = (trace.message(number) for step in steps for number in step.sent)
    *earlier, kept = (
        m for m in sent if is_operation(trace, m) and trace.lanes[m.receiver].name in tables
    )

    label = fill("begin … {}", transaction.outcome)
    messages = list(trace.messages)
    messages[kept.number] = replace(kept, label=label)
    trace = replace(trace, messages=tuple(messages))

    silenced = []
    for step in steps:
        if step.operations and transaction.implies(step):
            operations = tuple(replace(op, is_bookkeeping=True) for op in step.operations)
            title = (
                Phrase(Instance(first.operations[0].instance), label)
                if step is first
                else step.title
            )
            silenced.append(replace(step, title=title, operations=operations))
    return _hide_calls(trace.with_steps(silenced), [message.number for message in earlier])


# ---------------------------------------------------------------- tables


def _group_tables(trace: TraceData) -> list[list[int]]:
    """Return the lanes of each database of which the run uses several tables."""
    lanes = _number_components(trace)
    tables: dict[str, set[int]] = defaultdict(set)
    for step in trace.recorded:
        for operation in step.operations:
            if operation.description.group and operation.instance in lanes:
                tables[operation.description.group].add(lanes[operation.instance])
    return [sorted(group) for group in tables.values() if len(group) > 1]


def _join_tables(trace: TraceData, tables: Sequence[int]) -> TraceData:
    """Move everything on the lanes of some tables to the first, which gets all their names."""
    shared = tables[0]
    trace = _move_state(trace, dict.fromkeys(tables, shared))
    trace = trace.with_steps(replace(s, lane=shared) for s in trace.recorded if s.lane in tables)

    def move(lane: int) -> int:
        return shared if lane in tables else lane

    messages = [
        replace(m, sender=move(m.sender), receiver=move(m.receiver)) for m in trace.messages
    ]
    lanes = list(trace.lanes)
    lanes[shared] = Lane(join(", ", [Name(trace.lanes[table].name) for table in tables]), role="")
    return replace(trace, lanes=tuple(lanes), messages=tuple(messages))


# ---------------------------------------------------------------- queues


def _remove_queues(trace: TraceData, queues: Collection[str]) -> TraceData:
    """Leave nothing on the lanes of some queues. Their other operations become labels of the nodes."""
    lanes = {lane for name, lane in _number_components(trace).items() if name in queues}
    if not lanes:
        return trace
    run = trace.execution
    assert run is not None
    calls = [m.number for m in trace.messages if m.sender in lanes or m.receiver in lanes]
    trace = _hide_calls(_move_state(trace, dict.fromkeys(lanes)), set(calls))

    steps = []
    marked = find_marked(trace)
    receipts = set()  # their places in the spec
    for step in trace.recorded[1:]:
        taken = run.steps[step.number - 1]
        senses = {operation.sense for operation in step.operations}
        code = taken.action.origin.span
        if step.lane in lanes:
            node = find_node(taken)
            steps.append(replace(step, lane=node.lane if node else None))
        elif senses.intersection(RECEIPTS):
            receipts.add(code)
        elif senses == {Sense.ACKNOWLEDGE} and code in receipts and step.number not in marked:
            # It only ends the handler. One that the spec calls earlier has a line of its own.
            operations = tuple(replace(op, is_bookkeeping=True) for op in step.operations)
            steps.append(replace(step, operations=operations))
    return trace.with_steps(steps)


def _send_items(trace: TraceData, items: list[Item]) -> TraceData:
    """Add a message for each delivery, and for each item that has none."""
    overtakers = {older: newer.deliveries[0].consumer for older, newer in list_overtakings(items)}
    blamed = {(f.published, f.overtaken) for f in trace.findings if isinstance(f, Overtaking)}
    messages = list(trace.messages)
    missed = list(trace.missed)
    awaited = list(trace.awaited)
    for item in items:
        first = len(messages)
        messages += _list_messages(trace, item, first, overtakers.get(item))
        if (item.published, item.value) in blamed:
            missed.append(first)
        elif not item.deliveries:
            awaited.append(
                first
            )  # its arrow reaches the end of the picture, across any that overtakes it

    steps = {step.number: step for step in trace.recorded}
    for message in messages[len(trace.messages) :]:
        publication = steps[message.sent]
        steps[message.sent] = replace(publication, sent=(*publication.sent, message.number))
        if message.ended is None:
            continue
        end = steps[message.ended]
        if message.fate == "lost":
            steps[end.number] = replace(end, lost=(*end.lost, message.number))
        else:
            steps[end.number] = replace(
                end, received=(*end.received, message.number), sort="handler"
            )
    trace = trace.with_steps(steps.values())
    return replace(trace, messages=tuple(messages), missed=tuple(missed), awaited=tuple(awaited))


def _list_messages(
    trace: TraceData, item: Item, first: int, overtaker: int | None
) -> Iterator[Message]:
    """Yield the messages of an item, numbered from `first` on. An `overtaker` has taken a later item."""
    label = abbreviate(Phrase(Instance(item.queue), item.value))
    waiting = Message(
        number=first,
        kind=str(label),
        text=label,
        sender=item.publisher,
        receiver=item.publisher,
        sent=item.published,
        ended=item.lost,
        fate="in flight" if item.lost is None else "lost",
        label=label,
        queue=item.queue,
    )
    for number, delivery in enumerate(item.deliveries, first):
        yield replace(
            waiting,
            number=number,
            receiver=delivery.consumer,
            ended=delivery.step,
            fate="received",
            copy_of=first if delivery.is_repeated else None,
        )
    if not item.deliveries:
        consumers = _list_consumers(trace, item.queue) if overtaker is None else iter([overtaker])
        yield replace(waiting, receiver=next(consumers, item.publisher))


def _list_consumers(trace: TraceData, queue: str) -> Iterator[int]:
    """Yield the lanes of the nodes that have code to take the items of a queue."""
    assert trace.execution is not None
    for action in trace.execution.system.actions:
        for mark in list_marks(action):
            description = mark.description
            if description and description.sense in RECEIPTS and description.group == queue:
                roles = (lane.role for lane in trace.lanes)
                yield from (n for n, role in enumerate(roles) if role == action.origin.role)
