"""What other languages call types, values and operations, and how they are written here."""

from __future__ import annotations

from dsmc.ir import types as t
from dsmc.ir.types import Type

#: In lower case, what others call a type; and what to say of it.
_TYPES = {
    **dict.fromkeys(
        ("int", "integer", "nat", "natural", "number", "uint", "long"),
        "integer types are ranges, such as `0..9`",
    ),
    **dict.fromkeys(
        ("list", "array", "vector", "queue", "stack", "sequence", "deque"),
        "write `seq<T, N>` for a sequence of up to N values",
    ),
    **dict.fromkeys(("dict", "hashmap", "dictionary"), "write `map<K, V>`"),
    **dict.fromkeys(("optional", "maybe", "nullable"), "write `option<T>`"),
    **dict.fromkeys(
        ("string", "str", "text"), "there is no string type; use an enum: `enum Name { a, b }`"
    ),
}
#: What others call functions and procedures; and what to say of it.
_FUNCTIONS = {
    "range": "the integers from a to b are `a..b`",
    "all": "write `forall x in S: e`",
    "any": "write `exists x in S: e`",
    **dict.fromkeys(
        ("random", "rand", "randint", "oneof"), "write `pick x in S` for a nondeterministic choice"
    ),
    **dict.fromkeys(
        ("print", "println", "printf", "log"), "remove it: traces already show every state change"
    ),
    **dict.fromkeys(
        ("sleep", "delay"),
        "write `sleep 10`, without parentheses, to wait for a timer of 10 ticks;"
        " in a spec without time, any step can already be delayed arbitrarily",
    ),
    "wait": "write `await c` to wait for a condition, or `sleep 10` to wait for 10 ticks",
    "subset": "write `subsets(S)`",
    "enabled": "write `enabled(action)`",
    "isfiniteset": "remove it: every set is finite",
    "argmax": "write `choose x in S: forall y in S: x.key >= y.key`",
    "argmin": "write `choose x in S: forall y in S: x.key <= y.key`",
    "abs": "write `max(x, -x)`",
    **dict.fromkeys(("pow", "power"), "write `a ** n`"),
    "g": "write `always`",
    "f": "write `eventually`",
    "x": "write `next`",
}
_FAULTS = {
    **dict.fromkeys(("drop", "loss"), "write `lose`"),
    **dict.fromkeys(("omission", "omits"), "write `omit send R` or `omit receive R`"),
    **dict.fromkeys(("malicious", "arbitrary", "traitor", "liar"), "write `byzantine R`"),
    **dict.fromkeys(("tamper", "garble", "alter"), "write `corrupt`"),
    **dict.fromkeys(("grey", "gray", "degraded", "stall"), "write `slow R`"),
    **dict.fromkeys(("kill", "fail-stop", "die"), "write `crash`"),
    **dict.fromkeys(("reboot", "recover"), "write `restart`"),
    **dict.fromkeys(("late", "latency"), "write `delay`, if messages have a delay bound"),
}
_VALUES = {
    **dict.fromkeys(("null", "nil", "nothing", "undefined", "nullptr"), "write `none`"),
    **dict.fromkeys(("nat", "int"), "sets of integers are ranges, such as `0..9`"),
    "boolean": "write `bool`",
    **dict.fromkeys(("all", "everyone", "everybody"), "write the name of the role, or `others`"),
    "this": "write `self`",
    "pass": "write `skip`",
    "continue": "there is no `continue`; put the rest of the loop's body in an `if`",
}
_HOOKS = {
    **dict.fromkeys(("init", "initialize", "boot", "startup", "entry", "start"), "`on start`"),
    **dict.fromkeys(("recover", "recovery", "reboot", "restart"), "`on restart`"),
    **dict.fromkeys(("fail", "failure", "shutdown", "exit", "crash"), "`on crash`"),
    **dict.fromkeys(("timer", "tick", "timeout"), "`timeout name when c { … }`"),
}
_DOWN = "{of}.up` for a running node; a crashed one is `not {of}.up"
_NODE = {
    **dict.fromkeys(("up", "alive", "running", "live", "online", "correct"), "{of}.up"),
    **dict.fromkeys(("crashed", "down", "failed", "dead", "offline"), _DOWN),
    **dict.fromkeys(("id", "pid", "number"), "{of}.index"),
    **dict.fromkeys(("done", "terminated"), "{of}.finished"),
    "pc": "{of}.at(label)",
}
_LENGTH = {
    **dict.fromkeys(
        ("length", "size", "count", "len", "card", "cardinality", "sizeof"), "{of}.len"
    ),
    **dict.fromkeys(("isempty", "is_empty", "empty"), "{of}.len == 0"),
}
_POP_FIRST = "let x = {of}.first; {of}.remove(0)"
_HAS = dict.fromkeys(("contains", "has", "includes", "member"), "{given} in {of}")
_FOLDS = {
    **{name: f"{name}(x for x in {{of}})" for name in ("min", "max", "sum")},
    "any": "exists x in {of}: …",
    "all": "forall x in {of}: …",
    **dict.fromkeys(("max_by", "max_by_key"), "choose x in {of}: forall y in {of}: x.key >= y.key"),
    **dict.fromkeys(("min_by", "min_by_key"), "choose x in {of}: forall y in {of}: x.key <= y.key"),
}
_PARTIAL_MAP = {
    **dict.fromkeys(("delete", "del", "erase"), "{of} -= {given}"),
    **dict.fromkeys(("containskey", "contains_key", "has_key"), "{given} in {of}"),
    **dict.fromkeys(("put", "set", "insert"), "{of}[…] := …"),
    "values": "bag({of}[k] for k in {of})",
    "keys": "{of}.keys",
    "clear": "{of} := {{}}",
    **_HAS,
    **_LENGTH,
}
#: Of each collection: how it is written here what others call so.
_WORDS: dict[type, dict[str, str]] = {
    t.Seq: {
        **dict.fromkeys(("append", "push", "add", "enqueue", "push_back"), "{of} += {given}"),
        **dict.fromkeys(("dequeue", "shift", "pop_front", "poll"), _POP_FIRST),
        "pop": f"{_POP_FIRST}`, or use `{{of}}.last` and `{{of}}.remove({{of}}.len - 1)",
        **dict.fromkeys(("peek", "front"), "{of}.first"), "clear": "{of} := []",
        "head": "{of}.first", "tail": "{of}[1..]",
        **dict.fromkeys(("reversed", "rev"), "{of}.reverse()"),
        **_HAS, **_LENGTH, **_FOLDS,
    },
    t.Set: {
        **dict.fromkeys(("add", "insert", "put"), "{of} += {given}"),
        **dict.fromkeys(("remove", "delete", "discard", "erase"), "{of} -= {given}"),
        "issubset": "{of} subset {given}", "difference": "{of} minus {given}",
        "intersection": "{of} intersect {given}", "clear": "{of} := {{}}",
        **_HAS, **_LENGTH, **_FOLDS,
    },
    t.Map: {
        "get": "{of}[{given}]", "put": "{of}[…] := …", "set": "{of}[…] := …",
        **{name: f"{name}({{of}}[k] for k in …)" for name in ("min", "max", "sum")},
    },
    t.Bag: {**_HAS, **_LENGTH, **_FOLDS},
    **dict.fromkeys((t.Role, t.NodeId), _NODE | {f"is_{word}": form for word, form in _NODE.items()}),
}  # fmt: skip


