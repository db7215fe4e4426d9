"""Gives generated code enough stack, whatever the system's default and whichever thread calls it."""

from __future__ import annotations

import math
import re
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from graphlib import CycleError, TopologicalSorter

from dsmc.base.interpreter import start_with_stack
from dsmc.ir.evaluate import MAX_DEPTH

_MIB = 1 << 20
#: What a calling thread is trusted to have left. Python's main thread on Windows has 2 MiB in all.
_ON_CALLER = _MIB // 2
#: For the runtime, and for the observers that it calls in Python.
_BASE = 8 * _MIB
#: The largest stack that Python gives a thread on Windows.
_MOST = 255 * _MIB
#: Bounds on the part of a frame that is not arrays.
_FRAME_BYTES, _LINE_BYTES = 128, 16

_FUNCTION = re.compile(
    r"^static [^\n(]*?(\w+)\(ctx \*c[^\n]*\n\{$(.*?)^\}$", re.MULTILINE | re.DOTALL
)
_ARRAY = re.compile(r"\bu64 \w+\[(\d+)\](?:\[(\d+)\])?")
#: The name in C of a function of the spec. Only these can recurse deeply.
_SPEC_FUNCTION = re.compile(r"\bf_\w+")


def bound_stack_use(model: str) -> int:
    """Return an upper bound on the bytes of stack that the generated C of a model uses."""
    total = 0
    calls: dict[str, list[str]] = {}
    spec_frames = 0
    for name, body in _FUNCTION.findall(model):
        frame = _FRAME_BYTES + _LINE_BYTES * body.count("\n")
        for lengths in _ARRAY.findall(body):
            frame += 8 * math.prod(int(length) for length in lengths if length)
        total += frame
        if _SPEC_FUNCTION.fullmatch(name):
            calls[name] = _SPEC_FUNCTION.findall(body)
            spec_frames += frame
    try:
        TopologicalSorter(calls).prepare()
    except CycleError:  # a compiler may inline any function into a recursive one
        return total + MAX_DEPTH * spec_frames
    return total


class Stack:
    """The stack on which the code of one model runs."""

    def __init__(self, model: str) -> None:
        self._use = bound_stack_use(model)
        #: The size for a thread that runs the model, in whole MiB.
        self.size = min(_BASE + self._use // _MIB * _MIB, _MOST)

    def call(self, function: Callable[..., int], *arguments: object) -> int:
        """Call C on this thread, or on a new one if the model may need more stack than this has."""
        if self._use <= _ON_CALLER:
            return function(*arguments)
        result: Future[int] = Future()

        def run() -> None:
            try:
                result.set_result(function(*arguments))
            except BaseException as error:  # noqa: BLE001 - raised in the calling thread
                result.set_exception(error)

        if not start_with_stack(threading.Thread(target=run, name="model"), self.size):
            return function(*arguments)  # the bound is seldom reached
        try:
            while not wait([result], 0.05).done:  # Windows handles no signal during a wait
                pass
        finally:
            wait([result])  # C must have returned before its memory is freed
        return result.result()
