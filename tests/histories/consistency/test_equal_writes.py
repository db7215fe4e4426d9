"""Registers to which equal values are written: all orders of few operations, and many operations."""

from __future__ import annotations

import pytest
from hypothesis import given, settings

from bench.real_systems.histories.clients import Clients, registers
from dsmc.histories.budget import Budget
from dsmc.histories.linearization import lazily
from dsmc.histories.linearization.blocks import IMPOSSIBLE
from dsmc.histories.linearization.linearizable import linearizable
from dsmc.histories.model import Operation, Status
from dsmc.histories.objects import register
from dsmc.histories.verdict import Holds
from tests.support import histories
from tests.support.linearizations import legal, possible


@pytest.mark.not_in_ci("200")
@pytest.mark.parametrize("most", [1, 200])
def test_random_histories(most: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lazily, "MOST", most)

    @settings(max_examples=250)
    @given(histories.of("register", most=7, sessions=5))
    def run(operations: tuple[Operation, ...]) -> None:
        found = lazily.put_off(None, operations, Budget())
        if found is None:
            assert most == 1
        elif found is IMPOSSIBLE:
            assert not possible(register(), operations)
        else:
            assert isinstance(found, tuple)
            assert legal(register(), found)
            assert {o.id for o in operations if o.status is Status.OK} <= {o.id for o in found}

    run()


@pytest.mark.parametrize("clients", [25, 50])
def test_of_twenty_values_a_thousand_are_written(clients: int) -> None:
    """A search for an order that looks at one configuration after the other takes minutes."""
    made = Clients("register", registers(20), clients=clients, seed=3).history(1_000)
    assert isinstance(linearizable(made, register(), Budget(15)), Holds)
