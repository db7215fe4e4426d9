"""No command replaces a file that dsmc did not write, or loses a file to a broken output stream."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from dsmc.reports.stale_traces import is_replaceable
from tests.support.common import ROOT

COMMIT = "forgetful_commit.dsm --faults restart~Coordinator~at~most~1"
FORMATS = "text,svg,dot,json,itf,itf-py,mermaid" + ",png,pdf" * bool(shutil.which("dot"))
GRID = "--no-reductions --threads 1 --checkpoint out"
WRITE_SKEW = """{:process 0, :type :invoke, :f :txn, :value [[:r :x nil] [:append :y 1]]}
{:process 1, :type :invoke, :f :txn, :value [[:r :y nil] [:append :x 1]]}
{:process 0, :type :ok, :f :txn, :value [[:r :x []] [:append :y 1]]}
{:process 1, :type :ok, :f :txn, :value [[:r :y []] [:append :x 1]]}
"""


@pytest.fixture(autouse=True)
def _in_a_copy(unpack_release, monkeypatch):
    monkeypatch.chdir(unpack_release("0.3.0.dev0-1"))
    monkeypatch.setattr(os, "fsync", lambda _: None)
    Path("skew.edn").write_text(WRITE_SKEW)


def split(command):
    return [word.replace("~", " ") for word in command.split()]


@pytest.fixture
def run(run_dsmc):
    def run(command):
        return run_dsmc(*split(command), catch_exceptions=False)

    return run


def list_files():
    return {path for path in Path("out").rglob("*") if not path.is_dir()}


def test_a_file_in_place_of_the_folder_of_traces_is_kept(run):
    Path("out").mkdir()
    Path("out/forgetful_commit").write_text("my notes")
    assert run(f"check {COMMIT} --out out").exit_code == 1
    assert Path("out/forgetful_commit").read_text() == "my notes"
    assert Path("out/forgetful_commit-2/agreement.txt").is_file()


@pytest.mark.not_in_ci(but=["check-grid.dsm", "history"])
@pytest.mark.parametrize(
    "command",
    [
        f"check {COMMIT} --out out --trace-format {FORMATS}",
        f"check {COMMIT} --save-scenarios out",
        f"check grid.dsm {GRID} --resume --max-states 300",
        "history check history.jsonl -g linearizable --out out",
        "history check skew.edn -g serializable --out out --trace-format text,html,dot,svg",
        "log check election.dsm logs/bad.jsonl --out out",
        "prove toggle.dsm -k 1 --out out",
        "simulate values.dsm -p no_range_error --tests out",
        "tolerate forgetful_commit.dsm -p agreement --up-to restart~Coordinator~at~most~1 --out out",
    ],
    ids=lambda command: "-".join(command.split()[:3]),
)
def test_a_command_replaces_only_its_own_files(run, command):
    linked = Path("cell.dsm").read_bytes()
    code = run(command).exit_code
    own = {path for path in list_files() if path.name != "checkpoint.json"}
    assert own
    assert run(command).exit_code == code
    assert {path for path in list_files() if path.name != "checkpoint.json"} == own
    for target in (None, Path("cell.dsm").resolve(), Path("missing").resolve()):
        shutil.rmtree("out")
        for path in own:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.symlink_to(target) if target else path.write_text("my notes")
        assert run(command).exit_code == code
        assert len(list_files()) >= 2 * len(own)
        assert all(p.is_symlink() if target else p.read_text() == "my notes" for p in own)
    assert Path("cell.dsm").read_bytes() == linked
    assert not Path("missing").exists()


def test_every_committed_trace_is_recognised():
    traces = [*ROOT.glob("counterexamples/*/*/*")]
    assert traces
    assert [path for path in traces if not is_replaceable(path)] == []


@pytest.mark.parametrize("name", ["grid/states", "grid/observers", "grid", ".grid.lock"])
def test_a_checkpoint_avoids_one_file_of_the_user(run, name):
    path = Path("out", name)
    path.parent.mkdir(parents=True)
    path.write_text("my notes")
    assert run(f"check grid.dsm {GRID} --max-states 300").exit_code == 3
    assert "resumed from" in run(f"check grid.dsm {GRID} --max-states 900 --resume").stdout
    assert path.read_text() == "my notes"


@pytest.mark.parametrize("bound", [9, 8], ids=["same text", "other text"])
def test_specs_with_one_file_name_share_a_directory_of_checkpoints(run, bound):
    text = Path("grid.dsm").read_text()
    for folder, below in (("a", 9), ("b", bound)):
        Path(folder).mkdir()
        Path(folder, "grid.dsm").write_text(text.replace("m[i] < 9", f"m[i] < {below}"))
    assert run(f"check a/grid.dsm b/grid.dsm {GRID} --max-states 300").exit_code == 3
    resume = f"{GRID} --max-states 900 --resume"
    assert run(f"check b/grid.dsm a/grid.dsm {resume}").stdout.count("resumed from") == 2
    shutil.rmtree("a")
    assert "resumed from" in run(f"check b/grid.dsm {resume}").stdout
    assert sorted(path.name for path in Path("out").glob("*/")) == ["grid", "grid-2"]


@pytest.mark.parametrize(
    "command",
    [
        "check toggle.dsm --html link.html",
        "graph toggle.dsm --out link.dot",
        "log check election.dsm logs/good.jsonl --junit link.xml",
    ],
)
def test_a_named_file_is_written_through_its_link(run, command):
    link = Path(command.split()[-1])
    link.symlink_to("target")
    run(command)
    assert link.is_symlink()
    assert Path("target").read_bytes()


def run_with_broken(stream, how, command):
    if how == "full":
        descriptor = os.open("/dev/full", os.O_WRONLY)
    else:
        reader, descriptor = os.pipe()
        os.close(reader)
    with os.fdopen(descriptor, "w") as broken:
        return subprocess.run(
            [sys.executable, "-m", "dsmc", *split(command)],
            env=os.environ | {"PYTHONPATH": str(ROOT)},
            check=False,
            **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, stream: broken},
        )


@pytest.mark.not_in_ci("141-1", "stderr-closed-check warned.dsm", "stderr-full-check missing.dsm")
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="there is no device that is full")
@pytest.mark.parametrize(
    ("stream", "how", "command", "code", "files"),
    [
        ("stdout", "full", f"check {COMMIT} --out out --html out/p.html", 2, 6),
        ("stdout", "closed", f"check {COMMIT} --out=out", 141, 5),
        ("stdout", "closed", "test toggle.dsm models.dsm --junit out/r.xml", 141, 1),
        ("stdout", "closed", "log check election.dsm logs/good.jsonl --junit out/r.xml", 141, 1),
        ("stderr", "full", "check warned.dsm --html out/p.html", 0, 1),
        ("stderr", "closed", "check warned.dsm", 0, 0),
        ("stderr", "full", "check missing.dsm", 2, 0),
        ("stderr", "closed", "check --unknown", 2, 0),
    ],
)
def test_a_broken_stream_loses_no_file(stream, how, command, code, files):
    warned = Path("warned.dsm")
    warned.write_text(
        warned.read_text() + "model m { expect running vacuous; expect Peer.Ping unused }\n"
    )
    done = run_with_broken(stream, how, command)
    assert (done.returncode, len(list_files())) == (code, files), done
    assert b"Traceback" not in (done.stderr or b"")
