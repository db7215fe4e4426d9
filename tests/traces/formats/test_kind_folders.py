"""A folder such as `MODEL-kind2` goes with its last trace, unless something else needs it."""

import pytest

from tests.support.specs import SEATS


@pytest.fixture
def list_folders_after(run_dsmc, tmp_path):
    def check(kinds, file="seats.dsm"):
        path, out = tmp_path / file, tmp_path / "out"
        path.parent.mkdir(exist_ok=True)
        path.write_text(SEATS, encoding="utf-8")
        command = ["check", str(path), "--out", str(out), "--counterexamples", str(kinds)]
        assert run_dsmc(*command, catch_exceptions=False).exit_code == 1
        return sorted(folder.name for folder in out.glob("*-kind*"))

    return check


def test_an_emptied_folder_is_removed(list_folders_after):
    assert list_folders_after(kinds=2) == ["seats-kind2"]
    assert list_folders_after(kinds=1) == []


def test_a_file_of_the_user_stays(list_folders_after, tmp_path):
    list_folders_after(kinds=2)
    notes = tmp_path / "out/seats-kind2/notes.txt"
    notes.touch()
    list_folders_after(kinds=1)
    assert list(notes.parent.iterdir()) == [notes]


def test_the_stale_traces_of_a_namesake_are_still_found(list_folders_after):
    list_folders_after(kinds=2)
    assert list_folders_after(kinds=2, file="other/seats.dsm") == ["seats-kind2", "seats-kind2-2"]
    list_folders_after(kinds=1)
    assert list_folders_after(kinds=1, file="other/seats.dsm") == []
