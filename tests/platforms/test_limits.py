"""On Windows and ARM64, a search keeps its limits, spills, uses threads, and resumes from checkpoints."""

import re
import shlex
from pathlib import Path

import pytest

from tests.platforms import tools
from tests.platforms.machines import SPECS, UNREDUCED, read_reports, summarise, write_script

GRID = (SPECS / "grid.dsm", *UNREDUCED, "--no-minimise")
#: Runs the command line so that it spills at every chance, and logs the size of the file each time.
SPILLING = """
import os
from dsmc.cli import entry
from dsmc.search.native import binding, space

def spill_and_log(search, descriptor, spill_states=binding.Search.spill):
    has_room = spill_states(search, descriptor)
    with open("spills.txt", "a") as log:
        print(os.fstat(descriptor).st_size if has_room else "failed", file=log)
    return has_room

space.LEAST_WORDS, binding.Search.spill = 1, spill_and_log
entry()
"""


@pytest.fixture(scope="module")
def whole_grid(native):
    reports = native.check(*GRID)
    assert reports[0]["statistics"]["states"] == 12**5
    return summarise(reports)


def assert_stopped(reports, reason):
    (report,) = reports
    assert {one["verdict"] for one in report["properties"]} == {"unknown"}
    assert report["statistics"]["stopped"] == reason
    return report["statistics"]


def assert_resumed(reports, at_least):
    (resumed,) = re.findall(
        r"resumed from the checkpoint of ([\d,]+) states", str(reports[0]["notes"])
    )
    assert int(resumed.replace(",", "")) >= at_least


def test_state_limit(foreign, native):
    arguments = (SPECS / "endless.dsm", *UNREDUCED, "--max-states", "20000", "--threads", "1")
    reports = foreign.check(*arguments)
    assert_stopped(reports, "the limit of 20000 states")
    assert summarise(reports) == summarise(native.check(*arguments))


def test_memory_limit(foreign):
    reports = foreign.check(SPECS / "endless.dsm", *UNREDUCED, "--max-memory", "300M")
    assert assert_stopped(reports, "the limit of 300 MiB of memory")["states"] > 50_000


@pytest.mark.parametrize(
    "command", [("check", *UNREDUCED), ("simulate", "--engine", "c")], ids=["check", "simulate"]
)
def test_time_limit_jumps_out_of_a_step(command, foreign):
    done = foreign.run(*command, SPECS / "slow_step.dsm", "--max-time", "10", "--json")
    assert assert_stopped(read_reports(done), "the limit of 10 seconds")["states"] == 2


def test_a_checkpoint_travels_in_both_directions(foreign, native, whole_grid):
    arguments = (*GRID, "--checkpoint", "saved", "--resume")
    assert_stopped(foreign.check(*arguments, "--max-states", "60000"), "the limit of 60000 states")
    continued = native.check(*arguments, "--max-states", "200000")
    assert_resumed(continued, at_least=40_000)
    finished = foreign.check(*arguments)
    assert_resumed(finished, at_least=180_000)
    assert summarise(finished) == whole_grid


@pytest.mark.parametrize("store", ["exact", "fingerprint"])
def test_a_trace_is_rebuilt_from_spilled_states(store, foreign, whole_grid):
    done = foreign.run_python(
        "-c", SPILLING, "check", *GRID, "--store", store, "--json", "--no-cache"
    )
    assert summarise(read_reports(done)) == whole_grid
    sizes = [int(size) for size in Path("spills.txt").read_text().split()]
    assert len(set(sizes)) > 1
    assert sizes[-1] > 1 << 20


def test_threads_on_windows(windows, whole_grid):
    reports = windows.check(*GRID, "--threads", "5")
    assert reports[0]["statistics"]["engine"] == {"name": "c", "compiler": "tcc", "threads": 5}
    assert summarise(reports) == whole_grid


def test_threads_on_arm_with_clang(arm, whole_grid, tmp_path):
    """Zig's Clang stands for the system compiler. It runs natively, so `-march=native` is refused."""
    zig = shlex.quote(str(tools.ZIG / "ziglang/zig"))
    refuse = 'case "$*" in *-march=native*) exit 1;; esac'
    write_script(tmp_path / "cc", f'{refuse}\nexec {zig} cc -target aarch64-linux-gnu -g0 "$@"')
    caches = dict.fromkeys(
        ("ZIG_GLOBAL_CACHE_DIR", "ZIG_LOCAL_CACHE_DIR"), str(tools.ZIG / "cache")
    )
    machine = arm.with_variables(CC=str(tmp_path / "cc"), DSMC_CACHE=str(tmp_path), **caches)
    prepared = machine.run("cache", "--prepare")
    assert prepared.returncode == 0, prepared.stdout + prepared.stderr
    reports = machine.check(*GRID, "--threads", "3")
    assert reports[0]["statistics"]["engine"]["threads"] == 3
    assert summarise(reports) == whole_grid
