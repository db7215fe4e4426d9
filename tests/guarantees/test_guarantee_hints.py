"""The help for a misplaced guarantee follows from its declaration."""

import re

import pytest

from dsmc.histories.declarations import DECLARATIONS
from dsmc.histories.declarations.hints import suggest_history
from tests.support.spec_files import list_errors

pytestmark = pytest.mark.quick

NAMES = sorted({one.name for one in DECLARATIONS if not one.is_for_recordings})
TYPES = "role Role[2] {}\n" + "".join(
    f"type {n} = 0..1\n" for n in ("Key", "Value", "Id", "Update", "Step")
)
REQUEST = "role User { action ask { h.request } }\n"
COMMIT = "history k: commit<Role>\n"
STORE = "history tx: transactions<Key, Value>\n"


@pytest.mark.parametrize("name", NAMES)
def test_following_the_help_gives_a_valid_spec(spec, name):
    _, *histories, statement = re.findall("`(.*?)`", suggest_history(name))
    assert histories
    for history in histories:
        events = REQUEST if name == "available" and "replicas" in history else ""
        assert list_errors(spec(f"{TYPES}{history}\n{events}{statement}")) == []


@pytest.mark.parametrize(
    ("text", "help"),
    [
        ("guarantee causal_order", "`history h: broadcast<Id>`"),
        ("guarantee causal_order h", "`history h: broadcast<Id>`"),
        ("guarantee causal_order()", "`history h: broadcast<Id>`"),
        ("guarantee causal_order(chat)", "`history chat: broadcast<Id>`"),
        ("guarantee causal_order(Role)", "`history h: broadcast<Id>`"),
        ("guarantee acid", "`history h: transactions<Key, Value>`"),
        ("guarantee ACID", "did you mean `acid`?"),
        ("guarantee atomicity", " or `history h: commit<Role>`"),
        ("guarantee serialisable", "did you mean `serializable`?"),
        ("guarantee fast", "`dsmc manual guarantees`"),
        (STORE + "guarantee fast(tx)", "`dsmc manual guarantees`"),
        (STORE + "guarantee serialisable(tx)", "did you mean `serializable`?"),
        ("guarantee CAP", "`dsmc cap`"),
        (STORE + "guarantee cap(tx)", "`dsmc cap`"),
        (STORE + "guarantee isolation(tx)", "`serializable`, `snapshot_isolation` or"),
        (STORE + "guarantee consistency(tx)", "write an `invariant`"),
        ("guarantee ordering(chat)", "`fifo_order`, `causal_order` or `total_order`"),
        ("no lost_update", "write `no lost_update(h)`"),
        (COMMIT + "guarantee durability(k)", "`history h: transactions<Key, Value>`"),
        (COMMIT + "guarantee acid(k)", "write `guarantee acid(h)`"),
        (COMMIT + STORE + "guarantee durability(k)", "write `guarantee durability(tx)`"),
        (STORE + "guarantee serializable(store)", "write `guarantee serializable(tx)`"),
        (STORE + "guarantee no_lost_update(tx)", "write `no lost_update(tx)`"),
        (STORE + "no serializable(tx)", "write `guarantee serializable(tx)`"),
    ],
)
def test_the_help_names_the_history_that_is_needed(spec, text, help):
    (error,) = list_errors(spec(TYPES + text))
    assert help in error
