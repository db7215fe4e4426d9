"""`python -m bench side_work`: measure what each mechanism beside a long search gains.

One model is checked with and without each mechanism. The benchmark fails if a mechanism gains nothing.
"""

from __future__ import annotations

import math
import multiprocessing
import os
import resource
import shutil
import sys
from collections.abc import Iterator, Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from bench import ROOT
from bench.designs.ladder.cases import PRODUCTION, SHIPPED, Case
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import put, render_section, table
from bench.processes import prepare
from dsmc import Limits, Options, Report, Verdict, load
from dsmc.checker.api import check
from dsmc.checker.nested import REVIEWS
from dsmc.checker.plan.schedule import Share, SideWorkKind, list_shares
from dsmc.engine.stop import Cause
from dsmc.frontend.lower import PASSES
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions

_SPECS = Path(__file__).with_name("side_work")
_DESIGNS = ROOT / "bench/designs"
#: With equal verdicts, a mechanism must improve a figure by this factor.
LEAST_GAIN = 1.25


@dataclass(frozen=True)
class Mechanism:
    """A mechanism, and a model that needs it."""

    name: str
    #: For each function or table that starts the mechanism, a replacement that does nothing.
    replacements: Mapping[str, object]
    case: Case
    #: The limit of states. Without one, the check gets a time limit and two threads.
    states: int | None = None
    reductions: Reductions = Reductions()  # noqa: RUF009 - immutable


def _unschedule(*kinds: SideWorkKind) -> dict[str, object]:
    """Return the replacement of the schedule in which some kinds of side work never start."""

    def list_edited(*, is_urgent: bool) -> dict[SideWorkKind, Share]:
        shares = list_shares(is_urgent=is_urgent)
        return shares | {kind: shares[kind]._replace(start=math.inf) for kind in kinds}

    return {"dsmc.checker.plan.schedule.list_shares": list_edited}


