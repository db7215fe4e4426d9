"""The interpreter meets the expectations of the manual's examples, without any help from dsmc's checker."""

import re

import pytest

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import OPS
from tests.reference import TooLarge, Unsupported, explore
from tests.reference.declarations import parse_text
from tests.support.manual import EXAMPLES

VERDICTS = {"possible": "reachable", "impossible": "holds"} | {
    word: word for word in ("holds", "violated", "reachable", "unreachable")
}
#: The first has no end, and the others take seconds.
LARGE = {"heartbeats.late", "certified.verifying", "certified.trusting", "certified.outvoted"}
LARGE |= {"signup.bug", "signup.fixed"}
#: These retry without a bound. `meaning/test_interpreter.py` checks them with two tries.
LARGE |= {"put_once.lost_answer", "billing.bug", "billing.fixed"}


def list_models():
    for text in EXAMPLES:
        spec = re.search(r"^spec (\w+)", text, re.MULTILINE)[1]
        for model in parse_text(spec, text).items:
            if isinstance(model, ast.Model) and f"{spec}.{model.name.text}" not in LARGE:
                yield pytest.param(text, model, id=f"{spec}.{model.name.text}")


@pytest.mark.parametrize(("text", "model"), list(list_models()))
def test_an_example_meets_its_expectations(text, model):
    behaviour = explore("example.dsm", text=text, model=model.name.text)
    lines = [item.words for item in model.items if isinstance(item, ast.Expect)]
    expected = {line[0]: VERDICTS[line[1]] for line in lines if line[1:] and line[1] in VERDICTS}
    assert {name: behaviour.verdicts[name] for name in expected} == expected
    others = {verdict for name, verdict in behaviour.verdicts.items() if name not in expected}
    assert ("all", "hold") not in lines or others <= {"holds", "reachable"}
    assert all(behaviour.state_count == int(line[1]) for line in lines if line[0] == "states")


def test_the_examples_of_the_operators_are_true():
    examples = [example for row in OPS.values() for example in row.examples]
    text = "\n".join(f"law example_{n}() {{ {example} }}" for n, example in enumerate(examples))
    verdicts = explore("operators.dsm", text=text).verdicts
    assert [one for n, one in enumerate(examples) if verdicts[f"example_{n}"] != "holds"] == []


def test_a_behaviour_lists_valuations_and_steps():
    text = "const N = 1\nvar x: 0..2 = 0\naction up when x < N { x += 1 }"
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
