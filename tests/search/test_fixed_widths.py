"""The C engine agrees with the reference on both sides of the widths that no threshold can lower."""

import pytest

from tests.support.fuzz.compare import Comparison, Way

pytestmark = pytest.mark.usefixtures("second_worker")

RING = """var n: 0..69 = 0
var b: bool
fair action turn { n := (n + 1) mod 70 }
action flip { b := not b }
"""


def compare(text):
    comparison = Comparison(text)
    assert comparison.reference.statistics.complete
    comparison.compare(Way("threads", ("0",)))


@pytest.mark.not_in_ci("65")
@pytest.mark.parametrize("count", [63, 65])
def test_properties_around_one_word_of_flags(count):
    holding = [f"invariant p{i} {{ n != 99 or not b }}" for i in range(61)]
    violated = [f"invariant p{i} {{ n != {i - 60} or not b }}" for i in range(61, count)]
    compare(RING + "\n".join([*holding, *violated, "action last { assert n != 8 }"]))


@pytest.mark.not_in_ci("32")
@pytest.mark.parametrize("count", [31, 32])
def test_predicates_around_one_word_of_facts(count):
    holding = [f"always eventually p{i} {{ n == {i} }}" for i in range(count - 1)]
    compare(RING + "\n".join([*holding, "always eventually last { b }"]))


@pytest.mark.not_in_ci(but=["32"])
@pytest.mark.parametrize("bits", [32, 33, 63, 64, 65, 96, 97, 128])
def test_states_around_whole_words(bits):
    compare(f"""var s: set<1..{bits}> = {{k for k in 1..{bits}}}
    fair action take(k in {{1, 2, 31, {bits - 1}, {bits}}}) when k in s {{ s -= k }}
    action give when {bits} not in s {{ s += {bits} }}
    invariant many {{ s.len > {bits - 4} }}
    eventually low {{ 1 not in s }}
    eventually always high {{ {bits} not in s }}""")


@pytest.mark.not_in_ci("29")
@pytest.mark.parametrize("nodes", [28, 29])
def test_links_around_one_leaf(nodes):
    compare(f"""network fifo
    message Token
    role N[{nodes}] {{ var seen: bool; on Token {{ seen := true; send Token to Hub }} }}
    role Hub {{
      var started: bool
      var done: bool
      fair action go(p in N) when not started {{ started := true; send Token to p }}
      on Token {{ done := true }}
    }}
    invariant one {{ count(p for p in N if p.seen) <= 1 }}
    eventually back {{ Hub.done }}""")


@pytest.mark.not_in_ci("unordered")
@pytest.mark.parametrize("network", ["fifo", "unordered"])
def test_more_than_sixteen_messages_in_flight(network):
    compare(f"""network {network}
    message Item(v: 0..2)
    role A {{ var n: 0..17; fair action put when n < 17 {{ send Item(n mod 2) to B; n += 1 }} }}
    role B {{ var got: 0..17; on Item(v) {{ got += 1 }} }}
    invariant short {{ A.n - B.got < 17 }}
    eventually all_arrive {{ B.got == 17 }}""")


@pytest.mark.not_in_ci("5", "7")
@pytest.mark.parametrize("nodes", [4, 5, 7])
def test_cycles_of_many_symmetric_nodes(nodes):
    compare(f"""var held: bool
    role P[{nodes}] {{
      var s: 0..2
      fair action ask when s == 0 {{ s := 1 }}
      fair action enter when s == 1 and not held {{ s := 2; held := true }}
      fair action leave when s == 2 {{ s := 0; held := false }}
    }}
    always eventually used {{ held }}
    always eventually calm {{ forall p in P: p.s != 1 }}""")
