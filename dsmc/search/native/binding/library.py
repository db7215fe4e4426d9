"""Calls into compiled code, and the helpers that all classes of the binding share."""

from __future__ import annotations

import ctypes
import os
import struct
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Literal, Self, cast

from dsmc.backends.c.toolchain.tier import Tier
from dsmc.base.limits import Interrupts
from dsmc.ir.system import Observer
from dsmc.search.native.binding.signatures import OBSERVER_CALLBACK, SIGNATURES, U64
from dsmc.search.native.observers import IMPOSSIBLE, PartialResolver, make_resolver

WORD_BYTES = 8
#: The largest 64-bit word, which C uses for "none" and "no limit".
MAX_WORD = (1 << 64) - 1
#: Makes generated code abandon its step because the observer gave no answer (`runtime/search/observe.h`).
_NO_ANSWER = IMPOSSIBLE - 1


class Library:
    """The functions of a compiled runtime, as attributes with the types of `SIGNATURES`."""

    def __init__(self, code: Tier) -> None:
        self._code = code
        self._functions: dict[str, Callable[..., int]] = {}

    def __getattr__(self, name: str) -> Callable[..., int]:
        """Return the C function with a name. It is looked up on first use."""
        if name not in SIGNATURES:
            raise AttributeError(name)

        if name not in self._functions:
            prototype = ctypes.CFUNCTYPE(*SIGNATURES[name])  # type: ignore[arg-type]
            function = prototype(self._code.address(name))
            self._functions[name] = _report_crashes(function) if os.name == "nt" else function
        return self._functions[name]

    def upgrade(self) -> bool:
        """Switch to the system compiler's code if it has just become ready, and return whether so."""
        has_arrived = self._code.arrived()
        if has_arrived:
            self._functions.clear()  # they point into the old code
        return has_arrived


def _report_crashes(function: Callable[..., int]) -> Callable[..., int]:
    """Wrap a C function so that a crash in it raises `SystemError`.

    On Windows, ctypes turns a crash into an `OSError`, which callers would take for a file error.
    """

    def call(*arguments: object) -> int:
        try:
            return function(*arguments)
        except OSError as error:
            raise SystemError(f"the C engine crashed ({error})") from error

    return call


class Resource(ABC):
    """The owner of memory in C, as a context manager."""

    @abstractmethod
    def close(self) -> None:
        """Free the memory. Closing twice is harmless."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class ObserverCallback:
    """A C `function` that answers observer queries while C runs inside `interrupts`.

    An exception cannot cross C, so the caller must call `raise_error` after C has returned.
    """

    def __init__(
        self,
        observers: Sequence[Observer],
        interrupts: Interrupts,
        resolver: PartialResolver | None,
    ) -> None:
        """Answer with `resolver`, or by default by running the observers in this process."""
        # The callback shares these, because a reference to `self` would form a cycle.
        errors: list[Exception] = []
        calls = Counter[int]()
        self._errors = errors
        #: How often each observer was asked.
        self.calls = calls
        if not observers and not resolver:
            self.function = OBSERVER_CALLBACK()  # a null pointer, which C never calls
            return

        resolve = resolver or make_resolver(observers)

        def answer(observer: int, event: int, words: Sequence[int], count: int) -> int:
            """Return the observer's next state, or `_NO_ANSWER` after an interrupt or an exception.

            With any other answer, C could complete a wrong level, which a checkpoint would save.
            """
            if errors:
                return _NO_ANSWER
            calls[observer] += 1
            try:
                query = (observer, event, *words[:count])
                state = interrupts.call_back(lambda: resolve(query))
            except Exception as error:  # noqa: BLE001 - raised by `raise_error`
                errors.append(error)
                return _NO_ANSWER
            return _NO_ANSWER if state is None else state

        self.function = OBSERVER_CALLBACK(answer)

    def raise_error(self) -> None:
        """Raise the resolver's first exception, if any. C has then abandoned its work."""
        if self._errors:
            raise self._errors[0]


def require_memory(result: int) -> int:
    """Return the result of a C function for which NULL or 0 means that memory ran out."""
    if not result:
        raise MemoryError
    return result


def require_nonnegative(result: int) -> int:
    """Return the result of a C function for which -1 means that memory ran out."""
    if result < 0:
        raise MemoryError
    return result


def make_words(values: Sequence[int]) -> ctypes.Array[ctypes.c_uint64]:
    """Copy numbers into a C array of 64-bit words."""
    return (U64 * len(values))(*values)


def view_bytes(address: int | None, size: int) -> memoryview:
    """Return a writable view of the runtime's memory, without copying it."""
    if not size or address is None:
        return memoryview(bytearray())
    array = (ctypes.c_char * size).from_address(address)
    return memoryview(array).cast("B")


def view_array(address: int | None, count: int, item: Literal["B", "i", "I", "Q"]) -> Sequence[int]:
    """Return a view of a C array of integers, whose type is given by its `struct` format."""
    data = view_bytes(address, count * struct.calcsize(item))
    return cast("Sequence[int]", data.cast(item))
