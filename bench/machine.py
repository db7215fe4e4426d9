"""Where and with what was measured, and how much else was going on."""

from __future__ import annotations

import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import psutil

import dsmc


def heading(jar: Path | None) -> Iterator[str]:
    """Yield the command, and then the setup: the date, the hardware and the tool versions."""
    yield f"`python {shlex.join(sys.orig_argv[1:])}`"
    setup = [
        f"{datetime.now(UTC):%Y-%m-%d}",
        f"{_processor()}, {os.cpu_count()} cores, {_memory():.0f} GiB of memory",
        _describe_source(),
        f"Python {platform.python_version()}",
        *filter(None, map(_version, ("gcc --version", "spin -V", "rumur --version"))),
    ]
    yield f"Setup: {'; '.join(setup)}"
    if jar and shutil.which("java"):
        yield _tlc(jar)


class Others:
    """How busy other processes keep the machine, from now on."""

    def __init__(self) -> None:
        self._busy, self._began = _others_seconds(), time.monotonic()

    def __str__(self) -> str:
        cores = (_others_seconds() - self._busy) / max(time.monotonic() - self._began, 1e-3)
        return f"background load: {max(cores, 0.0):.1f} cores"


def _describe_source() -> str:
    """Name the version of dsmc, and the last commit that changed it."""
    git = ["git", "-C", str(Path(dsmc.__file__).parent)]
    commit = _said([*git, "log", "-1", "--format=%H", "--", "."])[0] if shutil.which("git") else ""
    if not re.fullmatch(r"[0-9a-f]+", commit):
        return _describe_version()
    is_edited = bool(_said([*git, "status", "--porcelain", "--", "."])[0])
    return (
        f"{_describe_version()}, at commit {commit[:8]}" + ", with uncommitted changes" * is_edited
    )


def _describe_version() -> str:
    """Name the version. Its number stays the same until the next release, so ask the changelog too."""
    changelog = Path(dsmc.__file__).parent.with_name("CHANGELOG.md")
    if changelog.exists() and "\n## Unreleased\n" in changelog.read_text(encoding="utf-8"):
        return f"dsmc {dsmc.__version__} with later changes"
    return f"dsmc {dsmc.__version__}"


def _others_seconds() -> float:
    """What all processors worked since the start, but for us and our children that have ended."""
    user, nice, system, _idle, _wait, *interrupts = _jiffies()
    own = os.times()
    ours = own.user + own.system + own.children_user + own.children_system
    return (user + nice + system + sum(interrupts[:2])) / os.sysconf("SC_CLK_TCK") - ours


def _jiffies() -> list[int]:
    first, *_ = Path("/proc/stat").read_text().splitlines()
    return [int(word) for word in first.split()[1:]]


def _processor() -> str:
    details = Path("/proc/cpuinfo")
    found = details.exists() and re.search(r"model name\s*: (.*)", details.read_text())
    return found[1] if found else platform.machine()


def _memory() -> float:
    return psutil.virtual_memory().total / 2**30


def _version(command: str) -> str:
    """The first line of what it says; empty if it is not there."""
    program, *_ = command.split()
    return _said(command.split())[0] if shutil.which(program) else ""


def _tlc(jar: Path) -> str:
    """TLC says when it was made; Java, which it is."""
    text = "\n".join(_said(["java", "-cp", str(jar), "tlc2.TLC", "-h"]))
    version = re.search(r"Version \S+", text)
    return f"TLC {version[0] if version else '?'}; {_said(['java', '--version'])[0]}"


def _said(command: list[str]) -> list[str]:
    done = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
    return done.stdout.splitlines() or [""]
