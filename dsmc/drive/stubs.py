"""The stubs of components for Python objects."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from inspect import iscoroutinefunction
from typing import Any, TypeAlias

from dsmc.drive.operations import Operation, OperationOutcome
from dsmc.drive.ports import CONNECTION_LOST, TIMEOUT

#: Makes the operation of a name with some positional and named arguments, and gives its `OperationOutcome`.
Operate: TypeAlias = Callable[[str, Sequence[Any], Mapping[str, Any]], Any]
#: Builds the exception for the error of each name.
Errors: TypeAlias = Mapping[str, Callable[[str], BaseException]]
_ERRORS: Errors = {
    TIMEOUT: TimeoutError,
    CONNECTION_LOST: ConnectionError,
    "unknown_outcome": TimeoutError,
}


class Abandoned(BaseException):
    """Unwinds a method whose operation has no outcome. `except Exception` does not catch it."""


class Stub:
    """Has a method for each operation of an instance, which returns or raises as in the spec's run.

    The methods are `async` if `operate` is.
    """

    def __init__(self, instance: str, operate: Operate, errors: Errors) -> None:
        self._instance = instance
        self._operate = operate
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

    def _unwrap(self, outcome: OperationOutcome) -> Any:
        if outcome.error:
            raise self._errors.get(outcome.error, RuntimeError)(outcome.error)
        return outcome.result


def name_arguments(
    operation: Operation, values: Sequence[Any], named: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the arguments of a call by name. If there are too few, the optional ones are missing."""
    positional = [name for name in operation.types if name not in named]
    if len(values) < len(positional):
        positional = [name for name in positional if name not in operation.optional]
    # Surplus values get names too, so that the mismatch can show them.
    positional += [f"argument {n + 1}" for n in range(len(positional), len(values))]
    return {**dict(zip(positional, values, strict=False)), **named}
