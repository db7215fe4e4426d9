"""The terms, the Z3 context and the cached answers of one check.

Z3 allows one thread in a context, and its answers depend on what the context has seen before. So each
check has a workspace of its own, and so has each thread outside a check. A term must not be used outside
the workspace that made it.

Example: two checks of one spec in the same process each run in `new_workspace()`, and so do the same work.
"""

from __future__ import annotations

import functools
import inspect
import threading
from collections.abc import Callable, Hashable, Iterator, MutableMapping
from contextlib import contextmanager
from typing import Any, ParamSpec, TypeVar, cast
from weakref import WeakValueDictionary

P = ParamSpec("P")
T = TypeVar("T")


class _Workspace(threading.local):
    def __init__(self) -> None:
        #: Each term by its key. The workspace of a thread never ends, so it must not keep them alive.
        self.terms: MutableMapping[tuple[type[Any], Hashable], Any] = WeakValueDictionary()
        self.caches: dict[object, Any] = {}


current = _Workspace()


@contextmanager
def new_workspace() -> Iterator[None]:
    """Run a block with its own solver terms, Z3 context and caches, and free them afterwards.

    Z3's answers depend on what it has seen before, so this makes a check repeatable. The block's terms all
    stay alive until its end, so that their order does not depend on when garbage is collected.
    """
    outer = current.terms, current.caches
    try:
        current.terms = {}
        current.caches = {}
        yield
    finally:
        terms = current.terms
        caches = current.caches
        current.terms, current.caches = outer
        for term in terms.values():  # terms form cycles, which would keep the context alive
            term.formula = None
            if term.opposite is not None:
                term.opposite.formula = None
        caches.clear()


def bind_workspace(function: Callable[P, T]) -> Callable[P, T]:
    """Return a callback that always runs with the solver terms and caches that are current now.

    A nested check has its own, and terms of the two must not be mixed if it calls the callback.
    """
    captured = current.terms, current.caches

    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        outer = current.terms, current.caches
        try:
            current.terms, current.caches = captured
            return function(*args, **kwargs)
        finally:
            current.terms, current.caches = outer

    return call


def cache_in_workspace(size: int | None = None) -> Callable[[Callable[P, T]], Callable[P, T]]:
    """Like `functools.lru_cache`, with a cache for each workspace."""

    def decorate(function: Callable[P, T]) -> Callable[P, T]:
        @functools.wraps(function)
        def call(*args: P.args, **kwargs: P.kwargs) -> T:
            cached: Callable[P, T] | None = current.caches.get(function)
            if cached is None:
                cached = cast("Callable[P, T]", functools.lru_cache(size)(function))
                current.caches[function] = cached
            return cached(*args, **kwargs)

        return call

    return decorate


def was_called(cached: Callable[..., object]) -> bool:
    """Return whether a function with `cache_in_workspace` has run in the present workspace."""
    return inspect.unwrap(cached) in current.caches
