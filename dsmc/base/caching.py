"""Variants of the caches in `functools` that behave well in threads."""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

T = TypeVar("T")


def compute_once(function: Callable[[], T]) -> Callable[[], T]:
    """Cache the result of a function. Other threads wait for the first call instead of repeating it."""
    cached = functools.cache(function)
    lock = threading.Lock()

    @functools.wraps(function)
    def call() -> T:
        with lock:
            return cached()

    return call


class _UnlockedProperty(functools.cached_property[Any]):
    """A cached property without a lock.

    In Python 3.11 all instances share one, so a check could block another beyond its limits.
    """

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        if instance is None:
            return self
        return vars(instance).setdefault(self.attrname, self.func(instance))


if TYPE_CHECKING:
    from functools import cached_property as cached_property  # noqa: PLC0414 - an export
else:
    cached_property = _UnlockedProperty
