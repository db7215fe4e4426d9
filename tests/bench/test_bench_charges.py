"""The benchmark that compares counted work with CPU time."""

import pytest

from bench.mechanisms.charges import Phase, Profile, list_phases, render_row
from dsmc import Options, load
from dsmc.checker.api import check


def test_only_large_phases_that_are_far_off_are_listed():
    phases = [
        Phase("brief", work=0.1, cpu_seconds=1.9),
        Phase("near", work=1, cpu_seconds=4),
        Phase("slow", work=0, cpu_seconds=3),
        Phase("fast", work=9, cpu_seconds=2),
    ]
    listed = "slow: 0.0 units in 3.0 s; fast: 9.0 units in 2.0 s"
    assert render_row("m", Profile(phases, 5)) == ["m", listed, "10.1", "10.9", "5.0"]


def test_attempts_with_one_technique_are_one_phase(spec):
    (job,) = load(spec("var on_duty: bool = true\ninvariant staffed { on_duty }"))
    attempt = check(job, Options(threads=1)).attempts[0]
    (phase,) = list_phases([attempt, attempt])
    assert phase.name == "first attempt, python"
    assert phase.work == pytest.approx(2 * attempt.work)
