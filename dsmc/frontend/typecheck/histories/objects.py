"""What histories can be of, what each can be asked, and what can be promised of it."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import Frozen
from dsmc.frontend.guarantees import find_subject, list_reads
from dsmc.histories.declarations import Declaration, Family, list_declarations, map_synonyms
from dsmc.histories.declarations.clauses import SAGA_CLAUSE_DECLARATIONS
from dsmc.ir import types as t
from dsmc.ir.history import INTEGER, History, Method
from dsmc.ir.types import Type


class Object(Frozen):
    """How many types the object is given, what it can be asked, and what it holds. Of what is `done`
    there is one event; an operation has two ends.
    """

    types: int
    methods: Callable[..., tuple[Method, ...]]
    holds: Callable[..., Type] | None = None
    done: bool = False


def _register(value: Type) -> tuple[Method, ...]:
    return Method("write", (value,), None), Method("read", (), t.Option(value))


def _cas_register(value: Type) -> tuple[Method, ...]:
    return (*_register(value), Method("cas", (t.Option(value), value), t.BOOL))


def _kv(key: Type, value: Type) -> tuple[Method, ...]:
    return Method("put", (key, value), None), Method("get", (key,), t.Option(value))


def _set_of(element: Type) -> Type:
    """A bit vector, unless the elements are too many to list."""
    return t.Set(element) if (t.size(element) or 0) <= t.MAX_DOMAIN else t.set_of(element)


def _set(element: Type) -> tuple[Method, ...]:
    return (
        Method("add", (element,), None), Method("remove", (element,), None),
        Method("contains", (element,), t.BOOL), Method("read", (), _set_of(element)),
    )  # fmt: skip


def _transactions(key: Type, value: Type) -> tuple[Method, ...]:
    several = (t.size(value) or t.MAX_DENSE + 1) > t.MAX_DENSE
    where = Method("read_where", (key, t.Option(value), t.Set(value)), None)
    return (
        Method("begin", (), None), Method("read", (key, t.Option(value)), None),
        Method("write", (key, value), None), Method("commit", (), None),
        Method("abort", (), None), *(() if several else (where,)),
    )  # fmt: skip


def _replicas(update: Type, value: Type) -> tuple[Method, ...]:
    return (
        Method("apply", (update,), None), Method("show", (value,), None),
        Method("forget", (), None),
    )  # fmt: skip


def _saga(step: Type) -> tuple[Method, ...]:
    steps = (Method(name, (step,), None) for name in ("step", "compensate"))
    return (*steps, Method("end", (), None))


#: What histories can be of, by the word of the language.
OBJECTS: dict[str, Object] = {
    "register": Object(1, _register, t.Option),
    "cas_register": Object(1, _cas_register, t.Option),
    "kv": Object(2, _kv, lambda _, value: t.Option(value)),
    "counter": Object(
        0,
        lambda: (Method("add", (INTEGER,), None), Method("read", (), INTEGER)),
        lambda: INTEGER,
    ),
    "queue": Object(
        1, lambda of: (Method("enqueue", (of,), None), Method("dequeue", (), t.Option(of)))
    ),
    "set": Object(1, _set, _set_of),
    "lock": Object(0, lambda: (Method("acquire", (), None), Method("release", (), None))),
    "transactions": Object(2, _transactions, lambda _, value: t.Option(value), done=True),
    "broadcast": Object(
        1, lambda of: (Method("send", (of,), None), Method("deliver", (of,), None)), done=True
    ),
    "commit": Object(
        1, lambda _: (Method("vote", (t.BOOL,), None), Method("decide", (t.BOOL,), None)), done=True
    ),
    "saga": Object(1, _saga, done=True),
    "replicas": Object(2, _replicas, done=True),
}


def list_applicable(of: History) -> list[Declaration]:
    """Return the declarations of the guarantees and anomalies that a spec can state for a history."""
    found = []
    for one in list_declarations(find_subject(of)):
        lacks_reads = one.family is Family.CONVERGENCE and one.is_temporal and not is_read(of)
        lacks_registers = one.is_for_registers and of.definition is not None
        lacks_servers = one.family in (Family.AVAILABILITY, Family.COMPLETION) and of.is_database
        if not (one.is_for_recordings or lacks_reads or lacks_registers or lacks_servers):
            found.append(one)
    return found


def guarantees(of: History) -> dict[str, tuple[str, ...]]:
    """What can be promised of a history, and the words that may be added."""
    declared = [one for one in list_applicable(of) if one.family is not Family.ANOMALY]
    if of.is_saga:
        declared += SAGA_CLAUSE_DECLARATIONS
    words: dict[str, tuple[str, ...]] = {}
    for one in declared:
        added = filter(None, (*words.get(one.name, ()), one.variant, *one.modifiers))
        words[one.name] = tuple(dict.fromkeys(added))
    return words | {synonym: words[name] for synonym, name in map_synonyms(declared).items()}


def is_read(of: History) -> bool:
    """Does the object have reading operations, and does its state determine the result of each?"""
    reads = {method.name for method in list_reads(of)}
    rules = of.definition.rules if of.definition else ()
    return bool(reads) and all(rule.answered is not None for rule in rules if rule.name in reads)


def kept_keys(of: History) -> list[Type]:
    """The types of the keys of which the last answer is kept, to see whether what is read settles."""
    is_set = of.definition is None and of.object == "set"  # it keeps one set instead
    return [] if is_set else [key for method in list_reads(of) for key in method.asks]


def is_done(of: History) -> bool:
    """Is it a history of what nodes do, each time one event?"""
    return of.definition is None and OBJECTS[of.object].done


def anomalies(of: History) -> tuple[str, ...]:
    """What can be promised not to happen."""
    declared = list_declarations(find_subject(of), Family.ANOMALY)
    return (*(one.name for one in declared), *map_synonyms(declared))
