"""A test for dead messages is copied into many steps, so its size is limited."""

import pytest

from dsmc.reduce.declined import collect_declined
from dsmc.reduce.interface import list_switches
from dsmc.reduce.protocol import dead
from tests.support.common import system_of
from tests.support.rewritten import PROTOCOL, reduce_whole

TEXT = """message Offer(n: 1..3)
role Bidder { on start { for n in 1..3 { send Offer(n) to Seller.1 } } }
role Seller {
  var best: 0..3 = 0
  on Offer(n) { if n > best { best := n } }
}
reachable sold { Seller.best == 3 }
"""


@pytest.mark.parametrize(("limit", "lines"), [(dead._MAX_NODES, set()), (2, {5})])
def test_a_large_condition_is_declined_with_its_line(monkeypatch, limit, lines):
    monkeypatch.setattr(dead, "_MAX_NODES", limit)
    with collect_declined() as declined:
        reduced = reduce_whole(system_of(TEXT), PROTOCOL)

    assert {entry.line for entry in declined if "too large" in entry.reason} == lines
    assert ("dead_messages" in list_switches(reduced.applied)) == (not lines)
