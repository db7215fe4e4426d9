"""The observers and monitors of compiled specs against brute-force definitions, on random histories.

Sagas are enumerated in `tests/frontend/test_sagas.py`.
"""

import random
from typing import Any, NamedTuple

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.histories.declarations import Subject, list_declarations, list_implied
from dsmc.ir.system import Quiescent
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.reduce.test_monitors import ground, violated
from tests.support import event_definitions as definitions
from tests.support.common import is_many_profile, system_of
from tests.support.event_definitions import Event

WALKS = 2_000 if is_many_profile() else 80


class Setting(NamedTuple):
    """Nodes that do anything at all. Those of `Peer` are the group."""

    text: str
    guarantees: list[str]
    is_safe: Any = definitions.is_safe_broadcast
    is_complete: Any = definitions.is_complete_broadcast


def list_broadcast_guarantees(*allowed):
    found = []
    for one in list_declarations(Subject.BROADCAST):
        if one.name not in definitions.BROADCAST_GUARANTEES:
            continue
        words = [word for word in one.modifiers if word in allowed]
        choices = dict.fromkeys(["", *words, ", ".join(words)])
        found += [f"{one.name}(h{', ' * bool(choice)}{choice})" for choice in choices]
    return found


def merge_pool(definition):
    """Return a definition for which nodes 0 and 1 are one receiver, which is correct while either is."""

    def judge(history, _, guarantee, words):
        merged, crashed = [], set()
        for event in history:
            if event.name == "crash":
                crashed.add(event.node)
            elif event.name == "recovered" and "recovered" in words:
                crashed.discard(event.node)
            elif event.name == "deliver":
                merged.append(event._replace(node=2 if event.node == 2 else 0))
            elif event.name == "send":
                name, node, value, destinations = event
                merged.append(Event(name, node, value, destinations and {0}))
        if crashed == {0, 1}:
            merged.insert(0, Event("crash", 0))
        return not merged or definition(merged, (0, 2), guarantee, words)

    return judge


RESTARTS = "faults { restart Peer at most 2 between steps }\n"
#: The peers come first, so that they have the same numbers as nodes and within their role.
SETTINGS = {
    "broadcast": Setting(
        """history h: broadcast<0..2>
        role Peer[3] { action post(m in 0..2) { h.send(m) }; action take(m in 0..2) { h.deliver(m) } }
        role Outsider { action post(m in 0..2) { h.send(m) } }
        """
        + RESTARTS,
        list_broadcast_guarantees("recovered", "global"),
    ),
    "multicast": Setting(
        """history h: broadcast<0..2>
        role Peer[3] {
          action post(m in 0..2, p in Peer) { h.send(m, to: Peer minus {p}) }
          action whisper(m in 0..2) { either { h.send(m, to: Outsider.1) } or { h.send(m) } }
          action take(m in 0..2) { h.deliver(m) }
        }
        role Outsider {}
        """
        + RESTARTS,
        list_broadcast_guarantees("recovered", "global"),
    ),
    "keys": Setting(
        """history h: broadcast<bool, 0..1>
        role Peer[3] {
          action post(k in bool, m in 0..1) { h.send(k, m) }
          action whisper(k in bool, m in 0..1) { h.send(k, m, to: others) }
          action take(k in bool, m in 0..1) { h.deliver(k, m) }
        }
        """,
        [one for one in list_broadcast_guarantees("per_key", "global") if "order" in one],
    ),
    "pool": Setting(
        """history h: broadcast<0..2>
        role Peer[2] { action take(m in 0..2) { h[Peer].deliver(m) } }
        role Outsider {
          action post(m in 0..2) { h.send(m) }
          action whisper(m in 0..2, p in Peer) { h.send(m, to: p) }
          action take(m in 0..2) { h.deliver(m) }
        }
        """
        + RESTARTS,
        list_broadcast_guarantees("recovered"),
        merge_pool(definitions.is_safe_broadcast),
        merge_pool(definitions.is_complete_broadcast),
    ),
    "commit": Setting(
        """history h: commit<Peer>
        role Peer[2] {
          action post { h.vote(true) }
          action whisper { h.vote(false) }
          action take(yes in bool) { h.decide(yes) }
        }
        role Outsider { action whisper(yes in bool) { either { h.vote(yes) } or { h.decide(yes) } } }
        faults { restart Peer at most 2 between steps; pause Outsider at most 1 }
        """,
        [
            "atomicity(h)",
            "atomic_commit(h)",
            *(f"atomic_commit(h, ac{number})" for number in range(1, 6)),
            "atomic_commit(h, ac3, ac5, recovered)",
        ],
        definitions.is_safe_commit,
        definitions.is_complete_commit,
    ),
    "replicas": Setting(
        """history h: replicas<0..1, bool>
        role Peer[2] {
          action post(u in 0..1) { h.apply(u) }
          action take(v in bool) { h.show(v) }
          action whisper { h.forget }
        }
        """
        + RESTARTS,
        ["strong_convergence(h)", "convergent(h)"],
        definitions.is_safe_replication,
        definitions.is_complete_replication,
    ),
}
WEIGHTS = {"post": 1, "take": 4}


