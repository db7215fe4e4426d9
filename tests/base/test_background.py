"""Calls that are made in a forked process give the results that the caller would compute."""

import os
import signal
import sys
import time

import pytest

from dsmc.base import background
from dsmc.base.background import Call, compute, find_result, forbid_forks, precompute
from dsmc.base.limits import LimitReached, enforce

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="forks only on Linux")


@pytest.fixture(autouse=True)
def _may_fork(monkeypatch):
    monkeypatch.setattr(background._local, "may_fork", True)
    monkeypatch.setattr(background, "cores", lambda: 2)


def start(*calls, threads=0, memory=None):
    return precompute(lambda: [Call(one[0], one[1:]) for one in calls], threads, memory)


def wait_for(path):
    while not path.exists():
        time.sleep(0.002)


def report(path, size=0):
    path.touch()
    return os.getpid(), "x" * size


def misbehave(path, how):
    """Return the caller's process. In any other process, fail."""
    if not background._local.may_fork:
        path.write_text(str(os.getpid()))
        {
            "raises": lambda: 1 // 0,
            "dies": lambda: os.kill(os.getpid(), signal.SIGKILL),
            "complains": lambda: os.write(1, b"crash") and os.write(2, b"crash") and 1 // 0,
            "hangs": lambda: time.sleep(600),
        }[how]()
    return os.getpid()


def test_results_of_any_size_arrive_in_any_order(tmp_path):
    first, second = (report, tmp_path / "a", 0), (report, tmp_path / "b", 300_000)
    with start(first, second):
        wait_for(tmp_path / "b")
        (pid, text), (same_pid, _) = compute(*second), compute(*first)
        assert find_result(report, tmp_path / "b", 1) is None
    assert (pid, len(text)) == (same_pid, 300_000)
    assert pid != os.getpid()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


@pytest.mark.parametrize("how", ["raises", "dies", "complains", "hangs"])
def test_the_caller_makes_a_call_that_fails(tmp_path, monkeypatch, capfd, how):
    monkeypatch.setattr(background, "_PATIENCE", 0.1)
    call = (misbehave, tmp_path / "a", how)
    with start(call):
        wait_for(tmp_path / "a")
        assert compute(*call) == os.getpid()
    assert capfd.readouterr() == ("", "")


def test_the_caller_does_not_wait_for_a_call_that_has_not_begun(tmp_path, monkeypatch):
    monkeypatch.setattr(background, "_PATIENCE", 600)
    with start((misbehave, tmp_path / "a", "hangs"), (report, tmp_path / "b")):
        assert compute(report, tmp_path / "b")[0] == os.getpid()


def test_a_limit_ends_the_wait(tmp_path, monkeypatch):
    monkeypatch.setattr(background, "_PATIENCE", 600)
    call = (misbehave, tmp_path / "a", "hangs")
    with start(call):
        wait_for(tmp_path / "a")
        with pytest.raises(LimitReached), enforce(1, spent=10):
            compute(*call)


@pytest.mark.parametrize("settings", [{"threads": 1}, {"memory": 1 << 20}])
def test_nothing_is_forked_without_a_core_or_memory(tmp_path, settings):
    with start((report, tmp_path / "a"), **settings):
        assert not background._local.workers


def test_nothing_is_forked_unless_the_program_allows_it(tmp_path):
    assert not background._Local().may_fork
    with forbid_forks(), start((report, tmp_path / "a")):
        assert not background._local.workers


def test_the_caller_makes_the_call_if_there_is_no_room_for_a_process(tmp_path, monkeypatch):
    def refuse():
        raise BlockingIOError

    monkeypatch.setattr(os, "fork", refuse)
    with start((report, tmp_path / "a")):
        assert compute(report, tmp_path / "a")[0] == os.getpid()
