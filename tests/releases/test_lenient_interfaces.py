"""Arguments and configurations that the last release accepted keep their meaning."""

import pytest

import dsmc
from tests.support.common import ROOT

COMMIT = ROOT / "specs/forgetful_commit.dsm"


@pytest.mark.parametrize("nothing", [{}, "", []])
def test_empty_overrides(nothing):
    (job,) = dsmc.load(COMMIT, dsmc.Overrides(nothing))
    assert dsmc.check(job).statistics.states == 51


def test_no_reductions_in_python():
    assert not dsmc.Reductions.none().any


@pytest.mark.parametrize(
    ("fields", "verdict"),
    [
        ({"rounds": 0, "fault_rounds": -1, "depth": -1}, "holds"),
        ({"rounds": 0, "strategy": "lineage"}, "unknown"),
        ({"rounds": -1, "strategy": "lineage"}, "unknown"),
        ({"fault_rounds": -1, "strategy": "lineage"}, "unknown"),
        ({"depth": -1, "engine": "z3"}, "unknown"),
        *(({"limits": dsmc.Limits(**{of: -1})}, "unknown") for of in ("seconds", "memory")),
        ({"limits": dsmc.Limits(states=-1), "engine": "python"}, "unknown"),
        ({"limits": dsmc.Limits(states=-1), "engine": "c"}, "holds"),
        ({"limits": dsmc.Limits(memory=-1), "engine": "c"}, "unknown"),
    ],
)
def test_numbers_out_of_range_give_the_released_verdict(fields, verdict):
    (job,) = dsmc.load(COMMIT)
    assert dsmc.check(job, dsmc.Options(**fields)).result("agreement").verdict.value == verdict


def test_the_hooks_leave_the_stages_and_the_version_of_pre_commit_to_the_user():
    manifest = (ROOT / ".pre-commit-hooks.yaml").read_text(encoding="utf-8")
    assert manifest.count("- id: ") == 2
    assert "stages:" not in manifest
    assert "minimum_pre_commit_version" not in manifest
