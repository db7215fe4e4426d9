"""The C back end agrees with the reference: on every model, and on random systems."""

from __future__ import annotations

import pytest

from dsmc.frontend.project import Job
from tests.support import agreement, random_systems
from tests.support.common import VARIED_SPECS, compile_once, small_jobs, system_of
from tests.support.specs import HARD, LARGE


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", small_jobs(LARGE))
def test_models(job: Job) -> None:
    """Counts, verdicts and runs, to the end and only until all is decided."""
    agreement.assert_c_agrees(compile_once(job), to_the_end=(True, False))


@pytest.mark.parametrize("name", HARD)
def test_hard(name: str) -> None:
    system = system_of(f"spec hard\n{HARD[name]}")
    found = agreement.assert_c_agrees(system)
    assert found.statistics.states > 1


test_random = random_systems.test_of(
    lambda system: agreement.assert_c_agrees(system, most=2_000), random_systems.all_kinds()
)


def test_both_engines_stop_at_once_if_no_property_is_wanted():
    system = system_of("spec idle\nvar n: 0..3 = 0\naction up when n < 3 { n += 1 }")
    assert agreement.assert_c_agrees(system, to_the_end=(False,)).statistics.states == 1
