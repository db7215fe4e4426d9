"""The observers and monitors of compiled specs against brute-force definitions, on random histories.

Sagas are enumerated in `tests/guarantees/sagas/test_sagas.py`.
"""

import random

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.histories.declarations import Subject, list_declarations, list_implied
from dsmc.ir.system import Quiescent
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.common import is_many_profile, system_of
from tests.support.definitions.event_histories import SETTINGS, is_well_formed, read_events
from tests.support.monitors import ground, violated

WALKS = 2_000 if is_many_profile() else 80


WEIGHTS = {"post": 1, "take": 4}


@pytest.mark.not_in_ci(but=["commit", "commit with ids", "replicas"])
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
                if is_regular and "commit" not in name:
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
