"""Measures the distributed search, on Ray nodes that share this machine.

`python -m bench cluster [ROW...]`. `throughput` and `tasks` need two idle cores; the other rows
compare counts. Exits with 1 if a check fails.
"""

from __future__ import annotations

import os
import random
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from statistics import median

import click

from bench import ROOT
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.base.cluster import Cluster, connect, fetch, start_private
from dsmc.base.executor import Executor, open_executor
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, Report, check, compile_job, load
from dsmc.engine.outcome import Limits
from dsmc.engine.progress import Progress
from dsmc.engine.stop import Cause
from dsmc.frontend.project import Job, Overrides
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.search.cluster.actor import Worker
from dsmc.search.cluster.partition import Model, Partition

PLAIN = Options(
    engine="c",
    compiler="cc",
    threads=1,
    reductions=NO_REDUCTIONS,
    minimise=False,
    hunt=False,
)
REDUCED = replace(PLAIN, reductions=Reductions(after=0))
WORKER_MEMORY = 500 << 20
KILLS = 20
PARTITIONS = (4, 16, 64)


def load_peer(name: str, constant: str) -> Job:
    return replace(load(ROOT / f"bench/peers/{name}.dsm", Overrides((constant,)))[0], name=constant)


def load_model(file: str, name: str) -> Job:
    return replace(
        next(j for j in load(ROOT / f"models/{file}.dsm") if j.name == name), expectations=()
    )


def summarise(report: Report) -> tuple[object, ...]:
    s = report.statistics
    return (
        s.states,
        s.transitions,
        s.depth,
        s.unreduced,
        [(r.word, r.steps) for r in report.results],
    )


@contextmanager
def start_nodes(count: int) -> Iterator[Cluster]:
    with start_private([1] * count) as instance, connect(instance.address) as cluster:
        yield cluster


def compare_results() -> Iterator[bool]:
    """1, 2 and 4 workers, with two threads each, give the results of the local engine."""
    cases = (
        (load_peer("twophase", "N=7"), "consistent", PLAIN),
        (load_peer("paxos", "B=3"), "agreement", PLAIN),
        (load_model("paxos", "forgets"), "agreement", replace(PLAIN, to_the_end=True)),
        (load_model("paxos", "forgets"), "agreement", REDUCED),
        (load_model("quorum_store", "r1_w2_crash"), "fresh", REDUCED),
    )
    with start_nodes(4) as cluster:
        for job, name, base in cases:
            options = replace(base, properties=(name,), threads=2)
            local = summarise(check(job, options))
            for workers in 1, 2, 4:
                report = check(job, replace(options, cluster=cluster.address, workers=workers))
                print(f"{job.path.stem} {job.name}, {workers} workers: {summarise(report)}")
                yield summarise(report) == local and "partitioned" in report.statistics.engine.note


def exceed_one_worker() -> Iterator[bool]:
    """Four workers finish under a memory limit that stops one."""
    job = load_peer("twophase", "N=10")
    with start_nodes(4) as cluster:
        options = replace(PLAIN, cluster=cluster.address, limits=Limits(memory=WORKER_MEMORY))
        four, one = (check(job, replace(options, workers=n)).statistics for n in (4, 1))
    for s in four, one:
        print(f"{s.states:,} states, {s.stopped or 'complete'}; {s.engine.note}")
    yield four.complete and four.states == 61_515_776 and one.cause is Cause.MEMORY_LIMIT


def kill_workers() -> Iterator[bool]:
    """Each search loses a random worker at a random moment, and ends with exact counts."""

    def start_timer(timer: threading.Timer, depth: int, now: Progress) -> None:
        if now.depth >= depth and timer.ident is None:
            timer.start()

    rng = random.Random(0)
    cases = [
        (load_peer("twophase", "N=7"), PLAIN),
        (load_model("paxos", "corrected_restart"), replace(PLAIN, properties=("agreement",))),
    ]
    expected = [check(*case) for case in cases]
    with start_nodes(2) as cluster:
        for number in range(KILLS):
            (job, options), local = cases[number % 2], expected[number % 2]
            actor = rng.choice(cluster.get_actors(Worker, cluster.divide(0, 1, None)))
            (pid,) = fetch([actor.__ray_call__.remote(lambda _: os.getpid())])
            timer = threading.Timer(rng.uniform(0, 0.015), os.kill, (pid, signal.SIGKILL))
            depth = rng.randrange(1, local.statistics.depth - 4)
            report = check(
                job, replace(options, cluster=cluster.address), partial(start_timer, timer, depth)
            )
            print(f"{job.path.stem}, killed after level {depth}: {summarise(report)}")
            yield (
                summarise(report) == summarise(local)
                and "rollbacks" in report.statistics.engine.note
            )