def a_type(name: str) -> str:
    """What to write in the place of a type that is called so elsewhere; empty if nobody knows."""
    return _TYPES.get(name.lower(), "")


def a_value(name: str) -> str:
    """The same for a value."""
    return _VALUES.get(name.lower(), "")


def a_function(name: str) -> str:
    """The same for a function or a procedure."""
    if name.startswith(("WF_", "SF_")):
        return "write `fair action` or `strong fair action` in the action's declaration"
    return _FUNCTIONS.get(name.lower(), "")


def a_message(name: str) -> str:
    """The same for the message of a handler."""
    hook = _HOOKS.get(name.lower())
    return f"write {hook}, or declare `message {name}`" if hook else ""


def suggest_key(word: str, of: Type) -> str:
    """Return how to select the least or greatest of some values that have no order."""
    fields = of.fields if isinstance(of, t.Record) else ()
    key = next((name for name, field in fields if isinstance(field, t.Int)), "key")
    key = "index" if isinstance(of, t.Role) else key
    sign = "<=" if word == "min" else ">="
    return f"select by a number: `choose x in S: forall y in S: x.{key} {sign} y.{key}`"


def a_fault(name: str) -> str:
    """The same for a fault."""
    return _FAULTS.get(name.lower(), "")


def written(of: Type, word: str, collection: str, given: str = "…") -> str:
    """What to write in the place of a word that a collection does not have here; empty if nobody knows."""
    words = _WORDS.get(t.Set if t.is_sparse(of) else type(of), {})
    pattern = (_PARTIAL_MAP if t.is_partial(of) else words).get(word.lower(), "")
    return pattern and f"write `{pattern.format(of=collection, given=given)}`"
