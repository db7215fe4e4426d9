"""`catch_stop` records every kind of stop, and no other code catches them all."""

import ast

import pytest

from dsmc.base.limits import LimitReached
from dsmc.engine.stop import Abandoned, Cause, catch_stop, raise_stop
from tests.support.common import ROOT


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (KeyboardInterrupt(), Cause.INTERRUPTED),
        (MemoryError(), Cause.OUT_OF_MEMORY),
        (LimitReached("time", 2), Cause.TIME_LIMIT),
        (LimitReached("memory", 1 << 20), Cause.MEMORY_LIMIT),
        (Abandoned(), Cause.ABANDONED),
    ],
)
def test_a_stop_is_recorded_and_can_be_raised_again(error, cause):
    noticed = []
    with catch_stop(noticed.append) as caught:
        raise error
    with catch_stop() as again:
        raise_stop(caught.reason)
    assert caught.reason.cause is again.reason.cause is cause
    assert noticed == [caught.reason] == [again.reason]
    assert caught.is_interrupt == (cause is Cause.INTERRUPTED)


def test_other_errors_pass_through():
    noticed = []
    with pytest.raises(KeyError), catch_stop(noticed.append) as caught:
        raise KeyError
    assert (caught.reason, noticed) == ("", [])


def catches_every_stop(text):
    """Return whether a `try` or a `suppress` names both Ctrl-C and lack of memory."""
    both = ("KeyboardInterrupt", "MemoryError")
    for node in ast.walk(ast.parse(text)) if all(name in text for name in both) else ():
        caught = [handler.type for handler in getattr(node, "handlers", ()) if handler.type]
        if isinstance(node, ast.Call) and ast.unparse(node.func).endswith("suppress"):
            caught = node.args
        if all(name in " ".join(map(ast.unparse, caught)) for name in both):
            return True
    return False


def test_only_catch_stop_catches_every_stop():
    assert catches_every_stop("try: f()\nexcept (MemoryError, KeyboardInterrupt): pass")
    assert catches_every_stop("try: f()\nexcept MemoryError: pass\nexcept KeyboardInterrupt: pass")
    assert catches_every_stop("with suppress(KeyboardInterrupt, MemoryError): f()")
    paths = (ROOT / "dsmc").rglob("*.py")
    assert [path for path in paths if catches_every_stop(path.read_text("utf-8"))] == []
