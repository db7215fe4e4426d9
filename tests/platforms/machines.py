"""Runs this checkout's dsmc natively, under qemu-user and under Wine."""

from __future__ import annotations

import json
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from tests.platforms import tools
from tests.platforms.tools import ROOT

SPECS = ROOT / "tests/data/platforms"
UNREDUCED = ("--engine", "c", "--no-hunt", "--no-reductions")
_COUNTS = ("states", "transitions", "initial", "depth", "complete", "runs", "steps", "longest")
#: A crash can hang Wine, so every command has this many seconds.
TIMEOUT = 300
#: Under Wine the root of the host is drive Z.
SECOND_DRIVE = "D:"


@dataclass(frozen=True)
class Machine:
    """A Python, and the environment in which it imports dsmc."""

    python: tuple[str, ...]
    variables: dict[str, str]

    def with_variables(self, **variables: str) -> Machine:
        return replace(self, variables=self.variables | variables)

    def run_python(
        self, *arguments: object, timeout: float = TIMEOUT
    ) -> subprocess.CompletedProcess[str]:
        """Run Python in the current folder."""
        return subprocess.run(
            [*self.python, *map(str, arguments)],
            env=os.environ | {"DSMC_CODE_CACHE": ""} | self.variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=timeout,
            check=False,
        )

    def run(self, *arguments: object) -> subprocess.CompletedProcess[str]:
        """Run the command line."""
        return self.run_python("-m", "dsmc", *arguments)

    def check(self, *arguments: object) -> list[dict]:
        """Return the reports of `dsmc check`, each of which must come from the C engine."""
        return read_reports(self.run("check", *arguments, "--json", "--no-cache"))


def read_reports(done: subprocess.CompletedProcess[str]) -> list[dict]:
    """Parse the output of `--json`, and assert that the C engine produced each report."""
    assert done.returncode in (0, 1, 3), done.stdout + done.stderr
    reports = json.loads(done.stdout)
    assert reports
    for report in reports:
        assert report["statistics"]["engine"]["name"] == "c", report["notes"]
    return reports


def summarise(reports: list[dict]) -> list[tuple]:
    """Return what must not depend on the machine: the verdicts with their traces, and the counts."""
    summaries = []
    for report in reports:
        counts = {name: count for name, count in report["statistics"].items() if name in _COUNTS}
        summaries.append((report["spec"], report["model"], report["properties"], counts))
    return summaries


def make_native(folder: Path) -> Machine:
    return Machine((sys.executable,), {"PYTHONPATH": str(ROOT), "DSMC_CACHE": str(folder)})


def make_arm(folder: Path) -> Machine:
    """Return ARM64 Linux without a system compiler."""
    script, libraries = folder / "python", tools.EMULATORS / "usr/lib/x86_64-linux-gnu"
    # With `-0`, the script is also `sys.executable`, so child processes need no binfmt entry.
    qemu = [tools.EMULATORS / "usr/bin/qemu-aarch64", "-cpu", "neoverse-n1", "-L", tools.ARM]
    # qemu keeps a record for each page, also of the addresses that the runtime only reserves. `-R` limits
    # only the guest. Under `ulimit -v`, qemu hangs if a reservation leaves no room for those records.
    command = ["env", f"LD_LIBRARY_PATH={libraries}", *qemu, "-R", "8G", "-0", script]
    command.append(tools.ARM / f"usr/bin/python{tools.PYTHON}")
    write_script(script, f'exec {shlex.join(map(str, command))} "$@"')
    variables = {
        "PYTHONHOME": str(tools.ARM / "usr"),
        "PYTHONPATH": f"{ROOT}:{tools.ARM_SITE}",
        "DSMC_CACHE": str(folder / "cache"),
        "CC": "none",
    }
    return Machine((str(script),), variables)


def write_script(path: Path, text: str) -> None:
    path.write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
    path.chmod(0o755)


@contextmanager
def start_windows(folder: Path, second_drive: Path) -> Iterator[Machine]:
    """Yield Windows 10 in a new Wine prefix, with a server of its own that ends with the block."""
    prefix, programs = folder / "prefix", tools.EMULATORS / "usr/lib/wine"
    wine, server = str(programs / "wine64"), str(programs / "wineserver64")
    paths = (ROOT, tools.WINDOWS_SITE, Path(__file__).with_name("startup"))
    variables = {
        "WINEPREFIX": str(prefix),
        "WINELOADER": wine,
        "WINESERVER": server,
        "WINEDEBUG": "-all",
        "WINEDLLOVERRIDES": "mscoree,mshtml=;winemenubuilder.exe,winedbg.exe=",
        "WINEPATH": f"Z:{tools.WINDOWS};Z:{tools.WINDOWS}/Library/bin",
        "LD_LIBRARY_PATH": str(tools.EMULATORS / "usr/lib/x86_64-linux-gnu"),
        "LC_ALL": "C.UTF-8",
        "DISPLAY": "",
        "PYTHONPATH": ";".join(f"Z:{path}" for path in paths),
        "DSMC_CACHE": f"Z:{folder}/cache",
    }

    def run_detached(*command: str) -> None:
        """Wine's services outlive the command, and would keep a pipe open."""
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
        subprocess.run(command, env=os.environ | variables, timeout=TIMEOUT, check=True, **streams)

    prefix.mkdir()
    run_detached(server, "--persistent=600")
    try:
        run_detached(
            wine, "reg", "add", r"HKCU\Software\Wine", "/v", "Version", "/d", "win10", "/f"
        )
        drive = prefix / "dosdevices" / SECOND_DRIVE.lower()
        drive.unlink(missing_ok=True)
        drive.symlink_to(second_drive)
        yield Machine((wine, str(tools.WINDOWS / "python.exe")), variables)
    finally:
        with suppress(subprocess.CalledProcessError):  # an idle server has ended by itself
            run_detached(server, "--kill")
        run_detached(server, "--wait")
        shutil.rmtree(prefix)
