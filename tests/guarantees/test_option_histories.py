"""Histories whose values are options."""

import pytest

from dsmc.base.diagnostics import Mistakes
from tests.support.common import words

pytestmark = pytest.mark.verdicts

#: Each has a history, its guarantee, and code that stores `{0}` and then observes `{1}`.
CASES = {
    "register<V>": (
        "linearizable",
        "begin h.write({0}); end h.write; begin h.read; end h.read -> {1}",
    ),
    "cas_register<V>": (
        "linearizable",
        "begin h.write({0}); end h.write; begin h.cas({1}, {0}); end h.cas -> true",
    ),
    "kv<bool, V>": (
        "read_your_writes",
        "begin h.put(true, {0}); end h.put; begin h.get(true); end h.get -> {1}",
    ),
    "queue<V>": (
        "linearizable",
        "begin h.enqueue({0}); end h.enqueue; begin h.dequeue; end h.dequeue -> some({1})",
    ),
    "set<V>": ("linearizable", "begin h.add({0}); end h.add; begin h.read; end h.read -> {{{1}}}"),
    "transactions<bool, V>": (
        "strict_serializable",
        "h.begin; h.write(true, {0}); h.commit; h.begin; h.read(true, {1}); h.commit",
    ),
    "broadcast<V>": ("no_creation", "h.send({0}); h.deliver({1})"),
    "replicas<V, V>": ("strong_convergence", "h.apply(none); h.show({0}); h.show({1})"),
}


def write_spec(history, guarantee, code, start=""):
    return f"""history h: {history.replace("V", "option<0..2>")}{start}
    role A {{ var empty: option<0..2> = none; on start {{ {code} }} }}
    guarantee {guarantee}(h)"""


@pytest.mark.parametrize("history", CASES)
@pytest.mark.parametrize(
    ("stored", "seen", "word"),
    [("none", "empty", "holds"), ("some(1)", "none", "violated"), ("empty", "some(1)", "violated")],
)
def test_none_is_a_value(checked, history, stored, seen, word):
    guarantee, code = CASES[history]
    report = checked(write_spec(history, guarantee, code.format(stored, seen)))
    assert words(report)[guarantee] == word


@pytest.mark.parametrize(
    ("start", "seen", "word"),
    [
        ("", "none", "holds"),
        (" = none", "empty", "holds"),
        (" = 1", "1", "holds"),
        (" = some(1)", "none", "violated"),
    ],
)
def test_the_initial_value(checked, start, seen, word):
    text = write_spec("register<V>", "linearizable", f"begin h.read; end h.read -> {seen}", start)
    assert words(checked(text))["linearizable"] == word


def test_a_queue_that_holds_none_is_not_empty(checked):
    code = "begin h.enqueue(none); end h.enqueue; begin h.dequeue; end h.dequeue -> none"
    assert (
        words(checked(write_spec("queue<V>", "linearizable", code)))["linearizable"] == "violated"
    )


@pytest.mark.parametrize("history", ["register<option<option<bool>>>", "kv<option<bool>, bool>"])
def test_options_that_would_be_ambiguous_are_rejected(checked, history):
    with pytest.raises(Mistakes, match="history cannot have options"):
        checked(f"history h: {history}")
