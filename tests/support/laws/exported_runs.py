"""The law that a run of a spec, written as a recording, gets the verdict of the spec's observer.

A recording of a commit or a broadcast keeps only the order within each node. So if the observer rejects
a run that the recording accepts, it must accept some other order of the same events.
"""

from __future__ import annotations

from itertools import chain, islice

from dsmc.backends.history_values import build_event, plain
from dsmc.backends.python.events import Recorded
from dsmc.backends.python.machine import PythonMachine, numbered
from dsmc.checker.api import compile_job
from dsmc.histories.declarations import Family, Subject
from dsmc.histories.events.guarantees import GUARANTEES
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent
from dsmc.ir.history import BEGIN_SAGA, FAULT, HANDLE, RECOVERED
from dsmc.ir.names import split_qualified
from dsmc.traces.record.events import DOES
from dsmc.traces.wording.diagnosis.observed import observe
from tests.support.laws.law import AGREES, Law, confirm, skip
from tests.support.recordings import format_rows, judge_definition, list_orders, make_row

_RUNS = 12
_LONGEST = 60
_MOST_ORDERS = 300
#: Only these verdicts can depend on more than the order within each node.
_ORDER_ACROSS_NODES = (
    ("commit", "atomicity"),
    ("commit", "atomic_commit"),
    ("broadcast", "no_creation"),
    ("broadcast", "exactly_once"),
)
_SUBJECTS = {subject.value: subject for subject in GUARANTEES}


def _find_guarantee(observer):
    """Return the guarantee of recordings that an observer checks, if there is one."""
    history, promise = observer.history, observer.promise
    if observer.refines or history.definition or history.object not in _SUBJECTS:
        return None
    if promise.guarantee == "causal_order" and history.pools:
        return None  # a recording has one name for a pool, and so cannot tell who has handled what
    name = "_".join([promise.guarantee, *promise.words])
    return GUARANTEES[_SUBJECTS[history.object]].get(name)


def _walk(machine, rng):
    """Return the events of a random run."""
    state = rng.choice(machine.initial()[0])
    story = [machine.starts[state]]
    for _ in range(rng.randint(1, _LONGEST)):
        steps = [step for step in machine.steps_from(state) if step.target is not None]
        if not steps:
            break
        step = rng.choice(steps)
        story.append(step.events)
        state = step.target
    return list(chain.from_iterable(story))


def _to_json(value):
    if isinstance(value, frozenset):
        return sorted(map(_to_json, value), key=repr)
    return list(map(_to_json, value)) if isinstance(value, tuple) else value


def _export(observer, events):
    """Yield each event that an observer sees, with its line."""
    history = observer.history
    pools = history.map_workers()
    down = set()
    for time, event in enumerate(events):
        if isinstance(event, Recorded) and event.kind in ("crash", RECOVERED):
            node = plain(*event.node)
            method = "crash" if event.kind == "crash" else "restart"
            yield event, make_row(node, method, id=None)
            if method == "crash":
                down.add(node)
            elif RECOVERED in observer.promise.words:
                down.discard(node)
            if node in pools:
                workers = {worker for worker in pools if pools[worker] == pools[node]}
                yield None, make_row(pools[node], method if workers <= down else "restart", id=None)
        elif event.kind == FAULT:
            yield event, make_row("the network", "fault", id=None)
        elif event.kind == DOES and split_qualified(event.text)[0] == history.name:
            method = split_qualified(event.text)[1]
            observed = build_event(history, DOES, method, event.types, event.values)
            yield event, _describe(history, observed, time)


def _describe(history, event, time):
    node, thread = event.client
    value = _to_json(event.value)
    if history.object == "saga":
        method = "begin" if event.method == BEGIN_SAGA else event.method
        id = f"{node} {thread}" if history.delegated else str(node)
        # Each event gets a node of its own, so that only the times order them.
        return make_row(time, method, value, time, id)

    if history.id_type:
        return make_row(node, event.method, value, id=str(event.object))
    pools = history.map_workers()
    if history.has_keys:
        value = [event.object, value]
    if event.method == "deliver":
        node = pools.get(node, node)
    destinations = event.destinations
    if destinations is not None:
        destinations = sorted({pools.get(name, name) for name in destinations})
    return make_row(node, event.method, value, to=destinations)


