"""What each mechanism that runs beside a long search gains: one model, checked with and without it."""

from __future__ import annotations

import multiprocessing
import os
import shutil
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from bench.ladder.cases import PRODUCTION, SHIPPED, Case
from dsmc import Limits, Options, Report, Verdict, check, load

_FOLDER = Path(__file__).parent


@dataclass(frozen=True)
class Mechanism:
    """A mechanism, and a model that needs it."""

    name: str
    #: For each function that starts the mechanism, a replacement that does nothing.
    replacements: Mapping[str, Callable[..., object]]
    case: Case
    #: The limit of states. Without one, the check gets a time limit and two threads.
    states: int | None = None


MECHANISMS = (
    Mechanism(
        "lookahead",
        {"dsmc.search.native.lookahead.Lookahead.run": lambda *_: nullcontext()},
        Case("dynamo_handoff", _FOLDER / "dynamo_handoff.dsm", "target"),
    ),
    Mechanism(
        "hunts",
        {
            "dsmc.checker.plan.supervisors.BugHunter._hunt": lambda *_: iter(()),
            "dsmc.checker.strategies.side_checks.SideChecks._hunt": lambda *_: False,
        },
        Case(
            "multi_paxos with a bug",
            SHIPPED / "multi_paxos.dsm",
            body="const BALLOTS = 3; const SLOTS = 2; const ACCEPT_PROMISES = false;"
            " explore until first violation; expect agreement violated",
        ),
        states=5_000_000,
    ),
    Mechanism(
        "boundary values",
        {"dsmc.checker.plan.wide_hunts.WideHunter._list_targets": lambda *_: frozenset()},
        Case("payments with a bug", _FOLDER / "payments.dsm", "bug"),
        states=20_000,
    ),
    Mechanism(
        "smaller instances",
        {"dsmc.checker.api.Schedule": lambda *_: None},
        Case(
            "ricart_agrawala",
            PRODUCTION / "untuned" / "ricart_agrawala.dsm",
            body="const PEERS = 5; expect all hold",
        ),
        states=500_000,
    ),
    Mechanism(
        "fewer properties",
        {"dsmc.checker.strategies.side_checks.list_groups": lambda *_: []},
        Case("skeen_multicast", _FOLDER / "skeen_multicast.dsm", "target"),
        states=3_000_000,
    ),
)


@dataclass(frozen=True)
class Run:
    """What one check decided, and its cost."""

    verdicts: str
    #: The states of its largest search.
    states: int
    cpu_seconds: float
    #: Whether a verdict contradicts the model's `expect` lines.
    is_wrong: bool


@contextmanager
def disable(mechanism: Mechanism) -> Iterator[None]:
    """Turn a mechanism off during a block."""
    with ExitStack() as stack:
        for target, replacement in mechanism.replacements.items():
            stack.enter_context(patch(target, replacement))
        yield


def measure(name: str, seconds: float, prepared: Path, *, is_enabled: bool) -> Run:
    """Check a mechanism's model in a new process. The cache `prepared` holds only the compiled runtime."""
    spawn = multiprocessing.get_context("spawn")
    with TemporaryDirectory(prefix="bench-") as folder, ProcessPoolExecutor(1, spawn) as pool:
        cache = shutil.copytree(prepared, Path(folder, "cache"))
        with patch.dict(os.environ, DSMC_CACHE=str(cache)):
            return pool.submit(_check, name, seconds, Path(folder), is_enabled).result()


def _check(name: str, seconds: float, folder: Path, is_enabled: bool) -> Run:
    (mechanism,) = (one for one in MECHANISMS if one.name == name)
    case, states = mechanism.case, mechanism.states
    (job,) = (job for job in load(case.write(folder)) if job.name == case.model)
    limits = Limits(states=states) if states else Limits(seconds=seconds)
    with nullcontext() if is_enabled else disable(mechanism):
        report = check(job, Options(limits=limits, threads=1 if states else 2))
    is_wrong = any(not surprise.unknown for surprise in report.surprises)
    return Run(describe_verdicts(report), report.most_states, sum(os.times()[:4]), is_wrong)


def describe_verdicts(report: Report) -> str:
    """Return the decided properties, and those that hold in the first smaller instance of the report."""
    decided = [f"{r.name} {r.word}" for r in report.results if r.verdict is not Verdict.UNKNOWN]
    for instance in report.smaller[:1]:
        holding = (r.name for r in instance.results if r.verdict is Verdict.HOLDS)
        decided += [f"{name} holds with `{instance.flags}`" for name in holding]
    return ", ".join(decided) or "nothing"
