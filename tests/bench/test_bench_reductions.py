"""The benchmarks that turn off one reduction at a time."""

from __future__ import annotations

import pkgutil
from pathlib import Path

import pytest

from bench.designs.ladder.cases import Case as LadderCase
from bench.mechanisms import ablation, retries


def test_the_ablation_stops_at_the_cheapest_row_that_needs_a_reduction() -> None:
    def run(name: str, seconds: float, *applied: str) -> ablation.Run:
        return ablation.Run(LadderCase(name, Path()), seconds, 1_000, frozenset(applied))

    runs = [run("c", 9, "rounds"), run("a", 1, "rounds"), run("b", 2, "rounds"), run("d", 1)]
    limits = []

    def repeat(case: LadderCase, _: str, limit: float) -> ablation.Run | None:
        limits.append(limit)
        return runs[0] if case.name == "a" else None

    assert ablation.ablate("rounds", runs, repeat) == ["rounds", "b", "3", "2"]
    assert limits == [1.5, 3]
    assert ablation.ablate("tallies", runs, repeat)[1:3] == ["none", "0"]


@pytest.mark.parametrize("name", ablation.FINDERS)
def test_the_ablation_can_disable_each_reduction_without_a_switch(name: str) -> None:
    assert callable(pkgutil.resolve_name(ablation.FINDERS[name][0]))


@pytest.mark.parametrize("row", retries.ROWS, ids=lambda row: row.title)
def test_each_reduction_of_retries_can_be_turned_off(row: retries.Row) -> None:
    assert callable(pkgutil.resolve_name(row.function))


def test_a_reduction_of_retries_saves_states() -> None:
    reduced, unreduced = retries.measure(retries.ROWS[0])
    assert 100 * reduced < unreduced
