"""Stops a Python method in an operation, so that other methods of its node can run meanwhile.

An `async` method stops like any coroutine, on the event loop that all methods share. Blocking code
needs a thread of its own. In both cases, the test waits until the method stops or ends.
"""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable, Coroutine, Mapping
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from threading import Thread
from typing import Any, TypeAlias

from dsmc.drive.operations import OperationOutcome

#: Runs a coroutine, and returns its result.
Wait: TypeAlias = Callable[[Coroutine[Any, Any, Any]], object]


class Task:
    """One call of a method that will have to stop. `wait` runs the shared event loop."""

    def __init__(self, wait: Wait) -> None:
        self._wait = wait
        #: None while the method runs directly in the test's thread.
        self.runner: ThreadRunner | LoopRunner | None = None
        #: The choices that the spec made before the method's last wait, and that it has not asked for.
        self.choices: list[Mapping[str, Any]] = []

    @property
    def is_stopped(self) -> bool:
        """Whether the method waits for `resume`."""
        return self.runner is not None and self.runner.is_stopped

    def start(self, method: Callable[[], Any], *, in_thread: bool) -> Any:
        """Run the method until it stops or ends. Return its result, or raise its exception."""
        if not in_thread:
            return self._follow(method())
        self.runner = ThreadRunner()
        return self._follow(self.runner.start(method))

    def resume(self, outcome: OperationOutcome | None) -> Any:
        """Like `start`, for a method that has stopped. Without an outcome, the method is unwound."""
        assert self.runner is not None
        return self._follow(self.runner.resume(outcome))

    def _follow(self, result: Any) -> Any:
        """Go on with a coroutine. A plain function can return one too, such as a `lambda` in `steps`."""
        if not inspect.iscoroutine(result):
            return result
        self.runner = LoopRunner(self._wait)
        return self.runner.start(result)


class ThreadRunner:
    """Runs blocking code in a thread of its own."""

    def __init__(self) -> None:
        self._outcomes: SimpleQueue[OperationOutcome | None] = SimpleQueue()
        self._stops: SimpleQueue[tuple[Any, BaseException | None]] = SimpleQueue()
        self.is_stopped = False

    def start(self, method: Callable[[], Any]) -> Any:
        """See `Task.start`."""
        Thread(target=partial(copy_context().run, self._run, method), daemon=True).start()
        return self._join()

    def resume(self, outcome: OperationOutcome | None) -> Any:
        """See `Task.resume`."""
        self.is_stopped = False
        self._outcomes.put(outcome)
        return self._join()

    def stop(self) -> OperationOutcome | None:
        """In the method: hand control back to the test, and return the outcome of `resume`."""
        self.is_stopped = True
        self._stops.put((None, None))
        return self._outcomes.get()

    def _run(self, method: Callable[[], Any]) -> None:
        try:
            self._stops.put((method(), None))
        except BaseException as error:  # noqa: BLE001 - the test's thread raises it
            self._stops.put((None, error))

    def _join(self) -> Any:
        result, error = self._stops.get()
        if error:
            raise error
        return result


class LoopRunner:
    """Runs a coroutine on the shared event loop, where its object may have queues and other tasks."""

    def __init__(self, wait: Wait) -> None:
        self._wait = wait
        self._outcome: OperationOutcome | None = None
        self._resumed = asyncio.Event()
        self._stopped_or_ended = asyncio.Event()
        self.is_stopped = False

    @property
    def is_current_loop(self) -> bool:
        """Whether the caller runs on the shared loop, and not on one that the code has created."""
        return asyncio.get_running_loop() is self._task.get_loop()

    def start(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """See `Task.start`."""
        self._wait(self._begin(coroutine))
        return None if self.is_stopped else self._task.result()

    def resume(self, outcome: OperationOutcome | None) -> Any:
        """See `Task.resume`."""
        self._outcome = outcome
        self.is_stopped = False
        self._wait(self._wake())
        return None if self.is_stopped else self._task.result()

    async def stop(self) -> OperationOutcome:
        """In the method: hand control back to the test, and return the outcome of `resume`."""
        self.is_stopped = True
        self._resumed.clear()
        self._stopped_or_ended.set()
        while self.is_stopped:
            # The test causes this delay, so a timeout of the code must not end the operation.
            with suppress(asyncio.CancelledError):
                await self._resumed.wait()
        if self._outcome is None:
            raise asyncio.CancelledError
        return self._outcome

    async def _begin(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._task = asyncio.create_task(coroutine)
        self._task.add_done_callback(lambda _: self._stopped_or_ended.set())
        await self._stopped_or_ended.wait()

    async def _wake(self) -> None:
        self._resumed.set()
        if self._outcome is None:
            self._task.cancel()  # another task may be making the operation for it
        if not self._task.done():
            self._stopped_or_ended.clear()
            await self._stopped_or_ended.wait()
