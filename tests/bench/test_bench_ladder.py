"""The ladder's cases, pass criteria and Promela models."""

import re
import shutil
from dataclasses import replace

import pytest

from bench.designs.ladder.cases import DESIGNS, list_spin_cases, list_verdict_cases
from bench.designs.ladder.main import main
from bench.designs.ladder.measure import Outcome, Result, read_outcome
from bench.designs.ladder.tables import find_failures, render_spin, render_verdicts
from bench.peers import spin
from bench.peers.tools import Measured, Verdict, built
from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.frontend.static_warnings import refuse_static_doubts
from dsmc.reduce.plan import NO_REDUCTIONS

CASES = {c.name: c for c in (*list_verdict_cases(quick=False), *list_spin_cases(quick=False))}
SMALL = {case.name.split()[1]: case for case in list_spin_cases(quick=True)}
RAFT = Result(CASES["protocol raft"], Outcome.EXPECTED, 10, 1_000, 0, "holds", 4)
needs_spin = pytest.mark.skipif(
    not (shutil.which("spin") and shutil.which("gcc")), reason="needs SPIN"
)


def load_case(case, folder):
    (job,) = (job for job in load(case.write(folder)) if job.name == case.model)
    return job


def verify(case, folder, old="", new=""):
    commands = spin.verifier(case.promela, folder, (spin.SAFETY, "-O0"))
    (model,) = folder.glob("*.pml")
    model.write_text(model.read_text().replace(old, new))
    return built(commands, folder, 600, spin.read_result)


@pytest.mark.not_in_ci(
    but=[
        "liveness cap, safety alone",
        "spin paxos PROPOSERS=2 ACCEPTORS=3",
        "spin abd N=3 CLIENTS=2",
    ]
)
@pytest.mark.parametrize("name", CASES)
def test_every_case_has_expectations_and_no_doubt(name, tmp_path):
    assert CASES[name].removed in CASES[name].spec.read_text()
    job = load_case(CASES[name], tmp_path)
    assert job.expectations
    refuse_static_doubts(job)


def test_no_model_of_a_design_is_left_out():
    """A shipped spec of the same protocol is another text, with another state space."""
    for spec in DESIGNS.glob("*.dsm"):
        assert {f"design {spec.stem} {job.name}" for job in load(spec)} <= CASES.keys()


@pytest.mark.parametrize(
    ("unknown", "verdict", "outcome"),
    [
        ([], "holds", Outcome.EXPECTED),
        ([], "unknown", Outcome.PARTIAL),
        ([True], "unknown", Outcome.UNKNOWN),
        ([True, False], "unknown", Outcome.WRONG),
    ],
)
def test_outcome(unknown, verdict, outcome):
    report = {"surprises": [{"unknown": u} for u in unknown], "properties": [{"verdict": verdict}]}
    assert read_outcome(report) is outcome


@pytest.mark.parametrize(
    ("change", "fails"),
    [
        ({}, False),
        ({"seconds": 61}, True),
        ({"outcome": Outcome.UNKNOWN}, True),
        ({"outcome": Outcome.UNKNOWN, "case": CASES["protocol cap"]}, False),
        ({"outcome": Outcome.WRONG, "case": CASES["protocol cap"]}, True),
    ],
)
def test_failures(change, fails):
    assert any(find_failures(replace(RAFT, **change), 60)) == fails


def test_a_row_gives_the_size_the_verdict_and_the_share_of_searches():
    row = "| SERVERS=3, TERMS=3, ENTRIES=2 | holds | 1,000 | 10 | 40% |"
    assert row in render_verdicts([], [RAFT])


@pytest.mark.parametrize(
    ("only", "own_rows"),
    [("", []), ("|core echo", ["core echo"]), ("|flags", ["protocol raft"])],
)
def test_each_row_goes_to_its_page(only, own_rows, tmp_path, monkeypatch):
    pages = main_page, own_page = tmp_path / "main.md", tmp_path / "own.md"
    own_page.touch()
    monkeypatch.setattr("bench.designs.ladder.main.MAIN_PAGE", main_page)
    monkeypatch.setattr("bench.designs.ladder.main.locate_page", lambda _: own_page)
    monkeypatch.setattr("bench.designs.ladder.main.prepare", lambda *_: None)
    monkeypatch.setattr(
        "bench.designs.ladder.measure.run_dsmc", lambda case, *_: replace(RAFT, case=case)
    )
    monkeypatch.setattr("sys.argv", ["bench", "--budget", "60", "--only", f"protocol raft{only}"])
    with pytest.raises(SystemExit, match=r"^0$"):
        main()
    rows = [re.findall(r"(?m)^\| (\w+ \w+) \|", page.read_text("utf-8")) for page in pages]
    assert rows == [["protocol raft"], own_rows]


def test_largest_size_that_spin_finishes_is_bold():
    runs = {
        "large": Measured(Verdict.HOLDS, 50, 900),
        "small": Measured(Verdict.HOLDS, 20, 100),
        "huge": Measured(Verdict.CUT_OFF, 60, 2_000),
    }
    pairs = [(replace(RAFT, case=replace(RAFT.case, name=n)), run) for n, run in runs.items()]
    page = render_spin([], pairs)
    assert page.split("**")[1::2] == ["large"]
    assert "| 5× |" in page
    assert "| > 6× |" in page


@pytest.mark.not_in_ci("raft")
@needs_spin
@pytest.mark.parametrize(("protocol", "setup_states"), [("raft", 0), ("paxos", 1)])
def test_promela_has_the_same_state_count(protocol, setup_states, tmp_path):
    ours = check(load_case(SMALL[protocol], tmp_path), Options(reductions=NO_REDUCTIONS))
    found = verify(SMALL[protocol], tmp_path)
    assert (found.verdict, found.states) == (Verdict.HOLDS, ours.statistics.states + setup_states)


@pytest.mark.not_in_ci("abd")
@needs_spin
@pytest.mark.parametrize(
    ("protocol", "old", "new"),
    [
        ("raft", "voted == NOBODY", "true"),
        ("paxos", "msg.ballot >= promised", "true"),
        ("abd", "N / 2 + 1", "N / 2"),
    ],
)
def test_promela_assertions_catch_a_bug(protocol, old, new, tmp_path):
    assert verify(SMALL[protocol], tmp_path, old, new).verdict is Verdict.VIOLATED
