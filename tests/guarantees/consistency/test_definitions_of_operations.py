"""Consistency models agree with their definitions: as recordings, through observers and through monitors."""

import random

import pytest

from dsmc.histories.budget import Budget
from dsmc.histories.check import check
from dsmc.histories.objects import SPECIFICATIONS
from tests.support.common import is_many_profile
from tests.support.definitions.driving import Driver, Tally, read_verdict
from tests.support.definitions.operation_histories import (
    OBJECTS,
    Event,
    draw_events,
    list_calls,
    record,
)
from tests.support.definitions.operations import (
    OF_ANY_OBJECT,
    OF_REGISTERS,
    find_violated,
    list_executions,
)

pytestmark = pytest.mark.quick

HISTORIES = 2_000 if is_many_profile() else 60


CAUSAL = "linearizable sequential causal causal_memory causal_convergent"
#: Sessions a, b and c write or read the keys x and y, one operation after the other.
TEXTBOOK = {
    "a wx1, b rx0": "linearizable",
    "a wx1, a rx0": f"{CAUSAL} pram read_your_writes",
    "a wx1, b rx1, b rx0": f"{CAUSAL} pram monotonic_reads",
    "a wx1, b wx2, a rx2, b rx1": "linearizable sequential causal_convergent",
    "a wx1, a wx2, b rx2, b rx0": f"{CAUSAL} pram monotonic_reads",
    "a wx1, a wx2, b rx1, b rx2, b rx1": f"{CAUSAL} pram monotonic_reads",
    "a wx1, a wx2, b rx2, b rx1": f"{CAUSAL} pram monotonic_reads monotonic_writes",
    "a wx1, a wx2, b rx2, a wx1, b rx1": "",
    "a wx1, b rx1, b wx2, c rx2, c rx1": f"{CAUSAL} writes_follow_reads",
    "a wx1, a wy1, b ry1, b rx1": "",
    "a wx1, a wy1, b ry1, b rx0": f"{CAUSAL} pram monotonic_writes",
    "a wx1, b rx1, b wy1, c ry1, c rx0": f"{CAUSAL} writes_follow_reads",
}


def parse(text):
    events = []
    for session, (letter, key, value) in map(str.split, text.split(",")):
        node, key, value = "abc".index(session), "xy".index(key), int(value)
        method, arg, result = ("write", value, None) if letter == "w" else ("read", None, value)
        events += Event(node, "begin", method, key, arg), Event(node, "end", method, key, result)
    return events


def list_statements(of):
    for method, (call, response) in of.methods.items():
        name = call.partition("(")[0]
        yield (method, "begin"), f"begin h.{call}"
        yield (method, "end"), f"end h.{response}"
        yield (method, "refused"), f"refused h.{name}"
        yield (method, "unknown"), f"unknown h.{name}"


def translate(event, statements):
    """Return the event for a `Driver`. Pairs and sets are spread over the variables v and w."""
    value = event.value
    v, w, *_ = (*value, 0, 0) if isinstance(value, tuple | frozenset) else (int(value or 0), 0)
    statement = statements.get((event.method, event.kind), "restart")
    return event.node, statement, {"k": event.key, "v": v, "w": w}


def list_guarantees(of):
    return [*OF_ANY_OBJECT, *(OF_REGISTERS if of.kind == "register" else ())]


def list_runs(name):
    of, rng = OBJECTS[name], random.Random(name)
    known = [
        text for text in TEXTBOOK if of.kind == "register" and (of.keys > 1 or "y" not in text)
    ]
    return [*map(parse, known), *(draw_events(rng, of) for _ in range(HISTORIES))]


@pytest.mark.parametrize("text", TEXTBOOK)
def test_textbook_histories_violate_the_known_guarantees(text):
    calls, names = list_calls(parse(text)), list_guarantees(OBJECTS["kv"])
    spec = SPECIFICATIONS["register"](0)
    verdicts = {name: read_verdict(check(record(calls), name, spec, Budget())) for name in names}
    assert verdicts.pop("strict_linearizable") == verdicts["linearizable"]  # nothing is abandoned
    assert verdicts == {name: name not in TEXTBOOK[text].split() for name in verdicts}


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in OBJECTS if name != "custom"])
def test_recordings(name):
    of = OBJECTS[name]
    spec, names = SPECIFICATIONS[of.kind](of.initial), list_guarantees(of)
    tally = Tally(names)
    for calls in map(list_calls, list_runs(name)):
        verdicts = {one: read_verdict(check(record(calls), one, spec, Budget())) for one in names}
        tally.compare(verdicts, find_violated(calls, of.kind, of.initial, names), calls)
    tally.require_both_verdicts()


@pytest.mark.slow
@pytest.mark.parametrize("name", OBJECTS)
def test_observers_and_monitors(name):
    """A model's guarantee is violated once a prefix of its history violates the definition."""
    of = OBJECTS[name]
    statements, names = dict(list_statements(of)), list_guarantees(of)
    driver = Driver(of.declaration, statements.values(), [f"guarantee {one}(h)" for one in names])
    tally = Tally(names)
    for events in list_runs(name):
        violated = set()
        for length in (n for n, one in enumerate(events, 1) if one.kind in ("end", "refused")):
            calls = list_calls(events[:length])
            violated |= find_violated(calls, of.kind, of.initial, {*names} - violated)
        script = [translate(event, statements) for event in events]
        tally.compare(driver.observe(script), violated, events)
        assert not driver.list_silent_monitors(script, violated), events
    tally.require_both_verdicts()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["register", "kv"])
def test_session_guarantees_in_real_time(name):
    of, names = OBJECTS[name], ("read_your_writes", "monotonic_reads")
    statements = dict(list_statements(of))
    lines = [f"guarantee {word}(h, real_time)" for word in names]
    driver = Driver(of.declaration, statements.values(), lines)
    tally = Tally(names)
    for events in list_runs(name):
        violated = set()
        for length in range(1, len(events) + 1):
            executions = list_executions(list_calls(events[:length]), of.initial)
            for word in names:
                if not any(OF_REGISTERS[word](found, is_timed=True) for found in executions):
                    violated.add(word)
        script = [translate(event, statements) for event in events]
        tally.compare(driver.observe(script), violated, events)
    tally.require_both_verdicts()
