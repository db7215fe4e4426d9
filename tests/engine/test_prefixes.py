"""Runs that break a property are looked for near the start first: the verdicts are the same, and so are the
runs of both engines.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.liveness.prefixes import (
    STATES_PER_ROOT,
    build_prefix,
    choose_roots,
    list_prefix_sizes,
)
from dsmc.engine.liveness.state_graph import Graph
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import time_limit
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.search.temporal.api import check_temporal_in_python
from dsmc.search.temporal.native_builder import GraphBuilder
from tests.support.common import compile_once, system_of
from tests.support.liveness import JOBS, live_specs
from tests.support.liveness_c import assert_c_agrees, check_in_c, in_c


@contextmanager
def everywhere() -> Iterator[None]:
    """Also in small graphs, from the first step on."""
    with mock.patch.multiple(
        "dsmc.engine.liveness.prefixes",
        LARGE=0,
        MIN_RATIO=2,
        FIRST_SIZE=1,
        GROWTH=2,
        STATES_PER_ROOT=2,
    ):
        yield


def verdicts(system: System) -> dict[int, Verdict]:
    found = check_temporal_in_python(PythonMachine(system)).found
    return {number: lived.verdict for number, lived in found.items()}


def assert_same(system: System) -> None:
    with everywhere():
        found = verdicts(system)
        assert_c_agrees(system)
    assert found == verdicts(system)


@pytest.mark.not_in_ci(but=["blocked_queue", "bound", "delivered", "sent_again"])
@pytest.mark.parametrize("job", JOBS)
def test_corpus(job: Job) -> None:
    assert_same(compile_once(job))


@given(live_specs())
def test_random_systems(text: str) -> None:
    assert_same(system_of(text))


def test_the_rest_is_not_looked_at() -> None:
    system = system_of(
        """spec far
        var at: 0..3000
        var other: 0..20
        action go when at < 3000 { at += 1 }
        fair action turn { other := (other + 1) mod 21 }
        always eventually far { at == 3000 and other == 20 }
        """
    )
    with everywhere():
        found = in_c(system, most=100_000)
    assert found is not None
    assert found.found == {0: found.found[0]}
    assert found.found[0].verdict is Verdict.VIOLATED
    assert "63,021 states and" in found.note
    assert "that matter" in found.note


@pytest.mark.parametrize("has_time", [False, True])
def test_a_limit_is_not_reported_as_a_graph_without_steps(has_time, monkeypatch):
    system = system_of("""var at: 0..99999
    fair action go { at := (at + 1) mod 100000 }
    always eventually home { at == 0 }""")

    def stop(_, advance):
        if has_time:
            advance(60)
        return time_limit(1)

    monkeypatch.setattr(GraphBuilder, "run_in_slices", stop)
    _, checked = check_in_c(system, most=50_000)
    assert checked.found[0].verdict is Verdict.UNKNOWN
    expected = r"home: checked on only [1-9][\d,]* of the steps between [\d,]+ states in C, .*"
    assert re.fullmatch(expected if has_time else "", checked.note)


def test_many_initial_states() -> None:
    """The first of them show nothing; others do."""
    system = system_of(
        """spec many
        var a: 0..9999 in 0..9999
        var b: 0..29
        fair action down when a < 9000 and b > 0 { b := 0 }
        action up when b < 29 { b += 1 }
        action end when b == 29 { a := 0 }
        eventually always low { b == 0 or a < 9900 }
        """
    )
    found = in_c(system, most=400_000)
    assert found is not None
    assert found.found == check_temporal_in_python(PythonMachine(system)).found
    assert found.found[0].verdict is Verdict.VIOLATED
    assert "that matter" in found.note


@pytest.mark.parametrize(
    ("states", "found"),
    [
        (100_000, []),
        (100_001, [4_096, 16_384]),
        (10_000_000, [4_096, 16_384, 65_536, 262_144, 1_048_576]),
    ],
)
def test_sizes(states: int, found: list[int]) -> None:
    assert list(list_prefix_sizes(states)) == found


@given(st.integers(0, 10_000), st.integers(1, 10_000))
def test_starts(initial: int, most: int) -> None:
    """From everywhere, each once."""
    found = choose_roots(initial, most)
    assert len(set(found)) == len(found) == min(initial, -(-most // STATES_PER_ROOT))
    assert found == sorted(found)
    assert all(0 <= number < initial for number in found)
    gaps = {b - a for a, b in zip(found, [*found[1:], initial], strict=True)} if found else {0}
    assert max(gaps) - min(gaps) <= 1


def test_parts() -> None:
    """What is known of them is what is known of the graph."""
    graph = Graph(range(3), [0, 2, 3, 4, 6, 6], [3, 1, 4, 0, 4, 2], [0, -1, 1, 0, 1, -1], [0, 1],
                  [1, 2, 4, 8, 16], {4})  # fmt: skip
    with mock.patch.multiple("dsmc.engine.liveness.prefixes", STATES_PER_ROOT=2):
        part = build_prefix(graph, 3)
    assert list(map(part.get_state, range(part.size))) == [0, 1, 3, 4, 2]
    assert (part.targets, part.labels) == ([2, 1, 3, 3, 4], [0, -1, 1, 1, -1])
    assert part.first == [0, 2, 3, 5, 5, 5]
    assert part.facts == [1, 2, 8, 16, 4]
    assert (list(part.initial), part.unexpanded) == ([0, 1], {3, 4})
