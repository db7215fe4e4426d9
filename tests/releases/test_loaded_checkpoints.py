"""Checkpoints of the first release of 0.3.0.dev0 are loaded exactly if their states are still valid."""

from pathlib import Path

import pytest

from dsmc import Limits, Options, Reductions, check, load
from dsmc.base.frozen import replace
from dsmc.checker.checkpoints import checkpointing
from dsmc.checker.checkpoints.format3 import work
from tests.support.checkpoints import read_files, restore_monotonic_reads, summarise
from tests.support.common import words

WRITTEN = Reductions(after=0, partial_order=False, nonblocking=False)
OPTIONS = Options(engine="c", compiler="tcc", threads=1, reductions=WRITTEN)


@pytest.fixture(autouse=True)
def _in_a_copy(unpack_release, monkeypatch):
    monkeypatch.chdir(unpack_release("0.3.0.dev0-1") / "resumable")


def run(spec, folder="", **changes):
    options = replace(OPTIONS, checkpoint=folder, resume=bool(folder), **changes)
    return check(load(f"{spec}.dsm")[0], options)


def list_restarts(report):
    return [note for note in report.notes if "started again" in note]


@pytest.mark.parametrize(
    ("folder", "spec", "count", "changes"),
    [
        ("unreduced", "symmetric", 70, {"to_the_end": True}),
        ("default", "symmetric", 93, {"reductions": Reductions(after=20)}),
        ("symmetry", "symmetric", 93, {}),
        ("dead_values", "dead", 43, {}),
        ("ordered", "ordered", 90, {}),  # its decided properties had other numbers
        ("cf3c3469", "ordered", 90, {}),
    ],
)
def test_valid_states_are_loaded(folder, spec, count, changes, unpack_release, monkeypatch):
    if folder == "cf3c3469":  # a commit between two releases
        monkeypatch.chdir(unpack_release("unreleased") / "resumable")
    resumed = run(spec, folder, **changes)
    assert f"resumed from the checkpoint of {count} states" in resumed.notes
    assert not list_restarts(resumed)
    assert summarise(resumed) == summarise(run(spec, **changes))


def test_dead_messages_and_quorums():
    job = next(job for job in load("../ballots.dsm") if job.name == "forgetful")
    resumed = check(job, replace(OPTIONS, checkpoint="../checkpoint", resume=True))
    assert "resumed from the checkpoint of 86 states" in resumed.notes
    assert words(resumed) == words(check(job, OPTIONS))


@pytest.mark.parametrize("folder", ["local_steps", "monitors"])
def test_narrower_reductions_are_rebuilt(folder, monkeypatch):
    restore_monotonic_reads(monkeypatch)
    reductions = replace(WRITTEN, local_steps=folder == "local_steps")
    resumed = run("reads", folder, reductions=reductions)
    assert resumed.statistics.earlier
    assert not list_restarts(resumed)
    assert words(resumed) == words(run("reads"))


def test_a_loaded_search_is_saved_in_its_folder_and_resumes_again():
    run("ordered", "ordered", limits=Limits(200))
    assert len(list(Path("ordered").glob("*/search-*"))) == 1
    resumed = run("ordered", "ordered")
    assert resumed.statistics.earlier
    assert "resumed from the checkpoint of 90 states" not in resumed.notes
    assert summarise(resumed) == summarise(run("ordered"))


def test_other_words_for_the_reductions_report_no_restart(monkeypatch):
    monkeypatch.setattr(checkpointing, "describe", lambda _: "other words")
    assert not list_restarts(run("symmetric", "symmetry"))


def test_a_check_that_stops_before_the_reductions_reports_no_restart():
    assert not list_restarts(run("symmetric", "default", reductions=Reductions(), limits=Limits(9)))


@pytest.mark.parametrize(
    ("folder", "spec", "edit", "changes", "reason"),
    [
        ("ones", "ones", ("", ""), {}, "has the same reductions"),  # the release could lose states
        ("ordered", "ordered", ("a.n < 10", "a.n != 1"), {}, "has the same reductions"),
        (
            "symmetry",
            "symmetric",
            ("", ""),
            {"reductions": replace(WRITTEN, symmetry=False)},
            "was reduced differently",
        ),
    ],
)
def test_other_states_are_left_intact(folder, spec, edit, changes, reason):
    path, original = Path(f"{spec}.dsm"), read_files(Path(folder))
    path.write_text(path.read_text().replace(*edit))
    resumed = run(spec, folder, **changes)
    assert not resumed.statistics.earlier
    assert [reason in note for note in list_restarts(resumed)] == [True]
    assert summarise(resumed) == summarise(run(spec, **changes))
    assert original.items() <= read_files(Path(folder)).items()


def test_only_the_word_of_ones_keeps_that_checkpoint_from_loading(monkeypatch):
    monkeypatch.setattr(work, "_has_word_of_ones", lambda *_: False)
    assert run("ones", "ones").statistics.earlier
