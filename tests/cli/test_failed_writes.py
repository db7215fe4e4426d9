"""A write that fails names its file, and leaves the old content whole."""

import errno
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from dsmc.base.files import write_named_file

resource = pytest.importorskip("resource")

SPEC = "var x:0..1=0\ninvariant small{x<2}\nmodel m{expect all hold}\n"


def run_on_full_disk(*arguments):
    """Run dsmc with so little room that each write stops halfway."""
    room = len(SPEC) + 2
    return subprocess.run(
        [sys.executable, "-B", "-m", "dsmc", *arguments],
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (room, room)),
        capture_output=True,
        text=True,
        check=False,
    )


def test_reports_survive_a_full_disk(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "job")
    for name in ("a.dsm", "plain", "job", "target", "twin"):
        Path(name).write_text(SPEC)
    Path("soft").symlink_to("target")
    Path("hard").hardlink_to("twin")

    done = run_on_full_disk("test", "--markdown=plain", "--junit=soft", "--sarif=hard", "--github")

    assert done.returncode == 2
    for name in ("plain", "job", "soft", "hard"):
        assert f"error[D707]: File too large: {name}\n" in done.stderr
    assert {path.read_text() for path in tmp_path.iterdir()} == {SPEC}


@pytest.mark.parametrize("link", [Path.symlink_to, Path.hardlink_to])
def test_a_report_is_written_through_a_link(tmp_path, link):
    (tmp_path / "target").write_text("the old text")
    link(tmp_path / "link", tmp_path / "target")
    write_named_file(tmp_path / "link", "new")
    assert (tmp_path / "target").read_text() == "new"


def test_a_mounted_file_is_written_in_place(tmp_path, monkeypatch):
    monkeypatch.setattr(Path, "replace", Mock(side_effect=OSError(errno.EBUSY, "busy")))
    (tmp_path / "report").write_text("old")
    write_named_file(tmp_path / "report", "the new text")
    assert [path.read_text() for path in tmp_path.iterdir()] == ["the new text"]


@pytest.mark.parametrize("output", ["a.dsm/x.html", "a.dsm/deep/x.html"])
@pytest.mark.parametrize("command", ["test --junit", "test --html", "test --out"])
def test_a_file_in_place_of_a_folder_is_named(run_dsmc, tmp_path, monkeypatch, command, output):
    monkeypatch.chdir(tmp_path)
    Path("a.dsm").write_text(SPEC.replace("x<2", "x>0"))
    result = run_dsmc(*command.split(), output, "a.dsm")
    assert result.exit_code == 2
    assert f"`a.dsm` is not a folder, so this cannot be written: {output}" in result.stderr
