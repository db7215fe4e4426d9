"""Random protocols have as many states as by a meaning that knows nothing of how they are lowered."""

from __future__ import annotations

from random import Random

import pytest
from hypothesis import event, given
from hypothesis import strategies as st

from tests.support import agreement, oracle, protocols, random_systems
from tests.support.common import TooLarge, is_many_profile, system_of, unless_too_large
from tests.support.generator.shapes.modelled import draw_voting


@given(st.data())
def test_random_protocols(data: st.DataObject) -> None:
    protocol = data.draw(random_systems.PLAIN)
    with unless_too_large():
        expected = protocols.states(protocol, limit=1_500)
    text = protocol.text()
    system = system_of(text)
    found = agreement.by_reference(system)
    assert found.states == expected, text
    if expected <= 300:
        event("compared with the oracle too")
        assert oracle.explore(system) == found, text


@pytest.mark.not_in_ci(but=["fifo"])
@pytest.mark.parametrize("network", ["unordered", "fifo", "synchronous"])
def test_quorums_processes_and_partitions(network):
    seeds, compared = range(150 if is_many_profile() else 20), 0
    for seed in seeds:
        protocol = draw_voting(Random(f"{network} {seed}"), network)
        try:
            expected = protocols.states(protocol, limit=600)
        except TooLarge:
            continue
        text = protocol.text()
        assert agreement.by_reference(system_of(text)).states == expected, text
        compared += 1
    assert compared >= len(seeds) // 2
