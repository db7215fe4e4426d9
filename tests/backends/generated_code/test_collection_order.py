"""`choose` and `for` visit a collection in one order, whichever engine runs them."""

from itertools import islice
from random import Random

import pytest

from dsmc.backends.codec import decode, encode
from dsmc.checker.api import load
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_value
from tests.support import agreement, encoding
from tests.support.common import system_of, words
from tests.support.engines import run_engine
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.symbolic.compare import compare_engines

BIT, WIDE = t.Int(0, 1), t.Int(-5000, 5000)
SHORT = t.Seq(BIT, 2)
FINITE = (SHORT, t.Set(SHORT), t.Tuple((SHORT, BIT)), t.Option(t.Seq(t.Set(BIT), 2)))
FINITE += (t.Map(BIT, SHORT), t.Bag(SHORT, 2), t.Bag(t.Set(BIT), 2), t.Seq(t.Bag(BIT, 1), 2))
UNBOUNDED = (t.Seq(BIT), t.Bag(BIT), t.set_of(WIDE), t.Seq(SHORT), t.Option(t.Seq(t.Seq(WIDE), 2)))


@pytest.mark.parametrize("of", FINITE + UNBOUNDED, ids=t.show)
def test_a_bag_is_ordered_like_its_registers(of):
    random = Random(1)
    bag = t.sort_bag(of, [draw_value(of, random, 3) for _ in range(40)])
    assert [encode(of, one) for one in bag] == sorted(encode(of, one) for one in bag)
    assert decode(t.Bag(of), encode(t.Bag(of), bag)) == bag


@pytest.mark.parametrize("of", FINITE, ids=t.show)
def test_a_set_is_ordered_like_its_type(of):
    values = tuple(islice(t.values(of), 200))
    assert t.sort_set(of, reversed(values)) == values
    assert all(decode(of, encode(of, one)) == one for one in values)


#: A kind of collection, the type of its elements, and two of them in order.
CASES = [
    ("set", "seq<0..1, 2>", "[0, 1]", "[1, 0]"),
    ("set", "seq<0..1, 2>", "[1]", "[0, 1]"),
    ("bag", "seq<0..1, 2>", "[1, 0]", "[0, 1]"),
    ("set", "seq<0..99, 2>", "[1, 0]", "[0, 1]"),
    ("set", "seq<0..9>", "[1, 9]", "[2, 3]"),
    ("set", "seq<0..9>", "[1, 9]", "[2]"),
    ("bag", "(bool, seq<0..9>)", "(true, [1, 9])", "(true, [2])"),
    ("set", "set<0..3>", "{2}", "{1, 2}"),
    ("bag", "set<0..3>", "{1, 2}", "{3}"),
    ("set", "set<0..5000>", "{1, 2}", "{2}"),
    ("set", "bag<0..3, 2>", "[1, 2]", "[2]"),
    ("bag", "option<set<0..5000>>", "some({1, 3})", "some({2})"),
]


def write_spec(kind, element, first, second):
    """The functions have constant arguments, so the front end evaluates them."""
    collection = f"set<{element}>" if kind == "set" else f"bag<{element}, 2>"
    both = f"{{{second}, {first}}}" if kind == "set" else f"[{second}, {first}]"
    return f"""type Element = {element}
    fun least(among: {collection}): Element = choose e in among: true
    var one: Element = {first}
    var other: Element = {second}
    var box: {collection}
    var chosen: Element = {first}
    var last: Element = {second}
    var folded: Element = least({both})
    action fill(n in 0..1) when box.len == 0 {{ box += other; box += one }}
    action read when box.len == 2 {{
      chosen := choose e in box: true
      for e in box {{ last := e }}
    }}
    invariant ordered {{ chosen == one and last == other and folded == one }}
    """


@pytest.mark.parametrize("case", CASES, ids=" ".join)
def test_every_engine_takes_the_same_element(case):
    text = write_spec(*case)
    system = system_of(text)
    assert agreement.assert_agree(system).decided == {}
    agreement.assert_c_agrees(system)
    compare_engines(system)
    with open_text(text) as sample:
        outcome = compare(sample)
    assert (outcome.differences, outcome.skipped) == ((), "")


@pytest.mark.parametrize("case", [CASES[n] for n in (0, 2, 7, 8)], ids=" ".join)
def test_the_smt_encoding_takes_the_same_element(case):
    """It has no loop over a bag."""
    text = write_spec(*case).replace("for e in box { last := e }", "")
    encoding.assert_same_steps(system_of(text))


@pytest.mark.parametrize(("kept", "word"), [("[1, 9]", "holds"), ("[9, 1]", "violated")])
def test_unknown_elements_are_ordered_too(spec, kept, word):
    (job,) = load(
        spec(f"""type Id = 0..1000000000
        var routes: set<seq<Id>> = {{{kept}}}
        var first: seq<Id> = []
        action add(id in Id) when first == [] and id > 1 {{
          routes += [id, 3]
          first := choose r in routes: true
        }}
        invariant unchanged {{ first == [] or first == {kept} }}""")
    )
    assert words(run_engine(job, "symbolic"))["unchanged"] == word
