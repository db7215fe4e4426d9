"""Each benchmark runs from its command line on a tiny input, and reports a figure.

Benchmarks take hours and seldom run, so a change of dsmc could break one unnoticed.
"""

import importlib
import os
import re
import shutil
import sys
from dataclasses import dataclass, field
from functools import partial
from unittest import mock

import pytest

from bench.__main__ import BENCHMARKS, main
from bench.designs.ladder.cases import Case
from bench.mechanisms import cluster
from bench.peers import dsmc_check
from bench.real_systems import postgres
from tests.support.common import ROOT

TINY = Case("protocol tiny", ROOT / "specs/tcommit.dsm", body="expect all hold")
#: The modules with a `main` that are no benchmarks, but programs that these start.
HELPERS = {"mechanisms.verdict_worker"}


def list_tiny(**_):
    return [TINY]


@dataclass
class Run:
    """A command line, and a regular expression for a figure in what it writes to `PAGE` or prints."""

    arguments: list[str]
    figure: str
    #: Replacements that make the input tiny, by their name in the benchmark's module, or their full name.
    smaller: dict = field(default_factory=dict)
    is_installed: bool = True


def select(rows, *arguments):
    return ["--only", rows, "--output", "PAGE", *arguments]


#: A run of each benchmark, by its name.
RUNS = {
    "baseline": Run(
        select("tiny", "--record"), r"protocol tiny\t[\d.]+\t", {"list_rows": list_tiny}
    ),
    "small_baseline": Run([], r'"modules": [1-9]', {"FILE": "PAGE", "CHECKS": ["forgetful_voter"]}),
    "charges": Run(select("tiny"), r"protocol tiny \| none \| [\d.]+", {"list_rows": list_tiny}),
    "cluster": Run(
        ["traffic"],
        r"bytes sent per state.*\n1 of 1 checks passed",
        {
            "TRAFFIC_CASES": [(partial(cluster.load_peer, "twophase", "N=3"), "consistent")],
            "PARTITIONS": [2],
        },
    ),
    "drive_bugs": Run(
        select("fees"),
        r"Found, of 12 bugs: [1-9]",
        {"_SEEDS": [0], "_DEFAULTS": {"runs": 3, "start_timeout": 60, "step_timeout": 60}},
        is_installed=bool(shutil.which("node")),
    ),
    "field": Run(select("tcommit"), r"decides 1 of 1 drafts", {"DRAFTS": [TINY.spec]}),
    "reach": Run(
        select("causal processes", "--sizes", "1"), r"\| causal \| [\w ]+ \| \d+ \| [\d.]+ \|"
    ),
    "histories": Run(
        select("64 pending|scaling: set"),
        r"(?s)\| set \| linearizable \| [\d.]+ → .*400 \| holds",
        {"bench.real_systems.histories.scaling.SIZES": (10, 100)},
    ),
    "invariants": Run(
        select("^(two_phase|tiny)$"),
        r"(?s)tcommit.dsm` \| proved.*two_phase \| proved",
        {"LARGE": {"tiny": "specs/tcommit.dsm"}},
    ),
    "ladder": Run(
        select("tiny", "--budget", "60"),
        r"protocol tiny \|.*\| holds \| [1-9]",
        {"list_verdict_cases": list_tiny},
    ),
    "lineage": Run(select("simple_deliv"), r"simple_deliv 4/2 \| lost \| violated \| [1-9]"),
    "liveness": Run(select("ewd840_live N=3 liveness"), r"liveness \| holds \| 302 \|"),
    "logs": Run(
        ["--output", "PAGE"],
        r"(?s)etcd.* \| [1-9][\d,]* → .*saga.* \| [1-9][\d,]* → .*outbox.* \| [1-9][\d,]* → ",
        {
            "ETCD_SHARES": (0.01, 0.02),
            "SKEWS": ["1s"],
            "SAGA_PREFIX": "00",
            "ORDERS": 8,
            "_TURNS": 1,
        },
    ),
    "peers": Run(select("^twophase N=3$"), r"twophase N=3 \|.* 288 \|"),
    "postgres": Run(
        [],
        r"P4 +NO +NO +yes +yes",
        {"SCHEDULES": [schedule for schedule in postgres.SCHEDULES if schedule.name == "P4"]},
        is_installed=all(map(postgres.program, postgres.PROGRAMS)),
    ),
    "ablation": Run(
        select("tiny", "--reductions", "symmetry"),
        r"(?s)rows decided: 1 of 1.*\| symmetry \|",
        {"list_verdict_cases": list_tiny},
    ),
    "retries": Run(select("earlier stages"), r"workflow \| [1-9]\d* \| [1-9]"),
    "side_work": Run(select("^lookahead$", "--limit", "0.5"), r"\| lookahead \|.* \| \d"),
    "start": Run(select("causal_chat, fixed"), r"causal_chat, fixed \| [\d.]+ \|", {"_ROUNDS": 1}),
    "verdicts": Run([str(ROOT), *select("tiny")], r"decided: 1;", {"list_cases": lambda _: [TINY]}),
    "watch": Run(
        [str(TINY.spec), "--rounds", "1", "--saves", "1", "--threads", "1"],
        r"(?s)geometric mean: wall \d.*the watcher over 1 saves: \d",
        {"WARM_UP": 1},
    ),
    "wide": Run(
        select("approval_threshold fixed$"), r"\| fixed \| holds \| [\d,]+ \| [\d,]+ \| [\d.]+ \|"
    ),
}


def test_every_benchmark_is_listed_and_has_a_tiny_run():
    folders = {benchmark.folder for benchmark in BENCHMARKS.values()}
    programs = {
        ".".join(path.relative_to(ROOT / "bench").with_suffix("").parts)
        for folder in folders
        for path in ROOT.glob(f"bench/{folder}/**/*.py")
        if b"\ndef main(" in path.read_bytes()
    }
    assert programs - HELPERS == {benchmark.module for benchmark in BENCHMARKS.values()}
    assert RUNS.keys() == BENCHMARKS.keys()


@pytest.mark.not_in_ci(but=["small_baseline", "cluster", "ladder", "lineage", "retries"])
@pytest.mark.parametrize("name", RUNS)
def test_a_benchmark_measures_something(name, tmp_path, monkeypatch, capsys):
    run = RUNS[name]
    if not run.is_installed:
        pytest.skip(f"a program that `{name}` needs is not installed")
    module = importlib.import_module(f"bench.{BENCHMARKS[name].module}")
    page = tmp_path / "page.md"
    for target, value in run.smaller.items():
        full_name = target if "." in target else f"{module.__name__}.{target}"
        monkeypatch.setattr(full_name, page if value == "PAGE" else value)
    for user in (module, dsmc_check):
        if hasattr(user, "prepare"):  # it only takes work out of the times
            monkeypatch.setattr(user, "prepare", lambda folder, *_: folder.mkdir(exist_ok=True))
    arguments = [str(page) if word == "PAGE" else word for word in run.arguments]
    monkeypatch.setattr(sys, "argv", ["bench", name, *arguments])

    # The exit code says whether a goal was missed, which a tiny input may well do.
    with mock.patch.dict(os.environ), pytest.raises(SystemExit) as ending:
        main()
    output = page.read_text(encoding="utf-8") if page.exists() else capsys.readouterr().out
    assert re.search(run.figure, output), f"{output}\n{ending.value.code}"
