"""Runs independent checks on the workers that the options name, within one time limit."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from functools import partial
from typing import TypeVar

from dsmc.base.executor import WorkerLost, open_executor
from dsmc.base.frozen import replace
from dsmc.base.resources import cores, most_bytes
from dsmc.checker.options import Options, apply_settings
from dsmc.engine.progress import Progress, Watcher
from dsmc.engine.stop import INTERRUPTED, catch_stop, time_limit
from dsmc.engine.time_left import TimeLeft
from dsmc.frontend.project import Job

T = TypeVar("T")
R = TypeVar("R")


def is_parallel(options: Options) -> bool:
    """Whether independent checks run outside this process."""
    return options.workers > 1 or bool(options.cluster)


def share_machine(options: Options, workers: int) -> tuple[Options, int | None]:
    """Divide the cores and memory among `workers` concurrent checks.

    Return the options of one check, and its share of the memory, which is unknown on a remote cluster.
    """
    default_threads = 1 if options.cluster else max(1, cores() // workers)
    threads = options.threads or default_threads
    is_on_this_machine = options.cluster in ("", "local")
    memory = most_bytes() // workers if is_on_this_machine else None
    return replace(options, threads=threads, cluster="", workers=0), memory


def find_memory_limit(job: Job, options: Options) -> int | None:
    """Return the limit of the options or else the model, which takes precedence over a share."""
    return apply_settings(job, options).limits.memory


def run_checks(
    check: Callable[[T, Options, Watcher | None], R],
    tasks: Sequence[T],
    options: Options,
    watch_next: Callable[[Sequence[R | WorkerLost]], Watcher | None],
    interrupted: Callable[[R], bool] = lambda _: False,
    weigh: Callable[[T], int] = lambda _: 1,
) -> tuple[list[R | WorkerLost], str]:
    """Return the results of the first tasks in order, and why the others have none.

    Each task gets a share of the remaining time by its weight. `watch_next` receives the results
    so far. A task on a worker reports no progress of its own, and gets a share of the memory unless
    the options have a limit. That share would override a model's limit: see `find_memory_limit`.
    """
    results: list[R | WorkerLost] = []
    limits = options.limits
    seconds_left = TimeLeft(limits.seconds)

    def schedule(workers: int) -> Iterator[tuple[T, Options, Watcher | None]]:
        """Yield the arguments of each check, at the moment when a worker is free for it."""
        task_options = options
        if is_parallel(options):
            task_options, memory = share_machine(options, workers)
            task_options = replace(
                task_options, limits=replace(limits, memory=limits.memory or memory)
            )

        weight_left = sum(map(weigh, tasks))
        for index, task in enumerate(tasks):
            seconds = seconds_left()
            if index > 0 and seconds == 0:
                return  # the time is up, but the first task always starts
            if seconds:
                seconds *= min(1.0, workers * weigh(task) / weight_left)
            weight_left -= weigh(task)
            watch = watch_next(results)
            if watch and is_parallel(options):
                # A watcher cannot follow the task to a worker, so it only learns of the start.
                watch(Progress(states=0, transitions=0, depth=0, frontier=0, seconds=0.0))
                watch = None
            yield task, replace(task_options, limits=task_options.limits.with_left(seconds)), watch

    with (
        catch_stop() as caught,
        open_executor(min(options.workers, len(tasks)), options.cluster) as executor,
        closing(executor.map(partial(_apply, check), schedule(executor.workers))) as replies,
    ):
        for reply in replies:
            results.append(reply)
            if not isinstance(reply, WorkerLost) and interrupted(reply):
                return results, INTERRUPTED if len(results) < len(tasks) else ""
    if caught.reason:
        return results, caught.reason
    return results, time_limit(limits.all_seconds) if len(results) < len(tasks) else ""


def _apply(check: Callable[..., R], arguments: tuple[object, ...]) -> R:
    return check(*arguments)
