"""Which object a history is of, and whether its operations are ones of it."""

from __future__ import annotations

import re
from collections.abc import Iterable

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.formats.mistakes import UNKNOWN, refuse_all, reject_operation
from dsmc.histories.model import Operation, Operations, Status
from dsmc.histories.objects import SPECIFICATIONS, Function, Specification, unordered_queue

#: Observers cannot enumerate the results of an unordered queue, so only recorded histories have one.
_OBJECTS = SPECIFICATIONS | {"unordered_queue": unordered_queue}
#: The names that Knossos and Maelstrom use for the same objects.
_SYNONYMS = {
    "fifo_queue": "queue",
    "g_set": "set",
    "g_counter": "counter",
    "pn_counter": "counter",
    "lin_kv": "cas_register",
}


def normalise(name: str) -> str:
    """The canonical spelling of a name: `:PL-2.99` is `pl_2_99`."""
    return re.sub(r"[-. ]", "_", name.lower().removeprefix(":")).replace("+", "_plus")


def specification(history: Operations, name: str | None, initial: str | None) -> Specification:
    """The object of a name, or the one that has all that is asked. Raises `Mistakes`."""
    if name is not None:
        name = normalise(name).removeprefix("knossos_")
        name = _SYNONYMS.get(name, name)
    if name is not None and name not in _OBJECTS:
        help = did_you_mean(name, _OBJECTS) or f"choose from {', '.join(_OBJECTS)}"
        refuse_all(f"unknown object type `{name}`", help, UNKNOWN)
    asked = dict.fromkeys(one.f for one in history.operations)
    name = name or _fitting(history, asked)
    if name == "kv" and initial is None:
        results = {one.result for one in history.operations if one.f == "get"}
        initial = "nil" if None in results and "" not in results else None
    if name == "counter" and initial is None:
        results = {o.result for o in history.operations if o.f == "read" and o.status is Status.OK}
        initial = "nil" if None in results else None
    made = _made(name, initial)
    for one in history.operations:
        if one.f not in made.functions:
            help = f"it supports {', '.join(made.functions)}; --object takes {', '.join(_OBJECTS)}"
            reject_operation(one, f"a {made.name} has no `{one.f}` operation", help)
        _check(made.functions[one.f], one)
    if name == "kv":
        _check_appends(history, made.initial)
    if name == "queue" and _may_hold_nil(history, made.initial):
        # A dequeue that returns nil may then have removed an element.
        dequeue = replace(made.functions["dequeue"], observes=lambda *_: False)
        made = replace(made, functions={**made.functions, "dequeue": dequeue})
    return made


def _may_hold_nil(history: Operations, initial: object) -> bool:
    enqueued = (one.arg for one in history.operations if one.f == "enqueue")
    return None in enqueued or (isinstance(initial, tuple) and None in initial)


def _check_appends(history: Operations, initial: object) -> None:
    """A key that is appended to may hold only strings or nil."""
    puts = (one for one in history.operations if one.f == "put")
    other_keys = {one.object for one in puts if not isinstance(one.arg, str | None)}
    for one in history.operations:
        if one.f == "append" and (one.object in other_keys or not isinstance(initial, str | None)):
            reject_operation(one, f"{words.named(one)} appends to a value that may not be a string")


def _check(function: Function, one: Operation) -> None:
    """What is asked and answered are values of the kinds that the object knows."""
    name = f"#{one.id} `{one.f}` by {words.value(one.session)}"
    if not function.takes.has(one.arg):
        reject_operation(
            one,
            f"{name} has the invalid argument {words.value(one.arg)}",
            f"it takes {function.takes.name}",
        )
    if one.status is Status.OK and not function.gives.has(one.result):
        reject_operation(
            one,
            f"{name} has the invalid result {words.value(one.result)}",
            f"it returns {function.gives.name}",
        )


def _made(name: str, initial: str | None) -> Specification:
    """An object that holds at the beginning what is said."""
    if initial is None:
        return _OBJECTS[name]()
    made = _OBJECTS[name](parse_initial(initial))
    if not made.holds.has(made.initial):
        first = words.value(made.initial)
        refuse_all(f"a {name} cannot have the initial value {first}", f"expected {made.holds.name}")
    return made


def _fitting(history: Operations, asked: Iterable[str]) -> str:
    """The one object that has all that is asked; of registers the simplest."""
    wanted = set(asked)
    fitting = [name for name, make in _OBJECTS.items() if wanted <= set(make().functions)]
    if not fitting:
        workloads = "select a workload with --guarantee (see `dsmc history guarantees`)"
        help = f"use the operations of one of {', '.join(_OBJECTS)}; or {workloads}"
        known = max((make().functions.keys() & wanted for make in _OBJECTS.values()), key=len)
        foreign = next(one for one in history.operations if one.f not in known)
        reject_operation(
            foreign, f"no object type supports these operations together: {', '.join(asked)}", help
        )
    if wanted <= {"add", "read"} and "add" in wanted:
        reads = [o.result for o in history.operations if o.f == "read"]
        return "set" if any(isinstance(r, tuple | frozenset) for r in reads) else "counter"
    return fitting[0]


def parse_initial(text: str) -> object:
    """Return the value of `--initial`, which is EDN; several words are a string. Raises `Mistakes`."""
    from dsmc.base.diagnostics import Mistakes
    from dsmc.base.source import Source
    from dsmc.histories.formats import edn

    try:
        values = edn.read(Source("--initial", text))
    except Mistakes:
        refuse_all(
            f"`--initial {text}` is not a valid EDN value", 'examples: 0, nil, [1 2], "text"'
        )
    return values[0] if len(values) == 1 else text
