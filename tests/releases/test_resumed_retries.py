"""The saved work on a spec with unbounded channels survives an upgrade.

Release 0.9.0, which had no rule for backlogs, wrote the checkpoints `finished` and `stopped`.
Release 0.13.0, which saved no task for a variant, wrote `merged`.
"""

import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.checkpoints.checkpointing import CheckFolder
from dsmc.checker.checkpoints.variants import describe_variant, is_same_abstraction
from dsmc.checker.plan.query import SystemFacts
from dsmc.checker.plan.variants import PlannedVariant
from dsmc.checker.plan.variants.approximations import Approximation, Approximations
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower import lower
from dsmc.search.native.checkpoint.systems import dump_system, load_system
from tests.support.checkpoints import become_next_version, change_lowering
from tests.support.common import ROOT, words
from tests.support.results import has_note


@pytest.fixture
def restarts(unpack_release):
    return unpack_release("0.13.0") / "retries/restarts.dsm"


def resume(path, folder, states=None):
    (job,) = load(path)
    options = Options(checkpoint=str(folder), resume=True, threads=1, hunt=False)
    return check(job, replace(options, limits=Limits(states)))


def assert_continued(report):
    assert has_note(report, "resumed from the checkpoint")
    assert has_note(report, "compiles the spec differently")
    assert not has_note(report, "the search started again")


@pytest.mark.parametrize("folder", ["finished", "stopped"])
def test_the_saved_work_is_used(unpack_release, folder):
    data = unpack_release("0.9.0") / "retries"
    report = resume(data / "counter.dsm", data / folder)
    assert words(report) == {"ends": "holds"}
    assert report.statistics.earlier > 0
    assert not has_note(report, "the search started again")
    assert not has_note(report, "not used")


def test_the_rule_still_corrects_a_false_proof(tmp_path, monkeypatch):
    monkeypatch.setattr(CheckFolder, "predates_backlogs", lambda _: True)
    report = resume(ROOT / "tests/data/retries/shared_backlog.dsm", tmp_path)
    assert "violated" in words(report).values()


@pytest.mark.parametrize("states", [1000, 3000], ids=["exact", "merged"])
def test_a_search_continues_on_its_stored_system(restarts, tmp_path, monkeypatch, states):
    assert resume(restarts, tmp_path, states).statistics.stopped
    become_next_version(monkeypatch)
    change_lowering(monkeypatch)
    report = resume(restarts, tmp_path)
    assert words(report) == {"stored": "holds", "ends": "holds"}
    assert_continued(report)


def test_an_abstraction_without_a_task_continues(restarts, monkeypatch):
    change_lowering(monkeypatch)
    stopped = resume(restarts, restarts.parent / "merged", 5000)
    assert_continued(stopped)
    report = resume(restarts, restarts.parent / "merged")
    assert_continued(report)
    assert words(report) == {"stored": "holds", "ends": "holds"}
    assert report.statistics.earlier > stopped.statistics.earlier > 0


def test_a_violation_is_still_found_after_an_upgrade(restarts, tmp_path, spec, monkeypatch):
    path = spec(restarts.read_text() + "invariant small { Server.n < 250 }")
    assert words(resume(path, tmp_path / "saved", 3000))["small"] == "unknown"
    become_next_version(monkeypatch)
    change_lowering(monkeypatch)
    report = resume(path, tmp_path / "saved")
    assert words(report) == {"stored": "holds", "ends": "holds", "small": "violated"}


@pytest.mark.parametrize("faults", ["lose at most 1", "duplicate at most 1", "duplicate Ack"])
def test_no_variant_passes_for_another(restarts, faults):
    (job,) = load(restarts, Overrides(faults=faults))
    original = PlannedVariant(program_of(job))
    approximations = Approximations(original, lower(original.program))
    merged = approximations.build(Approximation.MERGED, frozenset({"Put"}))
    others = [
        original,
        approximations.build(Approximation.NO_DUPLICATES, frozenset({"Put"})),
        replace(merged, program=replace(merged.program, counts_merges=True)),
        replace(merged, program=replace(merged.program, drains_backlogs=False)),
    ]
    facts = describe_variant(SystemFacts(), merged)

    def passes_for_merged(variant):
        (stored,) = load_system(dump_system(lower(variant.program)))
        return is_same_abstraction(stored, lower(merged.program), facts.merged_kinds)

    assert passes_for_merged(merged)
    for other in others:
        assert not passes_for_merged(other)
        assert describe_variant(SystemFacts(), other).recipe != facts.recipe
