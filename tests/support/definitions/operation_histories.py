"""Draws random histories of operations, for the definitions and for the checkers."""

from typing import Any, NamedTuple

from dsmc.histories.model import PENDING, Operation, Operations, Status
from tests.support.definitions.operations import Call, list_outcomes

POOL = """object pool {
  var items: set<0..3> = {}
  fun add(item: 0..3) = items union {item}
  fun take -> item: 0..3 when item in items = items minus {item}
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


class Event(NamedTuple):
    """`kind` is `begin`, `end`, `refused`, `unknown` or `restart`."""

    node: int
    kind: str
    method: str = ""
    key: int = 0
    value: Any = None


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
        if kind in ("restart", "unknown") and node in pending:
            number = pending.pop(node)
            calls[number] = calls[number]._replace(abandoned=time)
        if kind == "restart":
            restarts[node] += 1
        elif kind == "begin":
            pending[node] = len(calls)
            calls.append(Call((node, restarts[node]), key, method, value, time))
        elif kind != "unknown":
            status, result = ("ok", value) if kind == "end" else ("fail", None)
            number = pending.pop(node)
            calls[number] = calls[number]._replace(status=status, result=result, end=time)
    return calls


def record(calls):
    operations = []
    for number, call in enumerate(calls):
        session, key, method, arg, start, status, result, end, abandoned = call
        result = result if status == "ok" else PENDING
        fields = number, session, key, method, arg, result, Status(status), start, end
        operations.append(Operation(*fields, abandoned=abandoned))
    return Operations(tuple(operations))
