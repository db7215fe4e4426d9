"""Properties over messages in flight, compared with the independent semantics and across reductions."""

from random import Random

import pytest

from dsmc.ir.access import find_observed_channels
from tests.support.agreement import assert_c_agrees, by_reference
from tests.support.common import is_many_profile, size, system_of, words
from tests.support.protocols import Code, Fault, Meaning, Protocol, Quorum, Role
from tests.support.reduced import EAGER, assert_same_answers

#: Each query, and its meaning on messages given as (kind, value, sender, receiver).
QUERIES = {
    "network.len == 3": lambda f: len(f) == 3,
    "M not in network": lambda f: all(m[0] != "M" for m in f),
    "M(1) in network(from: A.2)": lambda f: ("M", 1, ("A", 2), ("B", 1)) in f,
    "network(to: A.1) == [N(0)]": lambda f: [m[:2] for m in f if m[3] == ("A", 1)] == [("N", 0)],
    "count(m for m in network if m == M(0)) == 1": lambda f: (
        [m[:2] for m in f].count(("M", 0)) == 1
    ),
    "exists m, n in network: m != n": lambda f: len({m[:2] for m in f}) > 1,
    "forall m in network: match m { M(v) => v == 1, else => false }": lambda f: all(
        m[:2] == ("M", 1) for m in f
    ),
}
FAULTS = [("lose", ""), ("duplicate", ""), ("crash", "B"), ("restart", "B")]


def make_protocol(network, fault):
    variables = (("a", "stable"), ("b", "stable"))
    again = Code("N", (("a", "==", 0),), (("set", "a", "1"), ("send", "M", "1", "B.1")))
    decide = (("set", "a", "1"), ("broadcast", "N", "0", "A"))
    voter = Role("A", 2, variables, (("send", "M", "0", "B.1"),), (again,))
    leader = Role(
        "B", 1, variables, (), (Code("M", (("a", "==", 0),), decide, Quorum(2, "round")),)
    )
    return Protocol(network, (voter, leader), (Fault(*fault, 1),))


@pytest.mark.not_in_ci("crash-fifo", "duplicate-fifo", "lose-fifo", "restart-unordered")
@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault[0])
def test_queries_agree_with_the_independent_semantics(network, fault):
    protocol = make_protocol(network, fault)
    meaning, expected, seen, depth = Meaning(protocol), {}, set(), 0
    level = {meaning.initial()}
    while level:
        for state in level:
            for i, holds in enumerate(QUERIES.values()):
                name = f"q{i}_{int(holds(state.flying))}_{state.get(('B', 1), 'a')}"
                expected.setdefault(name, depth)
        seen |= level
        level = {meaning.canonical(new) for s in level for new in meaning.successors(s)} - seen
        depth += 1
    properties = [
        f"reachable q{i}_{truth}_{a} {{ B.1.a == {a} and {prefix}({query}) }}"
        for i, query in enumerate(QUERIES)
        for truth, prefix in enumerate(("not ", ""))
        for a in (0, 1)
    ]
    system = system_of(protocol.text() + "\n".join(properties))
    assert by_reference(system).decided == expected
    if fault[0] == "lose":
        assert_c_agrees(system)
    for one in Random(fault[0]).sample(properties, 6 if is_many_profile() else 1):
        assert_same_answers(system_of(protocol.text() + one), EAGER)


def test_only_the_mentioned_kinds_are_observed():
    text = make_protocol("unordered", FAULTS[0]).text() + "invariant i { N(1) not in network }"
    assert find_observed_channels(system_of(text)) == {"network~.N"}


def test_a_message_that_nobody_handles_stays_in_flight(checked):
    text = (
        "spec s; message M; role A { start { send M to self } }; invariant i { M not in network }"
    )
    assert words(checked(text)) == {"i": "violated"}


RESENDING = "spec s; message M; role A { timeout t { send M to self }; on M { skip } }\n"


def test_identical_messages_are_not_merged(checked):
    assert words(checked(RESENDING + "invariant few { network.len < 1000 }"))["few"] == "unknown"


def test_a_state_constraint_bounds_the_channels(checked):
    text = "explore while network.len <= 40; transition moves { network.len != old(network.len) }"
    report = checked(RESENDING + text)
    assert (size(report)[0], words(report)) == (41, {"moves": "holds"})
