"""Each guarantee that only compares values is decided for 32 distinct wide values, and is unknown beyond."""

import pytest

from dsmc.checker.api import check, load
from tests.support.common import words

#: The rounds report the values `base + 1`, `base + 2` and so on. With `STALE`, the last one sees the first.
SPEC = """const STALE = {stale}
type Amount = 0..1000000000
history h: {history}
var base: Amount in 0..999999000
var n: 0..{rounds} = 0
role Client {{
  action round when n < {rounds} {{
    n += 1
    let v = base + n
    let seen = if STALE and n == {rounds} then base + 1 else v
    {code}
  }}
}}
guarantee {guarantee}(h)
"""
REGISTER = "begin h.write(v); end h.write; begin h.read; end h.read -> seen"
TRANSACTION = "h.begin; h.write(true, v); h.commit; h.begin; h.read(true, seen); h.commit"
CASES = [
    ("register<Amount> = 0", "linearizable", REGISTER),
    ("register<Amount> = 0", "sequential", REGISTER),
    ("register<Amount> = 0", "causal", REGISTER),
    ("register<Amount> = 0", "read_your_writes", REGISTER),
    (
        "kv<Amount, bool> = false",
        "linearizable",
        "begin h.put(v, n > 1); end h.put; begin h.get(seen); end h.get -> n > 1",
    ),
    (
        "queue<Amount>",
        "linearizable",
        "begin h.enqueue(v); end h.enqueue; begin h.dequeue; end h.dequeue -> some(seen)",
    ),
    (
        "set<Amount>",
        "linearizable",
        "begin h.contains(seen); end h.contains -> false; begin h.add(v); end h.add",
    ),
    ("broadcast<Amount>", "no_duplication", "h.send(v); h.deliver(seen)"),
    ("transactions<bool, Amount> = 0", "strict_serializable", TRANSACTION),
    ("replicas<Amount, bool>", "strong_convergence", "h.apply(seen); h.show(n mod 2 == 0)"),
]


def judge(spec, case, rounds, stale="false"):
    history, guarantee, code = case
    text = SPEC.format(history=history, guarantee=guarantee, code=code, rounds=rounds, stale=stale)
    return check(load(spec(text))[0], on_smaller=None)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case[1]} {case[0]}")
def test_the_last_of_32_values_is_told_from_the_first(spec, case):
    assert words(judge(spec, case, 32))[case[1]] == "holds"
    assert words(judge(spec, case, 32, "true"))[case[1]] == "violated"


@pytest.mark.slow
def test_a_further_value_is_unknown(spec):
    result = judge(spec, CASES[0], 33).results[0]
    assert result.verdict.value == "unknown"
    assert "a history with more than 32 distinct wide values" in result.note
