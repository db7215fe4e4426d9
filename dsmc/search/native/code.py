"""The machine code of one search or simulation.

It has two parts: the *model*, which is generated from a system, and the *runtime*, which all models
share. Each begins as TinyCC's slow code, and may be replaced by the system compiler's. See "Tiered
compilation" in docs/design/search.md. The delays in this module affect only speed.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from graphlib import CycleError, TopologicalSorter

from dsmc.backends.c.toolchain import build, tinycc
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.base.interpreter import start_with_stack
from dsmc.engine.outcome import Engine
from dsmc.ir.evaluate import MAX_DEPTH

#: After these seconds the system compiler starts on the runtime, whose code all searches share.
_RUNTIME_DELAY = 0.1
#: The same for the model, per character of its code: about half of the time that compiling it takes.
_MODEL_DELAY = 5e-6
_COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)


class NativeCode:
    """Compiles a model and a runtime with TinyCC at once, and with the system compiler on request.

    The runtime defaults to that of the search. `compiler` forces `tcc` or `cc`. Raises `CompileError`.
    """

    def __init__(self, model: str, compiler: str = "", runtime: str | None = None) -> None:
        self.model = Tier(model, build.MODEL_FLAGS, shared=False, compiler=compiler)
        runtime_source = runtime or build.search_text()
        self.runtime = Tier(runtime_source, build.SEARCH_FLAGS, shared=True, compiler=compiler)
        self.stack = Stack(model)
        self._model_delay = _MODEL_DELAY * len(_COMMENT.sub("", model))

        try:
            # Begin both before waiting, so that the system compiler can build them in parallel.
            self.model.begin()
            self.runtime.begin()
            self.model.wait()
            self.runtime.wait()
        except BaseException:
            self.close()
            raise

    def optimise(self) -> None:
        """Start the system compiler on both parts, in the background."""
        self.runtime.order()
        self.model.order()

    def optimise_if_due(self, seconds: float) -> None:
        """Start the system compiler on each part once a search has run long enough for that to pay."""
        if seconds > _RUNTIME_DELAY:
            self.runtime.order()
        if seconds > self._model_delay:
            self.model.order()

    @property
    def compiler(self) -> str:
        """`cc` once the system compiler's code is in use for both parts, and `tcc` until then."""
        return "cc" if self.model.name == self.runtime.name == "cc" else "tcc"

    def describe_engine(self, threads: int) -> Engine:
        """Describe for the report which compiler is in use, and how many of the requested threads."""
        tinycc_failure = self.runtime.skipped or self.model.skipped
        system_compiler_failure = self.runtime.refused or self.model.refused
        if tinycc_failure:
            note = f"only the system compiler was used: {tinycc_failure}"
        elif system_compiler_failure:
            note = f"slower than it could be: {system_compiler_failure}"
        else:
            note = ""

        supports_threads = self.runtime.name == "cc" or tinycc.HAS_THREADS
        used_threads = threads if supports_threads else 1
        return Engine(
            name="c",
            compiler=self.compiler,
            threads=used_threads,
            note=note,
            is_mixed=self.model.name != self.runtime.name,
        )

    def close(self) -> None:
        """Cancel a compilation of the model that is still running."""
        self.model.close()
        self.runtime.close()


# ---------------------------------------------------------------- stack
# Gives generated code enough stack, whatever the system's default and whichever thread calls it.
#
# Generated functions keep large values in local arrays, and those of the spec may be recursive. The
# need is bounded by reading the generated C, whose formatting is regular.

_MIB = 1 << 20
#: What a calling thread is trusted to have left. Python's main thread on Windows has 2 MiB in all.
_CALLER_BYTES = _MIB // 2
#: For the runtime, and for the observers that it calls in Python.
_RUNTIME_BYTES = 8 * _MIB
#: The largest stack that Python gives a thread on Windows.
_MAX_BYTES = 255 * _MIB
#: Bounds on the part of a frame that is not arrays: a fixed size, and one for each line of code.
_FRAME_BYTES = 128
_LINE_BYTES = 16

#: A generated function. The groups are its name and its body.
_FUNCTION = re.compile(
    r"^static [^\n(]*?(\w+)\(ctx \*c[^\n]*\n\{$(.*?)^\}$", re.MULTILINE | re.DOTALL
)
#: A local array of words. The groups are its one or two dimensions.
_ARRAY = re.compile(r"\bu64 \w+\[(\d+)\](?:\[(\d+)\])?")
#: The name in C of a function of the spec. Only these can recurse deeply.
_SPEC_FUNCTION = re.compile(r"\bf_\w+")


def bound_stack_use(model: str) -> int:
    """Return an upper bound on the bytes of stack that the generated C of a model uses."""
    all_frames = 0
    spec_frames = 0
    callees: dict[str, list[str]] = {}
    for name, body in _FUNCTION.findall(model):
        frame = _bound_frame(body)
        all_frames += frame
        if _SPEC_FUNCTION.fullmatch(name):
            callees[name] = _SPEC_FUNCTION.findall(body)
            spec_frames += frame

    if _has_recursion(callees):
        # A compiler may inline any function of the spec into a recursive one.
        return all_frames + MAX_DEPTH * spec_frames
    return all_frames  # at worst, every function is on the stack once


def _bound_frame(body: str) -> int:
    """Return an upper bound on the bytes of the stack frame of a C function."""
    size = _FRAME_BYTES + _LINE_BYTES * body.count("\n")
    for rows, columns in _ARRAY.findall(body):
        words = int(rows) * int(columns or 1)
        size += 8 * words
    return size


def _has_recursion(callees: dict[str, list[str]]) -> bool:
    """Return whether a call graph has a cycle."""
    try:
        TopologicalSorter(callees).prepare()
    except CycleError:
        return True
    return False


class Stack:
    """The stack on which the code of one model runs."""

    def __init__(self, model: str) -> None:
        self._needed_bytes = bound_stack_use(model)
        needed_mib = self._needed_bytes // _MIB
        #: The bytes of stack for a thread that runs the model, a multiple of one MiB.
        self.size = min(_RUNTIME_BYTES + needed_mib * _MIB, _MAX_BYTES)

    def call(self, function: Callable[..., int], *arguments: object) -> int:
        """Call C on this thread, or on a new one if the model may need more stack than this has."""
        if self._needed_bytes <= _CALLER_BYTES:
            return function(*arguments)

        result: Future[int] = Future()

        def run() -> None:
            try:
                result.set_result(function(*arguments))
            except BaseException as error:  # noqa: BLE001 - raised in the calling thread
                result.set_exception(error)

        thread = threading.Thread(target=run, name="model")
        if not start_with_stack(thread, self.size):
            # The process has no room for that stack. Use this one, as the bound is seldom reached.
            return function(*arguments)

        try:
            while not result.done():
                wait([result], timeout=0.05)  # Windows handles no signal during a wait
        finally:
            wait([result])  # C must have returned before its memory is freed
        return result.result()