def _cut_at_odd_send(exported, guarantee):
    """Stop at a second send of a message, which is an error.

    For an order, also stop at a send that follows its delivery, since a recording puts it first.
    """
    methods = ("send", "deliver") if guarantee.declaration.family is Family.ORDER else ("send",)
    known = []
    for event, row in exported:
        if row["f"] == "send" and row["arg"] in known:
            return
        if row["f"] in methods:
            known.append(row["arg"])
        yield event, row


def _is_regular_saga(rows):
    """Return whether the rules for an orchestrator that records alone are those for services.

    They differ on a repeated step, a step after a compensation, and a compensation without its step.
    """
    performed, undone = set(), set()
    for row in rows:
        effect = (row.get("object"), str(row.get("arg")))
        has_failed = any(id == row.get("object") for id, _ in undone)
        if row["f"] == "step":
            if effect in performed or has_failed:
                return False
            performed.add(effect)
        elif row["f"] in ("compensate", "cancel"):
            if effect in undone or effect not in performed:
                return False
            undone.add(effect)
    return True


def _accepts(observer, events, *, at_rest):
    observation = observe(observer, [[event for event in events if event is not None]])
    if observation.violating is not None:
        return False
    rest = HistoryEvent("rest", (None, 0))
    return (
        not at_rest or numbered(observer).remembers.step(observation.memory, rest) is not VIOLATED
    )


def _drop_foreign_votes(exported, members):
    """Leave out the votes of other nodes. A spec ignores them, but in a recording they make a voter."""
    for event, row in exported:
        if row["f"] != "vote" or row["session"] in members:
            yield event, row


def _compare(observer, guarantee, events):
    exported = _drop_foreign_votes(_export(observer, events), observer.members)
    exported = list(_cut_at_odd_send(exported, guarantee))
    events = [event for event, _ in exported]
    rows = [row for _, row in exported]
    if not any("object" in row for row in rows):
        return None

    history = observer.history
    if any(row["f"] == HANDLE for row in rows):
        if guarantee.declaration.name == "causal_order":
            return None  # a recording has no event for a delivery that is not committed yet
        rows = [row for row in rows if row["f"] != HANDLE]
        if not any("object" in row for row in rows):
            return None
    is_undelegated = guarantee.declaration.name == "all_or_compensated" and not history.delegated
    if is_undelegated and not _is_regular_saga(rows):
        return None
    assumptions = {"complete": True}
    if guarantee.declaration.subject is Subject.SAGA:
        (step_type,) = history.methods[0].asks
        assumptions["steps"] = [plain(step_type, step) for step in history.list_steps()]
    elif observer.members:
        assumptions["nodes"] = [history.map_workers().get(node, node) for node in observer.members]
    else:
        return None
    found = judge_definition(rows, guarantee.name, **assumptions)

    at_rest = bool(guarantee.declaration.progress)
    expected = "holds" if _accepts(observer, events, at_rest=at_rest) else "violated"
    needs_order = (history.object, guarantee.declaration.name) in _ORDER_ACROSS_NODES
    if needs_order and (expected, found) == ("violated", "holds"):
        return _confirm_by_another_order(observer, exported, at_rest)
    return confirm(found, expected, f"{guarantee.name} on\n{format_rows(rows)}")


def _confirm_by_another_order(observer, exported, at_rest):
    def precedes(one, other):
        return one < other and exported[one][1]["session"] == exported[other][1]["session"]

    events = [event for event, _ in exported]
    orders = list(islice(list_orders(events, precedes), _MOST_ORDERS))
    if any(_accepts(observer, order, at_rest=at_rest) for order in orders):
        return AGREES
    if len(orders) == _MOST_ORDERS:
        return skip("too many orders")
    return confirm("holds", "violated", format_rows(row for _, row in exported))


def check_exported_runs(subject, rng):
    system = compile_job(subject.job)
    observers = [(observer, _find_guarantee(observer)) for observer in system.observers]
    observers = [(observer, guarantee) for observer, guarantee in observers if guarantee]
    if not observers:
        return
    machine = PythonMachine(system)
    if not machine.initial()[0]:
        return
    for _ in range(_RUNS):
        events = _walk(machine, rng)
        for observer, guarantee in observers:
            if outcome := _compare(observer, guarantee, events):
                yield outcome


LAWS = (
    Law(
        "exported-runs",
        "A run that is exported as a recording of events gets the verdict of its spec's observer.",
        check_exported_runs,
        rate=5.0,
        reads_traces=False,
        takes_large_specs=True,
    ),
)
