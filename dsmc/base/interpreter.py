"""The limits of the Python interpreter that large specs exceed. All threads share them."""

from __future__ import annotations

import functools
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import ParamSpec, TypeVar

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE

P = ParamSpec("P")
T = TypeVar("T")

#: Python's own default for converting text to an integer, which is quadratic and cannot be interrupted.
MAX_DIGITS = 4300
#: Expressions, and calls of functions, may be nested deeper than Python's limit for accidents.
_NESTING = 20_000
#: On Windows, Python 3.11 has a stack of 2 MB, and does not notice when recursion through C fills it.
_SAFE_NESTING = 2_000 if sys.platform == "win32" and sys.version_info < (3, 12) else _NESTING
_LARGE_STACK_BYTES = 64 << 20
#: The size of the frame of `reserve_stack`.
_RESERVED_WORDS = 1 << 15
_TOO_DEEP = Diagnostic(
    "D409", "a statement or expression is nested too deeply to compile", NOWHERE, "",
    "move part of it into a `fun`",
)  # fmt: skip

_lock = threading.Lock()
#: One entry for each open block of `raised_limits`: the limits before the first of them.
_saved: list[tuple[int, int]] = []


def raise_interpreter_limits() -> None:
    """Let Python handle deeply nested specs and very large numbers from now on."""
    sys.setrecursionlimit(max(sys.getrecursionlimit(), _SAFE_NESTING))
    sys.set_int_max_str_digits(0)  # generated code has bit masks as wide as a state


def limit_digits(number: str) -> str:
    """Return a number from a user's file unchanged. Raises `ValueError` if it is too long to convert."""
    if len(number) > MAX_DIGITS:
        raise ValueError(f"a number has more than {MAX_DIGITS:,} digits")
    return number


def parse_integer(text: str) -> int:
    """Convert like `int`, with the limit on digits that `raise_interpreter_limits` lifts."""
    return int(limit_digits(text))


@contextmanager
def raised_limits() -> Iterator[None]:
    """Raise the limits in a block. The last block to end, in any thread, restores them."""
    with _lock:
        _saved.append(
            _saved[0] if _saved else (sys.getrecursionlimit(), sys.get_int_max_str_digits())
        )
    try:
        raise_interpreter_limits()
        yield
    finally:
        with _lock:
            depth, digits = _saved.pop()
            if not _saved:
                sys.setrecursionlimit(depth)
                sys.set_int_max_str_digits(digits)


def reserve_stack(function: Callable[P, T]) -> Callable[P, T]:
    """Make a function run with room for many frames.

    CPython keeps frames in chunks of 16 KiB, and maps and unmaps one whenever a recursion crosses the
    end of a chunk: thousands of times in a small check. A large frame gets a chunk of twice its size.
    """

    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return function(*args, **kwargs)

    call.__code__ = call.__code__.replace(co_stacksize=_RESERVED_WORDS)
    return functools.wraps(function)(call)


def start_with_stack(thread: threading.Thread, size: int) -> bool:
    """Start a thread with a stack of `size` bytes, and return whether the process had room for it."""
    with _lock:
        usual_size = threading.stack_size(size)
        try:
            thread.start()
        except RuntimeError:
            return False
        finally:
            threading.stack_size(usual_size)
    return True


def call_on_large_stack(function: Callable[[], T]) -> T:
    """Call a function in a thread whose stack has room for the full recursion limit, and set that limit.

    Meanwhile, this thread still runs its signal handlers.
    """
    results: list[T] = []
    errors: list[BaseException] = []
    done = threading.Event()

    def call() -> None:
        try:
            results.append(function())
        except BaseException as error:  # noqa: BLE001 - raised in the calling thread
            errors.append(error)
        finally:
            done.set()

    sys.setrecursionlimit(max(sys.getrecursionlimit(), _NESTING))
    thread = threading.Thread(target=call, name="large stack", daemon=True)
    if not start_with_stack(thread, _LARGE_STACK_BYTES):
        raise MemoryError
    while not done.wait(0.05):  # on Windows, a signal does not end a wait
        pass
    if errors:
        raise errors.pop()
    return results[0]


@contextmanager
def refusing_deep_nesting() -> Iterator[None]:
    """Raise `Mistakes` if a block exceeds a limit that cannot be raised.

    Since Python 3.12, recursion through C has a fixed limit. The limits of `compile` give a
    `SyntaxError`, which generated code does not cause otherwise.
    """
    try:
        yield
    except (RecursionError, SyntaxError) as error:
        raise Mistakes((_TOO_DEEP,)) from error
