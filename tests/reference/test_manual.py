"""The interpreter on its own: the operators' examples, the form of its result, and its limits."""

import pytest

from dsmc.ir.ops import OPS
from tests.reference import TooLarge, Unsupported, explore


def test_the_examples_of_the_operators_are_true():
    examples = [example for row in OPS.values() for example in row.examples]
    text = "\n".join(f"law example_{n}() {{ {example} }}" for n, example in enumerate(examples))
    verdicts = explore("operators.dsm", text=text).verdicts
    assert [one for n, one in enumerate(examples) if verdicts[f"example_{n}"] != "holds"] == []


def test_a_behaviour_lists_valuations_and_steps():
    text = "const N = 1\nvar x: 0..2 = 0\nfair action up when x < N { x += 1 }"
    behaviour = explore("count.dsm", text=text, constants={"N": "2"})
    at = [frozenset({("x", x), ("network", frozenset())}) for x in range(3)]
    assert (behaviour.initial, behaviour.reachable, behaviour.quiescent) == (
        {at[0]},
        set(at),
        {at[2]},
    )
    assert behaviour.steps == {(at[0], at[1]), (at[1], at[2])}


def test_limits_are_reported():
    with pytest.raises(TooLarge):
        explore("count.dsm", text="var x: 0..9\naction up when x < 9 { x += 1 }", max_states=5)
    with pytest.raises(Unsupported):
        explore(
            "full.dsm", text="fun size<N>(s: seq<bool, N>): 0..9 = N\nlaw l() { size([]) == 0 }"
        )
