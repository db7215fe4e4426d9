"""Both engines range over every value of a type, however they store it."""

import pytest

import dsmc
from dsmc.checker import api
from dsmc.ir import types as t
from tests.support.common import size

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("kinds", "bound"), [(1, 3), (4, 1), (3, 3), (2, 0)])
def test_the_size_of_a_bag_type_counts_its_values(kinds, bound):
    bag = t.Bag(t.Int(1, kinds), bound)
    assert t.size(bag) == len(set(t.values(bag))) == len(list(t.values(bag)))


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize(
    ("type", "count"),
    [("bag<0..3, 2>", 15), ("option<bag<bool, 2>>", 7), ("seq<bag<bool, 1>, 2>", 13)],
)
def test_a_parameter_takes_every_value(spec, engine, type, count):
    text = f"type T = {type}\nvar v: T\naction put(w in T) {{ v := w }}\ninvariant ok {{ v == v }}"
    (job,) = dsmc.load(spec(text))
    options = dsmc.Options(engine=engine, reductions=dsmc.Reductions.none())
    assert size(api.check(job, options)) == (count, count * count)


@pytest.mark.parametrize("engine", ["python", "c"])
def test_bags_as_elements_and_keys(spec, engine):
    text = """
        type B = bag<bool, 1>
        var s: set<B>
        var m: map<B, bool>
        action add(b in B) { s += b; m[b] := true }
        invariant same { forall b in B: m[b] == (b in s) }
    """
    (job,) = dsmc.load(spec(text))
    options = dsmc.Options(engine=engine, reductions=dsmc.Reductions.none())
    assert size(api.check(job, options)) == (8, 24)
