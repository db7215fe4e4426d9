"""Names the clients of a history like the lanes of their threads, as in `Store (writer)`."""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

from dsmc.backends.python.events import Event, Recorded
from dsmc.base.frozen import replace
from dsmc.histories.clients import NamedThread
from dsmc.ir.history import DATABASE
from dsmc.ir.names import split_qualified
from dsmc.ir.system import System
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.events import Story
from dsmc.traces.record.threads import list_threads, name_thread


class _Client(NamedTuple):
    history: str
    lane: int | None
    thread: int


def name_clients(trace: TraceData, system: System, story: Story) -> Story:
    """Return the events of a run, with names for the threads of operations, transactions and sagas."""
    histories = (observer.history for observer in system.observers)
    # Unless services record its effects, all threads of a node work on one saga.
    sagas = {
        history.name for history in histories if history.object == "saga" and history.delegated
    }

    candidates = defaultdict[_Client, set[str]](set)
    for step, events in zip(trace.steps, story, strict=True):
        for event in Recorded.among(events):
            client = _identify_client(event)
            is_orchestrating = client.history in sagas and client.lane == step.lane
            if is_orchestrating or _may_begin(event):
                candidates[client].add(_name_acting_thread(trace, system, step, client))

    # If only its first thread is a client, the name of the node is enough.
    ambiguous_lanes = {
        client.lane for client, names in candidates.items() if client.thread and any(names)
    }
    threads = {}
    for client, (name, *other_names) in candidates.items():
        if name and not other_names and client.lane in ambiguous_lanes:
            threads[client] = NamedThread(client.thread, name)

    def rename(event: Event) -> Event:
        thread = threads.get(_identify_client(event)) if isinstance(event, Recorded) else None
        if thread is None:
            return event
        node, _, *arguments = event.values
        return replace(event, values=(node, thread, *arguments))

    return [tuple(map(rename, events)) for events in story] if threads else story


def _may_begin(event: Recorded) -> bool:
    """Any statement of a database may begin a transaction, except the abort that a crash records."""
    _, method = split_qualified(event.text)
    if event.kind == DATABASE:
        return method != "abort"
    return "begin" in (event.kind, method)


def _identify_client(event: Recorded) -> _Client:
    history, _ = split_qualified(event.text)
    return _Client(history, event.lane, event.thread)


def _name_acting_thread(trace: TraceData, system: System, step: Step, client: _Client) -> str:
    """Return the name of the thread that takes a step, or nothing if that is not the client.

    A spec may number its sessions itself, as in `tx[(node, 1)].begin`.
    """
    if step.thread is None or step.lane is None or step.lane != client.lane:
        return ""
    role = next(role for role in system.roles if role.name == trace.lanes[step.lane].role)
    if list_threads(system, role).index(replace(step.thread, parameter="")) != client.thread:
        return ""
    running = {other.thread for other in trace.recorded if other.lane == step.lane and other.thread}
    return name_thread(step.thread, running if len(running) > 1 else list_threads(system, role))
