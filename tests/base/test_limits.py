"""Polled cancellation, and the resources that it measures."""

import mmap
import os
import signal
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import psutil
import pytest

from dsmc.base import limits, resources
from dsmc.base.limits import Interrupts, LimitReached, enforce, overtime, poll

pytestmark = pytest.mark.quick


@pytest.fixture(autouse=True)
def no_slack(monkeypatch):
    for name in ("_SLACK_SECONDS", "_CANCEL_AFTER"):
        monkeypatch.setattr(limits, name, 0)


def work(seconds=30.0):
    for _ in range(int(seconds * 100)):
        time.sleep(0.01)
        poll()


def overrun():
    with pytest.raises(LimitReached) as caught, enforce(0.01):
        work()
    return caught.value.resource, caught.value.limit


def test_time_limit_interrupts_any_thread():
    assert overrun() == ("time", 0.01)
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(overrun).result() == ("time", 0.01)
    assert "timer" not in [thread.name for thread in threading.enumerate()]


def test_inner_limit_ends_with_its_block():
    with enforce(1000):
        assert overrun() == ("time", 0.01)
        work(0.7)


def test_work_after_a_caught_limit_is_interrupted_again():
    with enforce(0.01):
        for _ in range(2):
            with pytest.raises(LimitReached):
                work()


def test_code_that_does_not_poll_is_not_interrupted():
    finished = []

    def collect():
        weakref.finalize(set(), lambda: finished.append(time.sleep(0.2)))
        work()

    with pytest.raises(LimitReached), enforce(0.01):
        collect()
    assert finished


def test_blocks_with_a_shared_ceiling_get_the_slack_only_once(monkeypatch):
    resident = [100 << 20]
    monkeypatch.setattr(limits, "resident_bytes", lambda: resident[0])
    ceiling = limits.SharedCeiling(100 << 20)
    with ceiling.enforce():
        resident[0] += 20 << 20
        work(0.15)
    with ceiling.enforce():
        resident[0] += 20 << 20
        with pytest.raises(LimitReached, match="memory"):
            work()
    with ceiling.enforce():  # it starts above the ceiling, but does not grow
        work(0.15)


def test_memory_limit_leaves_room_to_report():
    blocks = []

    def allocate():
        # The heap might reuse pages that earlier tests have left resident.
        blocks.append(block := mmap.mmap(-1, 200 << 20))
        for _ in range(200):
            block.write(b"x" * (1 << 20))
        work()

    with enforce(memory=1):
        with pytest.raises(LimitReached, match="memory"):
            allocate()
        work(0.2)


def test_overtime_postpones_the_limit():
    with enforce(0.1):
        with overtime():
            work(0.3)
        with pytest.raises(LimitReached):
            work()


def test_section_is_cancelled_and_raises_at_its_end():
    cancelled, seen = threading.Event(), []
    with pytest.raises(LimitReached), enforce(0.1), Interrupts(cancelled.set):
        seen.append(cancelled.wait(30))
    assert seen == [True]


def test_the_timer_keeps_no_reference_to_a_finished_section():
    freed_by = []

    class Solver:
        def interrupt(self):
            pass

        def __del__(self):
            freed_by.append(threading.get_ident())

    with enforce():
        with Interrupts(Solver().interrupt):
            work(0.15)
        assert freed_by == [threading.get_ident()]


@pytest.fixture
def press():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield lambda: signal.raise_signal(signal.SIGINT)
    assert signal.signal(signal.SIGINT, before) is signal.default_int_handler


def test_handled_signal_does_not_cancel_a_later_section(press):
    with enforce():
        press()
        with pytest.raises(KeyboardInterrupt):
            poll()
        with Interrupts() as section:
            work(0.2)
            assert not section.pending


def test_ctrl_c_in_a_finalizer_is_not_swallowed(press):
    with enforce():
        weakref.finalize(set(), press)
        with pytest.raises(KeyboardInterrupt):
            poll()


def test_ctrl_c_after_the_last_poll_is_raised_at_the_end(press):
    with pytest.raises(KeyboardInterrupt), enforce():
        press()


def test_second_ctrl_c_needs_no_poll(press, monkeypatch):
    with enforce():
        press()
        press()  # the same one, from the supervisor
        monkeypatch.setattr(limits, "_ECHO", 0)
        with pytest.raises(KeyboardInterrupt):
            press()


needs_cgroups = pytest.mark.skipif(os.name == "nt", reason="dsmc reads no cgroups on Windows")
CGROUP_V2 = {
    "self": "0::/a/b",
    "a/b/cpu.max": "max 100",
    "a/cpu.max": "50 100",
    "memory.max": "1000",
}
CGROUP_V1 = {
    "self": "2:cpu,cpuacct:/a\n1:memory:/a",
    "cpu,cpuacct/cpu.cfs_quota_us": "50",
    "cpu,cpuacct/cpu.cfs_period_us": "100",
    "memory/a/memory.limit_in_bytes": "1000",
}


@needs_cgroups
@pytest.mark.parametrize("files", [CGROUP_V1, CGROUP_V2])
def test_cgroup_quotas_apply(files, tmp_path, monkeypatch):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(resources, "_CGROUP_ROOT", tmp_path)
    monkeypatch.setattr(resources, "_CGROUP_MEMBERSHIP", tmp_path / "self")
    assert (resources.cores(), resources.most_bytes()) == (1, 900)


