"""On Windows and ARM64, the C engine gives the native verdicts, counts and trace files."""

from pathlib import Path

import pytest

from tests.platforms.machines import SPECS, UNREDUCED, read_reports, summarise
from tests.platforms.tools import ROOT

REDUCED = ("--engine", "c", "--no-hunt", "--always-reduce")


def list_models(*names):
    return [ROOT / "models" / f"{name}.dsm" for name in names]


CHECKS = {
    "safety": [*list_models("forgetful_voter", "alternating_bit", "coffee_can"), *UNREDUCED],
    "liveness": [*list_models("peterson", "ewd840", "chang_roberts"), *UNREDUCED],
    "observers": [*list_models("treiber_stack", "read_replica"), *UNREDUCED],
    "nested constants": [*list_models("causal_broadcast"), "-m", "forgets", *UNREDUCED],
    "range errors": [SPECS / "overflow.dsm", *UNREDUCED],
    "reductions": [*list_models("forgetful_voter"), *REDUCED],
    "depth first": [*list_models("forgetful_voter"), "--search", "depth", *UNREDUCED],
}


def read_files(folder):
    paths = [path for path in Path(folder).rglob("*") if path.is_file()]
    assert paths
    return {path.relative_to(folder): path.read_bytes() for path in paths}


def test_the_machines_are_what_they_claim(windows, arm):
    describe = "import platform, sys; print(sys.platform, platform.machine())"
    assert windows.run_python("-c", describe).stdout == "win32 AMD64\n"
    assert arm.run_python("-c", describe).stdout == "linux aarch64\n"


@pytest.mark.parametrize("name", CHECKS)
def test_check(name, foreign, native):
    expected = native.check(*CHECKS[name], "--out", "expected")
    assert summarise(foreign.check(*CHECKS[name], "--out", "found")) == summarise(expected)
    assert read_files("found") == read_files("expected")


def test_simulate(foreign, native):
    command = ["simulate", *list_models("forgetful_voter"), "-m", "restart", "--engine", "c"]
    command += ["--runs", "3000", "--seed", "7", "--scheduler", "swarm", "--json", "--out"]
    expected = read_reports(native.run(*command, "expected"))
    assert summarise(read_reports(foreign.run(*command, "found"))) == summarise(expected)
    assert read_files("found") == read_files("expected")


def test_the_paxos_of_the_readme_holds(foreign, native):
    paxos = (ROOT / "specs/async_paxos.dsm", "-D", "PROPOSERS=3", "-D", "ACCEPTORS=5")
    (report,) = foreign.check(*paxos)
    assert [(one["name"], one["verdict"]) for one in report["properties"]] == [
        ("agreement", "holds")
    ]
    assert summarise([report]) == summarise(native.check(*paxos))


def test_deep_recursion(foreign):
    """The calls need 14 MB of stack, on the calling thread and on the workers."""
    (report,) = foreign.check(SPECS / "deep.dsm", *UNREDUCED, "--threads", "2")
    assert (report["properties"][0]["verdict"], report["statistics"]["states"]) == ("holds", 24_576)
