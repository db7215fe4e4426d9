"""The behaviour that Windows needs, imitated here. `make test-platforms` runs the real thing."""

import errno
import ntpath
import os
import subprocess
import sys
from pathlib import Path, PureWindowsPath
from types import SimpleNamespace

import pytest

from dsmc.base import cluster
from dsmc.base.diagnostics import Mistakes
from dsmc.base.interpreter import call_on_large_stack
from dsmc.cli.commands import history
from dsmc.cli.process import streams
from tests.support.common import ROOT
from tests.support.processes import heed_interrupts

pytestmark = pytest.mark.quick

LAMP = """spec lamp
var level: 0..3 = 0
action brighten when level < 3 { level += 1 }
invariant dim { level < 2 }
"""


@pytest.fixture
def other_drive(tmp_path, monkeypatch):
    """A folder from which no relative path leads elsewhere."""
    drive, relpath = tmp_path / "drive_d", os.path.relpath

    def relate(path, start="."):
        if Path(path).is_relative_to(drive) != Path(start).is_relative_to(drive):
            raise ValueError("the paths are on different drives")
        return relpath(path, start)

    monkeypatch.setattr(os.path, "relpath", relate)
    return drive


def test_a_checkpoint_on_another_drive_is_found_again(run_dsmc, spec, other_drive):
    command = ["check", str(spec(LAMP)), "--checkpoint", str(other_drive)]
    for more in ([], ["--resume"]):
        assert "violated in 2 steps" in run_dsmc(*command, *more).output
    assert [path.name for path in other_drive.iterdir() if path.is_dir()] == ["spec"]


def test_a_scenario_on_another_drive_imports_its_spec(run_dsmc, spec, other_drive):
    run_dsmc("check", spec(LAMP), "--save-scenarios", other_drive)
    result = run_dsmc("test", other_drive)
    assert "expected: dim_regression impossible; found: violated" in result.output


class ResolvedPath(PureWindowsPath):
    def resolve(self):
        return self


def test_histories_on_several_drives_get_separate_folders(monkeypatch):
    files = [ResolvedPath(rf"{drive}\runs\h.jsonl") for drive in ("C:", "D:", r"\\host\share")]
    out = PureWindowsPath("out")
    monkeypatch.setattr(history, "os", SimpleNamespace(path=ntpath))
    folders = [history._folder(file, files, out).as_posix() for file in files]
    assert folders == ["out/C/runs", "out/D/runs", "out/host/share/runs"]


@pytest.mark.parametrize("is_pipe", [True, False])
def test_an_invalid_argument_on_a_pipe_means_that_it_is_closed(monkeypatch, tmp_path, is_pipe):
    monkeypatch.setattr(streams, "sys", SimpleNamespace(platform="win32"))
    reader, writer = os.pipe()
    os.close(reader)
    with streams._Output(writer, "w") as pipe, streams._Output(tmp_path / "file", "w") as file:
        output = pipe if is_pipe else file
        assert output._is_closed_windows_pipe(OSError(errno.EINVAL, "")) == is_pipe
        assert not output._is_closed_windows_pipe(OSError(errno.ENOSPC, ""))


def test_a_local_cluster_is_refused_before_ray_is_asked_for(monkeypatch):
    monkeypatch.setattr(cluster, "os", SimpleNamespace(name="nt"))
    monkeypatch.setattr(cluster.importlib.util, "find_spec", lambda _: None)
    with pytest.raises(Mistakes, match="does not work on Windows"), cluster.connect("local"):
        pass


def test_a_large_stack_holds_the_deepest_recursion():
    def descend(depth):
        return sorted([depth + 1], key=descend)  # the largest frames that C makes

    assert call_on_large_stack(lambda: 7) == 7
    with pytest.raises(RecursionError):
        call_on_large_stack(lambda: descend(0))


UNSUPERVISED = """
import os, signal, sys, time
from dsmc.base.limits import poll
from dsmc.cli.process import unsupervised

def command():
    try:
        while True:
            os.kill(os.getpid(), signal.SIGINT)
            time.sleep(0.01)
            if {polls}:
                poll()
    except KeyboardInterrupt:
        time.sleep(0.2)  # until the last signal is handled
        return 7

unsupervised._GRACE = 600 if {polls} else 0
sys.exit(unsupervised.run_unsupervised(command))
"""


@pytest.mark.slow
@pytest.mark.parametrize(("polls", "code", "message"), [(True, 7, ""), (False, 3, "interrupted\n")])
def test_ctrl_c_reaches_the_command_and_another_ends_it(polls, code, message):
    done = subprocess.run(
        [sys.executable, "-c", UNSUPERVISED.format(polls=polls)],
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        preexec_fn=heed_interrupts,
    )
    assert (done.returncode, done.stderr) == (code, message)
