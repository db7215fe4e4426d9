"""Runs independent checks on the workers that the options name, within one time limit."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from functools import partial
from typing import TypeVar

from dsmc.base.executor import Executor, WorkerLost, open_executor
from dsmc.base.frozen import replace
from dsmc.base.resources import cores, most_bytes
from dsmc.checker.options import Options, apply_settings
from dsmc.engine.progress import Progress, Watcher
from dsmc.engine.stop import catch_stop, time_limit
from dsmc.engine.time_left import TimeShares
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
    watch_next: Callable[[int, Sequence[R | WorkerLost]], Watcher | None],
    *,
    has_timed_out: Callable[[R], bool],
    interrupted: Callable[[R], bool] = lambda _: False,
    weigh: Callable[[T], int] = lambda _: 1,
) -> tuple[list[R | WorkerLost], str]:
    """Return the results of the first tasks in order, and why the others have none.

    Each task gets a share of the remaining time by its weight, and a further turn if that was too short.
    `watch_next` receives the position of a task and the results so far. A task on a worker reports no
    progress of its own, and gets a share of the memory unless the options have a limit. That share would
    override a model's limit: see `find_memory_limit`.
    """
    results: dict[int, R | WorkerLost] = {}
    limits = options.limits
    shares = TimeShares[int](limits.seconds)
    # The positions of the tasks that have no reply yet. Replies come in the same order.
    started: deque[int] = deque()

    def schedule(due: Sequence[int], workers: int) -> Iterator[tuple[T, Options, Watcher | None]]:
        """Yield the arguments of each check, at the moment when a worker is free for it."""
        task_options = options
        if is_parallel(options):
            task_options, memory = share_machine(options, workers)
            task_options = replace(
                task_options, limits=replace(limits, memory=limits.memory or memory)
            )

        for position, seconds in shares.take_turns(due, lambda n: weigh(tasks[n]), workers):
            watch = watch_next(position, list(results.values()))
            if watch and is_parallel(options):
                # A watcher cannot follow the task to a worker, so it only learns of the start.
                watch(Progress(states=0, transitions=0, depth=0, frontier=0, seconds=0.0))
                watch = None
            started.append(position)
            share = task_options.limits.with_left(seconds)
            yield tasks[position], replace(task_options, limits=share), watch

    def run_round(due: Sequence[int], executor: Executor) -> None:
        arguments = schedule(due, executor.workers)
        with closing(executor.map(partial(_apply, check), arguments)) as replies:
            for reply in replies:
                position = started.popleft()
                results[position] = reply
                if isinstance(reply, WorkerLost):
                    continue
                if interrupted(reply):
                    raise KeyboardInterrupt
                if has_timed_out(reply):
                    shares.record_timeout(position)

    with (
        catch_stop() as caught,
        open_executor(min(options.workers, len(tasks)), options.cluster) as executor,
    ):
        run_round(range(len(tasks)), executor)
        for due in shares.list_retries():
            run_round(due, executor)

    stopped = caught.reason
    if not stopped and len(results) < len(tasks):
        stopped = time_limit(limits.all_seconds)
    return list(results.values()), stopped


def _apply(check: Callable[..., R], arguments: tuple[object, ...]) -> R:
    return check(*arguments)
