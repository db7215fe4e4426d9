"""The executor whose tasks run on a Ray cluster."""

from __future__ import annotations

import pickle
from collections.abc import Callable, Generator, Iterable
from itertools import count, islice
from typing import Any, NamedTuple, TypeVar

import ray

from dsmc.base.cluster import Cluster, place_on, wait_for
from dsmc.base.tasks import Interpreter, WorkerLost, run_task, unpack_reply

T = TypeVar("T")
R = TypeVar("R")

_CPU: dict[str, Any] = {"num_cpus": 1}
#: We count them ourselves. If Ray may retry at all, it retries forever after a kill for lack of memory.
_ATTEMPTS = 3


class _Attempt(NamedTuple):
    """A task that is running, by its place among all tasks."""

    task: int
    payload: bytes
    number: int = 1


class RayExecutor:
    """Each task reserves one CPU, and runs again if its worker dies."""

    def __init__(self, cluster: Cluster, workers: int) -> None:
        cluster.kill_actors()  # the actors of an earlier search hold the CPUs
        self.workers = workers or sum(cluster.list_nodes().values())

    def map(
        self,
        function: Callable[[T], R],
        tasks: Iterable[T],
        on_done: Callable[[], object] = lambda: None,
    ) -> Generator[R | WorkerLost, None, None]:
        """See `Executor`."""
        remote: Any = ray.remote(max_retries=0, **_CPU)(_run_task)
        waiting = enumerate(tasks)
        interpreter = Interpreter.capture()
        running: dict[Any, _Attempt] = {}
        finished: dict[int, bytes | WorkerLost] = {}
        free_node = ""
        try:
            for turn in count():
                while turn not in finished:
                    for index, task in islice(waiting, self.workers - len(running)):
                        # Ray takes up to 0.1 s to learn that another node has a free CPU again.
                        placed = remote
                        if free_node:
                            placed = remote.options(**place_on(free_node) | _CPU)
                        payload = pickle.dumps((function, task))
                        running[placed.remote(interpreter, payload)] = _Attempt(index, payload)
                    if not running:
                        return
                    (reference,) = wait_for(list(running), 1)
                    reply, free_node = _receive(reference)
                    attempt = running.pop(reference)
                    if isinstance(reply, WorkerLost) and attempt.number < _ATTEMPTS:
                        again = attempt._replace(number=attempt.number + 1)
                        running[remote.remote(interpreter, attempt.payload)] = again
                        continue
                    finished[attempt.task] = reply
                    on_done()
                reply = finished.pop(turn)
                yield reply if isinstance(reply, WorkerLost) else unpack_reply(reply)
        finally:
            if ray.is_initialized():
                for reference in running:
                    ray.cancel(reference)


def _run_task(interpreter: Interpreter, payload: bytes) -> tuple[bytes, str]:
    """Run a task, and name its node. It is pickled by us, since deep trees need our recursion limit."""
    interpreter.apply()
    return run_task(payload), ray.get_runtime_context().get_node_id()


def _receive(reference: Any) -> tuple[bytes | WorkerLost, str]:
    """Return the reply, and the node that it came from."""
    try:
        reply, node = ray.get(reference)
    except ray.exceptions.RayTaskError:
        raise
    except ray.exceptions.RayError as lost:
        return WorkerLost(f"the Ray worker was lost ({type(lost).__name__})"), ""
    return reply, node
