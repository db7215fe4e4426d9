"""The C back end agrees with the reference: on every model, and on random systems."""

from __future__ import annotations

import pytest

from dsmc.backends.c.search.explore import explore as explore_in_c
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.search import explore
from dsmc.frontend.project import Job
from tests.support import agreement, random_systems
from tests.support.common import small_jobs, system_of
from tests.support.specs import HARD, LARGE


@pytest.mark.parametrize("job", small_jobs(LARGE))
@pytest.mark.sampled
def test_models(job: Job) -> None:
    """Counts, verdicts and runs, to the end and only until all is decided."""
    agreement.assert_c_agrees(compile_job(job), to_the_end=(True, False))


@pytest.mark.parametrize("name", HARD)
def test_hard(name: str) -> None:
    system = system_of(f"spec hard\n{HARD[name]}")
    found = agreement.assert_c_agrees(system)
    assert found.statistics.states > 1


test_random = random_systems.test_of(
    lambda system: agreement.assert_c_agrees(system, most=2_000), random_systems.all_kinds()
)


@pytest.mark.parametrize("growing", [10, 100, 2_500])
def test_where_levels_grow_fast_fewer_states_are_enough(growing: int) -> None:
    """Both stop at the same level, and go on where the levels grow slowly."""
    system = system_of(
        "spec bits\nvar bits: set<0..11> = {}\nvar n: 0..400 = 0\n"
        "action add(k in 0..11) when n == 0 and k not in bits { bits += k }\n"
        "action up when bits == {} and n < 400 { n += 1 }\ninvariant few { bits.len < 13 }"
    )
    machine, limits = PythonMachine(system), Limits(states=30_000, growing=growing)
    slow = explore(machine, frozenset([0]), limits=limits)
    fast = explore_in_c(machine, frozenset([0]), manner=SearchConfig(1), limits=limits)
    assert agreement.all_of(slow) == agreement.all_of(fast)
    assert slow.statistics.complete == (growing == 2_500)


def test_both_engines_stop_at_once_if_no_property_is_wanted():
    system = system_of("spec idle\nvar n: 0..3 = 0\naction up when n < 3 { n += 1 }")
    assert agreement.assert_c_agrees(system, to_the_end=(False,)).statistics.states == 1