#: How to load each job whose traffic is measured, and its property.
TRAFFIC_CASES = (
    (partial(load_peer, "twophase", "N=8"), "consistent"),
    (partial(load_model, "paxos", "forgets"), "agreement"),
)


def measure_traffic() -> Iterator[bool]:
    """Bytes sent and load balance, with all partitions in this process."""
    for load_job, name in TRAFFIC_CASES:
        job = load_job()
        local = check(job, replace(PLAIN, properties=(name,), to_the_end=True)).statistics
        system = compile_job(job, (name,))
        model = Model(system, generate(system, Layout(system)), frozenset(), compiler="cc")
        for count in PARTITIONS:
            sizes, sent, slowest = search_in_process(model, count)
            states = sum(sizes)
            print(
                f"{job.path.stem} {job.name}, {states:,} states, {local.transitions:,} transitions,"
                f" {count} partitions: {sent / states:.0f} bytes sent per state, largest/mean"
                f" {max(sizes) * count / states:.3f}, per level {slowest * count / states:.3f}"
            )
            yield states == local.states


def search_in_process(model: Model, count: int) -> tuple[list[int], int, int]:
    """Return each partition's states, the bytes sent, and the sum of each level's largest part."""
    with ExitStack() as stack:
        parts = [stack.enter_context(closing(Partition(model, i, count, 1))) for i in range(count)]
        sent = slowest = 0
        for part in parts:
            part.configure(frozenset(), sys.maxsize)
            part.begin()
        while largest := max(part.take_counts().frontier for part in parts):
            slowest += largest
            for part in parts:
                is_expanded = False
                while not is_expanded:
                    for owner, batch in zip(parts, part.expand(), strict=True):
                        owner.absorb([batch])
                    counts = part.take_counts()
                    sent, is_expanded = sent + counts.sent, counts.is_expanded
            for part in parts:
                part.seal()
        return [part.take_counts().states for part in parts], sent, slowest


def compare_throughput() -> Iterator[bool]:
    """Two single-threaded workers reach half the throughput of two local threads."""
    with start_nodes(2) as cluster:
        ways = replace(PLAIN, threads=2), replace(PLAIN, cluster=cluster.address)
        for job in load_peer("twophase", "N=9"), load_peer("paxos", "B=4"):
            rounds = [[check(job, way).statistics.seconds for way in ways] for _ in range(7)]
            local, remote = map(median, zip(*rounds, strict=True))
            print(
                f"{job.path.stem} {job.name}: {local:.2f} s / {remote:.2f} s = {local / remote:.2f}"
            )
            yield local / remote >= 0.5


def compare_tasks() -> Iterator[bool]:
    """Independent checks run 1.6 times as fast on two workers as on one."""
    jobs = [load_peer("twophase", "N=6")] * 12
    task = partial(check, options=replace(PLAIN, engine="python"))

    def time_checks(executor: Executor) -> float:
        began = time.perf_counter()
        reports = list(executor.map(task, jobs))
        assert all(isinstance(r, Report) and r.statistics.complete for r in reports)
        return time.perf_counter() - began

    def measure_speedup(label: str, address: str) -> float:
        with open_executor(1, address) as single, open_executor(2, address) as double:
            time_checks(double)  # starts the workers
            rounds = [(time_checks(single), time_checks(double)) for _ in range(3)]
        one, two = (median(each[i] for each in rounds) for i in (0, 1))
        print(f"{len(jobs)} checks {label}: {one:.2f} s / {two:.2f} s = {one / two:.2f}")
        return one / two

    measure_speedup("with --jobs, as the limit of this machine", "")
    with start_nodes(2) as cluster:
        yield measure_speedup("on Ray", cluster.address) >= 1.6


ROWS = {
    "results": compare_results,
    "memory": exceed_one_worker,
    "kills": kill_workers,
    "traffic": measure_traffic,
    "throughput": compare_throughput,
    "tasks": compare_tasks,
}


@click.command(help=__doc__)
@click.argument("rows", nargs=-1, type=click.Choice(list(ROWS)))
def main(rows: tuple[str, ...]) -> None:
    failed = False
    for row in rows or ROWS:
        print(f"== {row}: {ROWS[row].__doc__}")
        passed = list(ROWS[row]())
        print(f"{sum(passed)} of {len(passed)} checks passed", flush=True)
        failed |= not all(passed)
    sys.exit(int(failed))