_RAFT = Case(
    "raft_log with a bug", _DESIGNS / "field/raft_log_bug.dsm", body="expect commits_agree violated"
)
_MUTEX = Case(
    "ricart_agrawala",
    PRODUCTION / "untuned/ricart_agrawala.dsm",
    body="const PEERS = 5; expect all hold",
)
_PAXOS = Case(
    "multi_paxos with a bug",
    SHIPPED / "multi_paxos.dsm",
    body="const BALLOTS = 3; const SLOTS = 2; const ACCEPT_PROMISES = false; expect agreement violated",
)
_SETTLEMENT = Case("settlement", _SPECS / "settlement.dsm", body="expect all hold")
_TURN_GOSSIP = Case("turn_gossip", _SPECS / "turn_gossip.dsm", body="expect agree violated")
_NO_BURSTS = {"dsmc.checker.run.bursts.Bursts.is_due": False}
_FIRST_RUNS = {"dsmc.search.native.space.NativeSpace._may_take_nearest": lambda *_: False}
MECHANISMS = (
    Mechanism(
        "lookahead",
        {"dsmc.search.native.lookahead.Lookahead.run": lambda *_: nullcontext()},
        _MUTEX,
    ),
    Mechanism(
        "hunts",
        _unschedule(SideWorkKind.HUNTS) | _NO_BURSTS,
        replace(_PAXOS, body=f"{_PAXOS.body}; explore until first violation"),
        states=3_000_000,
    ),
    Mechanism(
        "hunts with few timeouts",
        {"dsmc.checker.explanations.smaller.trials._HUNTED_TIMEOUTS": ()},
        Case(
            "recovery_poll",
            _SPECS / "recovery_poll.dsm",
            body="expect serializable violated",
        ),
        states=100_000,
    ),
    Mechanism(
        "no timeouts first",
        _unschedule(SideWorkKind.SMALLER),
        Case(
            "shard_reparent",
            _SPECS / "shard_reparent.dsm",
            body="expect atomic_commit_ac5 violated; explore until first violation",
        ),
        states=1_000_000,
    ),
    Mechanism(
        "decision diagrams",
        {"dsmc.checker.nested.CheckContext.allows_diagrams": False},
        Case("resent_writes", _SPECS / "resent_writes.dsm", body="expect all hold"),
    ),
    Mechanism(
        "resent kinds from the program",
        {"dsmc.checker.plan.variants.unbounded.list_resent_kinds": lambda _: frozenset()},
        Case("six_steps", _SPECS / "six_steps.dsm", body="expect all hold"),
        states=1_000_000,
    ),
    Mechanism(
        "endless calls from the program",
        {"dsmc.checker.inputs.endless_calls.list_repeated_kinds": lambda _, known: known},
        Case("gateway", _SPECS / "gateway.dsm", body="expect all hold"),
        states=300_000,
    ),
    Mechanism(
        "explanations that start merged",
        {"dsmc.checker.nested.STARTING_MERGED": REVIEWS},
        Case(
            "resent_deposits, unreduced",
            _SPECS / "resent_deposits.dsm",
            body="expect once violated; expect recorded holds",
        ),
        states=1_000_000,
        reductions=NO_REDUCTIONS,
    ),
    Mechanism("a hunt before a proof", _unschedule(SideWorkKind.HUNTS), _PAXOS, states=3_000_000),
    Mechanism(
        "boundary values",
        _unschedule(SideWorkKind.WIDE_HUNTS),
        Case("checksum", _SPECS / "checksum.dsm", body="expect below_limit violated"),
    ),
    Mechanism(
        "one surviving entry",
        {"dsmc.checker.plan.variants.has_large_tears": lambda _: False},
        Case("torn_rows", _SPECS / "torn_rows.dsm", body="expect whole violated"),
    ),
    Mechanism(
        "coarse zones",
        _unschedule(SideWorkKind.ZONES),
        Case("cluster_lease", _DESIGNS / "field/cluster_lease_fixed.dsm", body="expect all hold"),
    ),
    Mechanism(
        "few zones",
        {"dsmc.checker.plan.symbolic._ZONE_LIMITS": ()},
        Case(
            "cluster_lease with a bug",
            _DESIGNS / "field/cluster_lease_bug.dsm",
            body="expect taken_over violated; explore until first violation",
        ),
    ),
    Mechanism(
        "less work for single ticks",
        {"dsmc.checker.plan.race._DELAY_FACTOR": 1},
        Case("quorum_lock", _DESIGNS / "field/quorum_lock_fixed.dsm", body="expect all hold"),
    ),
    Mechanism(
        "a budget for the walks of vacuity",
        {"dsmc.checker.review.needs._LEAST_EFFORT": math.inf},
        Case("causal", _DESIGNS / "reach/causal.dsm", body="const N = 4; expect all hold"),
    ),
    Mechanism(
        "walks in C for the reviews",
        {"dsmc.checker.coverage.walks._C_MILESTONES": ()},
        Case("twopc", _DESIGNS / "reach/twopc.dsm", "fault"),
        states=1_000_000,
    ),
    Mechanism(
        "observers paid in advance",
        {"dsmc.checker.run.engines.estimate_observing": lambda _: 0},
        Case("wide_transfer", _SPECS / "wide_transfer.dsm", body="expect all hold"),
    ),
    Mechanism(
        "a limit on unreduced work",
        {"dsmc.checker.plan.safety._has_work_limit": lambda _: False},
        Case("hold_back", _SPECS / "hold_back.dsm", body="const N = 4; expect all hold"),
        states=1_000_000,
    ),
    Mechanism("three nodes", _unschedule(SideWorkKind.SMALLER), _RAFT, states=3_000_000),
    Mechanism(
        "scaling a run up",
        {"dsmc.checker.explanations.smaller.confirming.scale_up": lambda *_: None},
        _RAFT,
        states=150_000,
    ),
    Mechanism(
        "smaller instances", {"dsmc.checker.api.Schedule": lambda *_: None}, _MUTEX, states=500_000
    ),
    Mechanism(
        "FIFO links as unordered",
        {"dsmc.checker.plan.unordered.collects_from_queues": lambda *_: False},
        Case(
            "paxos_fifo",
            PRODUCTION / "styles/paxos_fifo.dsm",
            body="const PROPOSERS = 3; const ACCEPTORS = 5; faults { lose }",
        ),
        states=300_000,
    ),
    Mechanism(
        "merged steps of punctual threads",
        {"dsmc.reduce.protocol.rewrite.find_punctual_processes": lambda *_: ()},
        Case("timed_calls", _SPECS / "timed_calls.dsm", body="expect all hold"),
        states=2_000_000,
    ),
    Mechanism(
        "merged steps for stuck states",
        {"dsmc.reduce.protocol.stuck.merge_work": lambda *_: None},
        Case("join", _SPECS / "join.dsm", body="expect all hold"),
        states=120_000,
    ),
    Mechanism(
        "fresh messages",
        {"dsmc.checker.strategies.stuck.fresh.FreshMessages.examine": lambda *_: None},
        Case("matrix_clock", _SPECS / "matrix_clock.dsm", body="expect all hold"),
        states=150_000,
    ),
    Mechanism(
        "a part of the graph after a failed proof",
        {"dsmc.checker.strategies.stuck.search.StuckSearch._look_for_stuck_run": lambda _: None},
        Case(
            "forgetful_counter",
            _SPECS / "forgetful_counter.dsm",
            body="expect exact violated",
        ),
    ),
    Mechanism(
        "trapped states",
        {"dsmc.checker.strategies.stuck.driver.Driver.follow_guesses": lambda *_: None},
        _TURN_GOSSIP,
    ),
    Mechanism("turns for stuck states", _unschedule(SideWorkKind.STUCK_STATES), _TURN_GOSSIP),
    Mechanism(
        "saturation without records",
        {"dsmc.checker.plan.escalation.Escalation._prove_without_records": lambda *_: ()},
        Case("skeen_multicast", _DESIGNS / "invariants/skeen_multicast.dsm", "target"),
        states=1_000_000,
    ),
    Mechanism(
        "specialised components",
        {
            "dsmc.frontend.lower.PASSES": tuple(
                each for each in PASSES if each.__name__ != "specialise"
            )
        },
        replace(_SETTLEMENT, body="const CLERKS = 2; expect all hold"),
        states=10_000,
    ),
    Mechanism(
        "omitted variables",
        {"dsmc.backends.c.codegen.unused.select_unused": lambda *_: frozenset()},
        # A client whose message is lost waits for ever.
        Case(
            "group_commit",
            _DESIGNS / "field/group_commit_fixed.dsm",
            body="faults { crash Client, Reader at most 1; lose at most 1 }; "
            "expect all_or_nothing holds; expect no_deadlock violated",
            removed="faults { crash Client, Reader at most 1 }",
        ),
        states=3_000_000,
    ),
    Mechanism(
        "shared lowering",
        {
            "dsmc.frontend.lower.sharing._is_same": lambda *_: False,
            "dsmc.checker.review.warnings._find_lowered": lambda *_: None,
        },
        _SETTLEMENT,
        states=10_000,
    ),
    Mechanism(
        "witnesses without a second search",
        _FIRST_RUNS,
        Case("uploads, unreduced", _SPECS / "uploads.dsm", body="expect all hold"),
        states=5_000_000,
        reductions=NO_REDUCTIONS,
    ),
    Mechanism(
        "looking for growth without a second search",
        _FIRST_RUNS,
        Case("barrier, unreduced", _SPECS / "barrier.dsm", body="expect all hold"),
        states=5_000_000,
        reductions=NO_REDUCTIONS,
    ),
    Mechanism(
        "liveness shortcuts",
        {"dsmc.search.temporal.shortcuts.SHORTCUTS": ()},
        Case(
            "twophase_ends, unreduced",
            ROOT / "bench/peers/liveness/twophase_ends.dsm",
            body="const N = 8",
        ),
        states=5_000_000,
        reductions=NO_REDUCTIONS,
    ),
)


