"""Runs a search that cannot be partitioned on one worker of a cluster."""

from __future__ import annotations

import pickle
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, TypeAlias

from ray.exceptions import RayError, RayTaskError

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.renumbering import Renumbering
from dsmc.base.cluster import Cluster, connect, fetch
from dsmc.base.frozen import replace
from dsmc.base.limits import Interrupts, make_interrupter, no_overtime, overtime
from dsmc.base.resources import resident_bytes
from dsmc.base.shares import Share
from dsmc.base.tasks import Interpreter, pack_reply, unpack_reply
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.limited import enforce_limits
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt
from dsmc.engine.progress import Progress, Watcher
from dsmc.engine.stop import Cause, Stop, Stopped, catch_stop, stop_of
from dsmc.engine.time_left import TimeLeft
from dsmc.ir.system import System

Search: TypeAlias = Callable[[PythonMachine, Query, Attempt, Watcher], SearchOutcome]

#: How often the search is started before it ends as unknown.
_ATTEMPTS = 3
_POLL_SECONDS = 0.05
#: How long a stopped search has to deliver its partial result.
_GRACE_SECONDS = 20.0


def search_remotely(
    search: Search, machine: PythonMachine, query: Query, attempt: Attempt, watch: Watcher
) -> SearchOutcome:
    """Call `search` on the node with the most free memory. It starts over if its worker dies."""
    config = attempt.config
    seconds_left = TimeLeft(query.limits.seconds)
    threads = 1 if config.depth_first or config.engine == "python" else config.threads
    with connect(config.cluster, config.workers) as cluster, overtime():
        for restarts in range(_ATTEMPTS):
            try:
                actor, share = _start_actor(cluster, threads, query.limits.memory)
                limits = replace(query.limits.with_left(seconds_left()), memory=share.memory)
                # The supervisors stay in this process, where `watch` consults them.
                worker_query = replace(query, limits=limits, supervisors=())
                worker_config = replace(
                    config, cluster="", threads=cluster.count_threads(share, threads)
                )
                attempt = replace(attempt, config=worker_config, supervisors=())
                task = pickle.dumps(
                    partial(_search_task, search, machine.system, worker_query, attempt)
                )
                reply, stop = _supervise(actor, task, watch)
            except BaseException as error:
                with Interrupts():  # Ctrl-C must not leave a worker running
                    cluster.kill_actors()
                is_worker_lost = isinstance(error, RayError) and not isinstance(error, RayTaskError)
                if not is_worker_lost:
                    raise
                continue

            # The worker numbers the states of observers in its own way, so its runs are translated.
            answer: tuple[SearchOutcome, Renumbering] = unpack_reply(reply)
            found, renumbering = answer
            renumbering.adopt(machine)
            found = found.map_runs(partial(renumbering.translate, machine))
            if stop and stop.cause is Cause.INTERRUPTED:  # the search may have ended before it
                found = found.with_stop(stop)
            notes = (f"restarts after a lost worker: {restarts}",) if restarts else ()
            return replace(found, notes=found.notes + notes)
    return skip_search(Stop(Cause.PARTITION_LOST))


@no_overtime()
def _start_actor(cluster: Cluster, threads: int, memory: int | None) -> tuple[Any, Share]:
    """Start a Ray actor on the node with the most free memory. Return it and its share of that node."""
    (share,) = cluster.divide(1, threads, memory)
    (actor,) = cluster.get_actors(Searcher, [share], restarts=0)
    fetch([actor.configure.remote(Interpreter.capture())])
    return actor, share


def _supervise(actor: Any, task: bytes, watch: Watcher) -> tuple[bytes, Stop | None]:
    """Run a task on an actor, and pass its progress to `watch` until the pickled reply arrives.

    After Ctrl-C or a limit, the actor is asked to stop, and gets some seconds to send its partial result.
    The reason is then returned with the reply. A second stop is raised.
    """
    fetch([actor.start.remote(task)])
    try:
        while not isinstance(message := _poll(actor), bytes):
            if message:
                watch(message)
    except KeyboardInterrupt as error:
        stop = stop_of(error)
    else:
        return message, None

    # Pass the stop on, and wait for what the search has found so far.
    deadline = time.monotonic() + _GRACE_SECONDS
    actor.stop.remote(stop)
    with suppress(RayError):
        while time.monotonic() < deadline:
            if isinstance(message := _poll(actor), bytes):
                return message, stop
    raise Stopped(stop)


def _poll(actor: Any) -> Progress | bytes | None:
    """Fetch the actor's next message: its progress, its pickled reply, or None if it has nothing new."""
    messages: list[Progress | bytes | None] = fetch([actor.poll.remote()])
    return messages[0]


# ---------------------------------------------------------------- on the worker


class Searcher:
    """The actor. Its search runs in a thread, and pauses while the caller looks at its progress."""

    def configure(self, interpreter: Interpreter) -> None:
        """Use the caller's settings."""
        interpreter.apply()

    def start(self, task: bytes) -> None:
        """Run a pickled `_search_task` in a thread, so that the actor can still answer `poll` and `stop`."""
        self._messages: SimpleQueue[Progress | bytes] = SimpleQueue()
        self._resumed = threading.Event()
        is_ready = threading.Event()
        self._last: Progress | bytes | None = None
        self._next_report = 0.0

        def run() -> None:
            self._interrupt = make_interrupter()
            is_ready.set()
            self._messages.put(pack_reply(lambda: pickle.loads(task)(self._report)))  # noqa: S301 - trusted

        threading.Thread(target=run, daemon=True).start()
        is_ready.wait()

    def _report(self, now: Progress) -> None:
        """Queue a progress report, and pause the search until the caller has handled it and polls again."""
        if time.monotonic() >= self._next_report:
            note = f"on one worker ({resident_bytes() >> 20:,} MiB)"
            with Interrupts():
                self._resumed.clear()
                self._messages.put(replace(now, note=note))
                self._resumed.wait()
            self._next_report = time.monotonic() + _POLL_SECONDS

    def poll(self) -> Progress | bytes | None:
        """Return a new progress report, the final reply, or None if neither arrives soon.

        A call also resumes a search that has waited since its last report. The reply is returned again and
        again, because an interrupted caller may have missed it.
        """
        if isinstance(self._last, Progress):
            self._last = None
            self._resumed.set()
        if self._last is None:
            with suppress(Empty):
                self._last = self._messages.get(timeout=_POLL_SECONDS)
        return self._last

    def stop(self, stop: Stop) -> None:
        """End the search early."""
        self._interrupt(Stopped(stop))


def _search_task(
    search: Search, system: System, query: Query, attempt: Attempt, watch: Watcher
) -> tuple[SearchOutcome, Renumbering]:
    """Run a search on the worker, under the query's limits.

    Each process numbers the states of observers in its own order, so the caller also gets a `Renumbering`
    with which to read the runs.
    """
    machine = LeapingMachine(system)
    with catch_stop() as caught, enforce_limits(query.limits):
        found = search(machine, query, attempt, watch)
    if caught.reason:
        found = skip_search(caught.reason)
    return found, Renumbering(machine, found.list_runs())