@needs_cgroups
@pytest.mark.parametrize(
    ("quota", "row"), [("memory.max", "anon"), ("memory.limit_in_bytes", "total_rss")]
)
@pytest.mark.parametrize(("used", "limit"), [(50, 900), (100, 900), (600, 450)])
def test_other_processes_use_up_a_quota(tmp_path, monkeypatch, quota, row, used, limit):
    (tmp_path / "self").write_text("0::/\n")
    (tmp_path / quota).write_text("1000\n")
    (tmp_path / "memory.stat").write_text(f"file 300\ninactive_anon 7\n{row} {used}\n")
    monkeypatch.setattr(resources, "_CGROUP_ROOT", tmp_path)
    monkeypatch.setattr(resources, "_CGROUP_MEMBERSHIP", tmp_path / "self")
    monkeypatch.setattr(resources, "resident_bytes", lambda: 100)
    assert resources.most_bytes() == limit


@needs_cgroups
@pytest.mark.parametrize(
    ("files", "limit"),
    [
        ({"memory.max": "1000", "memory.stat": "anon 100\nfile 700\nshmem 600\nshmem_thp 2"}, 360),
        (
            {
                "memory.limit_in_bytes": "1000",
                "memory.stat": "rss 50\nshmem 200\ntotal_rss 100\ntotal_shmem 600",
            },
            360,
        ),
        ({"memory.max": "1000", "memory.high": "500"}, 450),
        ({"memory.max": "max", "memory.high": "500"}, 450),
        ({"memory.max": "1000", "memory.high": "max"}, 900),
    ],
)
def test_shared_memory_and_throttling_lower_the_limit(tmp_path, monkeypatch, files, limit):
    for name, text in {"self": "0::/", **files}.items():
        (tmp_path / name).write_text(f"{text}\n")
    monkeypatch.setattr(resources, "_CGROUP_ROOT", tmp_path)
    monkeypatch.setattr(resources, "_CGROUP_MEMBERSHIP", tmp_path / "self")
    monkeypatch.setattr(resources, "resident_bytes", lambda: 100)
    assert resources.most_bytes() == limit


def test_memory_is_measured_without_cgroups(tmp_path, monkeypatch):
    monkeypatch.setattr(resources, "_CGROUP_MEMBERSHIP", tmp_path / "missing")
    resident = psutil.Process().memory_info().rss
    assert resources.resident_bytes() == pytest.approx(resident, rel=0.2)
    assert resident / 2 < resources.most_bytes() < psutil.virtual_memory().total


def test_long_work_does_not_begin_after_the_limit_was_caught():
    with enforce(1, spent=10):
        with overtime(1000):
            limits.require_time()
        limits._local.canceller.quiet_until = float("inf")  # as if it had just been caught
        poll()
        with pytest.raises(LimitReached):
            limits.require_time()


@pytest.fixture
def used(monkeypatch):
    """A clock and a resident size that only the test changes."""
    usage = SimpleNamespace(seconds=0.0, mebibytes=50)
    monkeypatch.setattr(limits, "time", SimpleNamespace(monotonic=lambda: usage.seconds))
    monkeypatch.setattr(limits, "resident_bytes", lambda: usage.mebibytes << 20)
    monkeypatch.setattr(limits._local, "canceller", limits._Canceller())
    return usage


def consume(used, seconds=0.0, mebibytes=0):
    """Use this much between two polls, until one raises."""
    for _ in range(10_000):
        used.seconds += seconds
        used.mebibytes += mebibytes
        limits._local.canceller.check()
    pytest.fail("not stopped")


@pytest.mark.parametrize(("limit", "optional_end", "end"), [(8, 13, 28), (1000, 1150, 1200)])
def test_all_phases_after_a_time_limit_share_one_allowance(used, limit, optional_end, end):
    with enforce(limit):
        used.seconds = limit
        for _ in range(10):
            with pytest.raises(LimitReached), limits.use_allowance(), enforce(2), overtime():
                consume(used, seconds=0.25)
        assert used.seconds == optional_end + 0.25
        with pytest.raises(LimitReached), overtime():
            consume(used, seconds=0.25)
        assert used.seconds == end + 0.25


def test_ctrl_c_starts_the_allowance(used, press):
    with enforce():
        press()
        for _ in range(10):
            with pytest.raises(KeyboardInterrupt), limits.use_allowance(), enforce(2):
                consume(used, seconds=0.25)
    assert used.seconds == 5.25


def test_ctrl_c_leaves_the_allowance_of_a_later_check(used, press, monkeypatch):
    with pytest.raises(KeyboardInterrupt), enforce():
        press()
    used.seconds += 60
    monkeypatch.setattr(limits, "SIGNALS", ())  # as if the program had installed its own handlers
    with enforce(), limits.use_allowance():
        assert limits.measure_time_since_signal() is None


def test_all_optional_phases_share_one_memory_ceiling(used):
    with enforce(memory=100 << 20):
        for _ in range(10):
            with pytest.raises(LimitReached), limits.use_allowance(), enforce(memory=100 << 20):
                consume(used, mebibytes=1)
    assert used.mebibytes == 100 + 24 + 1


def test_repeated_stops_do_not_renew_the_room_to_report(used):
    stops = 10
    with enforce(memory=100 << 20):
        for _ in range(stops):
            with pytest.raises(LimitReached), enforce(memory=100 << 20):
                consume(used, mebibytes=1)
    assert used.mebibytes <= 100 + 48 + stops