@dataclass(frozen=True)
class Run:
    """What one check decided, and its cost."""

    verdicts: list[str]
    #: The number of decided properties, and whether the report has a smaller instance.
    progress: tuple[int, bool]
    #: The states of its largest search.
    states: int
    cpu_seconds: float
    peak_mib: int
    #: Whether a verdict contradicts the model's `expect` lines.
    is_wrong: bool
    is_out_of_time: bool = False


def has_gain(enabled: Run, disabled: Run) -> bool:
    """Return whether a mechanism decides more, or the same at a lower cost, or gets further in the time."""
    if enabled.progress != disabled.progress:
        return enabled.progress > disabled.progress
    if enabled.is_out_of_time:
        return disabled.is_out_of_time and enabled.states >= LEAST_GAIN * disabled.states
    is_faster = LEAST_GAIN * enabled.cpu_seconds <= disabled.cpu_seconds
    return is_faster or LEAST_GAIN * enabled.peak_mib <= disabled.peak_mib


@contextmanager
def disable(mechanism: Mechanism) -> Iterator[None]:
    """Turn a mechanism off during a block."""
    with ExitStack() as stack:
        for target, replacement in mechanism.replacements.items():
            stack.enter_context(patch(target, replacement))
        yield


def measure(mechanism: Mechanism, seconds: float, prepared: Path, *, is_enabled: bool) -> Run:
    """Check a mechanism's model in a new process. The cache `prepared` holds only the compiled runtime."""
    spawn = multiprocessing.get_context("spawn")
    pool = ProcessPoolExecutor(1, spawn, max_tasks_per_child=1)
    with TemporaryDirectory(prefix="bench-") as folder, pool:
        cache = shutil.copytree(prepared, Path(folder, "cache"))
        task = partial(_check, mechanism.name, seconds, Path(folder), is_enabled)
        with patch.dict(os.environ, DSMC_CACHE=str(cache)):
            return pool.submit(task).result()


