"""The stubs of components for Python objects, and the threads in which their methods wait."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextvars import copy_context
from inspect import iscoroutinefunction
from queue import SimpleQueue
from threading import Thread
from typing import Any, TypeAlias

from dsmc.analyses.testgen.operations import Operation, Outcome
from dsmc.analyses.testgen.ports import CONNECTION_LOST, TIMEOUT

#: Makes the operation of a name with some positional and named arguments, and gives its `Outcome`.
Operate: TypeAlias = Callable[[str, Sequence[Any], Mapping[str, Any]], Any]
#: Builds the exception for the error of each name.
Errors: TypeAlias = Mapping[str, Callable[[str], BaseException]]
_ERRORS: Errors = {TIMEOUT: TimeoutError, CONNECTION_LOST: ConnectionError}


class Abandoned(BaseException):
    """Unwinds a method whose operation has no outcome. `except Exception` does not catch it."""


class Stub:
    """Has a method for each operation of an instance, which returns or raises as in the spec's run.

    The methods are `async` if `operate` is.
    """

    def __init__(self, instance: str, operate: Operate, errors: Errors) -> None:
        self._instance, self._operate = instance, operate
        self._errors = {**_ERRORS, **errors}

    def __getattr__(self, name: str) -> Callable[..., Any]:
        if name.startswith("_"):
            raise AttributeError(name)
        operation = f"{self._instance}.{name}"

        def call(*values: Any, **named: Any) -> Any:
            return self._unwrap(self._operate(operation, values, named))

        async def call_async(*values: Any, **named: Any) -> Any:
            return self._unwrap(await self._operate(operation, values, named))

        return call_async if iscoroutinefunction(self._operate) else call

    def _unwrap(self, outcome: Outcome) -> Any:
        if outcome.error:
            raise self._errors.get(outcome.error, RuntimeError)(outcome.error)
        return outcome.result


def name_arguments(
    operation: Operation, values: Sequence[Any], named: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the arguments of a call by name. If there are too few, the optional ones are missing."""
    free = [name for name in operation.types if name not in named]
    if len(values) < len(free):
        free = [name for name in free if name not in operation.optional]
    free += (f"argument {n + 1}" for n in range(len(free), len(values)))
    return {**dict(zip(free, values, strict=False)), **named}


class Task:
    """A method in a thread of its own, so that it can wait while others run. Only one runs at a time."""

    def __init__(self, method: Callable[[], Any]) -> None:
        self._outcomes: SimpleQueue[Outcome | None] = SimpleQueue()
        self._stops: SimpleQueue[tuple[Any, BaseException | None]] = SimpleQueue()
        self._thread = Thread(target=copy_context().run, args=(self._run, method), daemon=True)
        self.is_waiting = False
        #: The choices that the spec made before the method's last wait, and that it has not asked for.
        self.choices: list[Mapping[str, Any]] = []

    def start(self) -> Any:
        """Run the method until it waits or ends. Return its result, or raise its exception."""
        self._thread.start()
        return self._join()

    def resume(self, outcome: Outcome | None) -> Any:
        """Like `start`, for a method that waits. Without an outcome, its operation raises `Abandoned`."""
        self.is_waiting = False
        self._outcomes.put(outcome)
        return self._join()

    def wait(self) -> Outcome | None:
        """In the method's thread: hand control back to the test, and return the outcome of `resume`."""
        self.is_waiting = True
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
