"""Commands open what every release stored, and the programs of the last release still work."""

import os
import re
import shutil
import subprocess
import sysconfig
from pathlib import Path

import pytest

from tests.support.warm import serve_commands

FOLDER = Path(__file__).parent
#: The release whose manual the programs follow.
LAST_RELEASE = "0.14.0"


def read_rows(name):
    _header, *lines = (FOLDER / name).read_text(encoding="utf-8").splitlines()
    return [line.split("\t") for line in lines]


STORED_DATA = [
    pytest.param(version, *row, id=f"{version}-{name}")
    for version, name, *row in read_rows("stored_data.tsv")
]
PROGRAMS = [pytest.param(*row, id=name) for name, *row in read_rows("programs.tsv")]


@pytest.fixture(scope="module")
def warm_folder():
    with serve_commands() as folder:
        yield folder


def run_in_bash(command, folder, first_on_path=()):
    shutil.copytree(FOLDER / "tools", folder, dirs_exist_ok=True)
    path = os.pathsep.join([*first_on_path, sysconfig.get_path("scripts"), os.environ["PATH"]])
    return subprocess.run(
        ["bash", "-c", command],
        cwd=folder,
        env=os.environ | {"PATH": path, "DSMC_CACHE": str(folder.with_name("cache"))},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )


@pytest.mark.parametrize(("version", "command", "code", "pattern"), STORED_DATA)
def test_stored_data_opens(version, command, code, pattern, unpack_release, warm_folder):
    if "-- node " in command and not shutil.which("node"):
        pytest.skip("Node.js is not installed")
    done = run_in_bash(command, unpack_release(version), [warm_folder])
    assert done.returncode == int(code), done.stdout
    assert re.search(pattern, done.stdout), done.stdout


@pytest.mark.parametrize(("command", "code", "pattern"), PROGRAMS)
def test_a_program_of_the_last_release_works(command, code, pattern, unpack_release):
    """These use no warm `dsmc`, so they test the start of a process too."""
    folder = unpack_release(LAST_RELEASE)
    shutil.copytree(FOLDER / "programs", folder, dirs_exist_ok=True)
    done = run_in_bash(command, folder)
    assert done.returncode == int(code), done.stdout
    assert re.search(pattern, done.stdout), done.stdout


def test_the_archive_of_every_release_has_commands():
    archives = {path.stem for path in FOLDER.glob("archives/*.zip")}
    assert {row[0] for row in read_rows("stored_data.tsv")} == archives - {"unreleased"}