def _check(name: str, seconds: float, folder: Path, is_enabled: bool) -> Run:
    (mechanism,) = (one for one in MECHANISMS if one.name == name)
    case, states = mechanism.case, mechanism.states
    (job,) = (job for job in load(case.write(folder)) if job.name == case.model)
    limits = Limits(states=states) if states else Limits(seconds=seconds)
    options = Options(
        limits=limits,
        threads=1 if states else 2,
        reductions=mechanism.reductions,
    )
    with nullcontext() if is_enabled else disable(mechanism):
        report = check(job, options)
    is_wrong = any(not surprise.unknown for surprise in report.surprises)
    decided = sum(result.verdict is not Verdict.UNKNOWN for result in report.results)
    return Run(
        list_verdicts(report),
        (decided, bool(report.smaller)),
        report.most_states,
        sum(os.times()[:4]),
        resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10,
        is_wrong,
        report.statistics.cause is Cause.TIME_LIMIT,
    )


def list_verdicts(report: Report) -> list[str]:
    """Return the decided properties, and those that hold in the first smaller instance of the report."""
    decided = [f"{r.name} {r.word}" for r in report.results if r.verdict is not Verdict.UNKNOWN]
    for instance in report.smaller[:1]:
        holding = (r.name for r in instance.results if r.verdict is Verdict.HOLDS)
        decided += [f"{name} holds with `{instance.flags}`" for name in holding]
    return decided


_PREPARE_SECONDS = 600
_COLUMNS = (
    "mechanism",
    "model",
    "limit",
    "decided only with it",
    "decided only without it",
    "states with it",
    "states without it",
    "CPU seconds with it",
    "CPU seconds without it",
    "peak MiB with it",
    "peak MiB without it",
)
_NOTES = f"""\
* Each model is checked twice with default options, the second time without one
  [mechanism](../docs/design/search.md#side-work). The models were chosen because they need it, so
  the table does not show the average gain.
* The benchmark fails unless each mechanism decides more, or improves the time, the memory or the states
  within a time limit by a factor of {LEAST_GAIN}.
* If both cells of verdicts are empty, the two checks decided the same.
* A row with a limit of states runs on one thread, and only its CPU time depends on the load.
* The *lookahead* lets the search go on while it is paused for side work. It needs two idle cores, and
  shows in the states that are reached within the time limit.
* *states* counts the largest search. The CPU time includes start-up and compiling the model; only the
  runtime is cached."""


def describe_difference(run: Run, other: Run) -> str:
    """Return the verdicts of a run that another one lacks. Those of both say nothing about the mechanism."""
    return ", ".join(verdict for verdict in run.verdicts if verdict not in other.verdicts)


def render_row(mechanism: Mechanism, seconds: float, enabled: Run, disabled: Run) -> list[str]:
    """Return the cells of a mechanism's row."""
    runs = enabled, disabled
    return [
        mechanism.name,
        f"{mechanism.case.name}: {mechanism.case.describe_size()}".removesuffix(": "),
        f"{mechanism.states:,} states" if mechanism.states else f"{seconds:g} s",
        describe_difference(enabled, disabled),
        describe_difference(disabled, enabled),
        *(f"{run.states:,}" for run in runs),
        *(f"{run.cpu_seconds:.1f}" for run in runs),
        *(f"{run.peak_mib:,}" for run in runs),
    ]


def main() -> None:
    """Write the table, and fail on a wrong verdict or a row without a gain."""
    parser = page_parser("side_work", "Disable one kind of side work at a time.")
    parser.add_argument("--limit", type=float, default=30, help="the time limit, in seconds")
    wanted = parser.parse_args()
    mechanisms = [one for one in MECHANISMS if wanted.only.search(one.name)]
    if not mechanisms:
        sys.exit("no row matches the selection")
    others, rows, needless = Others(), [], []
    with TemporaryDirectory(prefix="bench-") as folder:
        prepare(Path(folder), _PREPARE_SECONDS)
        for mechanism in mechanisms:
            run = partial(measure, mechanism, wanted.limit, Path(folder))
            enabled, disabled = run(is_enabled=True), run(is_enabled=False)
            if enabled.is_wrong or disabled.is_wrong:
                sys.exit(f"{mechanism.case.name}: wrong verdict")
            if not has_gain(enabled, disabled):
                needless.append(
                    f"{mechanism.name}: no gain; find a model that needs it, or delete it"
                )
            rows.append(render_row(mechanism, wanted.limit, enabled, disabled))
            print("  ".join(rows[-1]), flush=True)
    method = [*heading(None), f"one run of each; {others}"]
    put(wanted.output, render_section("Side work", method, table(_COLUMNS, rows, texts=5), _NOTES))
    print(f"wrote {wanted.output}")
    sys.exit("\n".join(needless) or 0)
