"""Each guarantee that only compares values is decided for 32 distinct wide values, and is unknown beyond."""

from itertools import combinations, product
from random import Random

import pytest

from dsmc.checker.api import check, load
from dsmc.smt.linear.constraints import AT_LEAST, AT_MOST, DIFFERENT, Constraint
from dsmc.smt.linear.disequalities import drop_avoidable
from dsmc.smt.linear.solver import LinearSolver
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


@pytest.mark.not_in_ci(
    but=["linearizable queue<Amount>", "strong_convergence replicas<Amount, bool>"]
)
@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case[1]} {case[0]}")
def test_the_last_of_32_values_is_told_from_the_first(spec, case):
    assert words(judge(spec, case, 32))[case[1]] == "holds"
    assert words(judge(spec, case, 32, "true"))[case[1]] == "violated"


def test_a_further_value_is_unknown(spec):
    result = judge(spec, CASES[0], 33).results[0]
    assert result.verdict.value == "unknown"
    assert "a history with more than 32 distinct wide values" in result.note


def test_ten_writes_of_any_values(spec):
    text = """history h: register<0..1000000000> = 0
    var cell: 0..1000000000 = 0
    var n: 0..10 = 0
    role Client {
      action put(v in 0..1000000000) when n < 10 { begin h.write(v); cell := v; n += 1; end h.write }
      action get { begin h.read; end h.read -> cell }
    }
    guarantee linearizable(h)"""
    assert words(check(load(spec(text))[0]))["linearizable"] == "holds"


def test_dropping_disequalities_keeps_the_answer():
    random, solver, outcomes = Random(0), LinearSolver(), set()
    pairs = [((a, 1), (b, -1)) for a, b in combinations(range(5), 2)]
    for _ in range(100):
        constraints = [Constraint(form, DIFFERENT, 0) for form in pairs]
        constraints += [Constraint(random.choice(pairs), AT_LEAST, 2)] * random.randrange(2)
        for unknown, relation in product(range(5), (AT_LEAST, AT_MOST, DIFFERENT)):
            bound = {
                AT_LEAST: 0,
                AT_MOST: random.choice((1, 2, 3, 4, 5)),
                DIFFERENT: random.randint(1, 9),
            }
            constraints.append(Constraint(((unknown, 1),), relation, bound[relation]))
        kept, answer = list(drop_avoidable(constraints)), solver.has_solution(constraints)
        assert solver.has_solution(kept) == answer
        outcomes.add((answer, len(kept) < len(constraints)))
    assert outcomes >= {(True, True), (False, True), (False, False)}