def read_events(step, group):
    """Return the events of a step. A destination in `Outsider` is the node after the group."""
    events = []
    for mark in step.events:
        if mark.kind == "does":
            node, _, *args = mark.values
            if len(args) > 1 and mark.types[-1].of.name == "Outsider":
                args[1] = {len(group)}
            events.append(Event(mark.text.removeprefix("h."), node, *args))
        elif mark.kind in ("crash", "recovered", "fault"):
            events.append(Event(mark.kind, *mark.values[:1]))
    return events


def is_well_formed(history, is_safe=definitions.is_safe_broadcast):
    """Is each message delivered only once, and only after it has been sent to the node?"""
    prefixes = (history[:end] for end in range(1, len(history) + 1))
    return all(is_safe(one, range(3), "exactly_once", ()) for one in prefixes)


@pytest.mark.slow
@pytest.mark.parametrize("name", SETTINGS)
def test_observers_and_monitors_follow_the_definitions(name):
    """A walk mostly avoids violating one guarantee, so that it reaches the cases that only others forbid."""
    setting = SETTINGS[name]
    guarantees = "".join(f"guarantee {one}\n" for one in setting.guarantees)
    system = ground(system_of(f"spec any\n{setting.text}{guarantees}"))
    promises = {
        number: observer.promise
        for observer in system.observers
        for number, prop in enumerate(system.properties)
        if prop.name in observer.properties
    }
    exact = PythonMachine(system)
    cheap = PythonMachine(add_monitors(system, range(len(system.properties))).system)
    assert not cheap.system.observers
    pairs = list(zip(system.actions, cheap.system.actions, strict=True))
    weights = [WEIGHTS.get(action.origin.title, 0.5) for action in system.actions]
    group, rng, seen = range(system.roles[0].size), random.Random(name), set()

    def is_unsafe(history, promise):
        return not setting.is_safe(history, group, promise.guarantee, promise.words)

    def is_incomplete(history, number):
        promise = promises[number]
        is_complete = setting.is_complete(history, group, promise.guarantee, promise.words)
        return isinstance(system.properties[number], Quiescent) and not is_complete

    for _ in range(WALKS):
        here, samples = exact.initial()[0][0], set(cheap.initial()[0])
        history, unsafe = [], set()
        focus, is_tame = rng.choice(list(promises.values())), rng.random() < 0.7
        for action, twin in rng.choices(pairs, weights, k=60):
            steps = list(exact.steps_from(here, [action]))
            if not steps or len(history) > 11:
                continue
            step = rng.choice(steps)
            events = read_events(step, group)
            longer = history + events
            sent = [event.value for event in longer if event.name == "send"]
            is_regular = "broadcast<" not in setting.text or is_well_formed(longer, setting.is_safe)
            if step.target is None or len(set(sent)) < len(sent) or (is_tame and not is_regular):
                continue
            if events and is_unsafe(longer, focus) and rng.random() < 0.9:
                continue
            after = (one for sample in samples for one in cheap.steps_from(sample, [twin]))
            samples = {one.target for one in after if read_events(one, group) == events}
            here, history = step.target, longer
            unsafe |= {
                n for n, promise in promises.items() if events and is_unsafe(history, promise)
            }
            expected = unsafe | {n for n in promises if is_incomplete(history, n)}
            found = violated(exact, here)
            alarms = {n for sample in samples for n in violated(cheap, sample)}
            for number, promise in promises.items():
                context = (system.properties[number].name, history)
                # A message that is delivered before it is sent has no place in the causal order.
                is_defined = promise.guarantee != "causal_order" or not has_early_delivery(history)
                assert not is_defined or (number in found) == (number in expected), context
                assert number in alarms or number not in found, context
                if is_regular and name != "commit":
                    assert (number in alarms) == (number in found), context
                seen.add((number, number in found))
            assert_implications({system.properties[n].name for n in found}, promises.values())
    assert len(seen) == 2 * len(promises)


def has_early_delivery(history):
    sent = {event.value: time for time, event in enumerate(history) if event.name == "send"}
    return any(
        e.name == "deliver" and time < sent.get(e.value, 0) for time, e in enumerate(history)
    )


def assert_implications(failed, promises):
    titles = {one.title for one in list_declarations(Subject.BROADCAST)}
    for promise in promises:
        for weaker in (
            list_implied(Subject.BROADCAST, promise.guarantee)
            if promise.guarantee in titles
            else ()
        ):
            if "_".join([weaker, *promise.words]) in failed:
                assert not failed.isdisjoint(promise.list_names()), (promise.property, weaker)
