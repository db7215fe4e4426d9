"""Tells a user how to state a guarantee: which kind of history it needs, and how to declare one."""

from __future__ import annotations

from dsmc.base.diagnostics import did_you_mean
from dsmc.histories.declarations import DECLARATIONS, Declaration, Family, Subject

#: A typical type for each kind of history.
_TYPES = {
    Subject.OPERATIONS: "register<Value>",
    Subject.TRANSACTIONS: "transactions<Key, Value>",
    Subject.BROADCAST: "broadcast<Id>",
    Subject.COMMIT: "commit<Role>",
    Subject.SAGA: "saga<Step>",
    Subject.REPLICAS: "replicas<Update, Value>",
}
_IN_SPECS = [declaration for declaration in DECLARATIONS if not declaration.is_for_recordings]

SEE_MANUAL = (
    "`dsmc manual guarantees` says which guarantee to choose, and the history that it takes"
)
_CAP = (
    "CAP compares two guarantees under a partition: state the consistency that you need, such as"
    " `linearizable`, and run `dsmc cap` on the spec; in a model, `expect cap CP` pins the answer"
)
_ORDER = "choose an order of a `broadcast` history: `fifo_order`, `causal_order` or `total_order`"
#: The help for words that cover several guarantees. The user has to choose among them.
_TOPICS = {
    "cap": _CAP,
    "cp": _CAP,
    "ap": _CAP,
    "partition_tolerance": _CAP,
    "order": _ORDER,
    "ordered": _ORDER,
    "ordering": _ORDER,
    "consistency": (
        "choose a consistency model, such as `linearizable`, `sequential` or `causal`;"
        " for the C of ACID, write an `invariant`"
    ),
    "isolation": (
        "choose an isolation level of a `transactions` history or a `Database`, such as"
        " `serializable`, `snapshot_isolation` or `read_committed`"
    ),
}


def explain_topic(name: str) -> str:
    """Return the help for a word such as CAP or ordering, which is no single guarantee, or else ""."""
    return _TOPICS.get(name.lower(), "")


def find_declarations(name: str) -> list[Declaration]:
    """Return the declarations of the guarantee or anomaly of a name, for every kind of history."""
    found = []
    for declaration in _IN_SPECS:
        names = [declaration.name, *declaration.synonyms]
        if declaration.family is Family.ANOMALY:
            names += [f"no_{anomaly}" for anomaly in names]  # as reports call its property
        if name in names:
            found.append(declaration)
    return found


def write_statement(declaration: Declaration, history: str) -> str:
    """Return the line that states a guarantee, or the absence of an anomaly, for a history."""
    keyword = "no" if declaration.family is Family.ANOMALY else "guarantee"
    return f"{keyword} {declaration.name}({history})"


def suggest_history(name: str, history: str = "h") -> str:
    """Return the help for a guarantee that lacks a history of the right kind."""
    declarations = find_declarations(name)
    if not declarations:
        similar = did_you_mean(name, [declaration.name for declaration in _IN_SPECS])
        return explain_topic(name) or similar or SEE_MANUAL
    types = dict.fromkeys(_TYPES[declaration.subject] for declaration in declarations)
    choices = " or ".join(f"`history {history}: {type}`" for type in types)
    statement = write_statement(declarations[0], history)
    return f"`{name}` needs {choices}; record its events, and write `{statement}`"
