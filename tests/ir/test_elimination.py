"""A quantifier has the same value, or range error, on its test points as on its whole range."""

from itertools import product
from random import Random

import pytest

from dsmc.ir import expr as x
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.width import is_wide_domain
from tests.support.common import is_many_profile, system_of
from tests.support.generator.shapes.amounts import TESTED_STATE, write_test_of_choice

NARROW = 8
HEAD = f"""const LOW = -9
const HIGH = 11
type Amount = LOW..HIGH
record Order {{ price: Amount, rush: bool }}
enum Command {{ pay(amount: Amount), close }}
{TESTED_STATE}
fun down(n: Amount): bool = n <= 0 or down(n - 1)
"""


def compile_quantifier(text):
    system = system_of(f"{HEAD}invariant p {{ {text} }}")
    fold = system.properties[0].expr
    return fold, restrict_quantifier(fold, system.functions_by_name, NARROW), system


def find_outcome(e, world):
    try:
        return evaluate(e, world)
    except RangeError:
        return "error"


def assert_same_outcomes(fold, restricted, system):
    rng = Random(0)
    for first, flag in product(range(-9, 12), (False, True)):
        second, capped, logged = (rng.randint(-9, 11) for _ in range(3))
        state = {"x": first, "y": second, "flag": flag}
        state |= {"cap": rng.choice([(0,), (1, capped)]), "log": rng.choice([(), (logged,)])}
        world = World(system.functions_by_name, state)
        assert find_outcome(restricted, world) == find_outcome(fold, world), state


def is_restricted(fold):
    return not any(is_wide_domain(binder.domain, NARROW) for binder in fold.binders)


@pytest.mark.parametrize(
    "text",
    [
        "exists v in x..y: flag",
        "exists v in Amount: 3 * v == x",
        "exists v in Amount: x - 2 * v < y and v < 0",
        "forall v in x..HIGH: v + fee(v) != y",
        "exists v in x..y: v mod 4 == 3 and (x - v) mod 6 >= 4",
        "exists v in x..y: -(v mod -5) > 3",
        "exists v in Amount: v > x and v <= cap?",
        "exists v in Amount: log != [] and v > log.first and v < x",
        "exists v in x..HIGH: fee(v + y) > 4",
        "exists v in Amount, u in v..HIGH: u + v == x and u - v > y",
        "exists v in Amount: v > x and (forall e in {v, y}: fee(2 * e) < 3)",
        "exists o in Order: o.price > x and o.price < y and o.rush == flag",
        "forall c in Command: (c != pay(x) or flag)",
    ],
)
def test_a_linear_quantifier_is_restricted(text):
    fold, restricted, system = compile_quantifier(text)
    assert is_restricted(restricted)
    assert not x.find_usage(restricted).free
    assert_same_outcomes(fold, restricted, system)


@pytest.mark.parametrize(
    "body", ["v * v == x", "x div v == 2", "[1, 2][v] == x", "v div 2 + v div 3 == x", "down(v)"]
)
def test_another_quantifier_stays_as_it_is(body):
    fold, restricted, _ = compile_quantifier(f"exists v in Amount: {body}")
    assert restricted is fold


def test_generated_conditions():
    seeds, count = range(2000 if is_many_profile() else 80), 0
    for rng in map(Random, seeds):
        head = (
            f"{rng.choice(('exists', 'forall'))} v in {rng.choice(('Amount', 'x..y', 'x..HIGH'))}"
        )
        tests = write_test_of_choice(rng), rng.choice(("and", "or")), write_test_of_choice(rng)
        fold, restricted, system = compile_quantifier(f"{head}: {' '.join(tests)}")
        assert_same_outcomes(fold, restricted, system)
        count += is_restricted(restricted)
    assert count > 0.9 * len(seeds)
