"""Consistency models agree with their definitions: as recordings, through observers and through monitors."""

import random
from typing import Any, NamedTuple

import pytest

from dsmc.histories.budget import Budget
from dsmc.histories.check import check
from dsmc.histories.model import PENDING, Operation, Operations, Status
from dsmc.histories.objects import SPECIFICATIONS
from tests.support.common import is_many_profile
from tests.support.definitions.driving import Driver, Tally, read_verdict
from tests.support.definitions.operations import (
    OF_ANY_OBJECT,
    OF_REGISTERS,
    Call,
    find_violated,
    list_executions,
    list_outcomes,
)

pytestmark = pytest.mark.quick

HISTORIES = 2_000 if is_many_profile() else 60
POOL = """object pool {
  var items: set<0..3> = {}
  fun add(v: 0..3) = items union {v}
  fun take -> v: 0..3 when v in items = items minus {v}
}
history h: pool"""


class Object(NamedTuple):
    """A history's declaration, its sequential model, and for each method its call and its response."""

    declaration: str
    kind: str
    initial: Any
    methods: dict[str, tuple[str, str]]
    keys: int = 1


REGISTER = {"write": ("write(v)", "write"), "read": ("read", "read -> v")}
ADD = {"add": ("add(v)", "add")}
OBJECTS = {
    "register": Object("history h: register<0..3> = 0", "register", 0, REGISTER),
    "kv": Object(
        "history h: kv<0..1, 0..3> = 0",
        "register",
        0,
        {"write": ("put(k, v)", "put"), "read": ("get(k)", "get -> v")},
        keys=2,
    ),
    "cas_register": Object(
        "history h: cas_register<0..3> = 0",
        "cas_register",
        0,
        {**REGISTER, "cas": ("cas(v, w)", "cas -> v == 1")},
    ),
    "counter": Object("history h: counter", "counter", 0, {**ADD, "read": REGISTER["read"]}),
    "set": Object(
        "history h: set<0..3>",
        "set",
        frozenset(),
        {
            **ADD,
            "remove": ("remove(v)", "remove"),
            "contains": ("contains(v)", "contains -> v == 1"),
            "read": ("read", "read -> {v, w} minus {0}"),
        },
    ),
    "queue": Object(
        "history h: queue<0..3>",
        "queue",
        (),
        {
            "enqueue": ("enqueue(v)", "enqueue"),
            "dequeue": ("dequeue", "dequeue -> if v == 0 then none else some(v)"),
        },
    ),
    "lock": Object(
        "history h: lock", "mutex", False, {name: (name, name) for name in ("acquire", "release")}
    ),
    "custom": Object(POOL, "pool", frozenset(), {**ADD, "take": ("take", "take -> v")}),
}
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


class Event(NamedTuple):
    """`kind` is `begin`, `end`, `refused`, `unknown` or `restart`."""

    node: int
    kind: str
    method: str = ""
    key: int = 0
    value: Any = None


def parse(text):
    events = []
    for session, (letter, key, value) in map(str.split, text.split(",")):
        node, key, value = "abc".index(session), "xy".index(key), int(value)
        method, arg, result = ("write", value, None) if letter == "w" else ("read", None, value)
        events += Event(node, "begin", method, key, arg), Event(node, "end", method, key, result)
    return events


def draw_events(rng, of):
    """Draw a run in which each operation takes effect on some earlier state, so that most are plausible."""
    states = [[of.initial] for _ in range(of.keys)]
    events, pending, left = [], {}, rng.randint(3, 7)
    nodes = rng.choice((2, 3))
    while left or (pending and rng.random() < 0.9):
        node = rng.choice([*pending] * 2 + [*range(nodes)] * bool(left))
        if rng.random() < 0.04:
            pending.pop(node, None)
            events.append(Event(node, "restart"))
        elif node not in pending:
            method, key = rng.choice([*of.methods]), rng.randrange(of.keys)
            arg = rng.choice((0, 1, 1, 2, 2, 3) if method == "write" else (1, 2))
            arg = (rng.randrange(3), arg) if method == "cas" else arg
            begin = Event(
                node,
                "begin",
                method,
                key,
                arg if "v" in of.methods[method][0].partition("(")[2] else None,
            )
            earlier = states[key][-1] if rng.random() < 0.4 else rng.choice(states[key])
            outcomes = list_outcomes(of.kind, earlier, method, begin.value)
            state, result = rng.choice(outcomes or [(earlier, 1 if method == "take" else None)])
            states[key].append(min(state, 3) if of.kind == "counter" else state)
            events.append(begin)
            pending[node], left = begin._replace(value=result), left - 1
        else:
            kind = rng.choices(("end", "refused", "unknown"), (16, 1, 2))[0]
            events.append(pending.pop(node)._replace(kind=kind))
    return events


def list_calls(events):
    calls, pending, restarts = [], {}, [0, 0, 0]
    for time, (node, kind, method, key, value) in enumerate(events):
        if kind == "restart":
            restarts[node] += 1
        elif kind == "begin":
            pending[node] = len(calls)
            calls.append(Call((node, restarts[node]), key, method, value, time))
        elif kind != "unknown":
            status, result = ("ok", value) if kind == "end" else ("fail", None)
            calls[pending[node]] = calls[pending[node]]._replace(
                status=status, result=result, end=time
            )
    return calls


def record(calls):
    operations = []
    for number, (session, key, method, arg, start, status, result, end) in enumerate(calls):
        result = result if status == "ok" else PENDING
        operations.append(
            Operation(number, session, key, method, arg, result, Status(status), start, end)
        )
    return Operations(tuple(operations))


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
    assert verdicts == {name: name not in TEXTBOOK[text].split() for name in names}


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


@pytest.mark.required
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
